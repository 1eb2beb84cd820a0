package console

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/reassign"
)

// moveID tells a move from a later one of the same partition.
type moveID struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	To        []int32 `json:"to,omitempty"`
}

// listMoves returns the ids of all moves with the parameter brief.
func listMoves(q *request) (any, error) {
	all, err := reassign.List(q.ctx, q.client, nil)
	if err != nil {
		return nil, err
	}
	if q.query.Has("brief") {
		ids := client.Map(all, func(mv reassign.Moving) moveID { return moveID{mv.Topic, mv.Partition, mv.To} })
		return list{ids, len(ids)}, nil
	}

	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

// cancelMoves cancels only the moves that the user has seen. One that began since may be rebuilding a lost replica.
func cancelMoves(q *request) (any, error) {
	var body struct {
		moveID
		// With All, Moves has the moves that were shown. Otherwise the other fields name one.
		All   bool
		Moves []moveID
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	seen := body.Moves
	if !body.All {
		seen = []moveID{body.moveID}
	}

	type partition struct {
		topic string
		index int32
	}
	var set kadm.TopicsSet
	targets := map[partition][]int32{}
	for _, id := range seen {
		set.Add(id.Topic, id.Partition)
		targets[partition{id.Topic, id.Partition}] = id.To
	}

	moving, err := reassign.List(q.ctx, q.client, set)
	if err != nil {
		return nil, err
	}
	moving = slices.DeleteFunc(moving, func(mv reassign.Moving) bool {
		return !slices.Equal(mv.To, targets[partition{mv.Topic, mv.Partition}])
	})

	canceled, fails, err := reassign.Cancel(q.ctx, q.client, moving)
	if err != nil {
		return nil, err
	}
	if len(canceled)+len(fails) == 0 {
		return nil, &failure.Error{
			Code: failure.CodeRefused,
			What: "nothing was canceled, because what was shown has ended or has got another target",
			Try:  "look at the current moves, and decide again",
		}
	}
	return list{Total: len(canceled)}, firstFailure(fails)
}

// replicationLimits are the limits that throttled moves have set on the nodes that are up.
type replicationLimits struct {
	Items   []reassign.Limit `json:"items"`
	Version string           `json:"version"`
}

func findLimits(q *request) (replicationLimits, error) {
	meta, err := q.client.Admin.BrokerMetadata(q.ctx)
	if err != nil {
		return replicationLimits{}, failure.Wrap(err, "could not list the brokers")
	}

	limits, err := reassign.Limits(q.ctx, q.client, meta.Brokers.NodeIDs())
	return replicationLimits{limits, versionOf(limits)}, err
}

func listLimits(q *request) (any, error) { return findLimits(q) }

func removeLimits(q *request) (any, error) {
	var body struct{ Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	limits, err := findLimits(q)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("the replication limit", body.Seen, limits.Version); err != nil {
		return nil, err
	}

	state, err := reassign.Look(q.ctx, q.client)
	if err != nil {
		return nil, err
	}
	if state.ClientsMove() {
		return nil, &failure.Error{
			Code: failure.CodeRefused,
			What: "the limit was not removed, because moves that it slows down are still running",
			Try:  "wait until they have ended, or cancel them",
		}
	}

	_, err = state.UnthrottleAll(q.ctx, q.client)
	return nil, err
}

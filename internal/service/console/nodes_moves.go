package console

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/placement"
)

// movePlan is the plan of some moves, or what a drain has begun.
type movePlan struct {
	list             // of the first moves; only in a plan
	Bytes   int64    `json:"bytes_to_copy"`
	Ongoing int      `json:"ongoing"` // moves away from the node that had begun already
	Notes   []string `json:"notes"`
	// Balancer says that the balancer makes the moves, which may then differ from the plan.
	Balancer bool `json:"balancer"`
}

func bytesToCopy(moves []placement.Move) (n int64) {
	for _, mv := range moves {
		n += mv.Copied()
	}
	return n
}

func planDrain(q *request, id int32, o nodes.DrainOptions) (*nodes.Drain, error) {
	state, err := reassign.Look(q.ctx, q.client)
	if err != nil {
		return nil, err
	}
	return nodes.PlanDrain(state, id, o)
}

func previewDrain(q *request) (any, error) {
	id, err := nodeID(q)
	if err != nil {
		return nil, err
	}
	d, err := planDrain(q, id, nodes.DrainOptions{FewerReplicas: q.query.Has("fewer_replicas")})
	if err != nil {
		return nil, err
	}
	page, err := paginate(q, d.Moves)
	return movePlan{
		list:     list{reassign.Describe(page), len(d.Moves)},
		Bytes:    bytesToCopy(d.Moves),
		Ongoing:  len(d.Ongoing),
		Balancer: d.Delegable,
	}, err
}

func drainNode(q *request) (any, error) {
	var body struct {
		ID            *int32
		FewerReplicas bool `json:"fewer_replicas"`
		Throttle      string
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.ID == nil {
		return nil, failure.Invalid("the id of the node is missing")
	}
	var rate int64
	if body.Throttle != "" {
		var err error
		if rate, err = humanize.ParseSize(body.Throttle); err != nil || rate <= 0 {
			return nil, failure.Invalid("the limit %q is not a size such as 50MB", body.Throttle)
		}
	}
	d, err := planDrain(q, *body.ID, nodes.DrainOptions{FewerReplicas: body.FewerReplicas})
	if err != nil {
		return nil, err
	}
	result := movePlan{Bytes: bytesToCopy(d.Moves), Ongoing: len(d.Ongoing), Notes: []string{}}
	if d.Delegable && rate == 0 {
		result.Balancer = true
		result.Total = len(d.Moves)
		return result, d.Delegate(q.ctx, q.client)
	}

	if err := d.Prepare(q.ctx, q.client, func(note string) { result.Notes = append(result.Notes, note) }); err != nil {
		return nil, err
	}
	if result.Bytes == 0 {
		rate = 0 // a limit would stay behind for nothing
	}
	started, fails, err := reassign.Begin(q.ctx, q.client, d.Moves, rate)
	if err != nil {
		return nil, err
	}
	result.Total = len(started)
	if err := firstFailure(fails); err != nil {
		return nil, err
	}
	return result, d.KeepEmpty(q.ctx, q.client)
}

func undrainNode(q *request) (any, error) {
	var body struct{ ID *int32 }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.ID == nil {
		return nil, failure.Invalid("the id of the node is missing")
	}
	state, err := reassign.Look(q.ctx, q.client)
	if err != nil {
		return nil, err
	}
	if _, ok := state.Broker(*body.ID); !ok {
		return nil, nodes.Missing(*body.ID)
	}
	// The page shows whether the node stays closed, which is all that the notes are about.
	return nil, nodes.Undrain(q.ctx, q.client, state, *body.ID, func(string) {})
}

func listMoves(q *request) (any, error) {
	all, err := reassign.List(q.ctx, q.client, nil)
	if err != nil {
		return nil, err
	}
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func cancelMoves(q *request) (any, error) {
	var body struct {
		All       bool
		Topic     string
		Partition int32
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	var of kadm.TopicsSet
	if !body.All {
		of.Add(body.Topic, body.Partition)
	}
	moving, err := reassign.List(q.ctx, q.client, of)
	if err != nil {
		return nil, err
	}
	canceled, fails, err := reassign.Cancel(q.ctx, q.client, moving)
	if err != nil {
		return nil, err
	}
	return list{Total: len(canceled)}, firstFailure(fails)
}

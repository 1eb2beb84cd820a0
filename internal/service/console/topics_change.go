package console

import (
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/placement"
)

func topicChangeRoutes() []route {
	return []route{
		{"POST /topic/partitions", changes, addPartitions},
		{"GET /topic/replicas", reads, previewReplicas},
		{"POST /topic/replicas", changes, changeReplicas},
		{"GET /topic/trim", reads, previewTrim},
		{"POST /topic/trim", changes, trimTopic},
		{"GET /topics/deleted", reads, listDeletedTopics},
		{"POST /topic/restore", changes, restoreTopic},
	}
}

// addPartitions takes the new total, so that a request that is sent twice adds them once.
func addPartitions(q *request) (any, error) {
	var body struct {
		Name, Seen string
		To         int32
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	t, err := topics.FindOne(q.ctx, q.client, body.Name)
	if err != nil || int(body.To) == len(t.Partitions) {
		return nil, err
	}
	if err := checkSeen("topic "+t.Topic, body.Seen, topicVersion(t)); err != nil {
		return nil, err
	}
	if int(body.To) < len(t.Partitions) {
		return nil, topics.TooFew(t, int(body.To))
	}

	if f := topics.Grow(q.ctx, q.client, []kadm.TopicDetail{t}, int(body.To), false)[t.Topic]; f != nil {
		return nil, f
	}
	return nil, nil
}

func planReplicas(q *request, name string, replicas int64) ([]placement.Move, error) {
	if replicas < 1 || replicas > math.MaxInt16 {
		return nil, failure.Invalid("a partition needs from 1 to %d replicas", math.MaxInt16)
	}

	state, err := reassign.Look(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	plan := state.Plan()
	stuck := plan.Replicate(int(replicas), func(p placement.Partition) bool { return p.Topic == name })
	if err := state.Complete(plan, stuck); err != nil {
		return nil, err
	}
	return plan.Moves(), nil
}

func previewReplicas(q *request) (any, error) {
	replicas, err := q.number("replicas", 0)
	if err != nil {
		return nil, err
	}

	t, err := topics.FindOne(q.ctx, q.client, q.query.Get("name"))
	if err != nil {
		return nil, err
	}
	moves, err := planReplicas(q, t.Topic, replicas)
	if err != nil {
		return nil, err
	}

	type replicasPlan struct {
		movePlan
		Version string `json:"version"`
	}
	page, err := paginate(q, moves)
	plan := movePlan{list: list{reassign.Describe(page), len(moves)}, Bytes: bytesToCopy(moves)}
	return replicasPlan{plan, replicasVersion(t)}, err
}

func changeReplicas(q *request) (any, error) {
	var body struct {
		Name, Seen string
		Replicas   int64
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	t, err := topics.FindOne(q.ctx, q.client, body.Name)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("the placement of topic "+t.Topic, body.Seen, replicasVersion(t)); err != nil {
		return nil, err
	}

	moves, err := planReplicas(q, body.Name, body.Replicas)
	if err != nil {
		return nil, err
	}

	started, fails, err := reassign.Begin(q.ctx, q.client, moves, 0)
	if err != nil {
		return nil, err
	}
	return list{Total: len(started)}, firstFailure(fails)
}

func planTrim(q *request, t kadm.TopicDetail, to topics.Trim) ([]topics.PartitionTrim, error) {
	policy := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{t.Topic}, Keys: []string{"cleanup.policy"}}
	if f := topics.Undeletable(t.Topic, settings.Describe(q.ctx, q.client, policy)[t.Topic]); f != nil {
		return nil, f
	}
	return to.Plan(q.ctx, q.client, t)
}

func previewTrim(q *request) (any, error) {
	before := strings.TrimSpace(q.query.Get("before"))
	to, err := topics.ParseTrim(before, q.client.Now())
	if err != nil {
		return nil, failure.Input(err, "%s is not a position", before)
	}

	t, err := topics.FindOne(q.ctx, q.client, q.query.Get("name"))
	if err != nil {
		return nil, err
	}
	cuts, err := planTrim(q, t, to)
	if err != nil {
		return nil, err
	}

	warnings := impact.OfTrim(q.ctx, q.client, t.Topic, cuts)
	return map[string]any{"cuts": cuts, "warnings": warnings, "version": topicVersion(t)}, nil
}

// trimTopic takes the offsets of the preview, so that it deletes nothing that the user has not seen counted.
func trimTopic(q *request) (any, error) {
	var body struct {
		Name, Seen string
		Starts     []struct {
			Partition int32
			Offset    int64 `json:",string"`
		}
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	t, err := q.findSeenTopic(body.Name, body.Seen)
	if err != nil {
		return nil, err
	}

	to := topics.Trim{Offset: -1, Only: map[int32]int64{}}
	for _, start := range body.Starts {
		to.Only[start.Partition] = start.Offset
	}
	cuts, err := planTrim(q, t, to)
	if err != nil {
		return nil, err
	}

	_, fails := topics.DeleteRecords(q.ctx, q.client, cuts)
	return nil, firstFailure(fails)
}

func listDeletedTopics(q *request) (any, error) {
	all, err := topics.ListDeleted(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	all = slices.DeleteFunc(all, func(d topics.Deleted) bool { return !q.matches(d.Name) })
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func restoreTopic(q *request) (any, error) {
	var body struct{ From, As string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	restored, err := topics.Restore(q.ctx, q.client, body.From, topics.RestoreOptions{As: body.As})
	if err != nil {
		return nil, err
	}

	topics.Settle(q.ctx, q.client, topics.PartitionCounts([]topics.Summary{restored}))
	return restored, nil
}

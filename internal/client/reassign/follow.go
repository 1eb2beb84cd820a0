package reassign

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/security/auth"
)

// Moving is a partition that is moving now.
type Moving struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	To        []int32 `json:"to"` // its replicas after the move
	Adding    []int32 `json:"adding_replicas"`
	Removing  []int32 `json:"removing_replicas"`
	Copied    int64   `json:"bytes_copied"` // to all new replicas together
	Total     int64   `json:"bytes_total"`
	Obstacle  string  `json:"obstacle"` // why it cannot go on; empty if nothing is known to hold it up
}

// Ongoing lists the reassignments of the partitions in a set, or all of them if it is nil, for which kadm lists none.
func Ongoing(ctx context.Context, cl *client.Client, of kadm.TopicsSet) (kadm.ListPartitionReassignmentsResponses, error) {
	if err := client.Forbidden(ctx, auth.Describe, auth.Cluster, auth.ClusterName); err != nil {
		return nil, err
	}

	if of != nil {
		return cl.Admin.ListPartitionReassignments(ctx, of)
	}
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	return Listed(resp)
}

// Listed returns the moves in a response.
func Listed(resp *kmsg.ListPartitionReassignmentsResponse) (kadm.ListPartitionReassignmentsResponses, error) {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	all := kadm.ListPartitionReassignmentsResponses{}
	for _, t := range resp.Topics {
		all[t.Topic] = map[int32]kadm.ListPartitionReassignmentsResponse{}
		for _, p := range t.Partitions {
			all[t.Topic][p.Partition] = kadm.ListPartitionReassignmentsResponse{Topic: t.Topic, Partition: p.Partition, Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas}
		}
	}
	return all, nil
}

// List returns the partitions in a set that are moving, or all of them if it is nil, in order.
func List(ctx context.Context, cl *client.Client, of kadm.TopicsSet) ([]Moving, error) {
	list, err := Ongoing(ctx, cl, of)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the current moves")
	}
	moving := []Moving{}
	for _, r := range list.Sorted() {
		if len(r.AddingReplicas)+len(r.RemovingReplicas) > 0 {
			moving = append(moving, Moving{Topic: r.Topic, Partition: r.Partition, To: target(r), Adding: orNone(r.AddingReplicas), Removing: orNone(r.RemovingReplicas)})
		}
	}
	if len(moving) == 0 {
		return moving, nil
	}
	findObstacles(ctx, cl, moving)
	sizes := sizesOf(ctx, cl)
	for i := range moving {
		mv := &moving[i]
		whole := sizes.largest(mv.Topic, mv.Partition, slices.DeleteFunc(slices.Concat(mv.To, mv.Removing), func(id int32) bool { return slices.Contains(mv.Adding, id) }))
		for _, id := range mv.Adding {
			mv.Copied += min(sizes[id][mv.Topic][mv.Partition], whole)
			mv.Total += whole
		}
	}
	return moving, nil
}

// orNone returns ids, which is never nil in JSON.
func orNone(ids []int32) []int32 {
	if ids == nil {
		return []int32{}
	}
	return ids
}

// setOf returns the partitions of moves.
func setOf(moves []placement.Move) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, mv := range moves {
		set.Add(mv.Topic, mv.ID)
	}
	return set
}

// Progress says how far moves are.
type Progress struct {
	Moving        []Moving // those that have not ended
	Copied, Total int64    // bytes
	Recent        int64    // the part of Copied since Follow began
	Took          time.Duration
}

// Follow waits until the moves have ended, and tells report how far they are. Then it gives the partitions their preferred leaders.
func Follow(ctx context.Context, cl *client.Client, moves []placement.Move, report func(Progress)) error {
	set, total := setOf(moves), int64(0)
	for _, mv := range moves {
		total += mv.Copied()
	}
	if len(moves) == 0 {
		return nil
	}
	began, first := cl.Now(), int64(-1)
	delays := backoff.New(50*time.Millisecond, time.Second)
	for {
		moving, err := List(ctx, cl, set)
		if err != nil {
			return err
		}
		if len(moving) == 0 {
			_, err := Elect(ctx, cl, moves)
			return err
		}
		left := int64(0)
		for _, mv := range moving {
			left += mv.Total - mv.Copied
		}
		total = max(total, left)
		if first < 0 {
			first = total - left
		}
		report(Progress{moving, total - left, total, total - left - first, cl.Now().Sub(began)})
		if !delays.Wait(ctx) {
			return &failure.Error{
				Code: failure.CodeTimeout, What: fmt.Sprintf("%s still moving", humanize.Count(len(moving), "partition")), Why: "the moves go on without this command",
				Try: "klamm partition moves, which shows them; klamm partition cancel ends them",
			}
		}
	}
}

// findObstacles sets Obstacle in the moves that cannot go on. It leaves them alone if the brokers do not answer.
func findObstacles(ctx context.Context, cl *client.Client, moving []Moving) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	topics := map[string]bool{}
	for _, mv := range moving {
		topics[mv.Topic] = true
	}
	meta, err := cl.Admin.Metadata(ctx, slices.Sorted(maps.Keys(topics))...)
	if err != nil {
		return
	}
	up := meta.Brokers.NodeIDs()
	damage := logdirs.Damage(ctx, cl, up)
	for i := range moving {
		mv := &moving[i]
		if p, ok := meta.Topics[mv.Topic].Partitions[mv.Partition]; ok {
			mv.Obstacle = obstacle(mv.To, p, up, damage)
		}
	}
}

// obstacle returns what keeps a partition from moving to some brokers, or "". up are the brokers that serve clients.
func obstacle(to []int32, p kadm.PartitionDetail, up []int32, damage []logdirs.DamagedPlace) string {
	if p.Leader < 0 {
		return "it has no leader to copy from"
	}
	if i := slices.IndexFunc(to, func(id int32) bool { return !slices.Contains(up, id) }); i >= 0 {
		return fmt.Sprintf("broker %d is down", to[i])
	}

	intact := func(id int32) bool {
		return !slices.ContainsFunc(damage, func(d logdirs.DamagedPlace) bool {
			return d.Broker == id && d.Topic == p.Topic && d.Partition == p.Partition
		})
	}
	if !slices.ContainsFunc(to, intact) {
		return "all replicas that stay are damaged"
	}
	if slices.ContainsFunc(to, func(id int32) bool { return !slices.Contains(p.ISR, id) }) && !slices.ContainsFunc(p.ISR, intact) {
		return "all replicas that it could copy are damaged"
	}
	return ""
}

// StuckText says why the first of the moves that cannot go on waits. It returns "" if there is none.
func StuckText(moving []Moving) string {
	stuck := slices.DeleteFunc(slices.Clone(moving), func(mv Moving) bool { return mv.Obstacle == "" })
	if len(stuck) == 0 {
		return ""
	}
	mv, more := stuck[0], ""
	if len(stuck) > 1 {
		more = fmt.Sprintf(" (%s in all)", humanize.Count(len(stuck), "move"))
	}
	return fmt.Sprintf("the move of %s/%d waits, because %s%s; try: klamm explain %[1]s:%[2]d", mv.Topic, mv.Partition, mv.Obstacle, more)
}

// Unfinished returns which of some moves have not ended. It waits for them for at most wait, unless one is stuck.
func Unfinished(ctx context.Context, cl *client.Client, moves []placement.Move, wait time.Duration) ([]Moving, error) {
	for end := time.Now().Add(wait); ; {
		moving, err := List(ctx, cl, setOf(moves))
		if err != nil || len(moving) == 0 || StuckText(moving) != "" || !time.Now().Before(end) || !client.Sleep(ctx, 50*time.Millisecond) {
			return moving, err
		}
	}
}

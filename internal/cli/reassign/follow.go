package reassign

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/placement"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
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

// Moving returns the partitions in a set that are moving, or all of them if it is nil, in order.
func (m *Mover) Moving(ctx context.Context, of kadm.TopicsSet) ([]Moving, error) {
	list, err := Ongoing(ctx, m.CL, of)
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
	m.findObstacles(ctx, moving)
	sizes := m.sizes(ctx)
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

// Follow waits until the moves have ended, and shows how far they are. Then it gives the partitions their preferred
// leaders.
func (m *Mover) Follow(ctx context.Context, moves []placement.Move) error {
	set := kadm.TopicsSet{}
	total := int64(0)
	for _, mv := range moves {
		set.Add(mv.Topic, mv.ID)
		total += mv.Copied()
	}
	if len(moves) == 0 {
		return nil
	}
	line := m.App.Progress("", 0)
	defer line.Done()
	began, first, said := m.App.Time(), int64(-1), ""
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		moving, err := m.Moving(ctx, set)
		if err != nil {
			return err
		}
		if len(moving) == 0 {
			line.Done()
			_, err := m.Elect(ctx, moves)
			return err
		}
		if stuck := stuckText(moving); stuck != said {
			if said = stuck; stuck != "" {
				line.Done()
				m.App.Say("%s", stuck)
			}
		}
		left := int64(0)
		for _, mv := range moving {
			left += mv.Total - mv.Copied
		}
		total = max(total, left)
		if first < 0 {
			first = total - left
		}
		line.Show(progressText(len(moving), total-left, total, total-left-first, m.App.Time().Sub(began)))
		if !client.Sleep(ctx, pause) {
			return &failure.Error{
				Code: failure.CodeTimeout, What: fmt.Sprintf("%s still moving", humanize.Count(len(moving), "partition")), Why: "the moves go on without this command",
				Try: "klamm partition moves, which shows them; klamm partition cancel ends them",
			}
		}
	}
}

// progressText says how far moves are. new bytes were copied during the time took.
func progressText(partitions int, copied, total, new int64, took time.Duration) string {
	s := fmt.Sprintf("moving %s", humanize.Count(partitions, "partition"))
	if total > 0 {
		s += fmt.Sprintf("  %d%%  %s of %s", copied*100/total, humanize.Bytes(copied), humanize.Bytes(total))
	}
	if rate := float64(new) / max(took.Seconds(), 0.001); new > 0 && took > time.Second {
		s += fmt.Sprintf("  %s/s  %s left", humanize.Bytes(int64(rate)), LeftText(total-copied, rate))
	}
	return s
}

// LeftText returns how long it takes to copy bytes at a rate per second, or a dash if nothing is being copied.
func LeftText(bytes int64, rate float64) string {
	if rate <= 0 {
		return "-"
	}
	return humanize.Duration(max(time.Second, time.Duration(float64(bytes)/rate*float64(time.Second)).Round(time.Second)))
}

package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// pollInterval is how often a restore asks whether the leaders have read the store.
const pollInterval = 100 * time.Millisecond

// target is a topic in the new cluster that stands for one of the old cluster.
type target struct {
	name   string
	id     kadm.TopicID // known once offsets are restored
	source tiering.StoredTopic
	// adopts says that it has the old topic's records, and created that it comes from this run.
	adopts, created bool
	// damaged says that objects are missing, so the operator may want to restore it again.
	damaged bool
	// ends has the offset after the last restored record of each partition.
	ends []int64
	// newer counts the offsets that the old cluster has uploaded since.
	newer int64
}

func newTarget(t tiering.StoredTopic, partitions int32, adopts bool) *target {
	next := &target{name: t.Name, source: t, adopts: adopts, ends: make([]int64, partitions)}
	for _, p := range t.Stored {
		if next.has(p.Partition) {
			next.ends[p.Partition] = p.End
		}
	}
	return next
}

func (t *target) has(partition int32) bool { return partition >= 0 && int(partition) < len(t.ends) }

// adoptingTargets returns the topics that have old records, sorted by name.
func (r *restoration) adoptingTargets() (all []*target) {
	for _, t := range r.targets {
		if t.adopts {
			all = append(all, t)
		}
	}
	slices.SortFunc(all, func(a, b *target) int { return strings.Compare(a.name, b.name) })
	return all
}

// ledTargets returns those among them that exist, which in a dry run not all do.
func (r *restoration) ledTargets() []*target {
	return slices.DeleteFunc(r.adoptingTargets(), func(t *target) bool { return r.DryRun && t.created })
}

// await polls the leaders until no partition of the targets is waiting, or none has become ready within the client's
// timeout. It returns the last status, which may be nil.
func (r *restoration) await(
	ctx context.Context, targets []*target, doing string, waiting func(*target, *tiers.Status) int,
) (status *tiers.Status) {
	names := client.Map(targets, func(t *target) string { return t.name })
	least, deadline := -1, time.Time{}

	for len(names) > 0 {
		status, _ = tiers.Describe(ctx, r.cl, tiers.Options{Topics: names}) // without it, no partition is ready
		left := 0
		for _, t := range targets {
			left += waiting(t, status)
		}
		if left == 0 {
			break
		}

		if least < 0 || left < least {
			least, deadline = left, time.Now().Add(r.cl.Timeout)
		}
		r.progress("the leaders of %s %s", humanize.Count(left, "partition"), doing)
		if time.Now().After(deadline) || !client.Sleep(ctx, pollInterval) {
			break
		}
	}
	return status
}

// awaitLeaders waits until the leaders have adopted the manifests, and gives up on the other topics.
func (r *restoration) awaitLeaders(ctx context.Context) {
	targets := r.ledTargets()
	status := r.await(ctx, targets, "are reading the store", (*target).waiting)

	for _, t := range targets {
		if t.waiting(status) > 0 {
			r.fail(t.notReady(status))
			delete(r.targets, t.source.ID)
			continue
		}

		for _, p := range status.Topic(t.name).Partitions {
			if p.RestoredEnd != nil && t.has(p.Partition) {
				t.ends[p.Partition] = *p.RestoredEnd
			}
		}
	}
}

// waiting returns how many partitions do not serve their old records yet.
func (t *target) waiting(status *tiers.Status) int {
	if topic := status.Topic(t.name); topic != nil {
		return max(0, len(t.ends)-len(topic.Partitions)) + topic.Restoring
	}
	return len(t.ends)
}

func (t *target) notReady(status *tiers.Status) *failure.Error {
	f := &failure.Error{
		Code: failure.CodeTimeout,
		What: fmt.Sprintf("topic %s is not ready in %s", t.name, humanize.Count(t.waiting(status), "partition")),
		Why:  "the leaders have not read the store yet, and keep trying",
		Try:  fmt.Sprintf("klamm topic describe %s, and then this command again", t.name),
	}
	if topic := status.Topic(t.name); topic != nil && topic.Upload != nil {
		f.Why = topic.Upload.Error
	}
	return f
}

// readEnds lowers the ends to what the partitions have, since not every leader knows what it has adopted. It never raises
// them: later records may be new ones.
func (r *restoration) readEnds(ctx context.Context) {
	targets := r.ledTargets()
	if len(targets) == 0 {
		return
	}
	asked := client.Map(targets, func(t *target) kadm.TopicDetail { return kadm.TopicDetail{Topic: t.name} })
	ends, err := topics.ListOffsets(ctx, r.cl, asked, topics.AtEnd)

	for _, t := range targets {
		for i := range t.ends {
			end, ok := ends[kadm.Partition{Topic: t.name, Partition: int32(i)}]
			if !ok {
				r.fail(failure.Wrap(err, "could not find out where partition %d of topic %s ends", i, t.name))
				delete(r.targets, t.source.ID)
				break
			}
			t.ends[i] = min(t.ends[i], end.Offset)
		}
		r.explainEnds(ctx, t)
	}
}

// explainEnds finds out why partitions end before their newest manifests: those lack objects, or came after the restore.
func (r *restoration) explainEnds(ctx context.Context, t *target) {
	for _, p := range t.source.Stored {
		var end int64
		if t.has(p.Partition) {
			end = t.ends[p.Partition]
		}

		switch {
		case end >= p.End:
		case t.created:
			t.damaged = true
			r.fail(&failure.Error{
				Code: failure.CodeUnhealthy,
				What: fmt.Sprintf("%s:%d ends at offset %d instead of %d", t.name, p.Partition, end, p.End),
				Why:  "objects of its newest manifest are missing; the leader's log names them",
				Try:  "put them back, delete the topic, and run this again",
			})
		default:
			t.newer += p.End - max(end, p.Start)
		}
	}

	if t.newer > 0 && len(r.findLosses(ctx, t.source)) > 0 {
		t.damaged, t.newer = true, 0
	}
}

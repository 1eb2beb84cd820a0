package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// Target is a partition, and the offset at which its log is to end.
type Target struct {
	Topic     string
	Partition int32
	End       int64

	// Open is where the first transaction begins that is open at End, if HasOpen is set. The replicas find that out themselves,
	// unless its first records have left their disks for the store. Only a floor prevents that, so a former primary needs it.
	Open    int64
	HasOpen bool
}

// ErrPassed says that compaction, the tier, the log start or the floor has passed a target's End, or the beginning of a
// transaction that is open there.
var ErrPassed = errors.New("the partition cannot go back that far")

// The pause between two rounds grows by pausePerTarget with each partition that is left, up to longestPause.
const (
	pausePerTarget = time.Millisecond
	longestPause   = 5 * time.Second
)

// Check returns the targets that Truncate would refuse now, and changes nothing.
func Check(ctx context.Context, cl *client.Client, mirror string, targets []Target) (refused map[Target]error, err error) {
	return (&truncation{cl: cl, mirror: mirror}).run(ctx, targets)
}

// Truncate truncates partitions of a mirror's topics on all replicas, in a new leader epoch. It returns once the replicas in sync
// have done so, and the leaders accept appends at End. Other replicas do it before they serve anybody.
//
// The caller first raises mirroring.KeyEpoch. Topics that are compacted or tiered need mirroring.KeyStandby. A target that is
// refused stays whole, and does not affect the others. After an error, any of them may be truncated; the same id again changes
// nothing in those, even if appends have followed. It waits for leaders until ctx ends, or for a minute without progress.
func Truncate(ctx context.Context, cl *client.Client, mirror, id string, targets []Target) (refused map[Target]error, err error) {
	if id == "" {
		return nil, errors.New("a truncation needs an id")
	}
	return (&truncation{cl: cl, mirror: mirror, id: id}).run(ctx, targets)
}

// truncation is one call of Truncate, or of Check if it has no id.
type truncation struct {
	cl         *client.Client
	mirror, id string

	refused map[Target]error
}

// progress is how far a target has come in one round.
type progress struct {
	Target
	// Result is the controller's, with the outcome and the reason of any replica that disagrees.
	mirroring.Result
	inspection mirroring.Inspection
}

// run repeats rounds until each target is done or refused.
func (t *truncation) run(ctx context.Context, targets []Target) (map[Target]error, error) {
	t.refused = map[Target]error{}
	pending, err := distinct(targets)
	if err != nil {
		return nil, err
	}

	for progressed := time.Now(); len(pending) > 0; {
		var left []Target
		var obstacle error
		for some := range slices.Chunk(pending, mirroring.MaxTargets) {
			waiting, err := t.round(ctx, some)
			if isPermanent(err) {
				return t.refused, fmt.Errorf("truncate the topics of mirror %s: %w", t.mirror, err)
			}
			if len(waiting) > 0 {
				left, obstacle = append(left, waiting...), err
			}
		}

		if len(left) < len(pending) {
			progressed = time.Now()
		}
		if pending = left; len(pending) == 0 {
			break
		}

		// Each round names all partitions that are left, to each of their replicas.
		pause := max(retryPause, time.Duration(len(pending))*pausePerTarget)
		if time.Since(progressed) > stallTimeout(t.cl) || !client.Sleep(ctx, min(pause, longestPause)) {
			return t.refused, fmt.Errorf("truncate the topics of mirror %s: %d partitions are left: %w",
				t.mirror, len(pending), errors.Join(obstacle, ctx.Err()))
		}
	}
	return t.refused, nil
}

// distinct returns the targets without repetitions, or an error if two differ only in their ends.
func distinct(targets []Target) (list []Target, err error) {
	ends := map[Target]int64{}
	for _, target := range targets {
		partition := Target{Topic: target.Topic, Partition: target.Partition}
		switch end, seen := ends[partition]; {
		case !seen:
			ends[partition] = target.End
			list = append(list, target)
		case end != target.End:
			return nil, fmt.Errorf("%s-%d cannot end at both offset %d and offset %d",
				target.Topic, target.Partition, end, target.End)
		}
	}
	return list, nil
}

// round takes some targets as far as they can go now. It returns those that have to be tried again, and why.
//
// The controller says where the replicas are, and which targets an earlier attempt has truncated. Then the replicas in sync are
// asked. The controller truncates only if the leader epoch still lasts, and no other replica has come into sync.
func (t *truncation) round(ctx context.Context, targets []Target) (waiting []Target, obstacle error) {
	all := client.Map(targets, func(target Target) *progress { return &progress{Target: target} })
	if err := t.askController(ctx, all); err != nil {
		return targets, err
	}
	if err := t.askReplicas(ctx, all); err != nil {
		return targets, err
	}

	if possible := having(all, mirroring.Possible); t.id != "" && len(possible) > 0 {
		if err := t.askController(ctx, possible); err != nil {
			return targets, err
		}
		if err := t.askReplicas(ctx, possible); err != nil {
			return targets, err
		}
	}

	for _, p := range all {
		what := fmt.Sprintf("%s-%d at offset %d", p.Topic, p.Partition, p.End)
		switch p.Outcome {
		case mirroring.Possible, mirroring.Truncated:
		case mirroring.NotYet:
			waiting, obstacle = append(waiting, p.Target), fmt.Errorf("%s: %s", what, p.Reason)
		case mirroring.Passed:
			t.refused[p.Target] = fmt.Errorf("cannot truncate %s: %w: %s", what, ErrPassed, p.Reason)
		default:
			t.refused[p.Target] = fmt.Errorf("cannot truncate %s: %s", what, p.Reason)
		}
	}
	return waiting, obstacle
}

// having returns the targets with one of some outcomes.
func having(all []*progress, outcomes ...mirroring.Outcome) []*progress {
	return slices.DeleteFunc(slices.Clone(all), func(p *progress) bool { return !slices.Contains(outcomes, p.Outcome) })
}

func (p *progress) target() mirroring.Target {
	return mirroring.Target{Topic: p.Topic, Partition: p.Partition, End: p.End, LeaderEpoch: p.LeaderEpoch}
}

// askController has the targets described, and those truncated that were inspected.
func (t *truncation) askController(ctx context.Context, all []*progress) error {
	q := mirroring.Query{Mirror: t.mirror, ID: t.id}
	for _, p := range all {
		target := p.target()
		if p.HasOpen {
			target.Open = &p.Open
		}
		if p.Outcome == mirroring.Possible {
			target.Inspection = &p.inspection
		}
		q.Truncate = append(q.Truncate, target)
	}

	results, err := ask(ctx, t.cl, t.cl, q)
	if err != nil {
		return err
	}

	for i, p := range all {
		p.Result = results[i]
		if p.Outcome == mirroring.Truncated && p.Leader < 0 {
			p.Result = mirroring.NotYet.Because("the partition has no leader")
		}
	}
	return nil
}

// askReplicas asks the replicas in sync to confirm what the controller has said. It fails only if asking again would not help.
func (t *truncation) askReplicas(ctx context.Context, all []*progress) (failed error) {
	byBroker := map[int32][]*progress{}
	queries := map[int32][]mirroring.Target{}
	for _, p := range having(all, mirroring.Possible, mirroring.Truncated) {
		target := p.target()
		target.Truncated = p.Outcome == mirroring.Truncated
		for _, broker := range p.ISR {
			byBroker[broker], queries[broker] = append(byBroker[broker], p), append(queries[broker], target)
		}
	}

	var mu sync.Mutex
	var asking sync.WaitGroup
	for broker, some := range byBroker {
		asking.Go(func() {
			results, err := ask(ctx, t.cl, t.cl.Broker(int(broker)), mirroring.Query{Mirror: t.mirror, Inspect: queries[broker]})

			mu.Lock()
			defer mu.Unlock()
			if isPermanent(err) {
				failed = err
			}
			for i, p := range some {
				if err != nil {
					p.note(broker, mirroring.NotYet.Because("broker %d does not answer: %v", broker, err))
				} else {
					p.note(broker, results[i])
				}
			}
		})
	}
	asking.Wait()
	return failed
}

// note takes a replica's result into account. A refusal outranks a delay.
func (p *progress) note(broker int32, r mirroring.Result) {
	switch {
	case r.Outcome == mirroring.Truncated:
	case r.Outcome == mirroring.Possible:
		p.inspection.Replicas = append(p.inspection.Replicas, broker)
		if broker == p.Leader {
			p.inspection.From, p.inspection.Stable = r.From, r.Stable
		}
	case p.Outcome != mirroring.Passed && p.Outcome != mirroring.Refused:
		p.Outcome, p.Reason = r.Outcome, r.Reason
	}
}

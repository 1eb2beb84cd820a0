package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

const (
	// repairsAtOnce is how many replicas are repaired or checked at a time. One with large segments must not hold up all others.
	repairsAtOnce = 4
	// A repair that has failed is tried again after repairRetryMin, and then after twice as long each time, up to repairRetryMax.
	repairRetryMin = 100 * time.Millisecond
	repairRetryMax = 30 * time.Second
)

// repairer has a goroutine for each replica that is damaged, or has to be checked before a move drops other replicas.
type repairer struct {
	s     *Set
	slots chan struct{}

	mu sync.Mutex // guards the fields below
	// working has the replicas with a goroutine. Its channel has a value if something has changed since its last attempt began.
	working map[*Partition]chan struct{}
	start   func(func(context.Context)) // nil while nothing is replicated
}

func newRepairer(s *Set) *repairer {
	return &repairer{s: s, slots: make(chan struct{}, repairsAtOnce), working: map[*Partition]chan struct{}{}}
}

// run repairs replicas until ctx ends.
func (r *repairer) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	r.setStart(func(f func(context.Context)) { wg.Go(func() { f(ctx) }) })
	defer r.setStart(nil)

	for _, d := range r.s.cfg.Dirs {
		wg.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-d.Scrubber().DamageFound():
					r.look(r.s.unsorted()...)
				}
			}
		})
	}

	r.look(r.s.unsorted()...)
	<-ctx.Done()
}

func (r *repairer) setStart(start func(func(context.Context))) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start = start
}

// look starts or wakes the goroutines of those replicas that need one. Call it after their damage or their metadata has changed.
func (r *repairer) look(partitions ...*Partition) {
	image := r.s.latestImage()

	for _, p := range partitions {
		if !p.needsCheck(image) && p.checked.Swap(false) {
			r.s.proposer.reportSoon()
		}
		if !r.hasWork(p, image) {
			continue
		}

		// The leadership moves while the repair is under way, because readers would otherwise wait for a whole segment's copy.
		r.s.proposer.reportSoon()

		r.mu.Lock()
		if changed := r.working[p]; changed != nil {
			cadence.Wake(changed)
		} else if r.start != nil {
			changed = make(chan struct{}, 1)
			r.working[p] = changed
			r.start(func(ctx context.Context) { r.work(ctx, p, changed) })
		}
		r.mu.Unlock()
	}
}

func (r *repairer) hasWork(p *Partition, image *metadata.Image) bool {
	return len(p.Log().Damage()) > 0 || p.endsInFutureEpoch() || p.needsCheck(image) && !p.checked.Load()
}

// work repairs and checks one replica, until that is done or the replica is gone.
func (r *repairer) work(ctx context.Context, p *Partition, changed chan struct{}) {
	delays := backoff.New(repairRetryMin, repairRetryMax)

	for !r.finish(ctx, p) {
		select {
		case r.slots <- struct{}{}:
		case <-ctx.Done():
			continue
		}
		progress := r.attempt(ctx, p)
		<-r.slots

		if progress {
			delays.Reset()
			continue
		}

		select {
		case <-time.After(delays.Next()):
		case <-changed:
			delays.Reset()
		case <-ctx.Done():
		}
	}
}

// finish reports whether a replica's goroutine can end, and then forgets it. It holds the lock for both, so that look either
// wakes this goroutine in time, or starts another.
func (r *repairer) finish(ctx context.Context, p *Partition) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if ctx.Err() == nil && r.hasWork(p, r.s.latestImage()) && p.phase() != lifecycle.Closed {
		return false
	}

	delete(r.working, p)
	p.unrepaired.Store(nil)
	r.s.proposer.reportSoon()
	return true
}

// attempt tries each damaged place of a replica once, or checks a replica without known damage. It reports whether that has
// achieved anything.
func (r *repairer) attempt(ctx context.Context, p *Partition) (progress bool) {
	// This comes first, because no other replica's batches fit into a log with a wrong last epoch.
	if p.endsInFutureEpoch() && r.s.dropFutureEpoch(ctx, p) == nil {
		r.s.log.Warn("the leader epoch of a log's last batch was damaged; fetching the batch again",
			"event", "damaged_epoch", "topic", p.topic, "partition", p.index, "offset", p.Log().Bounds().End)
		return true
	}

	l := p.Log()
	damage := l.Damage()
	if len(damage) == 0 && p.endsInFutureEpoch() {
		return false // the fetcher reports that it cannot go on
	}
	if len(damage) == 0 {
		err := p.dir().Scrubber().Check(ctx, l)

		// The move may have been canceled meanwhile, and the next one needs a check of its own.
		p.checked.Store(err == nil && p.needsCheck(r.s.latestImage()))
		return err == nil
	}

	var failures []Unrepaired
	for _, d := range damage {
		if err := r.repair(ctx, p, d); err != nil && ctx.Err() == nil {
			failures = append(failures, Unrepaired{From: d.From, To: d.To, Err: err})
		}
	}

	left := l.Damage()
	progress = slices.ContainsFunc(damage, func(d *commitlog.Damage) bool { return !slices.Contains(left, d) })
	if progress {
		failures = nil // they may have been due to the damage that is gone now
	}

	r.note(p, failures)
	p.wakeAll(false)
	return progress
}

// repair repairs one damaged place.
func (r *repairer) repair(ctx context.Context, p *Partition, d *commitlog.Damage) error {
	others, err := r.s.sourcesOf(p)
	if err != nil {
		return err
	}

	l := p.Log()
	err = l.Repair(ctx, d, others.all)

	// Where a log's last batches were, the leader's log is the truth. What that lacks was never committed.
	if err != nil && others.leader != nil && l.DamagedEnd() == d {
		lacked := errors.Is(l.Repair(ctx, d, []commitlog.Source{others.leader}), commitlog.ErrNoCopy)
		if lacked && p.dropEnd(d.From, others.epoch, func() bool { return p.Log().DamagedEnd() == d }) {
			return nil
		}
	}
	return err
}

// note publishes why a replica is still damaged, and logs each place once for which no copy is left.
func (r *repairer) note(p *Partition, failures []Unrepaired) {
	var before []Unrepaired
	if list := p.unrepaired.Swap(&failures); list != nil {
		before = *list
	}

	for _, f := range failures {
		known := slices.ContainsFunc(before, func(b Unrepaired) bool { return b.From == f.From && b.Lost() })
		if f.Lost() && !known {
			r.s.log.Error("damaged records cannot be repaired", "event", "repair_impossible",
				"topic", p.topic, "partition", p.index, "from_offset", f.From, "to_offset", f.To, "error", f.Err,
				"remedy", fmt.Sprintf("klamm explain %s:%d", p.topic, p.index))
		}
	}
}

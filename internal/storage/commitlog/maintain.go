package commitlog

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// maintain does what is due every second, every few minutes, or when somebody asks, until ctx
// ends. See activity.go for an idle directory.
func (d *Dir) maintain(ctx context.Context) {
	tick := time.NewTimer(cadence.Until(time.Second))
	defer tick.Stop()
	idle, rests := 0, false
	retention := time.Now().Add(d.opt.RetentionCheckInterval)
	remind := time.Now().Add(checkpointEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
			if rests && d.use.Load() == used {
				rests = false
				tick.Reset(0)
			}
		case <-tick.C:
			now, tickTime := d.opt.Now(), time.Now() // intervals do not follow the machine's clock
			d.lookForFiles(now)
			d.space.Check()
			d.retryRemovals()
			d.closeExcess()
			d.space.RemoveDue(tickTime)
			d.strays.RemoveExpired(now)
			d.flushOverdue(ctx, now)
			d.noteRecents()
			d.indexes.shrink()
			d.storeWatermarks()
			_ = d.binding.RecordCommit() // it stops the directory, or tries again
			if !tickTime.Before(remind) {
				remind = tickTime.Add(checkpointEvery)
				d.checkpointFlushed(now)
			}
			if !tickTime.Before(retention) {
				retention = tickTime.Add(d.opt.RetentionCheckInterval)
				d.Retain(ctx, now)
			}

			interval := time.Second
			if rests = d.rest(&idle); rests {
				interval = restInterval
			}
			tick.Reset(cadence.Until(interval))
		}
	}
}

// Retain applies retention to every log, and forgets expired producers. Run calls it every
// RetentionCheckInterval.
func (d *Dir) Retain(ctx context.Context, now time.Time) {
	for l := range d.all() {
		if ctx.Err() != nil {
			return
		}
		l.ExpireProducers(now)
		if err := l.retain(now); err != nil && d.Err() == nil {
			// One log must not keep the others from being cleaned up (KAFKA-7215).
			l.logger().Warn("old segments could not be deleted", "event", "retention_failed", "err", err)
		}
	}
}

func (d *Dir) poke() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// Short returns how many bytes should be free and are not, so that deleted topics have to go before appends are refused.
func (d *Dir) Short() int64 { return d.space.Short() }

// opened notes that a sealed segment's file is open.
func (d *Dir) opened(store *segmentStore, s *segment) {
	d.mu.Lock()
	d.sealed = append(d.sealed, sealed{store, s})
	d.mu.Unlock()

	d.closeOldest()
}

// closeExcess closes the sealed segments that had to stay open beyond the limit, because they were not synced yet.
func (d *Dir) closeExcess() {
	d.mu.Lock()
	n := len(d.sealed)
	d.mu.Unlock()

	for n > 0 && d.closeOldest() {
		n--
	}
}

// closeOldest reports whether too many sealed segments are open, and if so tries to close the one that has been open longest.
func (d *Dir) closeOldest() bool {
	d.mu.Lock()
	if len(d.sealed) <= d.opt.MaxOpenSealed {
		d.mu.Unlock()
		return false
	}
	old := d.sealed[0]
	d.sealed = d.sealed[1:]
	d.mu.Unlock()

	if !old.store.closeSealed(old.s) {
		d.mu.Lock()
		d.sealed = append(d.sealed, old)
		d.mu.Unlock()
	}
	return true
}

// flushOverdue requests flushes of logs whose records have waited for flush.ms.
func (d *Dir) flushOverdue(ctx context.Context, now time.Time) {
	if !d.timed.Load() {
		return
	}
	clock := d.clock(now)
	for l := range d.all() {
		if ctx.Err() != nil {
			return
		}
		if l.flusher.overdue(clock) {
			l.RequestFlush()
		}
	}
}

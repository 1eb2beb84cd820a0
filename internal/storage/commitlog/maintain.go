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
	isDormant := false
	hasWork := func() bool {
		frequent := d.options.timed.Load() || d.opt.RetentionCheckInterval < dormantInterval
		return frequent || d.space.HasDeleted() || d.space.Full() || d.watermarkMoved.Load()
	}
	retention := time.Now().Add(d.opt.RetentionCheckInterval)
	remind := time.Now().Add(checkpointEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.activity.wake:
			if isDormant && d.activity.state.Load() == used {
				isDormant = false
				tick.Reset(0)
			}
		case <-tick.C:
			now, tickTime := d.opt.Now(), time.Now() // intervals do not follow the machine's clock
			d.lookForFiles(now)
			d.space.Check()
			d.retryRemovals()
			d.openSegments.closeExcess()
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
				cadence.Wake(d.retained)
			}

			interval := time.Second
			isDormant = d.activity.endRound(hasWork)
			if isDormant {
				interval = dormantInterval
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

// Short returns how many bytes should be free and are not, so that deleted topics have to go before appends are refused.
func (d *Dir) Short() int64 { return d.space.Short() }

// flushOverdue requests flushes of logs whose records have waited for flush.ms.
func (d *Dir) flushOverdue(ctx context.Context, now time.Time) {
	if !d.options.timed.Load() {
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

// beginAppend wakes a dormant directory. Files may have been removed meanwhile, and no record may be acknowledged from those.
func (d *Dir) beginAppend() {
	if d.activity.note() && d.reachable() == nil {
		d.wal.Look()
	}
}

// checkpointFlushed requests a checkpoint of every log that has changed or lacks summaries, and needs no fsync for it.
func (d *Dir) checkpointFlushed(now time.Time) {
	for l := range d.all() {
		l.producers.evictIdle(now)

		l.store.st.Lock()
		due := l.store.made && l.flusher.flushed == l.store.end && (l.store.stale || l.store.needsSummaries())
		l.store.st.Unlock()
		if due {
			d.checkpoints.request(l)
		}
	}
}

// checkpointEvery is how far the journal may fall behind what is flushed. After a power
// failure, nothing else distinguishes damage from unfinished writes.
const checkpointEvery = 30 * time.Second

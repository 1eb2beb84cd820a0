package commitlog

import (
	"cmp"
	"context"
	"math"
	"path"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// checkpoints writes the checkpoints that are requested, until ctx ends. They wait for the device's scheduler, which the checks
// of maintain must not.
func (d *Dir) checkpoints(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.checkpointDue:
		}

		d.mu.Lock()
		due := d.due
		d.due = nil
		d.mu.Unlock()
		if len(due) > 0 {
			// If the disk is full, the journal falls behind, and a crash costs more reading.
			if err := d.checkpointNow(due); err != nil && d.Err() == nil {
				d.opt.Logger.Warn("the journal could not be updated", "event", "checkpoint_failed", "directory", d.path, "err", err)
			}
		}
	}
}

// checkpointEvery is how far the journal may fall behind what is flushed. After a power
// failure, nothing else distinguishes damage from unfinished writes.
const checkpointEvery = 30 * time.Second

// checkpointFlushed requests a checkpoint of every log that has changed or lacks summaries, and needs no fsync for it.
func (d *Dir) checkpointFlushed(now time.Time) {
	for l := range d.all() {
		l.evictIdle(now)

		l.store.st.Lock()
		due := l.store.made && l.flusher.flushed == l.store.end && (l.store.stale || l.store.needsSummaries())
		l.store.st.Unlock()
		if due {
			d.checkpoint(l)
		}
	}
}

// checkpoint requests a checkpoint of a log.
func (d *Dir) checkpoint(l *Log) {
	l.store.st.Lock()
	told := l.pending
	l.pending = true
	l.store.st.Unlock()
	if told {
		return
	}
	d.mu.Lock()
	d.due = append(d.due, l)
	d.mu.Unlock()
	cadence.Wake(d.checkpointDue)
}

// captured is a unit that is not in the journal yet.
type captured struct {
	l *Log
	u *journal.Unit
	// base is the one that u amends, or else what it becomes.
	base *unitBase
}

// checkpointNow makes logs durable and writes their units to the journal.
func (d *Dir) checkpointNow(logs []*Log) error {
	var units []captured
	var failed error
	for group := range slices.Chunk(logs, syncGroup) {
		synced, err := d.captureAndSync(group)
		if err != nil && d.Err() != nil {
			return err
		}
		units = append(units, synced...)
		failed = cmp.Or(failed, err)
	}
	if err := d.write(units); err != nil {
		return err
	}
	return failed
}

// captureAndSync returns the units of those logs that it could make durable. They are captured before the sync, so that none
// describes more than is durable.
func (d *Dir) captureAndSync(logs []*Log) (synced []captured, failed error) {
	var units []captured
	var flushers []*logFlusher
	for _, l := range logs {
		l.completeSummaries()
		units = append(units, l.capture())
		flushers = append(flushers, &l.flusher)
	}

	errs := map[*logFlusher]error{}
	d.writeback.syncTogether(iosched.Sync, flushers, func(lf *logFlusher, err error) { errs[lf] = err })

	for _, c := range units {
		err := errs[&c.l.flusher]
		if err == nil {
			err = c.l.flusher.nameAll()
		}

		switch {
		case err == nil:
			c.l.store.saveIndexes(unsavedAtCheckpoint)
			c.l.publishSummaries()
			synced = append(synced, c)
		case !c.l.deleted() || d.Err() != nil:
			c.l.store.markStale()
			failed = err
		}
	}
	return synced, failed
}

// capture returns a unit for the log as it is now, which will go into the journal.
func (l *Log) capture() captured {
	l.mu.Lock()
	forOlder := l.sealed && l.d.forOlderRelease.Load()

	l.store.st.Lock()
	l.pending, l.store.stale = false, false
	amends := !forOlder && l.amendable()
	l.store.st.Unlock()

	var u *journal.Unit
	if amends {
		u = l.unitFrom(l.base.point, len(l.store.segs)-1)
		u.Amends = true
		l.base.credit -= u.Elements()
	} else {
		u = l.unit()
		l.base = &unitBase{point: u.Point, segs: l.store.segs, credit: u.Elements()}
	}
	l.amended = amends || u.Incomplete() && !forOlder
	l.sinceUnit = 0
	c := captured{l: l, u: u, base: l.base}
	l.mu.Unlock()

	if forOlder && u.Incomplete() {
		u.Complete = l.completeUnit()
	}
	return c
}

// completeUnit returns a unit with only the producers and aborted transactions of a sealed log, but with all of them. It is
// nil if they cannot be read, and then an older release reads the log instead.
func (l *Log) completeUnit() *journal.Unit {
	prod, err := l.allProducers()
	if err != nil {
		return nil
	}

	aborted, err := l.abortedOverlapping(0, maxEndOffset, iosched.Foreground)
	if err != nil {
		return nil
	}
	return &journal.Unit{Producers: prod, Aborted: aborted}
}

// unit returns a unit for the log as it is now. mu is held.
func (l *Log) unit() *journal.Unit { return l.unitFrom(0, 0) }

// unitFrom is unit with only the producers and aborted transactions from an offset on, and the segments from an index on.
func (l *Log) unitFrom(offset int64, segment int) *journal.Unit {
	u := &journal.Unit{ID: l.id, Producers: l.prod.Since(offset), Idle: l.prod.IdleRefs()}

	l.store.st.Lock()
	defer l.store.st.Unlock()
	u.Start, u.HighWatermark, u.Point, u.Gen = l.store.start, l.store.hw, l.store.end, l.store.gen
	for _, s := range l.store.segs[segment:] {
		u.Segments = append(u.Segments, s.unit())
		u.Last = s.last
	}
	u.Epochs = append(u.Epochs, l.store.eps...)
	u.Ended = coalesced(l.txns.ended)
	u.Aborted = producer.EndingIn(l.txns.aborted, offset, math.MaxInt64)
	u.StoredTo, u.Longest = l.txns.storedTo, l.txns.longest
	u.Cleaned, u.CleanedAt, u.Purged = l.compactor.cleaned.to, l.compactor.cleaned.at, l.compactor.cleaned.purges.end
	for _, d := range l.store.damage {
		if d.undecided > 0 {
			u.Damage = append(u.Damage, d.undecidedEntry())
		}
		u.Damage = append(u.Damage, journal.Damage{
			File:  path.Base(d.Path),
			Pos:   d.Position,
			Bytes: d.Bytes,
			From:  d.From,
			To:    d.To,
			Tail:  d.tail,
		})
	}
	return u
}

// write writes units to the journal, except for logs that were deleted.
func (d *Dir) write(units []captured) error {
	if err := d.binding.RecordCommit(); err != nil && d.Err() != nil {
		return err
	}

	list := make([]journal.Checkpoint, len(units))
	for i, c := range units {
		list[i] = c
	}

	err := d.journal.Write(list)
	if err != nil {
		for _, c := range units {
			c.l.store.markStale()
		}
	}
	return err
}

// unitBase is what a log knows about its base in the journal. The log's mu guards it.
type unitBase struct {
	point int64
	segs  segmentList
	// credit is how many more elements amendments may have in all. Each repeats the one before, so a new base is cheaper once
	// they have cost as much as this one.
	credit int
}

// amendable reports whether the next checkpoint can be an amendment. mu and st are held.
//
// An amendment can only add: it has the last segment, and the producers and transactions with batches from the base's point on.
// So every other change of the producers forgets the base, and a change of the segments makes it differ from them.
func (l *Log) amendable() bool {
	b, segs := l.base, l.store.segs
	if b == nil || b != l.journaled.Load() || b.credit <= l.d.opt.leastAmended() || len(segs) == 0 {
		return false
	}
	return slices.Equal(segs, b.segs) || l.d.hooks.amendAlways
}

// Unit implements journal.Checkpoint.
func (c captured) Unit() *journal.Unit {
	if c.l.deleted() {
		return nil
	}
	if c.u.Amends && c.l.journaled.Load() != c.base { // another checkpoint has overtaken this one
		c.l.store.markStale()
		return nil
	}
	return c.u
}

// Written implements journal.Checkpoint.
func (c captured) Written() {
	c.l.journaled.Store(c.base)
	c.l.d.metrics.checkpoints.Inc()
}

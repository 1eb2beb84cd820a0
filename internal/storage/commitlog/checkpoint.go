package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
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
	u *unit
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
	d.syncTogether(iosched.Sync, flushers, func(lf *logFlusher, err error) { errs[lf] = err })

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

	var u *unit
	if amends {
		u = l.unitFrom(l.base.point, len(l.store.segs)-1)
		u.amends = true
		l.base.credit -= u.elements()
	} else {
		u = l.unit()
		l.base = &unitBase{point: u.point, segs: l.store.segs, credit: u.elements()}
	}
	l.amended = amends || u.incomplete() && !forOlder
	l.sinceUnit = 0
	c := captured{l: l, u: u, base: l.base}
	l.mu.Unlock()

	if forOlder && u.incomplete() {
		u.complete = l.completeUnit()
	}
	return c
}

// completeUnit returns a unit with only the producers and aborted transactions of a sealed log, but with all of them. It is
// nil if they cannot be read, and then an older release reads the log instead.
func (l *Log) completeUnit() *unit {
	prod, err := l.allProducers()
	if err != nil {
		return nil
	}

	aborted, err := l.abortedOverlapping(0, maxEndOffset, iosched.Foreground)
	if err != nil {
		return nil
	}
	return &unit{prod: prod, aborted: aborted}
}

// unit returns a unit for the log as it is now. mu is held.
func (l *Log) unit() *unit { return l.unitFrom(0, 0) }

// unitFrom is unit with only the producers and aborted transactions from an offset on, and the segments from an index on.
func (l *Log) unitFrom(offset int64, segment int) *unit {
	u := &unit{id: l.id, prod: l.prod.Since(offset), idle: l.prod.IdleRefs()}

	l.store.st.Lock()
	defer l.store.st.Unlock()
	u.start, u.hw, u.point, u.gen = l.store.start, l.store.hw, l.store.end, l.store.gen
	for _, s := range l.store.segs[segment:] {
		u.segs = append(u.segs, s.unit())
		u.last = s.last
	}
	u.eps = append(u.eps, l.store.eps...)
	u.ended = coalesced(l.txns.ended)
	u.aborted = producer.EndingIn(l.txns.aborted, offset, math.MaxInt64)
	u.storedTo, u.longest = l.txns.storedTo, l.txns.longest
	u.cleaned, u.cleanedAt, u.purged = l.compactor.cleaned.to, l.compactor.cleaned.at, l.compactor.cleaned.purges.end
	for _, d := range l.store.damage {
		if d.undecided > 0 {
			u.bad = append(u.bad, d.undecidedEntry())
		}
		u.bad = append(u.bad, unitDamage{path.Base(d.Path), d.Position, d.Bytes, d.From, d.To, d.tail})
	}
	return u
}

// write writes units to the journal, except for logs that were deleted, and compacts the journal
// if most of it is old.
func (d *Dir) write(units []captured) error {
	if err := d.recordCommit(); err != nil && d.Err() != nil {
		return err
	}

	j := d.journal
	j.mu.Lock()
	defer j.mu.Unlock()

	var frames, frame []byte
	var grouped []captured
	refs := map[string]unitRef{}
	flush := func() error {
		if len(frames) > 0 {
			if err := d.noteJournal(frames, refs); err != nil {
				for _, c := range units {
					c.l.store.markStale()
				}
				return err
			}
		}

		for _, c := range grouped {
			c.l.journaled.Store(c.base)
		}
		d.metrics.checkpoints.Add(float64(len(grouped)))
		frames, grouped = frames[:0], grouped[:0]
		clear(refs)
		return d.compactJournal() // after each group, because one checkpoint can double the file
	}

	for _, c := range units {
		if c.l.deleted() {
			continue
		}
		if c.u.amends && c.l.journaled.Load() != c.base { // another checkpoint has overtaken this one
			c.l.store.markStale()
			continue
		}

		var baseSize int
		frame, baseSize = d.appendEntry(frame[:0], c.u)
		if !fitsGroup(len(frames), int64(len(frame))) {
			if err := flush(); err != nil {
				return err
			}
		}
		placeEntry(refs, c.u.id.Dir(), len(frames), baseSize, len(frame))
		frames, grouped = append(frames, frame...), append(grouped, c)
	}
	return flush()
}

// noteGone makes it durable that the journal's unit of a log, if it has one, no longer counts.
func (d *Dir) noteGone(name string) error {
	j := d.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, known := j.units[name]; !known {
		return nil
	}

	if err := d.noteJournal(j.goneFrames(name), goneRefs(name)); err != nil {
		return err
	}
	return d.compactJournal()
}

// compactJournal rewrites the journal if most of it is old. Its mu is held.
func (d *Dir) compactJournal() error {
	if !d.journal.bloated() {
		return nil
	}

	err := d.journal.compact()
	if err == nil || errors.Is(err, disk.ErrFull) || errors.Is(err, disk.ErrNoDescriptor) {
		return nil // the next call tries again
	}
	return d.fail(fmt.Errorf("rewrite the journal: %w", err))
}

// noteJournal writes a group to the journal. On a full disk it uses the space of the ballast.
// The journal's mu is held.
func (d *Dir) noteJournal(b []byte, refs map[string]unitRef) error {
	err := d.journal.note(b, refs)
	if errors.Is(err, disk.ErrFull) {
		d.setFull(err)
		d.ballast.Store(false)
		if d.fs.Remove(path.Join(d.path, ballastFile)) == nil {
			err = d.journal.note(b, refs)
		}
	}
	var s *syncError
	if errors.As(err, &s) || err != nil && !errors.Is(err, disk.ErrFull) {
		return d.fail(fmt.Errorf("write the journal: %w", err))
	}
	return err
}

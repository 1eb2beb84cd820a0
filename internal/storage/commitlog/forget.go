package commitlog

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// This file removes from the disk what a log has deleted but shares a file with other records: the beginning of its first
// segment, and entries of the write-ahead log. rolls.go decides when the active segment ends for that.

// maxPartlyDeleted is how long a segment keeps records before the log's start, in ms. A segment that consists mostly of those
// does not wait, because it frees more than the copy costs.
const maxPartlyDeleted = 3_600_000

// forgetOnRequest calls Forget after each check of retention, until ctx ends. It has its own goroutine, because it waits for the
// device's scheduler, which the checks of Dir.maintain must not.
func (d *Dir) forgetOnRequest(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.retained:
			d.Forget(ctx, d.opt.Now())
		}
	}
}

// Forget removes the records before the logs' starts from their segments, as far as that is due, and all deleted records from
// the write-ahead log. Run calls it after Retain.
func (d *Dir) Forget(ctx context.Context, now time.Time) {
	// The others are reported where they are found, or are no failure. The next call tries again.
	isNews := func(err error) bool {
		_, damaged := errors.AsType[*Damage](err)
		expected := errors.Is(err, errDropped) || errors.Is(err, disk.ErrFull) || errors.Is(err, errFull) ||
			errors.Is(err, fs.ErrClosed)
		return err != nil && !damaged && !expected && ctx.Err() == nil && d.Err() == nil
	}

	for l := range d.all() {
		if ctx.Err() != nil {
			return
		}
		if err := l.trim(ctx, now.UnixMilli()); isNews(err) && l.Failed() == nil {
			l.logger().Warn("deleted records could not be removed from their segment", "event", "retention_failed", "err", err)
		}
	}

	if err := d.wal.Wipe(ctx, d.obsolete.Load()); isNews(err) {
		d.opt.Logger.Warn("deleted records could not be removed from the write-ahead log",
			"event", "retention_failed", "directory", d.path, "err", err)
	}
}

// trim deletes or rewrites the first segment if it has records before the log's start, and that is due at now, in ms.
func (l *Log) trim(ctx context.Context, now int64) error {
	o := l.opts.Load()
	if o.Reserved { // these logs have no users' records, and reserve space for each new segment
		return nil
	}

	ss := &l.store
	ss.st.Lock()
	t, found := ss.nextTrim()
	due := found && (t.whole || ss.isDue(t, o, now))
	ss.st.Unlock()
	if !due || l.Failed() != nil || !ss.tryLockCopies() {
		return nil
	}
	defer ss.unlockCopies()

	return l.runTrim(ctx, t, func() (bool, error) { return l.rollEarly(t.segment, now, minRollInterval) })
}

// EraseBeforeStart takes the records before the log's start out of its segments at once. Dir.EraseDeleted then removes the old
// files. It is for an erasure, which cannot name those records.
func (l *Log) EraseBeforeStart(ctx context.Context) error {
	ss := &l.store
	if err := ss.lockCopies(ctx); err != nil {
		return err
	}
	defer ss.unlockCopies()

	for { // until a segment with later records has been rewritten
		ss.st.Lock()
		t, found := ss.nextTrim()
		ss.st.Unlock()
		if err := errors.Join(ctx.Err(), l.Failed()); err != nil || !found {
			return err
		}

		err := l.runTrim(ctx, t, func() (bool, error) { return true, l.rollBefore(t.segment.Base + 1) })
		switch {
		case errors.Is(err, errDropped): // retention or a truncation was faster
		case err != nil || !t.whole:
			return err
		}
	}
}

// pendingTrim is a first segment with records before the log's start.
type pendingTrim struct {
	segment *segment
	start   int64
	// whole says that the segment has no later record, and active that it is not sealed.
	whole, active bool
	truncations   uint32
}

// nextTrim reports whether the first segment may have records before the log's start. st is held.
func (ss *segmentStore) nextTrim() (t pendingTrim, found bool) {
	if len(ss.segs) == 0 {
		return t, false
	}

	s := ss.segs[0]
	return pendingTrim{
		segment:     s,
		start:       ss.start,
		whole:       ss.segs.endOf(0, ss.end) <= ss.start,
		active:      s == ss.segs.last(),
		truncations: ss.truncations,
	}, s.Base < ss.start && s.size > 0 && s.clearTo < ss.start
}

// isDue reports whether a segment that also has later records should be rewritten at now. st is held.
func (ss *segmentStore) isDue(t pendingTrim, o *Options, now int64) bool {
	s := t.segment
	if s.partlyDeleted == 0 {
		s.partlyDeleted = now
	}

	// A follower's segments may end at other offsets than its leader's, so the leader's retention keeps moving the start into
	// them. Its own retention deletes them soon after. To copy each one first would double the writes of a busy log.
	expiring := o.Delete && (o.RetentionMs >= 0 && now-s.oldest() > o.RetentionMs ||
		o.RetentionBytes >= 0 && ss.segs.size() >= o.RetentionBytes)
	mostly := t.start-s.Base > ss.segs.endOf(0, ss.end)-t.start
	return mostly && !expiring || now-s.partlyDeleted >= maxPartlyDeleted
}

// runTrim deletes or rewrites a segment. The caller has called lockCopies. seal ends an active one, or reports that
// it has to wait.
func (l *Log) runTrim(ctx context.Context, t pendingTrim, seal func() (bool, error)) error {
	// A tiered log keeps whole batches, because it has to have the same bytes as an object that it repairs.
	tiered := l.opts.Load().Tiered
	w := rewrite{log: l, old: t.segment, truncations: t.truncations}
	w.filter = func(b record.Batch) (record.Batch, error) {
		if b.BaseOffset() >= t.start || tiered {
			return b, nil
		}
		return l.withoutRecordsBefore(b, t.start), nil
	}
	if !t.whole {
		if needed, err := w.planTrim(t.start); err != nil || !needed {
			return err
		}
	}

	if t.active {
		if sealed, err := seal(); err != nil || !sealed {
			return err
		}
	}
	if t.whole {
		return l.deleteBeforeStart()
	}
	return w.run(ctx)
}

// planTrim sets base for a log that begins at start, and reports whether the rewrite would remove anything.
func (w *rewrite) planTrim(start int64) (needed bool, err error) {
	ss, s := &w.log.store, w.old
	h, err := ss.acquire(s)
	if err != nil {
		return false, err
	}
	defer h.release()
	_ = ss.needIndex(s, h, start, iosched.Bulk) // without it, the walk begins earlier

	from := ss.walkFrom(s, h, start, minIndexInterval)
	defer from.close()

	b, err := from.checked()
	for ; err == nil && b.NextOffset() <= start; b, err = from.checked() {
		from.next(b)
	}
	if err != nil && err != io.EOF {
		return false, ss.damageAt(s, from, err)
	}

	w.base, needed = start, from.pos > 0
	if err == nil && b.BaseOffset() < start {
		left, _ := w.filter(b) // a trim's filter never fails
		w.base, needed = b.BaseOffset(), needed || left.Count() < b.Count()
	}

	if !needed {
		ss.st.Lock()
		s.clearTo, s.partlyDeleted = start, 0
		ss.st.Unlock()
	}
	return needed, nil
}

// withoutRecordsBefore returns a checked batch without its records before an offset. One that cannot be decoded stays as it is
// until the log's start has passed it.
func (lb *logBase) withoutRecordsBefore(b record.Batch, start int64) record.Batch {
	left, err := erasure.Without(b, lb.codecs(), lb.outputLimit(), func(offset int64) bool { return offset < start })
	if err != nil {
		return b
	}
	return left
}

// deleteBeforeStart deletes the sealed segments that end at or before the log's start.
func (l *Log) deleteBeforeStart() error {
	l.change.Lock()
	defer l.change.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}

	l.store.st.Lock()
	start, segs := l.store.start, l.store.segs
	l.store.st.Unlock()

	if len(segs.before(start)) == 0 {
		return nil
	}
	return l.moveStart(start, segs)
}

// walRound returns the last round of the write-ahead log that may have entries of a segment, or 0. st is not held.
func (ss *segmentStore) walRound(s *segment) uint64 {
	ss.st.Lock()
	round := s.walRound
	ss.st.Unlock()

	if round == stillShared {
		return ss.d.wal.Round()
	}
	return round
}

// stillShared is the walRound of a segment that has entries in the write-ahead log, and may get more.
const stillShared = math.MaxUint64

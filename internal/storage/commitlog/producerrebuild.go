package commitlog

import (
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/summaryfile"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// This file builds the producers' state at an offset again, from the latest snapshot before it and the batches in between.

// origin is a snapshot of the producers, and its place in the log.
type origin struct {
	summaryfile.Snapshot
	segment     int // index in the log's list
	pos, offset int64
}

// origins yields the log's snapshots at or before offset to, latest first. mu is held.
func (lp *LogProducers) origins(to int64) iter.Seq2[origin, error] {
	if noted, ok := lp.journalOrigin(to); ok {
		return lp.store.origins(lp.store.segs, to, &noted)
	}
	return lp.store.origins(lp.store.segs, to, nil)
}

// origins yields the snapshots of segs at or before offset to, latest first. noted is the journal's, or nil. The last one is at
// the first segment, and has only the seed.
func (ss *segmentStore) origins(segs segmentList, to int64, noted *origin) iter.Seq2[origin, error] {
	return func(yield func(origin, error) bool) {
		for i := segs.search(to); i >= 0; i-- {
			if noted != nil && noted.segment == i && !yield(*noted, nil) {
				return
			}
			if i == 0 {
				break
			}

			snap, err := ss.readSnapshot(segs[i-1], segs[i].Base)
			if err != nil {
				yield(origin{}, err)
				return
			}
			if snap != nil && !yield(origin{Snapshot: *snap, segment: i, offset: segs[i].Base}, nil) {
				return
			}
		}

		seed, err := ss.dir().loadSeed(segs[0].Base)
		yield(origin{Snapshot: summaryfile.Snapshot{Producers: seed}, offset: segs[0].Base}, err)
	}
}

// journalOrigin returns the snapshot in the journal, if the log still has its place and that is not after offset to. A follower
// mostly truncates right after a start, so this spares it the rest of a large segment.
func (lp *LogProducers) journalOrigin(to int64) (origin, bool) {
	u, err := lp.d.journal.Unit(lp.name())
	if err != nil || u == nil || u.Point > to || len(u.Segments) == 0 {
		return origin{}, false
	}

	// A truncation before the unit's point has removed its last segment or shortened it, and a shortened one never grows again.
	last := u.Segments[len(u.Segments)-1]
	i := lp.store.segs.search(last.Base)
	if i < 0 || lp.store.segs[i].SegmentID != last.SegmentID || lp.store.segs[i].size < last.Size {
		return origin{}, false
	}

	snapshot := summaryfile.Snapshot{Producers: u.Producers, Idle: u.Idle}
	return origin{Snapshot: snapshot, segment: i, pos: last.Size, offset: u.Point}, true
}

// prepareTruncate returns a function that takes the producers' state back to offset to. Nothing changes before it is called,
// so a truncation that fails leaves the state as it was. mu is held.
func (lp *LogProducers) prepareTruncate(to int64) (commit func(), err error) {
	if !lp.table.Damaged() && !lp.table.IdleReaches(to) {
		// Only the producers that the cut leaves inexact are replayed. So the others stay as they are, or expired.
		earlier, err := lp.replaySome(to, lp.table.InexactAt(to))
		if err == nil {
			err = lp.table.PreferIdle(lp.dir().idleFiles(), earlier)
		}
		if err != nil {
			return nil, err
		}
		if !earlier.Damaged() && !lp.table.Damaged() {
			return func() { lp.table.Cut(to, earlier) }, nil
		}
	}

	return lp.prepareRebuild(to)
}

// prepareRebuild is prepareTruncate for all producers, including those that have expired since offset to. mu is held.
func (lp *LogProducers) prepareRebuild(to int64) (commit func(), err error) {
	rebuilt, err := lp.rebuild(to)
	return func() { lp.replace(rebuilt) }, err
}

// replaySome returns a state whose heap has only the producers with these ids, as they were at offset to. mu is held.
func (lp *LogProducers) replaySome(to int64, ids map[int64]bool) (*producer.Table, error) {
	s := new(producer.Table)
	if len(ids) == 0 {
		return s, nil
	}

	for from, err := range lp.origins(to) {
		if err != nil {
			return nil, lp.readError(err)
		}

		s.Restore(from.Producers, from.Idle)
		s.HideExpired(lp.expiredBefore)
		for id := range ids {
			if err := s.Load(lp.dir().idleFiles(), id, 0); err != nil {
				return nil, err
			}
		}

		err = lp.replayInto(s, from, to, func(b record.Batch, appended int64) error {
			if ids[b.ProducerID()] {
				s.Apply(b, appended, nil)
			}
			return nil
		})
		s.Keep(ids)
		return s, err
	}
	panic("commitlog: a log has no origin")
}

// rebuild returns the whole state at offset to, from the latest snapshot whose files are intact. mu is held.
func (lp *LogProducers) rebuild(to int64) (*producer.Table, error) {
	s, from, err := lp.restore(lp.origins(to))
	if err != nil {
		return nil, err
	}

	return s, lp.replayInto(s, from, to, func(b record.Batch, appended int64) error {
		err := s.Replay(lp.dir().idleFiles(), b, appended)
		s.TakeEnded() // the log has them
		return err
	})
}

// restore returns the first of some origins whose files are intact, and the state there. mu is held.
func (lp *LogProducers) restore(origins iter.Seq2[origin, error]) (*producer.Table, origin, error) {
	good := map[int64]int64{} // of damaged files: the size up to which references may be right
	for from, err := range origins {
		if err != nil {
			return nil, from, lp.readError(err)
		}

		s := new(producer.Table)
		s.Restore(from.Producers, from.Idle)
		if intact, err := s.CheckIdle(lp.dir().idleFiles(), lp.expiryTime(), good); intact || err != nil {
			return s, from, err
		}
	}
	panic("commitlog: a log has no origin without files")
}

// repair builds the producers' state again after a file could not be read. A power failure can cause that, because
// the files are not synced. mu is held.
func (lp *LogProducers) repair() error {
	if err := lp.Failed(); err != nil {
		return err
	}

	lp.table.DropExpiredDamage(lp.expiryTime())
	if !lp.table.Damaged() {
		lp.changed()
		return nil
	}

	lp.logger().Warn("a file with the state of idle producers is missing or damaged; the state is read from the log again, "+
		"but a retry of a batch that the log has deleted since may be written twice",
		"event", "producers_rebuilt", "directory", lp.path(""))
	rebuilt, err := lp.rebuild(lp.store.end)
	if err != nil {
		return err
	}

	lp.replace(rebuilt)
	lp.changed()
	lp.repairs++
	return nil
}

// replace takes over another state, and deletes the files that it does not need. mu is held.
func (lp *LogProducers) replace(with *producer.Table) {
	old := lp.table.IdleRefs()
	lp.table = *with
	lp.expire(lp.expiredBefore)
	lp.table.RemoveUnused(lp.dir().idleFiles(), old)
}

// visitor gets a batch, and the time of the last append to its segment.
type visitor func(b record.Batch, appended int64) error

// replayInto calls visit, which builds the state in table, for the batches from an origin up to offset to. It passes over damage,
// and notes that the state lacks those batches. mu is held.
func (lp *LogProducers) replayInto(table *producer.Table, from origin, to int64, visit visitor) error {
	return lp.store.replay(lp.store.segs[from.segment:], from, to, iosched.Foreground, visit, func(d *Damage) error {
		lp.store.notePassedOver(d, table.FirstOpen())
		return nil
	})
}

// replay calls visit for the batches of segs from a place in the first one up to offset to. It calls damaged for damage, in
// its place among the batches, and passes over it unless that returns an error.
func (ss *segmentStore) replay(
	segs segmentList, from origin, to int64, class iosched.Class, visit visitor, damaged func(*Damage) error,
) error {
	for i, s := range segs {
		if s.Base >= to {
			break
		}
		if i > 0 {
			from.pos, from.offset = 0, s.Base
		}

		err := ss.replaySegment(s, from, to, class, visit, damaged)
		if err == errDropped {
			return err
		}
		if err != nil {
			return ss.readError(err)
		}
	}
	return nil
}

func (ss *segmentStore) replaySegment(
	s *segment, from origin, to int64, class iosched.Class, visit visitor, damaged func(*Damage) error,
) error {
	h, err := ss.acquire(s)
	if d, ok := errors.AsType[*Damage](err); ok {
		return damaged(d)
	}
	if err != nil {
		return err
	}
	defer h.release()

	ss.st.Lock()
	size, appended := s.size, s.appended
	ss.st.Unlock()

	w := ss.walk(s, h, from.pos, from.offset, size, 64<<10)
	w.cold = ss.d.coldReads(class)
	defer w.close()

	// The walker passes over known damage in silence.
	known := slices.DeleteFunc(slices.Clone(w.skip), func(d *Damage) bool { return d.To <= from.offset })
	reportBefore := func(offset int64) error {
		for ; len(known) > 0 && known[0].From < offset; known = known[1:] {
			if err := damaged(known[0]); err != nil {
				return err
			}
		}
		return nil
	}

	for {
		if w.off >= to {
			return reportBefore(to)
		}

		b, err := w.checked() // a changed bit must not turn an abort into a commit, or one producer into another
		if err == io.EOF || err == nil && b.BaseOffset() >= to {
			return reportBefore(to)
		}
		if err := reportBefore(min(w.off, to)); err != nil {
			return err
		}

		if err != nil {
			d, err := ss.damaged(s, w, err)
			if err == nil {
				err = damaged(d)
			}
			if err != nil {
				return err
			}
			w.pos, w.off = d.Position+d.Bytes, d.To
			continue
		}

		if err := visit(b, appended); err != nil {
			return err
		}
		w.next(b)
	}
}

// expiryTime returns the time before which a producer's last append has to be for it to have expired now.
func (lp *LogProducers) expiryTime() int64 {
	before := lp.expiredBefore
	if ms := lp.opts.Load().ProducerExpirationMs; ms > 0 {
		before = max(before, lp.Now().UnixMilli()-ms)
	}
	return before
}

// stableAt returns the last stable offset that the log had when it ended at offset to. mu is held.
func (lp *LogProducers) stableAt(to int64) (int64, error) {
	for from, err := range lp.origins(to) {
		if err != nil {
			return 0, lp.readError(err)
		}

		open := map[int64]int64{} // a snapshot has all open transactions in its heap
		for _, p := range from.Producers {
			if delete(open, p.ID); p.TxnStart >= 0 {
				open[p.ID] = p.TxnStart
			}
		}

		visit := func(b record.Batch, _ int64) error {
			switch _, isOpen := open[b.ProducerID()]; {
			case b.IsControl():
				delete(open, b.ProducerID())
			case b.IsTransactional() && !isOpen:
				open[b.ProducerID()] = b.BaseOffset()
			}
			return nil
		}

		// A damaged marker leaves its transaction open here, so the result errs on the low side.
		passOver := func(*Damage) error { return nil }
		err := lp.store.replay(lp.store.segs[from.segment:], from, to, iosched.Foreground, visit, passOver)

		for _, start := range open {
			to = min(to, start)
		}
		return to, err
	}
	panic("commitlog: a log has no origin")
}

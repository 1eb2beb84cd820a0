package commitlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// Erase removes the records given to SetErased from the disk, and returns how many it has removed from segments, also together
// with an error. It rewrites only the segments that have some. Appends and reads go on, while a cleaning or a repair starts over.
//
// After a nil error, no file of the log directory or its write-ahead log has the bytes of those records, even after a crash, and
// further calls cost nothing until the set changes. After another one, call it again later: a *Damage has to be repaired first,
// and disk.ErrFull means that there is no room for a copy of a segment.
func (l *Log) Erase(ctx context.Context) (records int, err error) {
	ss := &l.store
	ss.st.Lock()
	set, version, done := ss.erased.Load(), ss.erasures, ss.erasedAt
	ss.st.Unlock()
	if set == nil || version == done {
		return 0, nil
	}

	if err := ss.lockCopies(ctx); err != nil {
		return 0, err
	}
	defer ss.unlockCopies()

	// An append that has loaded an earlier set ends before this, and all later ones leave the records out.
	l.mu.Lock()
	err = errors.Join(l.Failed(), l.writer.checkOpen())
	l.mu.Unlock()
	if err != nil {
		return 0, err
	}
	round := max(l.d.wal.Last(&l.flusher.inWAL), l.openedAt)

	if records, err = l.eraseSegments(ctx, set); err != nil {
		return records, err
	}
	if err := l.eraseLeftovers(set); err != nil {
		return records, err
	}
	if err := l.d.eraseCopies(ctx, round); err != nil {
		return records, err
	}

	ss.st.Lock()
	ss.erasedAt = version
	ss.st.Unlock()
	return records, nil
}

// eraseSegments rewrites the segments that have records of a set. It goes on after damage, and then returns the first.
func (l *Log) eraseSegments(ctx context.Context, set *erasure.Set) (records int, damage error) {
	for from := int64(0); ; {
		s, end := l.store.nextSegmentWith(set, from)
		if s == nil {
			return records, damage
		}

		n, err := l.eraseSegment(ctx, set, s, end)
		records += n
		if _, damaged := errors.AsType[*Damage](err); damaged {
			damage = err
		} else if errors.Is(err, errDropped) { // retention or a truncation was faster
			continue
		} else if err != nil {
			return records, err
		}
		from = end
	}
}

// nextSegmentWith returns the first segment with an offset of a set from offset from on, and where it ends; or nil.
func (ss *segmentStore) nextSegmentWith(set *erasure.Set, from int64) (s *segment, end int64) {
	ss.st.Lock()
	defer ss.st.Unlock()
	if len(ss.segs) == 0 {
		return nil, 0
	}

	offset, ok := set.Next(max(from, ss.segs[0].Base))
	if !ok || offset >= ss.end {
		return nil, 0
	}
	i := ss.segs.search(offset)
	return ss.segs[i], ss.segs.endOf(i, ss.end)
}

// eraseSegment rewrites a segment that ends at offset end, if it has records of a set.
func (l *Log) eraseSegment(ctx context.Context, set *erasure.Set, s *segment, end int64) (records int, err error) {
	if err := errors.Join(ctx.Err(), l.Failed()); err != nil {
		return 0, err
	}
	if found, err := l.store.hasAny(s, set, end); err != nil || !found {
		return 0, err
	}

	l.store.st.Lock()
	w := rewrite{log: l, old: s, base: s.Base, forViews: true, truncations: l.store.truncations}
	l.store.st.Unlock()

	w.filter = func(b record.Batch) (record.Batch, error) { return l.withoutErased(set, b) }
	if err := w.run(ctx); err != nil {
		return 0, err
	}

	l.d.metrics.erased.Add(float64(w.removed))
	return w.removed, nil
}

// hasAny reports whether a segment has a record of a set before offset end. It reads only the batches near those offsets.
func (ss *segmentStore) hasAny(s *segment, set *erasure.Set, end int64) (bool, error) {
	h, err := ss.acquire(s)
	if err != nil {
		return false, err
	}
	defer h.release()
	_ = ss.needIndex(s, h, s.Base, iosched.Bulk) // without it, the walk skips nothing

	w := ss.walkFrom(s, h, s.Base, minIndexInterval)
	w.skip = nil // damaged bytes may belong to an erased record
	defer w.close()

	for {
		offset, ok := set.Next(w.off)
		if !ok || offset >= end {
			return false, nil
		}

		ss.st.Lock()
		pos, at := s.locate(offset)
		ss.st.Unlock()
		if pos > w.pos {
			w.pos = pos
			w.off = at
			w.last = -1
		}

		b, err := w.checked()
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			d, err := ss.damaged(s, w, err)
			if err != nil {
				return false, err
			}
			if set.Overlaps(d.From, d.To-1) {
				return false, d
			}
			w.pos = d.Position + d.Bytes
			w.off = d.To
			w.last = -1
			continue
		}

		if left, err := ss.withoutErased(set, b); err != nil || left.Count() < b.Count() {
			return true, err
		}
		w.next(b)
	}
}

// eraseLeftovers removes what the partition's directory and its views have besides the batches of the log.
func (l *Log) eraseLeftovers(set *erasure.Set) error {
	l.change.Lock()
	defer l.change.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}

	l.store.endViewsKeeping(set)
	if err := l.cutTruncated(set); err != nil {
		return err
	}

	have, err := l.dir().contents()
	if errors.Is(err, fs.ErrNotExist) { // the log has had no record
		return nil
	}
	if err != nil {
		return l.readError(err)
	}

	// Other temporary files are summaries, which have no records and may be in use.
	names := slices.DeleteFunc(have.rubbish, func(name string) bool {
		return !strings.HasSuffix(name, ".log.tmp") && !strings.HasSuffix(name, ".deleted") &&
			!strings.HasSuffix(name, layout.KeysExtension)
	})
	names = append(names, have.kept...)
	for _, f := range have.replaced {
		names = append(names, f.LogName())
	}

	// The names that make these files needless may not be durable yet, if the last process was killed.
	if err := l.store.syncNames(); err != nil {
		return err
	}
	if err := l.dir().remove(names); err != nil {
		return fmt.Errorf("erase records of %s: %w", l.name(), err)
	}
	return l.store.syncNames()
}

// cutTruncated makes it durable that segments end where a truncation has ended them, if records of a set may have followed.
// The truncation itself does not wait for that. change is held.
func (l *Log) cutTruncated(set *erasure.Set) error {
	ss := &l.store
	ss.st.Lock()
	segs := ss.segs
	ss.st.Unlock()

	for i := 0; i+1 < len(segs) && !l.d.hooks.noCut; i++ {
		s, next := segs[i], segs[i+1]
		if next.Gen <= s.Gen && s.Until <= next.Base || !set.Overlaps(next.Base, s.Base+math.MaxInt32) {
			continue
		}
		if err := l.flusher.cut(s); err != nil {
			return err
		}
	}
	return nil
}

// cut durably removes what the file of a sealed segment has after its batches.
func (lf *logFlusher) cut(s *segment) error {
	h, err := lf.store.acquire(s)
	if err != nil {
		return err
	}
	defer h.release()

	lf.store.st.Lock()
	size := s.size
	lf.store.st.Unlock()

	stored, err := h.f.Size()
	if err == nil && stored > size {
		err = h.f.Truncate(size)
	}
	if err != nil {
		return lf.wrote(err)
	}

	lf.fmu.Lock()
	defer lf.fmu.Unlock()
	if err := lf.Failed(); err != nil { // a failed fsync must not be repeated
		return err
	}
	if err := h.f.Sync(); err != nil {
		return lf.d.fail(fmt.Errorf("fsync %s: %w", h.f.Name(), err))
	}
	return nil
}

// EraseDeleted removes from the disk, at once and durably, what has left the directory's logs: the segments and partitions that
// wait for file.delete.delay.ms, and their entries in the write-ahead log. Log.Erase does that for its own directory. Call this
// for the node's other ones, which a partition may have just left.
func (d *Dir) EraseDeleted(ctx context.Context) error { return d.eraseCopies(ctx, d.obsolete.Load()) }

// eraseCopies removes the deleted files, and the write-ahead log's entries up to a round.
func (d *Dir) eraseCopies(ctx context.Context, round uint64) error {
	if err := d.Err(); err != nil {
		return storageError(err)
	}
	if err := d.space.RemoveAll(); err != nil {
		return fmt.Errorf("remove the deleted files of %s: %w", d.path, err)
	}
	if d.hooks.noWipe {
		round = 0
	}
	if err := d.wal.Wipe(ctx, round); err != nil {
		return err
	}
	if err := d.binding.CheckOnlyLog(); err != nil {
		return err
	}

	if err := d.fs.SyncDir(d.path); err != nil {
		return d.fail(fmt.Errorf("fsync directory %s: %w", d.path, err))
	}
	return nil
}

// noteObsolete notes that the write-ahead log may have deleted records in its rounds up to that one.
func (d *Dir) noteObsolete(round uint64) {
	for known := d.obsolete.Load(); known < round && !d.obsolete.CompareAndSwap(known, round); {
		known = d.obsolete.Load()
	}
}

package commitlog

import (
	"io"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/indexfile"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// How many entries an index may have beyond its file. An entry stands for at least 16 KiB of the segment, which the first read
// after a crash has to walk.
const (
	// unsavedAtCheckpoint is the number from which a checkpoint saves the index of an active segment.
	unsavedAtCheckpoint = 16
	// unsavedAtAppend is the number from which an append does.
	unsavedAtAppend = 512
)

// indexInterval returns the distance between two entries of an index.
func (d *Dir) indexInterval(o *Options) int64 {
	if d.opt.indexInterval > 0 {
		return d.opt.indexInterval
	}
	return o.IndexIntervalBytes
}

// needIndex makes sure that the index of a segment is in memory from offset on. It may be evicted again at any time, which
// only makes a walk begin earlier.
func (ss *segmentStore) needIndex(s *segment, h *handle, offset int64, class iosched.Class) error {
	ss.st.Lock()
	indexed := s.indexedAt(offset)
	s.used = ss.d.indexes.round.Load()
	ss.st.Unlock()

	if indexed {
		return nil
	}
	return ss.loadIndex(s, h, class)
}

// loadIndex completes the index of a segment. Memory has its end, the file its beginning, and the batches between them are read.
func (ss *segmentStore) loadIndex(s *segment, h *handle, class iosched.Class) error {
	ss.d.indexes.shrink()

	ss.st.Lock()
	size, before := s.size, s.indexFile
	inMemory, complete := s.index, s.indexed
	ss.st.Unlock()

	index, file, err := ss.dir().indexes().Read(s.SegmentID, h.f, size)
	if err != nil {
		return err
	}

	until := size
	if len(inMemory) > 0 {
		until = int64(inMemory[0].Pos)
	}
	if complete {
		index = nil
	} else if index, err = ss.walkIndex(s, h, index, until, size, class); err != nil {
		return err
	}

	ss.st.Lock()
	defer ss.st.Unlock()
	if s.size < size { // it was truncated
		return nil
	}

	// Appends and evictions may have changed both ends of s.index meanwhile.
	index = continueIndex(continueIndex(index, inMemory), s.index)
	ss.d.indexes.grow(cap(index)-cap(s.index), indexfile.EntrySize)
	s.index, s.indexed = index, true
	s.used = ss.d.indexes.round.Load()
	if s.indexFile == before {
		s.indexFile = file
	}
	return nil
}

// walkIndex adds the entries for the batches between the last entry of index and the position until.
func (ss *segmentStore) walkIndex(
	s *segment, h *handle, index []indexfile.Entry, until, size int64, class iosched.Class,
) ([]indexfile.Entry, error) {
	probe := newSegment(s.SegmentID)
	probe.index, probe.indexed = index, true

	from := indexfile.Entry{Time: -1}
	if n := len(index); n > 0 {
		from = index[n-1]
	}
	probe.greatest.time = from.Time

	interval := ss.d.indexInterval(ss.opts.Load())
	w := ss.walk(s, h, int64(from.Pos), s.Base+int64(from.Rel), size, minIndexInterval)
	w.cold = ss.d.coldReads(class)
	defer w.close()

	for w.pos < until {
		b, err := w.header()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = w.follows(b, -1)
		}
		if err != nil {
			if err = ss.over(s, w, err); err != nil {
				return nil, err
			}
			continue
		}

		probe.note(w.pos, b.BaseOffset(), b.MaxTimestamp(), interval)
		w.next(b)
	}
	return probe.index, nil
}

// continueIndex appends the later entries that follow the last entry of index.
func continueIndex(index, later []indexfile.Entry) []indexfile.Entry {
	if n := len(index); n > 0 {
		later = entriesAfter(later, index[n-1].Pos)
	}
	return append(index, later...)
}

// saveIndexes writes what the index files lack: all of it for sealed segments, and for the active one if it has that many
// entries. It may wait for the device's scheduler. It ignores errors, because an index can always be built again.
func (ss *segmentStore) saveIndexes(least int) {
	ss.st.Lock()
	var due, unknown segmentList
	for i, s := range ss.segs {
		if n := len(s.unsavedIndex()); n == 0 || n < least && i+1 == len(ss.segs) {
			continue
		}
		due = append(due, s)
		if !s.indexFile.Known {
			unknown = append(unknown, s)
		}
	}
	ss.st.Unlock()

	for _, s := range due {
		h, err := ss.acquire(s)
		if err != nil {
			continue
		}
		if slices.Contains(unknown, s) {
			_ = ss.loadIndex(s, h, iosched.Sync)
		}
		h.release()

		ss.saveIndex(s)
	}
}

// saveIndex appends a segment's unsaved entries to its index file, if it is known what the file has. It waits for nobody.
func (ss *segmentStore) saveIndex(s *segment) {
	if !ss.saving.TryLock() {
		return
	}
	defer ss.saving.Unlock()

	ss.st.Lock()
	file, entries := s.indexFile, s.unsavedIndex()
	wanted := file.Known && len(entries) > 0 && !ss.deleted() && ss.segs.has(s)
	ss.st.Unlock()
	if !wanted {
		return
	}

	h, err := ss.acquire(s)
	if err != nil {
		return
	}
	defer h.release()
	extended, err := ss.dir().indexes().Extend(s.SegmentID, h.f, file, entries)

	ss.st.Lock()
	defer ss.st.Unlock()
	if err == nil && s.indexFile == file { // otherwise a truncation or a load came between
		s.indexFile = extended
	}
}

// greatestBefore returns the greatest timestamp of a segment's batches that begin before offset limit. It reads the batches
// after at most two entries of the index.
func (ss *segmentStore) greatestBefore(s *segment, h *handle, limit int64, class iosched.Class) (stamp, error) {
	if err := ss.needIndex(s, h, s.Base, class); err != nil {
		return stamp{}, err
	}

	ss.st.Lock()
	index := s.index
	if !s.indexed {
		index = nil
	}
	ss.st.Unlock()

	offsetOf := func(i int) int64 { return s.Base + int64(index[i].Rel) }
	n := 0
	for n < len(index) && offsetOf(n) < limit {
		n++
	}
	if n == 0 {
		return ss.greatestBetween(s, h, s.Base, limit, class)
	}

	last, err := ss.greatestBetween(s, h, offsetOf(n-1), limit, class)
	earlier := index[n-1].Time
	if err != nil || last.time > earlier || earlier < 0 {
		return last, err
	}

	// The batch with that timestamp is just before the first entry that knows of it.
	i := slices.IndexFunc(index, func(e indexfile.Entry) bool { return e.Time == earlier })
	from := s.Base
	if i > 0 {
		from = offsetOf(i - 1)
	}
	return ss.greatestBetween(s, h, from, offsetOf(i), class)
}

// greatestBetween returns the greatest timestamp of a segment's batches that have offsets from start up to limit.
func (ss *segmentStore) greatestBetween(s *segment, h *handle, start, limit int64, class iosched.Class) (stamp, error) {
	w := ss.walkFrom(s, h, start, 64<<10)
	w.cold = ss.d.coldReads(class)
	defer w.close()

	best := stamp{-1, -1}
	for {
		b, err := w.header()
		if err == io.EOF || err == nil && b.BaseOffset() >= limit {
			return best, nil
		}
		if err != nil {
			if err = ss.over(s, w, err); err != nil {
				return best, err
			}
			continue
		}

		if b.LastOffset() >= start && b.MaxTimestamp() > best.time {
			best = stamp{b.MaxTimestamp(), b.BaseOffset()}
		}
		w.next(b)
	}
}

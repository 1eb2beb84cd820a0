package commitlog

import (
	"sort"
	"sync/atomic"

	"github.com/klamm/klamm/internal/storage/disk"
)

// segment is one file of batches. The store's st guards its fields, except for the id and
// alloc.
type segment struct {
	segmentID
	size    int64 // of the batches, in bytes
	last    int64 // position of the last batch
	synced  int64 // bytes that are durable
	queued  int64 // bytes that were queued for writeback
	written int64 // bytes that were written out. Only scheduling relies on it, because that makes nothing durable
	alloc   int64 // length of the file; guarded by the log's mu
	filled  int64 // end of the zeros that were written ahead of appends; guarded by the log's mu

	// greatest is the greatest timestamp, with the base offset of its batch. They are one
	// value because they must never disagree (KAFKA-12981).
	greatest stamp
	// firstTime is the greatest timestamp of the first batch, or -1. segment.ms counts from
	// it.
	firstTime int64
	// appended is the broker's time of the last append, in ms.
	appended int64
	// trimmed is how many bytes are before the offset trimmedTo, which SizeFrom was asked for last.
	trimmed, trimmedTo int64

	index     []indexEntry
	h         *handle
	jitter    int64 // ms to subtract from segment.ms
	indexed   bool  // index is complete; otherwise it may begin later
	indexFile bool  // the index file is written
	full      bool  // not appended to, because a copy may replace it (damage), or by its name (cleaned)
	dirSynced bool  // the file's name is durable
}

// stamp is a timestamp and the base offset of its batch.
type stamp struct{ time, offset int64 }

// indexEntry says that a batch begins at pos with offset base + rel, and that no timestamp
// before it is greater than time.
type indexEntry struct {
	rel  uint32
	pos  uint32
	time int64
}

// handle is an open file, shared by its segment and readers.
type handle struct {
	f    disk.File
	refs atomic.Int32
}

func newHandle(f disk.File) *handle {
	h := &handle{f: f}
	h.refs.Store(1)
	return h
}

func (h *handle) release() {
	if h.refs.Add(-1) == 0 {
		h.f.Close()
	}
}

func newSegment(id segmentID) *segment {
	return &segment{segmentID: id, full: id.until > 0, greatest: stamp{-1, -1}, firstTime: -1}
}

// clean returns the position before which no page is dirty.
func (s *segment) clean() int64 { return max(s.synced, s.written) }

// indexedAt reports whether the index is complete from offset on.
func (s *segment) indexedAt(offset int64) bool {
	return s.indexed || len(s.index) > 0 && s.base+int64(s.index[0].rel) <= offset
}

// locate returns the last indexed position whose batch begins at or before offset, and that
// batch's offset.
func (s *segment) locate(offset int64) (pos, at int64) {
	i := sort.Search(len(s.index), func(i int) bool { return s.base+int64(s.index[i].rel) > offset })
	if i == 0 {
		return 0, s.base
	}
	e := s.index[i-1]
	return int64(e.pos), s.base + int64(e.rel)
}

// floor returns the last indexed position at or before pos, and its offset.
func (s *segment) floor(pos int64) (at, offset int64) {
	i := sort.Search(len(s.index), func(i int) bool { return int64(s.index[i].pos) > pos })
	if i == 0 {
		return 0, s.base
	}
	e := s.index[i-1]
	return int64(e.pos), s.base + int64(e.rel)
}

// note adds a batch that was written at pos to the index and the timestamps.
func (s *segment) note(pos, offset, maxTime, interval int64) {
	if pos == 0 {
		s.firstTime = maxTime
	} else if s.indexed || len(s.index) > 0 {
		last := int64(0)
		if n := len(s.index); n > 0 {
			last = int64(s.index[n-1].pos)
		}
		if pos-last >= interval {
			s.index = append(s.index, indexEntry{uint32(offset - s.base), uint32(pos), s.greatest.time})
		}
	}
	s.last = pos
	if maxTime > s.greatest.time {
		s.greatest = stamp{maxTime, offset}
	}
}

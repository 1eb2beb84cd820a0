package commitlog

import (
	"sort"
	"sync/atomic"

	"github.com/klamm/klamm/internal/storage/commitlog/indexfile"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

// segment is one file of batches. The store's st guards its fields, except for the id and
// alloc.
type segment struct {
	layout.SegmentID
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

	// partlyDeleted is when a check first found the log's start inside it, in ms, or 0. It has no record before clearTo.
	partlyDeleted, clearTo int64
	// walRound is the last round of the write-ahead log that may have its batches: 0 for none, or stillShared.
	walRound uint64

	fresh freshBytes
	// full means that it is not appended to, because a copy may replace it (damage), or by its name (cleaned).
	full atomic.Bool

	// index has no gaps, reaches to the end of the segment, and is only appended to or replaced.
	index     []indexfile.Entry
	indexFile indexfile.State
	used      int64 // the IndexCache's round when it was read last

	// aborted are the transactions whose markers are in a sealed segment, if abortedLoaded; see aborted.go.
	aborted       []producer.Aborted
	abortedLoaded bool
	summary       summaryState

	h         *handle
	jitter    int64 // ms to subtract from segment.ms
	indexed   bool  // index is complete; otherwise it may begin later
	evicted   bool  // the IndexCache had no room for it
	dirSynced bool  // the file's name is durable
}

// stamp is a timestamp and the base offset of its batch.
type stamp struct{ time, offset int64 }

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

func newSegment(id layout.SegmentID) *segment {
	s := &segment{SegmentID: id, greatest: stamp{-1, -1}, firstTime: -1}
	s.full.Store(id.Until > 0)
	return s
}

// newEmptySegment returns a segment that is about to be written or read from its first byte.
func newEmptySegment(id layout.SegmentID) *segment {
	s := newSegment(id)
	s.indexed, s.indexFile.Known = true, true
	return s
}

// restoredSegment returns the durable segment that the journal or a summary describes.
func restoredSegment(us layout.Segment) *segment {
	s := newSegment(us.SegmentID)
	if us.Size == 0 {
		s = newEmptySegment(us.SegmentID)
	}

	s.size, s.synced = us.Size, us.Size
	s.greatest, s.firstTime = stamp{us.MaxTime, us.MaxTimeOffset}, us.FirstTime
	s.appended, s.dirSynced = us.Appended, true
	return s
}

// unit returns what the journal and a summary say about the segment.
func (s *segment) unit() layout.Segment {
	return layout.Segment{
		SegmentID:     s.SegmentID,
		Size:          s.size,
		MaxTime:       s.greatest.time,
		MaxTimeOffset: s.greatest.offset,
		FirstTime:     s.firstTime,
		Appended:      s.appended,
	}
}

// clean returns the position before which no page is dirty.
func (s *segment) clean() int64 { return max(s.synced, s.written) }

// indexedAt reports whether the index is complete from offset on.
func (s *segment) indexedAt(offset int64) bool {
	return s.indexed || len(s.index) > 0 && s.Base+int64(s.index[0].Rel) <= offset
}

// locate returns the last indexed position whose batch begins at or before offset, and that
// batch's offset.
func (s *segment) locate(offset int64) (pos, at int64) {
	i := sort.Search(len(s.index), func(i int) bool { return s.Base+int64(s.index[i].Rel) > offset })
	if i == 0 {
		return 0, s.Base
	}
	e := s.index[i-1]
	return int64(e.Pos), s.Base + int64(e.Rel)
}

// floor returns the last indexed position at or before pos, and its offset.
func (s *segment) floor(pos int64) (at, offset int64) {
	i := sort.Search(len(s.index), func(i int) bool { return int64(s.index[i].Pos) > pos })
	if i == 0 {
		return 0, s.Base
	}
	e := s.index[i-1]
	return int64(e.Pos), s.Base + int64(e.Rel)
}

// ceiling returns the offset of the first indexed batch at or after pos, or else end, where the segment ends.
func (s *segment) ceiling(pos, end int64) int64 {
	if later := entriesAfter(s.index, uint32(pos-1)); len(later) > 0 {
		return s.Base + int64(later[0].Rel)
	}
	return end
}

// note adds a batch that was written at pos to the index and the timestamps.
func (s *segment) note(pos, offset, maxTime, interval int64) {
	if pos == 0 {
		s.firstTime = maxTime
	} else {
		last := int64(0)
		if n := len(s.index); n > 0 {
			last = int64(s.index[n-1].Pos)
		}

		// An index that is not loaded begins here, so that consumers at the end do not wait for the rest.
		if pos-last >= interval || !s.indexed && len(s.index) == 0 {
			s.index = append(s.index, indexfile.Entry{Rel: uint32(offset - s.Base), Pos: uint32(pos), Time: s.greatest.time})
		}
	}
	s.last = pos
	if maxTime > s.greatest.time {
		s.greatest = stamp{maxTime, offset}
	}
}

// truncate ends the segment at a boundary after its first batch.
func (s *segment) truncate(end boundary) {
	s.size, s.greatest = end.pos, end.greatest
	s.synced = min(s.synced, end.pos)

	n := len(s.index) - len(entriesAfter(s.index, uint32(end.pos-1)))
	s.index, s.indexFile = s.index[:n:n], indexfile.State{}
	s.aborted, s.abortedLoaded = nil, false
}

// entriesAfter returns the entries of an index whose batches begin after a position.
func entriesAfter(index []indexfile.Entry, pos uint32) []indexfile.Entry {
	return index[sort.Search(len(index), func(i int) bool { return index[i].Pos > pos }):]
}

// unsavedIndex returns the entries that the index file is not known to have.
func (s *segment) unsavedIndex() []indexfile.Entry { return entriesAfter(s.index, s.indexFile.Last) }

// cachedBytes returns how much of the IndexCache the segment takes.
func (s *segment) cachedBytes() int64 {
	return int64(cap(s.index))*indexfile.EntrySize + int64(cap(s.aborted))*abortedTxnSize
}

// evict drops what can be read from files again. An active segment keeps the end of its index, where most readers are.
func (s *segment) evict(active bool) {
	s.aborted, s.abortedLoaded = nil, false

	keep := len(s.unsavedIndex())
	if active {
		keep = max(keep, unsavedAtCheckpoint)
	}

	if keep < len(s.index) {
		s.index = append([]indexfile.Entry(nil), s.index[len(s.index)-keep:]...)
		s.indexed, s.evicted = false, true
	}
}

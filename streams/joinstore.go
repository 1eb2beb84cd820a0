package streams

import (
	"math"

	"github.com/klamm/klamm/streams/internal/state"
)

// joinStore is a task's partition of the store for one side of a join. New records go to its runs. The entries of the
// window store have the records that were restored, moved out of runs, or written by an earlier release.
type joinStore struct {
	*openWindows
	newestEntry int64  // no entry has a higher time
	hint        []byte // reused
}

// newJoinStore takes the longest time between the bounds of a lookup, in ms.
func newJoinStore(windows *openWindows, span int64) *joinStore {
	s := &joinStore{openWindows: windows, newestEntry: math.MinInt64}
	for e := range s.ScanBackward(nil, nil) {
		s.newestEntry = (readInt64(e.Key)+1)*s.layout.segment - 1
		break
	}

	s.Runs.Span = span
	s.Runs.OnMove = func(r state.JoinRecord) {
		s.addToHint(r.Key, entryOf(r))
		s.newestEntry = max(s.newestEntry, r.Time)
	}
	return s
}

func entryOf(r state.JoinRecord) windowEntry {
	return windowEntry{windowID{r.Time, int64(r.Sequence)}, r.Value, r.Time}
}

func (s *joinStore) add(key []byte, id windowID, value []byte) {
	*s.newest = max(*s.newest, id.time)
	s.Runs.Append(state.JoinRecord{Key: key, Value: value, Time: id.time, Sequence: uint32(id.suffix)})
	s.expire()
}

// visitMatches visits the unexpired records of a key with a time from first to last, in the order of their ids. A value
// is only valid during the call.
func (s *joinStore) visitMatches(key []byte, first, last int64, visit func(windowEntry)) {
	first = max(first, s.retainedFrom(), 0)
	if first > last {
		return
	}

	s.Runs.Seek(key, first, last)
	if first <= s.newestEntry {
		s.visitMerged(key, first, last, visit)
		return
	}
	for r, ok := s.Runs.Next(); ok; r, ok = s.Runs.Next() {
		visit(entryOf(r))
	}
}

// visitMerged visits the entries of a key together with the records that the runs have found. If input was processed or
// restored twice, an id may be in both, or twice in a hint. It is visited once.
func (s *joinStore) visitMerged(key []byte, first, last int64, visit func(windowEntry)) {
	visited := windowID{time: -1}
	visitOnce := func(e windowEntry) {
		if e.id != visited {
			visited = e.id
			visit(e)
		}
	}

	record, more := s.Runs.Next()
	visitRecords := func(through windowID) {
		for ; more && !entryOf(record).id.isAfter(through); record, more = s.Runs.Next() {
			visitOnce(entryOf(record))
		}
	}

	for segment := range segmentsBetween(s.Store, first/s.layout.segment, min(last, s.newestEntry)/s.layout.segment) {
		s.visitSegment(segment, key, first, last, func(e windowEntry) {
			visitRecords(e.id)
			visitOnce(e)
		})
	}
	visitRecords(windowID{time: math.MaxInt64})
}

// visitSegment visits the entries of a key in a segment in ascending order.
func (s *joinStore) visitSegment(segment int64, key []byte, first, last int64, visit func(windowEntry)) {
	s.buf = appendKeyPrefix(s.buf[:0], segment, key)
	entries, ok := s.hintedEntries(s.buf)
	if !ok {
		s.visitStored(s.Scan, segment, key, first, last, func(e windowEntry) bool {
			visit(e)
			return true
		})
		return
	}

	for len(entries) > 0 {
		var e windowEntry
		e, entries = s.cutHinted(entries)
		if e.id.time >= first && e.id.time <= last {
			visit(e)
		}
	}
}

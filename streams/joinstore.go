package streams

import (
	"iter"
	"math"

	"github.com/klamm/klamm/streams/internal/state"
)

// joinStore is a task's partition of the store for one side of a join. New records go to its runs. The entries of the window store
// have the records that were restored, moved out of runs, or written by an earlier release.
type joinStore[K, V any] struct {
	*openWindows[K, V]
	newestEntry int64  // no entry has a higher time
	hint        []byte // reused
}

// newJoinStore takes the longest time between the bounds of a lookup, in ms.
func newJoinStore[K, V any](windows *openWindows[K, V], span int64) *joinStore[K, V] {
	s := &joinStore[K, V]{openWindows: windows, newestEntry: math.MinInt64}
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

func (s *joinStore[K, V]) add(key []byte, id windowID, value []byte) {
	*s.newest = max(*s.newest, id.time)
	s.Runs.Append(state.JoinRecord{Key: key, Value: value, Time: id.time, Sequence: uint32(id.suffix)})
	s.expire()
}

// matches iterates over the unexpired records of a key with a time from first to last, in the order of their ids. A value is valid
// until the next step.
func (s *joinStore[K, V]) matches(key []byte, first, last int64) iter.Seq[windowEntry] {
	return func(yield func(windowEntry) bool) {
		first := max(first, s.retainedFrom(), 0)
		if first > last {
			return
		}

		s.Runs.Seek(key, first, last)
		if first <= s.newestEntry {
			s.visitMerged(key, first, last, yield)
			return
		}
		for r, ok := s.Runs.Next(); ok && yield(entryOf(r)); {
			r, ok = s.Runs.Next()
		}
	}
}

// visitMerged visits the entries of a key together with the records that the runs have found. If input was processed or restored
// twice, an id may be in both, or twice in a hint. It is visited once.
func (s *joinStore[K, V]) visitMerged(key []byte, first, last int64, yield func(windowEntry) bool) {
	visited := windowID{time: -1}
	visit := func(e windowEntry) bool {
		repeated := e.id == visited
		visited = e.id
		return repeated || yield(e)
	}

	record, more := s.Runs.Next()
	visitRecords := func(through windowID) bool {
		for ; more && !entryOf(record).id.isAfter(through); record, more = s.Runs.Next() {
			if !visit(entryOf(record)) {
				return false
			}
		}
		return true
	}

	visitEntry := func(e windowEntry) bool { return visitRecords(e.id) && visit(e) }
	for segment := range segmentsBetween(s.Store, first/s.layout.segment, min(last, s.newestEntry)/s.layout.segment) {
		if !s.visitSegment(segment, key, first, last, visitEntry) {
			return
		}
	}
	visitRecords(windowID{time: math.MaxInt64})
}

// visitSegment visits the entries of a key in a segment in ascending order, and reports whether yield wants more.
func (s *joinStore[K, V]) visitSegment(segment int64, key []byte, first, last int64, yield func(windowEntry) bool) bool {
	s.buf = appendKeyPrefix(s.buf[:0], segment, key)
	entries, ok := s.hintedEntries(s.buf)
	if !ok {
		return s.visitStored(s.Scan, segment, key, first, last, yield)
	}

	for len(entries) > 0 {
		var e windowEntry
		e, entries = s.cutHinted(entries)
		if e.id.time >= first && e.id.time <= last && !yield(e) {
			return false
		}
	}
	return true
}

package streams

import (
	"context"
	"iter"
	"slices"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// windowStore is a store whose keys have several entries, which expire.
type windowStore struct {
	*typedStore
	layout windowLayout
}

func addWindowStore(b *Builder, name string, l windowLayout, keys, values *refSerde) windowStore {
	s := addStore(b, name, l.layout(), keys, values)
	s.ChangelogConfigs = l.changelogConfigs()
	return windowStore{s, l}
}

// openWindows is a task's partition of a window store, for the operator that writes it. Its keys are encoded.
type openWindows struct {
	*openStore
	layout windowLayout
	clock  *task.Clock
	newest *int64 // the highest id.time that was written or deleted

	lastSegment int64 // the highest one with entries, or NoTime if that is not known yet
	nextExpiry  int64
	buf         []byte
}

// windowEntry is an entry of a key in a window store.
type windowEntry struct {
	id        windowID
	value     []byte
	timestamp int64
}

func (e windowEntry) clone() *windowEntry {
	e.value = slices.Clone(e.value)
	return &e
}

func (s windowStore) openFor(t *task.Task, node *task.Node, clock *task.Clock) *openWindows {
	return &openWindows{
		openStore:   newOpenStore(t, s.typedStore),
		layout:      s.layout,
		clock:       clock,
		newest:      t.NewRegister(node, s.Name+"/newest"),
		lastSegment: task.NoTime,
	}
}

// localKey returns a key that is valid until the next call.
func (s *openWindows) localKey(key []byte, id windowID) []byte {
	s.buf = s.layout.appendKey(s.buf[:0], key, id)
	return s.buf
}

// write sets an entry, or deletes it if value is nil.
func (s *openWindows) write(key []byte, id windowID, value []byte, timestamp int64) {
	if *s.newest = max(*s.newest, id.time); value == nil {
		s.Delete(s.localKey(key, id), timestamp)
		if s.layout.indexed {
			s.Delete(s.layout.appendIndexKey(s.buf[:0], key, id), timestamp)
		}
		return
	}
	s.Put(s.localKey(key, id), value, timestamp)
	if s.layout.indexed {
		s.Put(s.layout.appendIndexKey(s.buf[:0], key, id), nil, timestamp)
	}
	if s.lastSegment != task.NoTime {
		s.lastSegment = max(s.lastSegment, id.time/s.layout.segment)
	}
	s.expire()
}

// assumeAbsent is state.Store.AssumeAbsent for an entry.
func (s *openWindows) assumeAbsent(key []byte, id windowID) {
	s.AssumeAbsent(s.localKey(key, id))
	if s.layout.indexed {
		s.AssumeAbsent(s.layout.appendIndexKey(s.buf[:0], key, id))
	}
}

// retainedFrom returns the lowest id.time that has not expired. With stream time, a store goes by its own newest entry, as in
// Java, unless the clock has not followed that entry.
func (s *openWindows) retainedFrom() int64 {
	if s.clock.IsStreamTime() && *s.newest <= s.clock.Now+1 && !s.clock.IsHeld() {
		return *s.newest - s.layout.retention + 1
	}
	if s.clock.IsStreamTime() {
		return min(*s.newest+1, s.clock.Now) - s.layout.retention
	}
	return s.clock.Now - s.layout.retention
}

// expire deletes the segments that have expired.
func (s *openWindows) expire() {
	if from := s.retainedFrom(); from >= s.nextExpiry && !s.clock.Ending {
		interval := expiryInterval(s.layout.retention)
		s.nextExpiry = (from/interval + 1) * interval
		s.Expire(from + s.layout.retention)
		if s.Runs != nil {
			s.Runs.Expire(s.nextExpiry - interval)
		}
	}
}

// scan iterates over the unexpired entries of a key with an id.time from first to last. A value is valid until the next step.
func (s *openWindows) scan(key []byte, first, last int64, backward bool) iter.Seq[windowEntry] {
	return func(yield func(windowEntry) bool) { s.visit(key, first, last, backward, yield) }
}

// visit is scan with a function in the place of the loop's body, for callers that run for each record.
func (s *openWindows) visit(key []byte, first, last int64, backward bool, yield func(windowEntry) bool) {
	if first = max(first, s.retainedFrom(), 0); first > last {
		return
	}
	if s.lastSegment == task.NoTime {
		s.lastSegment = s.findLastSegment()
	}

	from, to := first/s.layout.segment, min(last/s.layout.segment, s.lastSegment)
	if backward {
		for segment := range segmentsBackward(s.Store, from, to) {
			if !s.visitStored(s.ScanBackward, segment, key, first, last, yield) {
				return
			}
		}
		return
	}

	for segment := range segmentsBetween(s.Store, from, to) {
		if !s.visitStored(s.Scan, segment, key, first, last, yield) {
			return
		}
	}
}

func (s *openWindows) findLastSegment() int64 {
	for e := range s.ScanBackward(nil, nil) {
		return readInt64(e.Key)
	}
	return 0
}

// visitStored visits the entries of a key in a segment in the order of a scan, and reports whether yield wants more.
func (s *openWindows) visitStored(
	scan func(from, to []byte) iter.Seq[state.Entry], segment int64, key []byte, first, last int64, yield func(windowEntry) bool,
) bool {
	prefix := slices.Clip(appendKeyPrefix(make([]byte, 0, 32+len(key)), segment, key))
	for e := range scan(appendInt64(prefix, first), appendInt64(prefix, last+1)) {
		if !yield(windowEntry{s.layout.id(e.Key), e.Value, e.Timestamp}) {
			return false
		}
	}
	return true
}

// scanByTime iterates over the entries of all keys in the order of their ids, from an id.time on. The store must be ordered by
// time, or have an index.
func (s *openWindows) scanByTime(first int64) iter.Seq2[[]byte, windowEntry] {
	return func(yield func([]byte, windowEntry) bool) {
		l := s.layout
		if !l.indexed {
			for e := range s.Scan(appendInt64(nil, first), nil) {
				if key, id := l.parse(e.Key); !yield(key, windowEntry{id, e.Value, e.Timestamp}) {
					return
				}
			}
			return
		}
		for segment := first / l.segment; ; segment++ {
			from := appendInt64(append(appendInt64(nil, segment), indexEntry), first)
			for index := range s.Scan(from, appendInt64(nil, segment+1)) {
				key, id := index.Key[9+l.idSize:], parseWindowID(index.Key[9:9+l.idSize])
				if e, ok := s.Get(s.localKey(key, id)); ok && !yield(key, windowEntry{id, e.Value, e.Timestamp}) {
					return
				}
			}
			next, ok := firstEntry(s.Store, appendInt64(nil, segment+1), nil)
			if !ok {
				return
			}
			segment = readInt64(next.Key) - 1
		}
	}
}

// setWindows says which windows the store holds, and lets queries read them.
func (s windowStore) setWindows(w Windows) {
	s.Query, s.Format = s.withTextKeys(s.query(w)), w.format()
	s.windowed = true
}

// query returns the task.QueryFunc of a store that holds the results of windows.
func (s windowStore) query(w Windows) task.QueryFunc {
	return func(ctx context.Context, topic string, r state.Reader, q task.Query) iter.Seq2[task.Row, error] {
		return func(yield func(task.Row, error) bool) {
			for e := range s.scanKeys(r, w, q) {
				key, id := s.layout.parse(e.Key)
				start, end := w.bounds(id)
				if start > q.Until || end < q.Since || end == q.Since && w.kind == hoppingWindows {
					continue
				}
				row, err := s.row(ctx, topic, key, e)
				if row.Start, row.End = &start, &end; w.kind == sessionWindows {
					row.Timestamp = end
				}
				if !yield(row, err) || err != nil {
					return
				}
			}
		}
	}
}

// scanKeys iterates over a range of keys in the segments that may hold the windows of a query.
func (s windowStore) scanKeys(r state.Reader, w Windows, q task.Query) iter.Seq[state.Entry] {
	first, last := max(q.Since, w.size)-w.size, min(q.Until, task.EndOfTime)
	if w.kind == sessionWindows {
		first, last = max(q.Since, 0), task.EndOfTime
	}
	if w.grid != nil {
		first = w.firstHopping(min(max(q.Since, 0), task.EndOfTime), 0)
	}
	if q.After != nil {
		first = max(first, readInt64(q.After)*s.layout.segment)
	}
	return func(yield func(state.Entry) bool) {
		for segment := range segmentsBetween(r, first/s.layout.segment, last/s.layout.segment) {
			end := append(appendInt64(nil, segment), indexEntry)
			if q.ToBytes != nil {
				end = appendKeyPrefix(nil, segment, q.ToBytes)
			}
			for e := range r.Scan(q.Start(appendKeyPrefix(nil, segment, q.FromBytes)), end) {
				if !yield(e) {
					return
				}
			}
		}
	}
}

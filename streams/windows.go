package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/klamm/klamm/serde"
)

// Windows says how [Window] divides time. Create it with [Tumbling], [Hopping], [Sliding] or [Sessions]. Its methods return
// changed copies. Durations count in whole milliseconds.
type Windows struct {
	kind                            windowKind
	size, advance, grace, retention int64 // in ms; the size of sessions is their gap
	final, processingTime           bool

	offset   int64 // in ms
	location *time.Location
	grid     *grid // nil unless offset or location moves the windows
	mistake  string
}

type windowKind int

const (
	hoppingWindows windowKind = iota
	slidingWindows
	sessionWindows
)

// Tumbling returns windows that follow each other without gaps, counted from 1970. A window includes its start and not its end.
func Tumbling(size time.Duration) Windows { return Hopping(size, size) }

// Hopping returns windows that start at each multiple of advance, so they overlap. A window includes its start and not its end.
func Hopping(size, advance time.Duration) Windows {
	return Windows{kind: hoppingWindows, size: size.Milliseconds(), advance: advance.Milliseconds()}
}

// Sliding returns a window for each distinct set of a key's records that are at most size apart: one ends at each record, and one
// starts just after it. A window includes its start and its end.
func Sliding(size time.Duration) Windows {
	return Windows{kind: slidingWindows, size: size.Milliseconds()}
}

// Sessions returns windows that reach from a key's first record to the last one before a pause of more than gap. When a record
// extends or connects sessions, the table deletes them and gets the new one.
func Sessions(gap time.Duration) Windows {
	return Windows{kind: sessionWindows, size: gap.Milliseconds()}
}

// Offset moves the starts of tumbling or hopping windows by d, which may be negative. Days start at 6:00 with an offset of six
// hours. Weeks start on Thursday, as 1970 did, and on Monday with an offset of four days.
func (w Windows) Offset(d time.Duration) Windows {
	w.offset = d.Milliseconds()
	return w.withGrid("Offset")
}

// In makes tumbling or hopping windows follow the wall clock of a time zone instead of UTC. So does their [Windows.Offset].
//
// A window that spans a change of the clock is shorter or longer: a day from midnight to midnight has 23 or 25 hours. A bound
// that the clock skips moves to the change, and one that it repeats counts the first time. Windows keep their length if the
// change is a multiple of their advance, so an hour that is repeated has two hourly windows.
func (w Windows) In(location *time.Location) Windows {
	if location == nil {
		w.mistake = "In needs a time zone, and got nil; check the error of time.LoadLocation"
	}
	w.location = location
	return w.withGrid("In")
}

func (w Windows) withGrid(method string) Windows {
	if w.kind != hoppingWindows {
		w.mistake = method + " is only for tumbling and hopping windows, because the others start where their records are"
	}

	w.grid = nil
	if w.advance < 1 || w.size < w.advance {
		return w // check reports that
	}

	offset, location := floorMod(w.offset, w.advance), cmp.Or(w.location, time.UTC)
	if offset != 0 || location != time.UTC {
		w.grid = &grid{size: w.size, advance: w.advance, offset: offset, location: location}
	}
	return w
}

// Grace keeps each window open for longer, for records that arrive out of order. The default is 0.
func (w Windows) Grace(d time.Duration) Windows {
	w.grace = d.Milliseconds()
	return w
}

// Retention keeps windows for queries for at least d, counted from their start, or from the end of a session. By default, they
// may be deleted once they have closed.
func (w Windows) Retention(d time.Duration) Windows {
	w.retention = d.Milliseconds()
	return w
}

// Final emits one result for each window when it closes, instead of one for each record.
func (w Windows) Final() Windows {
	w.final = true
	return w
}

// ProcessingTime replaces the time of each record with the wall clock, which also closes the windows. No record is late.
func (w Windows) ProcessingTime() Windows {
	w.processingTime = true
	return w
}

// Containing iterates over the starts and ends of the tumbling or hopping windows that contain t, from the earliest on and in
// UTC. It yields nothing for other kinds of windows, for invalid ones, and for a time before 1970.
func (w Windows) Containing(t time.Time) iter.Seq2[time.Time, time.Time] {
	return func(yield func(start, end time.Time) bool) {
		if w.kind != hoppingWindows || w.check() != nil {
			return
		}

		at := t.UnixMilli()
		for id := w.firstHopping(at, 0); id <= at; id = w.nextHopping(id) {
			start, end := w.bounds(windowID{time: id})
			if !yield(time.UnixMilli(start).UTC(), time.UnixMilli(end).UTC()) {
				return
			}
		}
	}
}

// End returns the end of the window with a start, in UTC. It is the start plus the size, unless the clock of the windows' time
// zone changes in between. It has no meaning for sessions.
func (w Windows) End(start time.Time) time.Time {
	_, end := w.bounds(windowID{time: start.UnixMilli()})
	return time.UnixMilli(end).UTC()
}

func (w Windows) check() error {
	switch {
	case w.mistake != "":
		return errors.New(w.mistake)
	case w.size < 1:
		return errors.New("the size or gap of windows must be at least a millisecond")
	case w.kind == hoppingWindows && (w.advance < 1 || w.advance > w.size):
		return errors.New("hopping windows must advance by at least a millisecond, and by at most their size")
	case w.grace < 0:
		return errors.New("the grace period of windows must not be negative")
	case w.retention != 0 && w.retention < w.minRetention():
		return fmt.Errorf("these windows need a retention of at least %v", time.Duration(w.minRetention())*time.Millisecond)
	}
	return nil
}

// minRetention covers the open windows. A new sliding window is computed from one that may start twice its size earlier.
func (w Windows) minRetention() int64 {
	if w.kind == slidingWindows {
		return 2*w.size + w.grace
	}
	return w.size + w.grace
}

// openFrom returns the lowest id.time of the windows that are open at a time.
func (w *Windows) openFrom(now int64) int64 {
	if w.grid != nil {
		return w.grid.firstStart(now - w.grace)
	}
	if w.kind == hoppingWindows {
		return now - w.grace - w.size + 1
	}
	return now - w.grace - w.size
}

// firstHopping returns the id.time of the earliest hopping window that ends after t. open is 0 or a result of openFrom, and no
// window before it counts.
func (w *Windows) firstHopping(t, open int64) int64 {
	if w.grid != nil {
		return max(w.grid.firstStart(t), open, 0)
	}
	return (max(t-w.size+1, open, 0) + w.advance - 1) / w.advance * w.advance
}

// nextHopping returns the id.time of the hopping window after the one with an id.time.
func (w *Windows) nextHopping(id int64) int64 {
	if w.grid != nil {
		return w.grid.after(w.grid.startOf(id), w.advance)
	}
	return id + w.advance
}

// maxStretch returns by how much a window may be longer than its size.
func (w *Windows) maxStretch() int64 {
	if w.grid == nil {
		return 0
	}
	return w.grid.maxStretch()
}

// bounds returns the start and the end of a window.
func (w *Windows) bounds(id windowID) (start, end int64) {
	if w.grid != nil {
		start = w.grid.startOf(id.time)
		return start, w.grid.after(start, w.size)
	}
	if w.kind == sessionWindows {
		return id.suffix, id.time
	}
	return id.time, id.time + w.size
}

// Windowed is a key in a window.
type Windowed[K any] struct {
	Key K `json:"key"`
	// Start and End are the bounds of the window. Operators return them in UTC.
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
}

func windowed[K any](w *Windows, key K, id windowID) Windowed[K] {
	start, end := w.bounds(id)
	return Windowed[K]{key, time.UnixMilli(start).UTC(), time.UnixMilli(end).UTC()}
}

func (k Windowed[K]) id(w *Windows) windowID {
	if w.kind == sessionWindows {
		return windowID{k.End.UnixMilli(), k.Start.UnixMilli()}
	}

	start := k.Start.UnixMilli()
	if start < 0 && w.grid != nil && start == w.grid.startOf(0) {
		start = 0
	}
	return windowID{time: start}
}

// windowedKeys converts between refs to a type K and refs to Windowed[K].
type windowedKeys struct {
	wrap   func(out *slot, w *Windows, key ref, id windowID) ref
	unwrap func(w *Windows, key ref) (ref, windowID)
	serde  func(keys *refSerde, w Windows) *refSerde
}

//go:noinline
func windowedKeysOf[K any]() windowedKeys {
	return windowedKeys{
		wrap: func(out *slot, w *Windows, key ref, id windowID) ref {
			return fill(out, windowed(w, deref[K](key), id))
		},
		unwrap: func(w *Windows, key ref) (ref, windowID) {
			k := key.(*Windowed[K])
			return &k.Key, k.id(w)
		},
		serde: func(keys *refSerde, w Windows) *refSerde {
			return unsetSerde[Windowed[K]]().adapt(WindowedSerde(keys.typed.(serde.Serde[K]), w))
		},
	}
}

// WindowedSerde returns the serde with which windowed tables write their keys; use it to read them from a topic. It writes the same
// bytes as Java's TimeWindowedSerde or SessionWindowedSerde. All windows of a key go to the same partition.
func WindowedSerde[K any](keys serde.Serde[K], w Windows) serde.Serde[Windowed[K]] {
	return windowedSerde[K]{keys, &w}
}

type windowedSerde[K any] struct {
	keys    serde.Serde[K]
	windows *Windows
}

// Append implements serde.Serde.
func (s windowedSerde[K]) Append(ctx context.Context, dst []byte, f serde.Field, k Windowed[K]) ([]byte, error) {
	dst, err := s.keys.Append(ctx, dst, f, k.Key)
	return k.id(s.windows).append(dst, s.idSize()), err
}

// Decode implements serde.Serde.
func (s windowedSerde[K]) Decode(ctx context.Context, f serde.Field, data []byte) (Windowed[K], error) {
	if len(data) < s.idSize() {
		return Windowed[K]{}, fmt.Errorf("%d bytes are too few for a key with a window", len(data))
	}
	encoded := s.partitionKey(data)
	key, err := s.keys.Decode(ctx, f, encoded)
	return windowed(s.windows, key, parseWindowID(data[len(encoded):])), err
}

func (s windowedSerde[K]) partitionKey(encoded []byte) []byte {
	return encoded[:len(encoded)-s.idSize()]
}

func (s windowedSerde[K]) idSize() int {
	if s.windows.kind == sessionWindows {
		return sessionIDSize
	}
	return 8
}

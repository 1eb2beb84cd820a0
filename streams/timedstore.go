package streams

import (
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// WindowStore is a [Store] with a value for each key and window. Its changelog has the format of Java's window stores.
type WindowStore[K, V any] struct {
	_     [0]*Pair[K, V] // prevents conversions to other types
	store *timedStore
}

// NewWindowStore adds a store for windows of a size to a topology. They may start at any time, and expire when their start is
// retention before the latest one, or before the watermark. Pass it to Process with the option Stores. It takes the options Keys
// and Values.
func NewWindowStore[K, V any](b *Builder, name string, size, retention time.Duration, opts ...Option) WindowStore[K, V] {
	o := parseOptions(b, "NewWindowStore", opts, "Keys", "Values")
	if size < time.Millisecond || retention < size {
		b.graph().Errorf(
			"NewWindowStore: store %s needs a size of at least a millisecond, and a retention of at least its size",
			name)
	}
	return WindowStore[K, V]{store: addTimedStore[K, V](o, name, Tumbling(size), windowIDSize, retention)}
}

// In returns the partition of the store that belongs to the task of a processor's [Context].
func (s WindowStore[K, V]) In(c ProcessorContext) *WindowValues[K, V] {
	return &WindowValues[K, V]{entries: s.store.in(c)}
}

func (s WindowStore[K, V]) declared() *task.Store  { return s.store.Store }
func (s WindowStore[K, V]) attachment() attachment { return s.store.attachment() }

// WindowValues is a task's partition of a [WindowStore]. Times count in whole milliseconds. If the store or a serde fails, its
// methods end the processing of the record, like an error of the processor.
type WindowValues[K, V any] struct {
	_       [0]*Pair[K, V] // prevents conversions to other types
	entries *timedEntries
}

// Get returns a copy of the value of a key in the window with a start, and whether it exists.
func (w *WindowValues[K, V]) Get(key K, start time.Time) (V, bool) {
	current := w.entries.get(fill(&w.entries.key, Windowed[K]{Key: key, Start: start}))
	return deref[V](current.value), current.found
}

// Put sets the value of a key in the window with a start. If that window has expired, the value is dropped and counted as late.
func (w *WindowValues[K, V]) Put(key K, start time.Time, value V) {
	w.entries.put(fill(&w.entries.key, Windowed[K]{Key: key, Start: start}), fill(&w.entries.value, value))
}

// Delete deletes the value of a key in the window with a start.
func (w *WindowValues[K, V]) Delete(key K, start time.Time) {
	w.entries.delete(fill(&w.entries.key, Windowed[K]{Key: key, Start: start}))
}

// Fetch iterates over the windows of a key that start from first to last, both included, from the earliest on. The loop may
// change the store, and may or may not see those changes.
func (w *WindowValues[K, V]) Fetch(key K, first, last time.Time) iter.Seq2[Windowed[K], V] {
	return derefAll[Windowed[K], V](w.entries.scan(&key, first.UnixMilli(), last.UnixMilli(), task.EndOfTime))
}

// All is Fetch for all keys and windows. The windows of each key come from the earliest on.
func (w *WindowValues[K, V]) All() iter.Seq2[Windowed[K], V] {
	return derefAll[Windowed[K], V](w.entries.all())
}

// SessionStore is a [Store] with a value for each session of a key. The processor decides what a session is, and merges sessions
// itself. Its changelog has the format of Java's session stores.
type SessionStore[K, V any] struct {
	_     [0]*Pair[K, V] // prevents conversions to other types
	store *timedStore
}

// NewSessionStore adds a store for sessions to a topology. They expire when their end is retention before the latest one, or
// before the watermark. Pass it to Process with the option Stores. It takes the options Keys and Values.
func NewSessionStore[K, V any](b *Builder, name string, retention time.Duration, opts ...Option) SessionStore[K, V] {
	o := parseOptions(b, "NewSessionStore", opts, "Keys", "Values")
	if retention < time.Millisecond {
		b.graph().Errorf("NewSessionStore: store %s needs a retention of at least a millisecond", name)
	}
	return SessionStore[K, V]{store: addTimedStore[K, V](o, name, Sessions(0), sessionIDSize, retention)}
}

// In returns the partition of the store that belongs to the task of a processor's [Context].
func (s SessionStore[K, V]) In(c ProcessorContext) *SessionValues[K, V] {
	return &SessionValues[K, V]{entries: s.store.in(c)}
}

func (s SessionStore[K, V]) declared() *task.Store  { return s.store.Store }
func (s SessionStore[K, V]) attachment() attachment { return s.store.attachment() }

// SessionValues is a task's partition of a [SessionStore]. A session includes its start and its end. Otherwise it is like
// [WindowValues].
type SessionValues[K, V any] struct {
	_       [0]*Pair[K, V] // prevents conversions to other types
	entries *timedEntries
}

// Get returns a copy of the value of a session, and whether it exists.
func (s *SessionValues[K, V]) Get(session Windowed[K]) (V, bool) {
	current := s.entries.get(fill(&s.entries.key, session))
	return deref[V](current.value), current.found
}

// Put sets the value of a session. If the session has expired, the value is dropped and counted as late.
func (s *SessionValues[K, V]) Put(session Windowed[K], value V) {
	if session.End.Before(session.Start) {
		task.Fail(errors.New("a processor has stored a session that ends before it starts"))
	}
	s.entries.put(fill(&s.entries.key, session), fill(&s.entries.value, value))
}

// Delete deletes a session.
func (s *SessionValues[K, V]) Delete(session Windowed[K]) {
	s.entries.delete(fill(&s.entries.key, session))
}

// Fetch iterates over the sessions of a key that overlap the time from since to until, both included, in the order of their ends.
// The loop may change the store, and may or may not see those changes.
func (s *SessionValues[K, V]) Fetch(key K, since, until time.Time) iter.Seq2[Windowed[K], V] {
	return derefAll[Windowed[K], V](s.entries.scan(&key, since.UnixMilli(), task.EndOfTime, until.UnixMilli()))
}

// All is Fetch for all keys and sessions.
func (s *SessionValues[K, V]) All() iter.Seq2[Windowed[K], V] {
	return derefAll[Windowed[K], V](s.entries.all())
}

// timedStore is what the window and session stores of processors share.
type timedStore struct {
	windowStore
	b            *Builder
	windows      Windows
	windowedKeys windowedKeys
}

func addTimedStore[K, V any](o *options, name string, w Windows, idSize int, retention time.Duration) *timedStore {
	layout := windowLayout{idSize: idSize, segment: expiryInterval(retention.Milliseconds()), retention: retention.Milliseconds()}
	store := addWindowStore(o.b, name, layout, keysOr(o, unsetSerde[K]()), valuesOr(o, unsetSerde[V]()))
	store.setWindows(w)
	return &timedStore{store, o.b, w, windowedKeysOf[K]()}
}

func (s *timedStore) attachment() attachment {
	open := func(t *task.Task, node *task.Node) any {
		return task.Operator(t, s, func() *timedEntries { // processors may share the store
			e := &timedEntries{task: t, windows: &s.windows, keys: s.windowedKeys}
			e.store = s.openFor(t, node, t.NewClock(node, s.Name, task.EventTime, func(int64) { e.store.expire() }))
			return e
		})
	}
	return attachment{key: s, b: s.b, open: open}
}

func (s *timedStore) in(c ProcessorContext) *timedEntries {
	return c.attached(s, "store "+s.Name, "Stores").(*timedEntries)
}

// timedEntries is a task's partition of a timedStore.
type timedEntries struct {
	task    *task.Task
	store   *openWindows
	windows *Windows
	keys    windowedKeys

	key, value slot // for the arguments of the current call; the key has its window
}

func (e *timedEntries) isRetained(id windowID) bool {
	return id.time >= max(e.store.retainedFrom(), 0) && id.suffix >= 0
}

func (e *timedEntries) windowed(key ref, id windowID) ref {
	return e.keys.wrap(&e.key, e.windows, key, id)
}

func (e *timedEntries) get(k ref) timestamped {
	key, id := e.keys.unwrap(e.windows, k)
	if !e.isRetained(id) {
		return timestamped{}
	}

	return e.store.get(e.store.localKey(e.store.keys.encode(key), id))
}

func (e *timedEntries) put(k, value ref) {
	key, id := e.keys.unwrap(e.windows, k)
	if id.time < 0 || id.suffix < 0 {
		task.Fail(errors.New("a processor has stored a window that starts before 1970"))
	}
	if !e.isRetained(id) {
		e.task.Late(e.store.clock, id.time)
		return
	}

	e.task.Touch()
	e.store.clock.Observe(id.time)
	e.store.write(e.store.keys.encode(key), id, e.store.values.encode(value), e.task.RecordTime())
}

func (e *timedEntries) delete(k ref) {
	// A deletion moves the store's time, so one of a window that does not exist could make others expire.
	if e.get(k).found {
		key, id := e.keys.unwrap(e.windows, k)
		e.task.Touch()
		e.store.write(e.store.keys.encode(key), id, nil, e.task.RecordTime())
	}
}

// scan iterates over the entries of a key with an id.time from first to last, and an id.suffix of at most lastSuffix.
//
//go:noinline
func (e *timedEntries) scan(key ref, first, last, lastSuffix int64) iter.Seq2[ref, ref] {
	return func(yield func(ref, ref) bool) {
		encoded := slices.Clone(e.store.keys.encode(key))
		for entry := range e.store.scan(encoded, first, min(last, task.EndOfTime), false) {
			if entry.id.suffix <= lastSuffix && !yield(e.windowed(key, entry.id), e.store.values.decode(entry.value)) {
				return
			}
		}
	}
}

//go:noinline
func (e *timedEntries) all() iter.Seq2[ref, ref] {
	return func(yield func(ref, ref) bool) {
		for entry := range e.store.Scan(appendInt64(nil, max(e.store.retainedFrom(), 0)/e.store.layout.segment), nil) {
			key, id := e.store.layout.parse(entry.Key)
			if e.isRetained(id) && !yield(e.windowed(e.store.keys.decode(key), id), e.store.values.decode(entry.Value)) {
				return
			}
		}
	}
}

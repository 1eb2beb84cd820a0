package streams

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// aggregateCache is a cachingAggregator of any types.
type aggregateCache interface {
	addToCachedHopping(key []byte, r record, start int64)
	addToCachedSession(key []byte, r record) (added bool)
	closeCached(first, open int64)
	flush()
}

// cachingAggregator is the part of a windowAggregator that uses the cache. Unlike other operators it is generic, because
// refs would cost an allocation for each window, and a cache miss for each update.
type cachingAggregator[A any] struct {
	base  *windowAggregator // not embedded, or each instantiation would get wrappers for all its methods
	cache *windowCache[A]
	cachedForm[A]
}

// cachedForm says how a cache holds aggregates in its type A.
type cachedForm[A any] struct {
	start func(stored ref) A // stored is borrowed, and nil for a new window
	add   func(key, value ref, aggregate A) A
	ref   func(*A) ref
}

// cacheMaker returns the cache for a task's aggregation. windowBytes is about what a window takes.
type cacheMaker func(a *windowAggregator, windowBytes int) aggregateCache

// inlineCache is for an operator that knows the type of its aggregates.
//
//go:noinline
func inlineCache[A any](initial func() A, add func(key, value ref, aggregate A) A) cacheMaker {
	start := func(stored ref) A {
		if stored == nil {
			return initial()
		}
		return deref[A](stored)
	}
	return cachedForm[A]{start: start, add: add, ref: func(aggregate *A) ref { return aggregate }}.newCache
}

// newSlotCache is the cacheMaker for aggregates of any type. It costs an allocation for each window, but no generic code.
func newSlotCache(a *windowAggregator, windowBytes int) aggregateCache {
	var spare slot // for the next result, so that a failure leaves its window as it was
	add := a.forCache(a.store.values).add

	return cachedForm[slot]{
		start: func(stored ref) slot {
			if stored == nil {
				return slot{}
			}
			return slot{cloneRef(stored)}
		},
		add: func(key, value ref, aggregate slot) slot {
			add(&spare, key, value, aggregate.ref)
			aggregate, spare = spare, aggregate
			return aggregate
		},
		ref: func(aggregate *slot) ref { return aggregate.ref },
	}.newCache(a, windowBytes)
}

func (f cachedForm[A]) newCache(a *windowAggregator, windowBytes int) aggregateCache {
	cache := &windowCache[A]{windowBytes: windowBytes, keys: map[string]*cachedKey[A]{}, completeFrom: task.NoTime}
	return &cachingAggregator[A]{a, cache, f}
}

// windowCache has the windows that an aggregation has used lately. They are newer than those in its store.
type windowCache[A any] struct {
	windowBytes, bytes int
	keys               map[string]*cachedKey[A]
	dirty              []*cachedKey[A]    // in the order of their first change since the last flush
	changed            []changedWindow[A] // a buffer for flushKeys

	// For hopping windows: the store has no open window from completeFrom on that the cache lacks. It is NoTime until the first record.
	completeFrom int64
	// Between restoredUntil and completeFrom, the store has such windows only for the evicted keys.
	restoredUntil int64
	evicted       evictedKeys
	// For final windows: the keys that have each start, by start.
	starts []cachedStart[A]
}

type changedWindow[A any] struct {
	key    *cachedKey[A]
	window *cachedWindow[A]
	time   int64
	order  int
}

type cachedStart[A any] struct {
	start  int64
	keys   []sortedKey[A]
	sorted int // how many keys it had when it was last sorted
}

// sortedKey has the first bytes of a key next to it, which decide most comparisons.
type sortedKey[A any] struct {
	head uint64
	*cachedKey[A]
}

// sort brings the keys into the order of the store.
func (s *cachedStart[A]) sort() {
	if s.sorted == len(s.keys) {
		return
	}

	s.sorted = len(s.keys)
	state.SortByHead(s.keys, func(k sortedKey[A]) uint64 { return k.head }, func(x, y sortedKey[A]) int {
		return strings.Compare(x.encoded, y.encoded)
	})
}

type cachedKey[A any] struct {
	encoded string
	key     ref
	windows []cachedWindow[A] // by id.time; of sessions, only the key's last one
	headers heldHeaders
	dirty   bool
	// For hopping windows: it may have been evicted before.
	wasEvicted bool

	// For sessions: no earlier one is within the gap of a time from this on.
	aloneFrom int64
	stored    windowID // the id that the session has in the store; its time is NoTime if it has none
}

type cachedWindow[A any] struct {
	id        windowID
	value     A
	timestamp int64
	dirty     bool
}

func (a *cachingAggregator[A]) addCachedKey(key []byte) *cachedKey[A] {
	k := &cachedKey[A]{encoded: string(key), key: a.base.store.keys.decodeKept(key)}
	a.cache.keys[k.encoded] = k
	a.cache.bytes += cachedKeyBytes + 2*len(key)
	return k
}

func (c *windowCache[A]) remove(k *cachedKey[A]) {
	delete(c.keys, k.encoded)
	c.bytes -= cachedKeyBytes + 2*len(k.encoded) + len(k.windows)*c.windowBytes
	k.windows = nil
}

// markDirty notes that the current record has changed a key, and empties the cache if it is full.
func (a *cachingAggregator[A]) markDirty(k *cachedKey[A]) {
	c := a.cache
	if !k.dirty && !a.base.windows.final {
		k.dirty, c.dirty = true, append(c.dirty, k)
	}
	if !a.base.windows.final {
		c.bytes += k.headers.set(a.base.task.Headers)
	}
	if c.bytes > a.base.store.CacheShare() {
		a.base.task.Detached(a.evict)
	}
}

func (a *cachingAggregator[A]) evict() {
	const filterShare = 32

	a.flush()
	if a.base.windows.kind == hoppingWindows {
		evicted := &a.cache.evicted
		open := a.base.windows.openFrom(a.base.clock.Now)
		evicted.startEviction(open, *a.base.store.newest+1, a.base.store.CacheShare()/filterShare)
		for key := range a.cache.keys {
			evicted.add(key)
		}
	}

	clear(a.cache.keys)
	a.cache.bytes, a.cache.starts, a.cache.completeFrom = 0, nil, max(a.cache.completeFrom, *a.base.store.newest+1)
}

// flush stores and emits the changed windows.
func (a *cachingAggregator[A]) flush() {
	c := a.cache
	for i := range c.starts {
		// The store's order is the cheapest, but a few new keys are not worth sorting all again.
		s := &c.starts[i]
		if len(s.keys) > 2*s.sorted {
			s.sort()
		}

		for _, k := range s.keys {
			i, _ := k.find(s.start)
			a.flushWindow(k.cachedKey, &k.windows[i])
		}
	}
	a.flushKeys(c.dirty...)
	for _, k := range c.dirty {
		k.dirty = false
	}
	clear(c.dirty)
	c.dirty = c.dirty[:0]
}

// flushKeys flushes the changed windows of keys in the order of their times, so that none makes another one late.
func (a *cachingAggregator[A]) flushKeys(keys ...*cachedKey[A]) {
	changed := a.cache.changed[:0]
	for _, k := range keys {
		for i := range k.windows {
			if w := &k.windows[i]; w.dirty {
				changed = append(changed, changedWindow[A]{k, w, w.timestamp, len(changed)})
			}
		}
	}
	state.SortByHead(changed, func(c changedWindow[A]) uint64 { return uint64(c.time) }, func(x, y changedWindow[A]) int {
		return x.order - y.order
	})

	headers := a.base.task.Headers
	for _, c := range changed {
		a.base.task.Headers = c.key.headers.list
		a.flushWindow(c.key, c.window)
	}
	a.base.task.Headers = headers

	for _, k := range keys {
		a.cache.bytes += k.headers.set(nil)
	}
	clear(changed)
	a.cache.changed = changed
}

func (a *cachingAggregator[A]) flushWindow(k *cachedKey[A], w *cachedWindow[A]) {
	if !w.dirty {
		return
	}
	w.dirty = false
	key, result, storedID := []byte(k.encoded), timestamped{a.ref(&w.value), w.timestamp, true}, w.id
	isSession := a.base.windows.kind == sessionWindows
	if isSession {
		storedID, k.stored = k.stored, w.id
	}
	var old []byte
	if a.base.sendOld && storedID.time != task.NoTime {
		e, _ := a.base.store.Get(a.base.store.localKey(key, storedID))
		old = slices.Clone(e.Value)
	}
	if isSession {
		a.base.noteLatestSession(key, w.id)
		if storedID.time != task.NoTime && w.id.time != w.id.suffix {
			a.base.set(key, k.key, storedID, timestamped{time: w.timestamp}, old)
			old = nil
		}
	}
	a.base.set(key, k.key, w.id, result, old)
}

// find returns where the window with a start is, or belongs.
func (k *cachedKey[A]) find(start int64) (index int, found bool) {
	low, high := 0, len(k.windows)
	for low < high {
		if middle := (low + high) / 2; k.windows[middle].id.time < start {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < len(k.windows) && k.windows[low].id.time == start
}

// addToCachedHopping adds a record to the windows from a start on, which are open.
func (a *cachingAggregator[A]) addToCachedHopping(key []byte, r record, start int64) {
	c := a.cache
	if c.completeFrom == task.NoTime {
		c.completeFrom = 0
		for e := range a.base.store.ScanBackward(nil, nil) {
			c.completeFrom = a.base.store.layout.id(e.Key).time + 1
			break
		}
		c.restoredUntil = c.completeFrom
	}
	k := c.keys[string(key)]
	if k == nil {
		k = a.addCachedKey(key)
		k.wasEvicted = c.evicted.mayHave(key)
		k.windows = make([]cachedWindow[A], 0, (r.time-start)/a.base.windows.advance+1)
	}

	defer a.markDirty(k) // also if add fails for a later window
	for i, _ := k.find(start); start <= r.time; i, start = i+1, a.base.windows.nextHopping(start) {
		if i < len(k.windows) && k.windows[i].id.time == start {
			w := &k.windows[i]
			w.value, w.timestamp, w.dirty = a.add(r.key, r.value, w.value), max(w.timestamp, r.time), true
			continue
		}
		var before timestamped
		if start < c.restoredUntil || start < c.completeFrom && k.wasEvicted {
			before = a.base.store.get(a.base.store.localKey(key, windowID{time: start}))
		}
		if !before.found && a.base.staysNull(r) {
			a.base.set(key, r.key, windowID{time: start}, timestamped{time: r.time}, nil)
			i-- // no window was inserted
			continue
		}

		aggregate := a.add(r.key, r.value, a.start(before.value))
		w := cachedWindow[A]{windowID{time: start}, aggregate, max(before.time, r.time), true}
		k.windows, c.bytes = slices.Insert(k.windows, i, w), c.bytes+c.windowBytes
		if *a.base.store.newest = max(*a.base.store.newest, start); a.base.windows.final {
			c.addStart(start, k)
			a.base.due = min(a.base.due, start)
		}
	}
}

func (c *windowCache[A]) addStart(start int64, k *cachedKey[A]) {
	i, found := slices.BinarySearchFunc(c.starts, start, func(s cachedStart[A], start int64) int {
		return cmp.Compare(s.start, start)
	})
	if !found {
		c.starts = slices.Insert(c.starts, i, cachedStart[A]{start: start})
	}

	var head [8]byte
	copy(head[:], k.encoded)
	c.starts[i].keys = append(c.starts[i].keys, sortedKey[A]{binary.BigEndian.Uint64(head[:]), k})
}

// closeCached is emitClosed with a cache. Starts that are only partly cached are flushed and emitted from the store.
func (a *cachingAggregator[A]) closeCached(first, open int64) {
	c := a.cache
	if a.base.clock.Ending || c.completeFrom == task.NoTime { // at the end, windows keep their state
		a.flush()
		if c.completeFrom == task.NoTime || first < c.completeFrom {
			a.base.emitClosed(first, open)
		} else {
			a.emitAllCached()
		}
		return
	}
	if first < c.completeFrom {
		a.takeClosed(min(open, c.completeFrom), a.flushWindow)
		a.base.emitClosed(first, min(open, c.completeFrom))
	} else {
		a.base.due = task.EndOfTime
	}
	a.takeClosed(open, a.emitCached)
	if len(c.starts) > 0 {
		a.base.due = min(a.base.due, c.starts[0].start)
	}
}

func (a *cachingAggregator[A]) emitCached(k *cachedKey[A], w *cachedWindow[A]) {
	key := a.base.keys.wrap(&a.base.windowedKey, &a.base.windows, k.key, w.id)
	a.base.next(change{key: key, value: a.ref(&w.value), time: w.timestamp, noOld: true})
}

// emitAllCached emits the open windows, and keeps them.
func (a *cachingAggregator[A]) emitAllCached() {
	for i := range a.cache.starts {
		s := &a.cache.starts[i]
		s.sort()
		for _, k := range s.keys {
			i, _ := k.find(s.start)
			a.emitCached(k.cachedKey, &k.windows[i])
		}
	}
}

// takeClosed removes the windows that start before a time from the cache, and passes them to f in the order of the store.
func (a *cachingAggregator[A]) takeClosed(open int64, f func(*cachedKey[A], *cachedWindow[A])) {
	const chunkKeys = 32

	c := a.cache
	for len(c.starts) > 0 && c.starts[0].start < open {
		closed := c.starts[0]
		c.starts[0], c.starts = cachedStart[A]{}, c.starts[1:]
		closed.sort()

		taken := make([]cachedWindow[A], min(len(closed.keys), chunkKeys))
		for keys := range slices.Chunk(closed.keys, chunkKeys) {
			// The windows are scattered in memory, and in a loop this short, the processor loads many at once.
			for i, k := range keys {
				taken[i] = k.windows[0]
			}

			for i, k := range keys {
				f(k.cachedKey, &taken[i])
				c.dropFirstWindow(k.cachedKey)
			}
		}
	}
}

func (c *windowCache[A]) dropFirstWindow(k *cachedKey[A]) {
	k.windows[0], k.windows = cachedWindow[A]{}, k.windows[1:]
	c.bytes -= c.windowBytes
	if len(k.windows) == 0 {
		c.remove(k)
	}
}

// addToCachedSession adds a record to the last session of its key, or begins a later one. It reports false for any other record,
// and the cache no longer has the key then.
func (a *cachingAggregator[A]) addToCachedSession(key []byte, r record) (added bool) {
	k := a.cache.keys[string(key)]
	if k != nil && !a.extendsOnly(k, r.time) {
		a.base.task.Detached(func() { a.flushKeys(k) })
		a.cache.remove(k)
		k = nil
	}
	if k == nil {
		sessions, isLatest := a.base.sessionsNear(key, r.time)
		if !isLatest || len(sessions) > 1 {
			return false
		}
		w, stored := cachedWindow[A]{id: windowID{r.time, r.time}}, windowID{time: task.NoTime}
		var merged ref
		if len(sessions) == 1 {
			stored = sessions[0].id
			w.id, merged = stored, a.base.merge(&a.base.result, r.key, a.base.store.values.decode(sessions[0].value), nil)
		}
		if !a.base.isOpen(max(w.id.time, r.time)) || merged == nil && a.base.staysNull(r) {
			return false
		}
		w.value = a.add(r.key, r.value, a.start(merged))
		k = a.addCachedKey(key)
		k.windows, k.stored, k.aloneFrom = []cachedWindow[A]{w}, stored, min(w.id.suffix, r.time)
		a.cache.bytes += a.cache.windowBytes
	} else {
		k.windows[0].value = a.add(r.key, r.value, k.windows[0].value)
	}
	w := &k.windows[0]
	w.id, w.timestamp, w.dirty = windowID{max(w.id.time, r.time), min(w.id.suffix, r.time)}, r.time, true
	*a.base.store.newest = max(*a.base.store.newest, w.id.time)
	a.markDirty(k)
	return true
}

// extendsOnly reports whether a record with a time belongs to the cached session of a key, and connects it with no other.
func (a *cachingAggregator[A]) extendsOnly(k *cachedKey[A], time int64) bool {
	gap, id := a.base.windows.size, k.windows[0].id
	if time < id.suffix-gap || time > id.time+gap ||
		id.time < a.base.store.retainedFrom() || !a.base.isOpen(max(id.time, time)) {
		return false
	}
	if time < k.aloneFrom {
		k.aloneFrom = 0
		for e := range a.base.store.scan([]byte(k.encoded), 0, id.suffix-1, true) {
			k.aloneFrom = e.id.time + gap + 1
			break
		}
	}
	return time >= k.aloneFrom
}

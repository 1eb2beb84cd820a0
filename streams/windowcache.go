package streams

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// About what a cachedKey and a cachedWindow take, besides the key and the aggregate.
const cachedKeyBytes, cachedWindowBytes = 160, 80

// Cached makes AggregateWindows keep its aggregates decoded in memory, like Java's record cache. It writes and emits each changed
// window once before a commit, or earlier if the cache is full, instead of once for each record. A final window is not written
// again when it closes, so do not query or join the store of final windows. aggregateBytes is about how much memory an aggregate
// takes, so aggregates must not grow.
//
// The aggregate is changed in place, so the operators that follow must not keep it, and add must not panic after it has changed it.
// The option has no effect on sliding windows, on final sessions, and on final windows with a Retention.
func Cached(aggregateBytes int) Option {
	return Option{"Cached", func(o *options) { o.cachedBytes = cachedWindowBytes + max(aggregateBytes, 0) }}
}

func (w Windows) canCache() bool {
	return w.kind != slidingWindows && (!w.final || w.kind == hoppingWindows && w.retention == 0)
}

// aggregateCache is a cachingAggregator of any types.
type aggregateCache interface {
	addToCachedHopping(key []byte, r record, start int64)
	addToCachedSession(key []byte, r record) (added bool)
	closeCached(first, open int64)
	flush()
}

// cachingAggregator is the part of a windowAggregator that uses the cache. Unlike other operators it is generic, because
// refs would cost an allocation for each window, and a cache miss for each update.
type cachingAggregator[K, V, A any] struct {
	base     *windowAggregator // not embedded, or each instantiation would get wrappers for all its methods
	cache    *windowCache[K, A]
	initial  func() A
	addTyped func(K, V, A) A
}

func newCachingAggregator[K, V, A any](
	a *windowAggregator, windowBytes int, initial func() A, add func(K, V, A) A,
) aggregateCache {
	cache := &windowCache[K, A]{windowBytes: windowBytes, keys: map[string]*cachedKey[K, A]{}, completeFrom: task.NoTime}
	return &cachingAggregator[K, V, A]{a, cache, initial, add}
}

func (a *cachingAggregator[K, V, A]) orInitial(aggregate ref) A {
	if aggregate == nil {
		return a.initial()
	}
	return deref[A](aggregate)
}

// windowCache has the windows that an aggregation has used lately. They are newer than those in its store.
type windowCache[K, A any] struct {
	windowBytes, bytes int
	keys               map[string]*cachedKey[K, A]
	dirty              []*cachedKey[K, A] // in the order of their first change since the last flush

	// For hopping windows: the store has no open window from completeFrom on that the cache lacks. It is NoTime until the first record.
	completeFrom int64
	// Between restoredUntil and completeFrom, the store has such windows only for the evicted keys.
	restoredUntil int64
	evicted       evictedKeys
	// For final windows: the keys that have each start, by start.
	starts []cachedStart[K, A]
}

type cachedStart[K, A any] struct {
	start  int64
	keys   []sortedKey[K, A]
	sorted int // how many keys it had when it was last sorted
}

// sortedKey has the first bytes of a key next to it, which decide most comparisons.
type sortedKey[K, A any] struct {
	head uint64
	*cachedKey[K, A]
}

// sort brings the keys into the order of the store.
func (s *cachedStart[K, A]) sort() {
	if s.sorted == len(s.keys) {
		return
	}

	s.sorted = len(s.keys)
	state.SortByHead(s.keys, func(k sortedKey[K, A]) uint64 { return k.head }, func(x, y sortedKey[K, A]) int {
		return strings.Compare(x.encoded, y.encoded)
	})
}

type cachedKey[K, A any] struct {
	encoded string
	key     K
	windows []cachedWindow[A] // by id.time; of sessions, only the key's last one
	headers []Header          // of the last record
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

func (a *cachingAggregator[K, V, A]) addCachedKey(key []byte) *cachedKey[K, A] {
	decoded := a.base.store.keys.decode(bytes.Clone(key)) // the record's key may be reused
	k := &cachedKey[K, A]{encoded: string(key), key: deref[K](decoded)}
	a.cache.keys[k.encoded] = k
	a.cache.bytes += cachedKeyBytes + 2*len(key)
	return k
}

func (c *windowCache[K, A]) remove(k *cachedKey[K, A]) {
	delete(c.keys, k.encoded)
	c.bytes -= cachedKeyBytes + 2*len(k.encoded) + len(k.windows)*c.windowBytes
	k.windows = nil
}

// markDirty notes that the current record has changed a key, and empties the cache if it is full.
func (a *cachingAggregator[K, V, A]) markDirty(k *cachedKey[K, A]) {
	c := a.cache
	if !k.dirty && !a.base.windows.final {
		k.dirty, c.dirty = true, append(c.dirty, k)
	}
	if k.headers != nil || len(a.base.task.Headers) > 0 && !a.base.windows.final {
		c.bytes -= headerBytes(k.headers)
		k.headers = slices.Clone(a.base.task.Headers)
		for i, h := range k.headers {
			k.headers[i].Value = bytes.Clone(h.Value) // or it would keep a whole response in memory
		}
		c.bytes += headerBytes(k.headers)
	}
	if c.bytes > a.base.store.CacheShare() {
		a.base.task.Detached(a.evict)
	}
}

func headerBytes(headers []Header) (n int) {
	for _, h := range headers {
		n += 40 + len(h.Key) + len(h.Value)
	}
	return n
}

func (a *cachingAggregator[K, V, A]) evict() {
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
func (a *cachingAggregator[K, V, A]) flush() {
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
	for _, k := range c.dirty {
		k.dirty = false
		a.flushKey(k)
	}
	clear(c.dirty)
	c.dirty = c.dirty[:0]
}

func (a *cachingAggregator[K, V, A]) flushKey(k *cachedKey[K, A]) {
	headers := a.base.task.Headers
	a.base.task.Headers = k.headers
	for i := range k.windows {
		a.flushWindow(k, &k.windows[i])
	}
	a.cache.bytes -= headerBytes(k.headers)
	a.base.task.Headers, k.headers = headers, nil
}

func (a *cachingAggregator[K, V, A]) flushWindow(k *cachedKey[K, A], w *cachedWindow[A]) {
	if !w.dirty {
		return
	}
	w.dirty = false
	key, result, storedID := []byte(k.encoded), timestamped{&w.value, w.timestamp, true}, w.id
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
			a.base.set(key, &k.key, storedID, timestamped{time: w.timestamp}, old)
			old = nil
		}
	}
	a.base.set(key, &k.key, w.id, result, old)
}

// find returns where the window with a start is, or belongs.
func (k *cachedKey[K, A]) find(start int64) (index int, found bool) {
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
func (a *cachingAggregator[K, V, A]) addToCachedHopping(key []byte, r record, start int64) {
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

	recordKey, value := deref[K](r.key), deref[V](r.value)
	defer a.markDirty(k) // also if add fails for a later window
	for i, _ := k.find(start); start <= r.time; i, start = i+1, a.base.windows.nextHopping(start) {
		if i < len(k.windows) && k.windows[i].id.time == start {
			w := &k.windows[i]
			w.value, w.timestamp, w.dirty = a.addTyped(recordKey, value, w.value), max(w.timestamp, r.time), true
			continue
		}
		var before timestamped
		if start < c.restoredUntil || start < c.completeFrom && k.wasEvicted {
			before = a.base.store.get(a.base.store.localKey(key, windowID{time: start}))
		}
		aggregate := a.addTyped(recordKey, value, a.orInitial(before.value))
		w := cachedWindow[A]{windowID{time: start}, aggregate, max(before.time, r.time), true}
		k.windows, c.bytes = slices.Insert(k.windows, i, w), c.bytes+c.windowBytes
		if *a.base.store.newest = max(*a.base.store.newest, start); a.base.windows.final {
			c.addStart(start, k)
			a.base.due = min(a.base.due, start)
		}
	}
}

func (c *windowCache[K, A]) addStart(start int64, k *cachedKey[K, A]) {
	i, found := slices.BinarySearchFunc(c.starts, start, func(s cachedStart[K, A], start int64) int { return cmp.Compare(s.start, start) })
	if !found {
		c.starts = slices.Insert(c.starts, i, cachedStart[K, A]{start: start})
	}

	var head [8]byte
	copy(head[:], k.encoded)
	c.starts[i].keys = append(c.starts[i].keys, sortedKey[K, A]{binary.BigEndian.Uint64(head[:]), k})
}

// closeCached is emitClosed with a cache. Starts that are only partly cached are flushed and emitted from the store.
func (a *cachingAggregator[K, V, A]) closeCached(first, open int64) {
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

func (a *cachingAggregator[K, V, A]) emitCached(k *cachedKey[K, A], w *cachedWindow[A]) {
	key := fill(&a.base.windowedKey, windowed(&a.base.windows, k.key, w.id))
	a.base.next(change{key: key, value: &w.value, time: w.timestamp, noOld: true})
}

// emitAllCached emits the open windows, and keeps them.
func (a *cachingAggregator[K, V, A]) emitAllCached() {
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
func (a *cachingAggregator[K, V, A]) takeClosed(open int64, f func(*cachedKey[K, A], *cachedWindow[A])) {
	const chunkKeys = 32

	c := a.cache
	for len(c.starts) > 0 && c.starts[0].start < open {
		closed := c.starts[0]
		c.starts[0], c.starts = cachedStart[K, A]{}, c.starts[1:]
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

func (c *windowCache[K, A]) dropFirstWindow(k *cachedKey[K, A]) {
	k.windows[0], k.windows = cachedWindow[A]{}, k.windows[1:]
	c.bytes -= c.windowBytes
	if len(k.windows) == 0 {
		c.remove(k)
	}
}

// addToCachedSession adds a record to the last session of its key, or begins a later one. It reports false for any other record,
// and the cache no longer has the key then.
func (a *cachingAggregator[K, V, A]) addToCachedSession(key []byte, r record) (added bool) {
	k := a.cache.keys[string(key)]
	if k != nil && !a.extendsOnly(k, r.time) {
		a.base.task.Detached(func() { a.flushKey(k) })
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
		if !a.base.isOpen(max(w.id.time, r.time)) {
			return false
		}
		w.value = a.addTyped(deref[K](r.key), deref[V](r.value), a.orInitial(merged))
		k = a.addCachedKey(key)
		k.windows, k.stored, k.aloneFrom = []cachedWindow[A]{w}, stored, min(w.id.suffix, r.time)
		a.cache.bytes += a.cache.windowBytes
	} else {
		k.windows[0].value = a.addTyped(deref[K](r.key), deref[V](r.value), k.windows[0].value)
	}
	w := &k.windows[0]
	w.id, w.timestamp, w.dirty = windowID{max(w.id.time, r.time), min(w.id.suffix, r.time)}, r.time, true
	*a.base.store.newest = max(*a.base.store.newest, w.id.time)
	a.markDirty(k)
	return true
}

// extendsOnly reports whether a record with a time belongs to the cached session of a key, and connects it with no other.
func (a *cachingAggregator[K, V, A]) extendsOnly(k *cachedKey[K, A], time int64) bool {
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

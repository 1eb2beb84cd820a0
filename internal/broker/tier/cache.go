package tier

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/storage/offheap"
)

// cache holds what was loaded from the store, within a limit of bytes. Nobody waits in it: a reader that misses starts
// a load, and is woken when that has ended.
type cache struct {
	limit int64
	tasks *tasks
	loads chan struct{} // limits concurrent loads

	mu       sync.Mutex // guards the fields below, and the items' fields
	items    map[itemKey]*item
	order    list.List // of the loaded items, least recently used first
	size     int64     // of all items, loaded or not
	unread   int64     // of those that no reader has finished
	failures map[itemKey]loadFailure

	// starved are the readers that wait for room. starvedSince is since when none has got any; zero if none waits.
	starved      []replica.Waker
	starvedSince time.Time
}

// itemKey is a document, or a chunk of an object.
type itemKey struct {
	object   string
	position int64
}

// item is one entry of a cache. Its load fills in memory and value, which do not change afterwards.
type item struct {
	cache  *cache
	key    itemKey
	size   int64
	memory *offheap.Buffer // nil for a document
	value  any

	element  *list.Element // nil while it is loading
	waiters  []replica.Waker
	refs     int
	loaded   time.Time
	used     time.Time
	finished bool // a reader has reached its end, so it may go at any time
	ahead    bool // it was loaded before anybody asked for it
}

// request says what to load on a miss.
type request struct {
	key itemKey
	// bytes is the memory that load gets. It is 0 for a document, whose load returns its size.
	bytes int64
	load  func(ctx context.Context, into []byte) (value any, size int64, err error)
}

type loadFailure struct {
	err error
	at  time.Time
}

const (
	// concurrentLoads is the capacity of cache.loads.
	concurrentLoads = 16
	// loadRetry is how long readers get the error of a load before it is tried again.
	loadRetry = time.Second
	// protection is how long an item that no reader has finished stays after its last use. Without it, many readers
	// would evict each other's chunks before they got to read them.
	protection = 3 * time.Second
	// cacheLinger is how long an unused item stays.
	cacheLinger = time.Minute
)

// errLoading says that the reader is woken later.
var errLoading = errors.New("the object is being loaded")

func newCache(limit int64, t *tasks) *cache {
	return &cache{
		limit:    limit,
		tasks:    t,
		loads:    make(chan struct{}, concurrentLoads),
		items:    map[itemKey]*item{},
		failures: map[itemKey]loadFailure{},
	}
}

// find returns a loaded item, which the caller has to release, or nil.
func (c *cache) find(key itemKey) *item {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.use(key)
}

func (c *cache) use(key itemKey) *item {
	it := c.items[key]
	if it == nil || it.element == nil {
		return nil
	}

	it.refs++
	it.used = time.Now()
	c.order.MoveToBack(it.element)
	return it
}

// get is find, and starts a load if there is no item. The error is errLoading, or else the last load's while the next
// one is pending. w is woken when there is news.
func (c *cache) get(r request, w replica.Waker) (*item, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if it := c.use(r.key); it != nil {
		return it, nil
	}

	now := time.Now()
	failure, failed := c.failures[r.key]
	it := c.items[r.key]
	if it == nil && now.Sub(failure.at) >= loadRetry {
		if it = c.begin(r, now); it != nil {
			c.starvedSince = time.Time{}
		} else {
			c.starved = addWaker(c.starved, w)
			c.starvedSince = cmp.Or(c.starvedSince, now)
		}
	}
	if it != nil {
		it.waiters = addWaker(it.waiters, w)
	}

	if failed {
		return nil, failure.err
	}
	return nil, errLoading
}

// prefetch starts a load if the cache has room to spare.
func (c *cache) prefetch(r request) {
	c.mu.Lock()
	defer c.mu.Unlock()

	_, failed := c.failures[r.key]
	if failed || c.items[r.key] != nil || !c.starvedSince.IsZero() || c.unread+r.bytes > c.limit/2 {
		return
	}
	if it := c.begin(r, time.Now()); it != nil {
		it.ahead = true
	}
}

// begin starts a load, or returns nil if there is no room for it. mu is held.
func (c *cache) begin(r request, now time.Time) *item {
	it := &item{cache: c, key: r.key, size: r.bytes}
	for e := c.order.Front(); e != nil && c.size+r.bytes > c.limit; {
		old := e.Value.(*item)
		e = e.Next()
		if old.refs > 0 || c.protects(old, now) {
			continue
		}

		// Memory that is in use already costs no page faults.
		if old.size == r.bytes && it.memory == nil {
			it.memory, old.memory = old.memory, nil
		}
		c.remove(old)
	}
	if r.bytes > 0 && c.size > 0 && c.size+r.bytes > c.limit {
		it.free()
		return nil
	}

	c.items[r.key] = it
	c.size += it.size
	c.unread += it.size
	c.tasks.start(func(ctx context.Context) { c.load(ctx, it, r) })
	return it
}

// protects reports whether an item has to stay for its reader. mu is held.
//
// Each use renews the protection, so a reader that keeps coming back to one chunk could keep all others out for ever. Once
// they have waited as long as a protection lasts, it counts from the load instead, and the readers take turns.
func (c *cache) protects(it *item, now time.Time) bool {
	since := it.used
	if !c.starvedSince.IsZero() && now.Sub(c.starvedSince) >= protection {
		since = it.loaded
	}
	return !it.finished && now.Sub(since) < protection
}

func (c *cache) load(ctx context.Context, it *item, r request) {
	var size int64
	err := withSlot(ctx, c.loads, func(ctx context.Context) (err error) {
		var into []byte
		if r.bytes > 0 {
			if it.memory == nil {
				it.memory = offheap.New(int(r.bytes))
			}
			into = it.memory.Bytes()
		}

		it.value, size, err = r.load(ctx, into)
		return err
	})

	c.mu.Lock()
	waiters := it.waiters
	it.waiters = nil
	if err == nil {
		it.loaded = time.Now()
		it.used = it.loaded
		it.size += size
		it.element = c.order.PushBack(it)
		c.size += size
		c.unread += size
		delete(c.failures, it.key)
	} else {
		c.remove(it)
		c.failures[it.key] = loadFailure{err, time.Now()}
	}
	c.mu.Unlock()

	wake(waiters)
}

// remove forgets an item that nobody uses. mu is held.
func (c *cache) remove(it *item) {
	delete(c.items, it.key)
	if it.element != nil {
		c.order.Remove(it.element)
	}

	c.size -= it.size
	it.finishLocked()
	it.free()
}

// expire frees what nobody has used for a while, lets starved readers try again, and reports whether anything is left.
func (c *cache) expire(now time.Time) bool {
	c.mu.Lock()
	for e := c.order.Front(); e != nil; {
		it := e.Value.(*item)
		e = e.Next()

		switch idle := now.Sub(it.used); {
		case it.refs > 0:
		case idle >= cacheLinger:
			c.remove(it)
		case idle >= protection:
			it.finishLocked()
		}
	}
	for key, f := range c.failures {
		if now.Sub(f.at) >= cacheLinger {
			delete(c.failures, key)
		}
	}

	if len(c.starved) == 0 { // those that were woken have got room, or have given up
		c.starvedSince = time.Time{}
	}
	starved, left := c.starved, len(c.items)+len(c.failures) > 0
	c.starved = nil
	c.mu.Unlock()

	wake(starved)
	return left
}

func (c *cache) bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.size
}

// finish says that a reader has reached the item's end.
func (it *item) finish() {
	it.cache.mu.Lock()
	defer it.cache.mu.Unlock()
	it.finishLocked()
}

func (it *item) finishLocked() {
	if !it.finished {
		it.finished = true
		it.cache.unread -= it.size
	}
}

// Release implements commitlog.Lender.
func (it *item) Release() {
	c := it.cache
	c.mu.Lock()
	it.refs--
	var starved []replica.Waker
	if it.refs == 0 && it.finished {
		starved, c.starved = c.starved, nil
	}
	c.mu.Unlock()

	wake(starved)
}

func (it *item) free() {
	if it.memory != nil {
		it.memory.Free()
		it.memory = nil
	}
}

func addWaker(list []replica.Waker, w replica.Waker) []replica.Waker {
	if slices.Contains(list, w) {
		return list
	}
	return append(list, w)
}

func wake(list []replica.Waker) {
	for _, w := range list {
		w.Wake()
	}
}

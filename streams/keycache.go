package streams

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// keyCache has the aggregates that an aggregation without windows has used lately. They are newer than those in its store.
type keyCache struct {
	task    *task.Task
	store   *openStore
	fold    keyFolder
	sendOld bool
	next    func(change)

	entryBytes, bytes int
	entries           map[string]*keyEntry
	dirty             []*keyEntry // in the order of their first change since the last flush
	spare             slot        // for the next result, so that a failure leaves its entry as it was
}

type keyEntry struct {
	encoded string
	key     ref
	value   slot // empty if the key has no aggregate
	time    int64
	headers heldHeaders
	dirty   bool
}

func (c *keyCache) process(r record) {
	key := c.store.keys.encode(r.key)
	e := c.entries[string(key)]
	if e == nil {
		e = c.load(key)
	}

	// An entry without an aggregate is not in the store either, so it keeps no time.
	if e.value.ref == nil {
		e.time = 0
	}
	if c.fold(&c.spare, r, e.value.ref) != nil {
		e.value, c.spare = c.spare, e.value
	}
	e.time = max(e.time, r.time)

	if !e.dirty {
		e.dirty, c.dirty = true, append(c.dirty, e)
	}
	c.bytes += e.headers.set(c.task.Headers)
	if c.bytes > c.store.CacheShare() {
		c.task.Detached(c.evict)
	}
}

func (c *keyCache) load(key []byte) *keyEntry {
	e := &keyEntry{encoded: string(key), key: c.store.keys.decodeKept(key)}
	if stored, ok := c.store.Get(key); ok {
		e.value.ref, e.time = c.store.values.decodeKept(stored.Value), stored.Timestamp
	}

	c.entries[e.encoded] = e
	c.bytes += cachedKeyBytes + 2*len(key) + c.entryBytes
	return e
}

func (c *keyCache) evict() {
	c.flush()
	clear(c.entries)
	c.bytes = 0
}

// flush stores and emits the changed aggregates in the order of their times, so that none makes another one late.
func (c *keyCache) flush() {
	slices.SortStableFunc(c.dirty, func(a, b *keyEntry) int { return cmp.Compare(a.time, b.time) })

	headers := c.task.Headers
	for _, e := range c.dirty {
		c.task.Headers = e.headers.list
		c.next(c.write(e))

		e.dirty = false
		c.bytes += e.headers.set(nil)
	}
	c.task.Headers = headers

	clear(c.dirty)
	c.dirty = c.dirty[:0]
}

// write stores an entry, and returns the change since it was last stored.
func (c *keyCache) write(e *keyEntry) change {
	key := []byte(e.encoded)
	update := change{key: e.key, value: e.value.ref, time: e.time, noValue: e.value.ref == nil, noOld: true}
	if c.sendOld {
		old := c.store.get(key)
		update.old, update.noOld = old.value, !old.found
	}

	c.store.put(key, update.value, update.noValue, e.time)
	return update
}

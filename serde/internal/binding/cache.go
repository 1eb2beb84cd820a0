package binding

import (
	"maps"
	"sync"
	"sync/atomic"
)

// maxCached is how many entries a cache holds before it starts again.
const maxCached = 4096

// cache is a map that is read for every record and rarely written. Readers take no lock, because a writer replaces the map.
type cache[K comparable, V any] struct {
	mu      sync.Mutex // serializes writers
	entries atomic.Pointer[map[K]*V]
	// newest spares the hashing in the usual case of one topic or one schema.
	newest atomic.Pointer[entry[K, V]]
}

type entry[K comparable, V any] struct {
	key   K
	value *V
}

func (c *cache[K, V]) get(key K) *V {
	if e := c.newest.Load(); e != nil && e.key == key {
		return e.value
	}
	if entries := c.entries.Load(); entries != nil {
		return (*entries)[key]
	}
	return nil
}

func (c *cache[K, V]) put(key K, value *V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entries := map[K]*V{}
	if old := c.entries.Load(); old != nil && len(*old) < maxCached {
		entries = maps.Clone(*old)
	}
	entries[key] = value
	c.entries.Store(&entries)
	c.newest.Store(&entry[K, V]{key, value})
}

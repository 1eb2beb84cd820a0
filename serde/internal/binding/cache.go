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
}

func (c *cache[K, V]) get(key K) *V {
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
}

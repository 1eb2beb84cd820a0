package commitlog

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// DefaultIndexBytes is the budget of an IndexCache that a directory makes for itself. It holds the indexes of 64 GiB of
// segments with small batches.
const DefaultIndexBytes = 64 << 20

// IndexCache is the memory budget for what logs know about their segments and can read from files again: indexes, and lists of
// aborted transactions. Directories share it. It is safe for concurrent use.
//
// It keeps no list of what it holds, so that a read only has to stamp its segment. When the estimate of its size reaches the
// limit, it looks at all segments, and evicts the ones that were used longest ago.
type IndexCache struct {
	limit int64
	bytes atomic.Int64 // an upper estimate, which each eviction corrects
	due   atomic.Int64 // the size at which to evict again
	round atomic.Int64 // counts evictions; a segment's stamp

	shrinking sync.Mutex

	mu   sync.Mutex
	dirs []*Dir
}

// NewIndexCache returns a cache of about that many bytes. Entries that no file has yet stay until their log's next
// checkpoint, also beyond the limit.
func NewIndexCache(limit int64) *IndexCache {
	c := &IndexCache{limit: limit}
	c.due.Store(limit)
	return c
}

func (c *IndexCache) attach(d *Dir) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dirs = append(c.dirs, d)
}

func (c *IndexCache) detach(d *Dir) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dirs = slices.DeleteFunc(slices.Clone(c.dirs), func(other *Dir) bool { return other == d })
}

// grow counts n more elements of that size.
func (c *IndexCache) grow(n int, size int64) {
	if n != 0 {
		c.bytes.Add(int64(n) * size)
	}
}

// cachedSegment is a segment that takes memory of the cache.
type cachedSegment struct {
	store       *segmentStore
	s           *segment
	used, bytes int64
}

// shrink frees a quarter of the cache if it is full. It does no I/O, so a disk that hangs holds up no other. The caller holds
// no store's st.
func (c *IndexCache) shrink() {
	if c.bytes.Load() <= c.due.Load() || !c.shrinking.TryLock() {
		return
	}
	defer c.shrinking.Unlock()

	estimate := c.bytes.Load()
	all, total := c.segments()
	slices.SortFunc(all, func(a, b cachedSegment) int {
		return cmp.Or(cmp.Compare(a.used, b.used), cmp.Compare(b.bytes, a.bytes))
	})

	for _, e := range all {
		if total <= c.limit-c.limit/4 {
			break
		}

		e.store.st.Lock()
		e.s.evict(e.s == e.store.segs.last())
		total -= e.bytes - e.s.cachedBytes()
		e.store.st.Unlock()
	}

	c.round.Add(1)
	c.bytes.Add(total - estimate)
	// If what cannot be evicted fills the cache, not every load may look at all segments again.
	c.due.Store(max(c.limit, total+c.limit/4))
}

// segments returns the segments that take memory, and how much they take.
func (c *IndexCache) segments() (all []cachedSegment, total int64) {
	c.mu.Lock()
	dirs := c.dirs
	c.mu.Unlock()

	for _, d := range dirs {
		for l := range d.all() {
			l.store.st.Lock()
			for _, s := range l.store.segs {
				if n := s.cachedBytes(); n > 0 {
					all = append(all, cachedSegment{store: &l.store, s: s, used: s.used, bytes: n})
					total += n
				}
			}
			l.store.st.Unlock()
		}
	}
	return all, total
}

package keyindex

import (
	"container/list"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog"
)

// entry is what a node knows about the index of one segment.
type entry struct {
	// changing lets one goroutine at a time load the index, extend it or touch its file. The background holds it while it
	// waits for the disk, so a search never waits for it, and scans what the index lacks.
	changing sync.Mutex
	// index is nil unless it is loaded. Whoever stores another one holds changing.
	index atomic.Pointer[index]
	// suspect is an index in which a search could not read a page.
	suspect atomic.Pointer[index]
	// wanted says that a search has asked the background to extend the index, even if the segment is not sealed.
	wanted atomic.Bool

	// Only the background uses these.
	isComplete bool      // the segment is sealed, and the file covers it
	retryAt    time.Time // after an error

	// The cache's mu guards these.
	use    *list.Element // nil unless the index is loaded
	usedAt time.Time
	pages  map[*block][][]byte // the pages that were read of each stored block, by their numbers
	memory int64
}

// keepUnused is how long an index stays loaded without a search.
const keepUnused = 10 * time.Minute

// cache has the entries of a node, and keeps their loaded indexes within a limit. It is safe for concurrent use.
//
// It also keeps the pages that searches read, as long as a quarter of the limit stays free. A page evicts nothing, because
// each search of a topic that does not fit would evict just those pages that the next one needs.
type cache struct {
	limit int64

	mu      sync.Mutex // guards what follows
	entries map[commitlog.KeyFile]*entry
	byUse   list.List // of the entries with an index, the one used last at the front
	memory  int64
}

// entry returns the entry for a file.
func (c *cache) entry(file commitlog.KeyFile) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()

	e := c.entries[file]
	if e == nil {
		e = &entry{}
		c.entries[file] = e
	}
	if e.use != nil {
		c.byUse.MoveToFront(e.use)
	}
	return e
}

// page returns a page of a stored block, or nil if it has to be read.
func (c *cache) page(e *entry, b *block, n int) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()

	e.usedAt = time.Now()
	if pages := e.pages[b]; pages != nil {
		return pages[n]
	}
	return nil
}

// keepPage keeps a copy of a page that was read for an index, if there is room.
func (c *cache) keepPage(e *entry, x *index, b *block, n int, page []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Room for all pages of the block is taken at once.
	if e.pages[b] == nil {
		if e.index.Load() != x || c.memory+b.pagesMemory() > c.limit-c.limit/4 {
			return
		}

		if e.pages == nil {
			e.pages = map[*block][][]byte{}
		}
		e.pages[b] = make([][]byte, b.pages)
		e.memory += b.pagesMemory()
		c.memory += b.pagesMemory()
	}
	e.pages[b][n] = slices.Clone(page)
}

// load returns the index of a segment, from its file if need be. The caller holds changing.
func (c *cache) load(ctx context.Context, e *entry, r *reader, s commitlog.KeySegment) (*index, error) {
	if x := e.index.Load(); x != nil {
		return x, nil
	}

	x, err := loadIndex(ctx, r, s)
	if err == nil {
		c.publish(e, x)
	}
	return x, err
}

// publish gives an entry another index, and evicts those that were used longest ago. The caller holds changing.
func (c *cache) publish(e *entry, x *index) {
	memory := x.memory()

	c.mu.Lock()
	defer c.mu.Unlock()

	var pages map[*block][][]byte
	for _, b := range x.blocks {
		if kept := e.pages[b]; kept != nil {
			if pages == nil {
				pages = map[*block][][]byte{}
			}
			pages[b] = kept
			memory += b.pagesMemory()
		}
	}

	c.evictLocked(e)
	e.index.Store(x)
	e.use, e.usedAt = c.byUse.PushFront(e), time.Now()
	e.pages, e.memory = pages, memory
	c.memory += memory

	for c.memory > c.limit {
		c.evictLocked(c.byUse.Back().Value.(*entry))
	}
}

// evict drops the index of an entry. The next search loads the stored blocks again.
func (c *cache) evict(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evictLocked(e)
}

func (c *cache) evictLocked(e *entry) {
	if e.use == nil {
		return
	}

	c.byUse.Remove(e.use)
	c.memory -= e.memory
	e.use, e.pages = nil, nil
	e.memory = 0
	e.index.Store(nil)
}

// prune evicts the indexes that nobody uses, and forgets the entries of segments that are gone.
func (c *cache) prune() {
	c.mu.Lock()
	for _, e := range c.entries {
		if time.Since(e.usedAt) >= keepUnused {
			c.evictLocked(e)
		}
	}
	files := slices.Collect(maps.Keys(c.entries))
	c.mu.Unlock()

	for _, file := range files {
		if file.Current() {
			continue
		}

		c.mu.Lock()
		c.evictLocked(c.entries[file])
		delete(c.entries, file)
		c.mu.Unlock()
	}
}

// size returns the memory of the loaded indexes in bytes.
func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.memory
}

package state

import (
	"cmp"
	"slices"
)

const (
	pageBytes = 8 << 10
	// maxPages limits the empty slots of a large budget. The operating system caches the files too.
	maxPages = 1024
)

// indexCache has the runs of a transaction whose indexes may be evicted.
type indexCache struct {
	runs  []*run
	bytes int
	clock int64 // counts the uses of indexes
}

func (c *indexCache) touch(r *run) {
	c.clock++
	r.lastUse = c.clock
}

// cacheIndex makes the index of a run evictable. It evicts others while the indexes take more than half of the caches.
func (t *Txn) cacheIndex(r *run) {
	c, size := &t.indexes, r.index.size()
	for len(c.runs) > 0 && c.bytes+size > t.cacheLimit/2 {
		t.dropIndex(slices.MinFunc(c.runs, func(a, b *run) int { return cmp.Compare(a.lastUse, b.lastUse) }))
	}

	c.touch(r)
	c.runs = append(c.runs, r)
	c.bytes += size
	t.cacheBytes += size
}

// dropIndex frees the index of a run, if it has one.
func (t *Txn) dropIndex(r *run) {
	if r.index == nil {
		return
	}

	c := &t.indexes
	if i := slices.Index(c.runs, r); i >= 0 {
		c.runs = slices.Delete(c.runs, i, i+1)
		c.bytes -= r.index.size()
		t.cacheBytes -= r.index.size()
	}
	r.index = nil
}

// page is a copy of a part of a run file. Files only grow, so it may be too short, but never stale.
type page struct {
	file   uint64
	offset int64
	data   []byte
}

// page returns the cache's slot for the page at an offset. It is empty unless it had that page already. The pages take
// up to a quarter of the caches.
func (t *Txn) page(file uint64, offset int64) *page {
	if t.pages == nil {
		t.pages = make([]page, min(max(t.cacheLimit/4/pageBytes, 1), maxPages))
	}

	// Neighbors in a file never share a slot.
	p := &t.pages[(file*0x9e3779b1+uint64(offset/pageBytes))%uint64(len(t.pages))]
	if p.data == nil {
		p.data = make([]byte, 0, pageBytes)
		t.cacheBytes += pageBytes
	}
	if p.file != file || p.offset != offset {
		*p = page{file, offset, p.data[:0]}
	}
	return p
}

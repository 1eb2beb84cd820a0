package commitlog

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/storage/offheap"
)

// Sizes of the tail cache.
const (
	minChunk = 64 << 10
	// maxChunk is the size of the largest append that is kept. Readers get larger ones cheaper
	// as a range of the file.
	maxChunk = SendfileMin
	// tailIdle is how much can be appended without anybody reading it before the log's tail
	// is dropped.
	tailIdle = 2 << 20
	// tailNear is how close to the end a read has to be for the log's tail to be kept.
	tailNear = 1 << 20
)

// TailCache keeps the newest bytes of logs that are read at their end. All directories that share it share its limit. Bytes are
// copied into it, and readers share them by reference counts. They are off the heap, because the collector lets the heap grow
// to twice its live size.
type TailCache struct {
	limit int64

	mu   sync.Mutex
	used int64
	ring []*chunk // oldest first
	free [3][]*offheap.Buffer
}

// NewTailCache returns a cache that keeps at most limit bytes; 0 or less means none.
func NewTailCache(limit int64) *TailCache { return &TailCache{limit: limit} }

// Used returns how many bytes the cache holds, including those that readers still use.
func (c *TailCache) Used() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// chunk is a run of batches in memory. The store's st guards n, end and dead. The first n bytes never
// change.
type chunk struct {
	cache     *TailCache
	owner     *logTail
	mem       *offheap.Buffer
	n         int
	base, end int64
	dead      bool
	refs      atomic.Int32
}

func chunkClass(n int) int { return max(0, bits.Len(uint(n-1))-16) }

// get returns a chunk for n bytes with two references, for the log and the writer, or nil if there is
// no space.
func (c *TailCache) get(owner *logTail, n int) *chunk {
	class := chunkClass(n)
	size := int64(minChunk) << class
	if size > maxChunk || size > c.limit {
		return nil
	}
	c.mu.Lock()
	for c.used+size > c.limit && len(c.ring) > 0 {
		old := c.ring[0]
		c.ring[0] = nil
		c.ring = c.ring[1:]
		c.mu.Unlock()
		old.owner.dropChunk(old)
		c.mu.Lock()
	}
	if c.used+size > c.limit {
		c.mu.Unlock()
		return nil
	}
	ch := &chunk{cache: c, owner: owner, mem: c.buffer(class)}
	c.used += size
	ch.refs.Store(2)
	c.ring = append(c.ring, ch)
	c.mu.Unlock()
	return ch
}

// buffer returns a free buffer of a size class, or else a new one. It frees unused buffers of other classes to stay within the
// limit. mu is held.
func (c *TailCache) buffer(class int) *offheap.Buffer {
	if len(c.free[class]) > 0 {
		return c.take(class)
	}

	mapped := c.mapped() + minChunk<<class

	// Without some slack, appends of mixed sizes would get new memory from the system all the time.
	most := c.limit + c.limit/8
	for other := range c.free {
		for mapped > most && len(c.free[other]) > 0 {
			c.take(other).Free()
			mapped -= minChunk << other
		}
	}

	return offheap.New(minChunk << class)
}

// mapped returns the size of all buffers, used or free. mu is held.
func (c *TailCache) mapped() int64 {
	size := c.used
	for class, free := range c.free {
		size += int64(len(free)) * minChunk << class
	}
	return size
}

// take removes a buffer from the free ones of a class. mu is held.
func (c *TailCache) take(class int) *offheap.Buffer {
	f := c.free[class]
	mem := f[len(f)-1]
	f[len(f)-1] = nil
	c.free[class] = f[:len(f)-1]
	return mem
}

func (ch *chunk) release() {
	if ch.refs.Add(-1) != 0 {
		return
	}
	c := ch.cache
	c.mu.Lock()
	size := len(ch.mem.Bytes())
	c.used -= int64(size)
	class := chunkClass(size)
	c.free[class] = append(c.free[class], ch.mem)
	ch.mem = nil
	c.mu.Unlock()
}

package commitlog

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/record"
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

// TailCache keeps the newest bytes of logs that are read at their end. All directories that share
// it share its limit. Bytes are copied into it, and readers share them by reference counts.
// They are off the heap, where they would let as much garbage pile up again before each collection.
type TailCache struct {
	limit int64

	mu   sync.Mutex
	used int64
	held int64    // used, and what is in free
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

// chunk is a run of batches in memory. The log's st guards n, end and dead. The first n bytes never
// change.
type chunk struct {
	cache     *TailCache
	l         *Log
	mem       *offheap.Buffer
	buf       []byte // of mem
	n         int
	base, end int64
	dead      bool
	refs      atomic.Int32
}

// tail is what the cache has of one log. Each chunk continues the one before. The log's mu guards cur,
// the chunk being written, and pos.
type tail struct {
	chunks []*chunk
	unread int64
	cur    *chunk
	pos    int
}

func chunkClass(n int) int { return max(0, bits.Len(uint(n-1))-16) }

// get returns a chunk for n bytes with two references, for the log and the writer, or nil if there is
// no space.
func (c *TailCache) get(l *Log, n int) *chunk {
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
		old.l.dropChunk(old)
		c.mu.Lock()
	}
	if c.used+size > c.limit {
		c.mu.Unlock()
		return nil
	}
	if len(c.free[class]) == 0 {
		c.grow(class, size)
	}
	ch := &chunk{cache: c, l: l, mem: c.take(class)}
	ch.buf = ch.mem.Bytes()
	c.used += size
	ch.refs.Store(2)
	c.ring = append(c.ring, ch)
	c.mu.Unlock()
	return ch
}

// grow adds a free buffer of a class, and gives up those of other classes that no longer fit. mu is held.
func (c *TailCache) grow(class int, size int64) {
	// Without some slack, appends of mixed sizes would get new memory from the system all the time.
	most := c.limit + c.limit/8
	c.held += size
	for other := range c.free {
		for c.held > most && len(c.free[other]) > 0 {
			c.take(other).Free()
			c.held -= minChunk << other
		}
	}
	c.free[class] = append(c.free[class], offheap.New(int(size)))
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
	c.used -= int64(len(ch.buf))
	class := chunkClass(len(ch.buf))
	c.free[class] = append(c.free[class], ch.mem)
	ch.mem, ch.buf = nil, nil
	c.mu.Unlock()
}

// dropChunk removes a chunk, and older ones, from the log's tail.
func (l *Log) dropChunk(ch *chunk) {
	for {
		l.st.Lock()
		if ch.dead {
			l.st.Unlock()
			return
		}
		if l.tail == nil || len(l.tail.chunks) == 0 { // it is still being written
			ch.dead = true
			l.st.Unlock()
			ch.release()
			return
		}
		old := l.tail.chunks[0]
		old.dead = true
		l.tail.chunks[0] = nil
		l.tail.chunks = l.tail.chunks[1:]
		l.st.Unlock()
		old.release()
	}
}

// dropTail drops the log's tail. mu is held.
func (l *Log) dropTail(keep bool) {
	l.st.Lock()
	t := l.tail
	if t == nil {
		l.st.Unlock()
		return
	}
	drop := t.chunks
	t.chunks = nil
	for _, c := range drop {
		c.dead = true
	}
	if !keep {
		l.tail = nil
	}
	l.st.Unlock()
	if t.cur != nil {
		t.cur.release()
		t.cur = nil
	}
	for _, c := range drop {
		c.release()
	}
}

// forgetTail drops what the tail has of records before offset to, which a cleaner may have removed.
func (l *Log) forgetTail(to int64) {
	for {
		l.st.Lock()
		var old *chunk
		if l.tail != nil && len(l.tail.chunks) > 0 && l.tail.chunks[0].base < to {
			old = l.tail.chunks[0]
		}
		l.st.Unlock()
		if old == nil {
			return
		}
		l.dropChunk(old)
	}
}

// cacheAppend copies what was written to the tail, if somebody reads there. mu is held.
func (l *Log) cacheAppend(pieces [][]byte, n int, from, next int64) {
	l.st.Lock()
	t := l.tail
	if t == nil {
		l.st.Unlock()
		return
	}
	t.unread += int64(n)
	idle := t.unread > tailIdle
	dead := t.cur != nil && t.cur.dead
	l.st.Unlock()
	if idle {
		l.dropTail(false)
		return
	}
	fresh := false
	if t.cur == nil || dead || n > len(t.cur.buf)-t.pos {
		if t.cur != nil {
			t.cur.release()
		}
		t.pos = 0
		t.cur = l.d.cache.get(l, n)
		if t.cur == nil {
			l.dropTail(true) // this append is missing, so older ones are no use
			return
		}
		t.cur.base = from
		fresh = true
	}
	for _, p := range pieces {
		t.pos += copy(t.cur.buf[t.pos:], p)
	}
	l.st.Lock()
	t.cur.n, t.cur.end = t.pos, next
	if fresh && !t.cur.dead {
		t.chunks = append(t.chunks, t.cur)
	}
	l.st.Unlock()
}

// find returns the chunk that contains offset, or nil. The log's st is held.
func (t *tail) find(offset int64) *chunk {
	for i := len(t.chunks) - 1; i >= 0; i-- {
		if c := t.chunks[i]; c.base <= offset {
			if offset < c.end {
				return c
			}
			return nil
		}
	}
	return nil
}

// cut returns the batches in b that end after offset and begin below limit, at most most bytes, but at
// least one batch if minOne is set. next is the offset after them, or limit if there is none in
// between. b begins with a batch.
func cut(b []byte, offset, limit int64, most int, minOne bool) (out []byte, first, next int64) {
	for len(b) >= record.HeaderSize && record.Batch(b).LastOffset() < offset {
		n := record.Batch(b).Size()
		if n < record.HeaderSize || n > len(b) {
			return nil, offset, offset
		}
		b = b[n:]
	}
	n := 0
	next = offset
	for len(b)-n >= record.HeaderSize {
		c := record.Batch(b[n:])
		size := c.Size()
		if size < record.HeaderSize {
			break
		}
		if c.BaseOffset() >= limit {
			if n == 0 {
				next = limit
			}
			break
		}
		if size > len(b)-n {
			break
		}
		if n+size > most && !(n == 0 && minOne) {
			break
		}
		if n == 0 {
			first = c.BaseOffset()
		}
		n += size
		next = c.NextOffset()
	}
	return b[:n], first, next
}

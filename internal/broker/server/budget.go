package server

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Sizes of read buffers, in bytes.
const (
	// tiny holds the beginning of a frame of a silent connection, and is what a connection reads into
	// when the budget is used up. It is not charged to the budget: it weighs no more than a goroutine.
	tiny = 4 << 10
	// small is the largest beginning of a frame that is copied to give a big buffer back.
	small = 16 << 10
	// normal is what a connection reads into first.
	normal = 64 << 10
	// large is the frame size from which a read ends where the frame ends, so that next to nothing
	// of the following one has to be moved.
	large = 256 << 10
	// extra is how far a read may go beyond the end of a large frame: enough for the next one's size.
	extra = 4 << 10
	// mostTrusted is how many bytes are set aside at most for a frame because the connection's last one
	// was that large, before half of it has arrived.
	mostTrusted = 8 << 20
)

// mostBudget is the largest budget that is taken without being asked for.
const mostBudget = 1 << 30

// defaultBudget is a quarter of the memory that this process may use.
func defaultBudget() int64 {
	total, _, err := disk.Memory()
	if err != nil {
		return mostBudget / 2
	}
	return min(total/4, mostBudget)
}

// buffer is pooled memory that a connection reads into.
type buffer struct {
	b     []byte // its full length
	class int    // index in sizes; -1 if it is not pooled
}

// sizes are the capacities of pooled buffers.
var sizes = func() []int {
	s := []int{tiny, small, normal, 128 << 10, 256 << 10, 512 << 10}
	for n := 1 << 20; n <= 128<<20; n <<= 1 {
		s = append(s, n, n/4*5, n/4*6, n/4*7)
	}
	return s
}()

// classOfNormal is the index of normal in sizes.
const classOfNormal = 2

// budget is the memory that all connections of a server share. Requests are read into buffers from it, and
// replies count while they wait for their clients. Replies can take half of it, so that slow readers never
// keep others from producing.
//
// A buffer is used by one goroutine at a time and given back only when no system call refers to it any more.
type budget struct {
	limit   int64
	used    atomic.Int64 // by buffers and replies
	replies atomic.Int64 // of these, by replies
	pools   []sync.Pool

	privilege chan struct{} // holds a value while a connection may go over the limit

	waiting atomic.Int32
	mu      sync.Mutex // guards freed
	freed   chan struct{}
}

func newBudget(limit int64) *budget {
	return &budget{limit: limit, privilege: make(chan struct{}, 1), pools: make([]sync.Pool, len(sizes))}
}

// get returns a buffer of at least n bytes in exchange for from (which may be nil, and stays the
// caller's until it is put), or nil when others have used up the budget.
func (p *budget) get(n int, from *buffer) *buffer {
	class, size := classOf(n)
	// Like Kafka's pool it goes over the limit by at most one buffer, so that no request is too large for it.
	if size > tiny {
		others := p.used.Add(int64(size)) - int64(size)
		if from != nil && len(from.b) > tiny {
			others -= int64(len(from.b))
		}
		if others >= p.limit {
			p.used.Add(-int64(size))
			return nil
		}
	}
	return p.take(class, size)
}

// force returns a buffer of at least n bytes whatever the limit is. It is for brokers, and for the
// connection that has put a value into privilege, so that connections never all wait for each other.
func (p *budget) force(n int) *buffer {
	class, size := classOf(n)
	if size > tiny {
		p.used.Add(int64(size))
	}
	return p.take(class, size)
}

func (p *budget) take(class, size int) *buffer {
	if class >= 0 {
		if b, _ := p.pools[class].Get().(*buffer); b != nil {
			return b
		}
	}
	return &buffer{make([]byte, size), class}
}

// classOf returns the class of buffers that hold n bytes, and their size.
func classOf(n int) (class, size int) {
	if n == normal {
		return classOfNormal, normal
	}
	class, _ = slices.BinarySearch(sizes, n)
	if class == len(sizes) {
		return -1, n
	}
	return class, sizes[class]
}

// put takes a buffer back.
func (p *budget) put(b *buffer) {
	p.forget(b)
	if b.class >= 0 {
		p.pools[b.class].Put(b)
	}
}

// forget takes a buffer off the budget and leaves it to its user.
func (p *budget) forget(b *buffer) {
	if len(b.b) > tiny {
		p.free(len(b.b))
	}
}

func (p *budget) free(n int) {
	p.used.Add(-int64(n))
	if p.waiting.Load() > 0 {
		p.wake()
	}
}

// hold counts n bytes of replies that wait for a client.
func (p *budget) hold(n int) {
	p.replies.Add(int64(n))
	p.used.Add(int64(n))
}

// release ends what hold or reserve began.
func (p *budget) release(n int) {
	if n > 0 {
		p.replies.Add(-int64(n))
		p.free(n)
	}
}

// reserve counts what the next reply of an API may need, and tells the reply how much room it has.
func (p *budget) reserve(api *servedAPI, r *rpc.Reply) int {
	n := int(api.largest.Load())
	if api.Fits {
		n = p.room()
		r.Room = n
	}
	if n > 0 {
		p.hold(n)
	}
	return n
}

// room returns how many bytes the next reply should keep in memory at most: a small part of what is free, so
// that no number of slow readers uses up all of it.
func (p *budget) room() int { return max(int(p.limit/2-p.replies.Load())/16, tiny) }

// exhausted reports whether buffers have to wait.
func (p *budget) exhausted() bool { return p.used.Load() >= p.limit }

// crowded reports whether replies have all the memory that they can have.
func (p *budget) crowded() bool { return p.replies.Load() >= p.limit/2 }

// short reports whether connections wait for memory, or replies are kept small for the lack of it.
func (p *budget) short() bool { return p.waiting.Load() > 0 || p.room() < largeReply }

func (p *budget) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.freed != nil {
		close(p.freed)
		p.freed = nil
	}
}

// await returns a channel that is closed when memory has been given back. The caller counts itself in
// waiting before and out of it after, and asks again for memory once it has the channel.
func (p *budget) await() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.freed == nil {
		p.freed = make(chan struct{})
	}
	return p.freed
}

package tier

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/storage/offheap"
)

const (
	// concurrentUploads is how many objects a broker uploads at a time. Each is in memory meanwhile.
	concurrentUploads = 4
	// bufferLinger is how long an unused buffer is kept. A new one costs a page fault for every 4 KiB.
	bufferLinger = 5 * time.Second
)

// buffers hands out the memory for uploads, in the order in which leaders ask for it.
type buffers struct {
	turns chan struct{}
	idle  chan *buffer
}

type buffer struct {
	memory *offheap.Buffer
	used   time.Time
}

func (b *buffer) bytes() []byte { return b.memory.Bytes() }

func newBuffers() *buffers {
	return &buffers{turns: make(chan struct{}, concurrentUploads), idle: make(chan *buffer, concurrentUploads)}
}

// take waits for a turn, and returns a buffer of at least size bytes.
func (p *buffers) take(ctx context.Context, size int64) (*buffer, error) {
	select {
	case p.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	select {
	case b := <-p.idle:
		if int64(len(b.bytes())) >= size {
			return b, nil
		}
		b.memory.Free()
	default:
	}
	return &buffer{memory: offheap.New(int(size))}, nil
}

func (p *buffers) give(b *buffer) {
	b.used = time.Now()
	p.keep(b)
	<-p.turns
}

func (p *buffers) keep(b *buffer) {
	select {
	case p.idle <- b:
	default:
		b.memory.Free()
	}
}

// expire frees a buffer that nobody needs, and reports whether any are left.
func (p *buffers) expire(now time.Time) bool {
	select {
	case b := <-p.idle:
		if now.Sub(b.used) < bufferLinger {
			p.keep(b)
		} else {
			b.memory.Free()
		}
	default:
	}
	return len(p.idle)+len(p.turns) > 0
}

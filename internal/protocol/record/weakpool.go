package record

import (
	"sync"
	"weak"
)

// weakPool offers memory for reuse until the next garbage collection. Unlike a sync.Pool, it keeps nothing alive, and
// never has more buffers than were in use at one time. It is safe for concurrent use.
type weakPool struct {
	mu   sync.Mutex // guards idle
	idle []weak.Pointer[[]byte]
}

// get returns a buffer, which may have no capacity yet.
func (p *weakPool) get() *[]byte {
	p.mu.Lock()
	defer p.mu.Unlock()

	for len(p.idle) > 0 {
		last := len(p.idle) - 1
		b := p.idle[last].Value()
		p.idle = p.idle[:last]
		if b != nil {
			return b
		}
	}

	return new([]byte)
}

func (p *weakPool) put(b *[]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.idle = append(p.idle, weak.Make(b))
}

package copier

import (
	"context"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// Pace limits bytes per second. The zero value has no limit. It is safe for concurrent use.
type Pace struct {
	mu   sync.Mutex
	rate int64
	free time.Time // when the bytes so far are paid for
}

// Set sets the rate. Zero means no limit.
func (p *Pace) Set(bytesPerSecond int64) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.rate = bytesPerSecond
}

// limit returns at most size, and no more than a quarter of a second allows.
func (p *Pace) limit(size int) int {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.rate == 0 {
		return size
	}
	return int(min(int64(size), p.rate/4+1))
}

// pay waits for as long as some bytes take.
func (p *Pace) pay(ctx context.Context, bytes int) {
	p.mu.Lock()
	now := time.Now()
	if p.rate == 0 || p.free.Before(now) {
		p.free = now
	}
	if p.rate > 0 {
		p.free = p.free.Add(time.Duration(float64(bytes) / float64(p.rate) * float64(time.Second)))
	}
	wait := p.free.Sub(now)
	p.mu.Unlock()

	if wait > 0 && bytes > 0 {
		backoff.Sleep(ctx, wait)
	}
}

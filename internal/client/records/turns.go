package records

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// smallResponseBytes is the size up to which a response needs no turn.
	smallResponseBytes = 16 << 10
	// responseExpansion is how much larger a response of small, compressed records is once it is decoded.
	responseExpansion = 32
	// turnTimeout is how long a response waits. It is shorter than the consumer's own timeout.
	turnTimeout = 8 * time.Second
)

// turns makes the large responses of one consumer take turns with those of others that share its budget. It is safe for
// concurrent use.
type turns struct {
	ctx  context.Context
	pool *budget.Pool
	// waiting counts the responses that are waiting for their turn.
	waiting atomic.Int32

	mu    sync.Mutex // guards taken
	taken []func()
}

// await waits for the turn of a response of some bytes, but not for long.
func (t *turns) await(bytes int) {
	// A consumer that has a turn must not wait for another, or those with turns could all wait for each other.
	t.mu.Lock()
	skip := len(t.taken) > 0 || bytes <= smallResponseBytes
	t.mu.Unlock()
	if skip {
		return
	}

	t.waiting.Add(1)
	defer t.waiting.Add(-1)

	ctx, cancel := context.WithTimeout(t.ctx, turnTimeout)
	defer cancel()
	done, err := t.pool.Admit(ctx, responseExpansion*int64(bytes))
	if err != nil {
		return // the budget may have room all the same
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.taken = append(t.taken, done)
}

// busy reports whether a response is waiting for its turn, or has got one since the last handOver.
func (t *turns) busy() bool {
	if t.waiting.Load() > 0 {
		return true
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.taken) > 0
}

// handOver returns a function that ends the turns that have been taken so far.
func (t *turns) handOver() (end func()) {
	t.mu.Lock()
	taken := t.taken
	t.taken = nil
	t.mu.Unlock()

	return func() {
		for _, done := range taken {
			done()
		}
	}
}

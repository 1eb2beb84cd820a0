package tier

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
)

// check is something that a replica looks up in the store, in the background, and again after a failure.
type check struct {
	end     atomic.Int64 // it has succeeded for the records before this offset
	failure failure

	// The goroutine owns the rest while busy is set, and the engine's tick otherwise.
	busy     atomic.Bool
	failures int // in a row
	retryAt  time.Time
}

// start runs step in one of the slots, unless the check is running or has to wait after a failure.
func (c *check) start(e *Engine, now time.Time, slots chan struct{}, step func(context.Context) error) {
	if c.busy.Load() || e.cfg.Store == nil || now.Before(c.retryAt) {
		return
	}

	c.busy.Store(true)
	e.tasks.start(func(ctx context.Context) {
		defer cadence.Wake(e.wake)
		defer c.busy.Store(false)

		err := withSlot(ctx, slots, step)
		if err == nil {
			c.failures = 0
			c.failure.succeeded()
			return
		}

		c.failures++
		c.retryAt = time.Now().Add(backoff.Nth(c.failures, firstRetry, e.options().longestRetry()))
		c.failure.note(time.Now(), err)
	})
}

// needless forgets the failure of a check that has nothing to do any more.
func (c *check) needless() {
	if !c.busy.Load() {
		c.failure.succeeded()
	}
}

// Package backoff computes the delays between attempts, which double up to a limit.
package backoff

import (
	"context"
	"time"
)

// Backoff is a series of delays. Only Wait uses the clock, so a machine may have one. It is not safe for concurrent use.
type Backoff struct {
	first, limit time.Duration
	last         time.Duration // 0 before the first delay
}

// New returns delays that start at first and double up to limit. None exceeds limit, not even the first.
func New(first, limit time.Duration) Backoff {
	return Backoff{first: first, limit: limit}
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	b.last = After(b.last, b.first, b.limit)
	return b.last
}

// Last returns the delay that Next has returned last, or 0 at the start.
func (b *Backoff) Last() time.Duration { return b.last }

// Wait sleeps for the next delay. It returns false if ctx ends first.
func (b *Backoff) Wait(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// Reset starts again at the first delay.
func (b *Backoff) Reset() { b.last = 0 }

// After returns the delay that follows last, which is 0 at the start. It is for callers whose bounds change between attempts.
func After(last, first, limit time.Duration) time.Duration {
	if last > limit/2 { // doubling could overflow
		return limit
	}

	return min(max(2*last, first), limit)
}

// Nth returns the delay after n failures in a row, for callers that count them anyway. The first has n = 1.
func Nth(n int, first, limit time.Duration) time.Duration {
	delay := After(0, first, limit)
	for ; n > 1 && delay > 0 && delay < limit; n-- {
		delay = After(delay, first, limit)
	}

	return delay
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()

	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

package budget

import (
	"context"
	"math/bits"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// StallTimeout is how long work waits in a line that does not move. Then it is refused, because those who have the memory
	// may be waiting for it.
	StallTimeout = 10 * time.Second

	// retryInterval is how often the first in a line looks for room. So releasing memory has nobody to wake.
	retryInterval = 2 * time.Millisecond
	// halvingInterval is how often the first in a long line halves what it would like beyond its need.
	halvingInterval = 200 * time.Millisecond
	// longLine is how many make a burst. In a shorter line, the first halves at each try: so few cannot fill the pool with
	// parts, and the memory is more likely held by work that keeps it.
	longLine = 12
	// yieldTime is how long new work lets work go first that has begun.
	yieldTime = time.Second
	// spareShare divides the budget, and gives what waiting work tries to leave for work that cannot wait.
	spareShare = 8
	// passingBytes is the largest charge that may pass a line.
	passingBytes = 512 << 10
)

// line is work that waits for memory, in the order of its arrival.
type line struct {
	first   *semaphore.Weighted
	length  atomic.Int32
	blocked atomic.Bool // the first has found no room
	moved   time.Time   // when one was last served; first guards it
}

func newLine() *line { return &line{first: semaphore.NewWeighted(1)} }

// Contended reports whether work is waiting for memory.
func (p *Pool) Contended() bool {
	return p != nil && (p.starting.blocked.Load() || p.continuing.blocked.Load())
}

// Scarce reports whether work should do without memory that only makes it faster.
func (p *Pool) Scarce() bool { return p != nil && (p.Used() > p.limit/2 || p.Contended()) }

// TryCharge is Charge for work that can do without the memory. It takes little while others wait, and counts no refusal.
func (a *Account) TryCharge(n int64) bool {
	return (n <= passingBytes || !a.Pool().Contended()) && a.charge("", n, 0) == nil
}

// Await is like Charge, but waits in line for room. It returns an *ExceededError if the charge can never fit or the line
// has not moved for StallTimeout, and ctx's error if that ends.
func (a *Account) Await(ctx context.Context, what string, n int64) error {
	if a == nil || n <= passingBytes && a.TryCharge(n) {
		return nil
	}

	_, err := a.wait(ctx, a.pool.continuing, what, n, 0)
	return err
}

// AwaitStart is Await for the first charge of work that may need extra bytes to finish. It charges as many of those as it
// can get soon, and returns their number. So a burst of work takes turns, instead of filling the pool with parts.
func (a *Account) AwaitStart(ctx context.Context, what string, n, extra int64) (granted int64, _ error) {
	if a == nil {
		return extra, nil
	}

	return a.wait(ctx, a.pool.starting, what, n, extra)
}

func (a *Account) wait(ctx context.Context, l *line, what string, n, extra int64) (granted int64, _ error) {
	p := a.pool
	arrived := time.Now()
	l.length.Add(1)
	defer l.length.Add(-1)

	if !l.first.TryAcquire(1) {
		if err := l.first.Acquire(ctx, 1); err != nil {
			return 0, err
		}
	}
	defer l.first.Release(1)
	defer l.blocked.Store(false)

	began := time.Now()
	halved := began
	for halvings := 0; ; {
		total := a.family.Load() + n
		if total > p.limitFor(total) || min(time.Since(arrived), time.Since(l.moved)) >= StallTimeout {
			return 0, a.Charge(what, n)
		}

		yields := l == p.starting && p.continuing.blocked.Load() && time.Since(began) < yieldTime
		for shift := 0; !yields && shift <= halvings; shift++ {
			granted = extra >> shift
			if a.charge(what, n+granted, (p.limit/spareShare)>>shift) == nil {
				l.moved = time.Now()
				return granted, nil
			}
		}

		if !yields && (l.length.Load() < longLine || time.Since(halved) >= halvingInterval) {
			halvings = min(halvings+1, bits.Len64(uint64(p.limit)))
			halved = time.Now()
		}

		l.blocked.Store(true)
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

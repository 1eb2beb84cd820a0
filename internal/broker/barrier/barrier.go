// Package barrier finds an instant at which the high watermarks of all brokers stood still. Restore points and the cuts for a
// standby both need one.
//
// Clocks cannot order the events on different brokers. But if each has answered the request to hold before any was released,
// and no high watermark has moved between a broker's hold and its release, then there was such an instant.
package barrier

import (
	"context"
	"time"
)

const (
	// shortestHold is the limit of the first hold. It doubles whenever it was too short, up to LongestHold.
	shortestHold = 50 * time.Millisecond
	// LongestHold limits a hold, whatever its coordinator asks for.
	LongestHold = 800 * time.Millisecond
)

// Barrier is the part of the broker that coordinates. It adapts the limit of holds to how quickly the brokers answer. The zero
// value is ready for one goroutine.
type Barrier struct{ limit time.Duration }

// Limit returns after how long a broker ends the next hold by itself.
func (b *Barrier) Limit() time.Duration { return max(b.limit, shortestHold) }

// Cross has all brokers hold, and then releases them, also after an error. Each function returns once all have answered. release
// must fail if a broker's Hold.Release reports false. The holds have overlapped if the result is nil.
func (b *Barrier) Cross(ctx context.Context, hold, release func(context.Context) error) error {
	limit, began := b.Limit(), time.Now()

	// Freezing many partitions comes before a broker's own limit begins.
	limited, cancel := context.WithTimeout(ctx, 2*limit)
	defer cancel()

	err := hold(limited)
	took := time.Since(began)
	if releaseErr := release(ctx); err == nil {
		err = releaseErr
	}

	switch {
	case err != nil:
		b.limit = min(2*limit, LongestHold)
	case took < limit/8:
		b.limit = limit / 2
	}
	return err
}

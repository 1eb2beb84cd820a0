// Package cadence makes periodic work fall on the same instants. Waking an idle process costs far more than the work that it
// then does, so ten timers that fire together cost little more than one. The instants are multiples of the period on the wall
// clock, so that what other nodes send also arrives at about that time.
package cadence

import "time"

// Idle is how often a node wakes at least, for its heartbeat. Work whose period is a multiple of it needs no wake-up of its own.
const Idle = 2 * time.Second

// Next returns the first multiple of period after t. The period must be positive.
func Next(t time.Time, period time.Duration) time.Time {
	return t.Add(period - t.Sub(t.Truncate(period)))
}

// Until returns the time until the next multiple of period.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return Next(now, period).Sub(now)
}

// Round shortens a period to a multiple of Idle. A shorter one stays as it is.
func Round(period time.Duration) time.Duration {
	if period < Idle {
		return period
	}
	return period.Truncate(Idle)
}

// Wake tells the goroutine that waits on c not to wait for its next instant. It never blocks: c must have room for one token,
// which stands for all calls since the goroutine last looked.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

package cadence

import (
	"math/rand/v2"
	"time"
)

// phase shifts the process's instants against the wall clock.
var phase = rand.N(time.Minute)

// Stagger returns the wait that is closest to d and ends on one of the process's own instants, which are a step apart.
// It is for clients: the waits of one process end together, but a fleet's requests do not reach the brokers all at once.
func Stagger(d, step time.Duration) time.Duration {
	end := time.Now().Add(d + phase)
	return d + end.Round(step).Sub(end)
}

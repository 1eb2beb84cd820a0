// Package grid makes the waits of idle clients end on the same instants, so that a process with many of them wakes
// rarely. Each process has its own instants, so that a fleet's requests do not reach the brokers all at once.
package grid

import (
	"math/rand/v2"
	"time"
)

// phase shifts the process's instants against the wall clock.
var phase = rand.N(time.Minute)

// Round returns the wait that is closest to d and ends on one of the process's instants, which are a step apart.
func Round(d, step time.Duration) time.Duration {
	end := time.Now().Add(d + phase)
	return d + end.Round(step).Sub(end)
}

// Wake ends the wait of the goroutine that receives from c, which must have room for one token. It never blocks.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Package starvation measures how badly this process lacks the processor, so that it does not take other nodes for dead
// when it is slow itself. It is the local health of Lifeguard (Dadgar, Phillips and Currey, 2018).
//
// A timer that fires late shows that the process was waiting for the processor. So were the goroutines that send its
// requests and read the responses, several times for each round trip, and so were the other nodes on the same machine. The
// timeouts after which this node gives up on something therefore grow by a factor of up to eight. A process whose timers
// are on time has the factor 1.
//
// Stretch only timeouts that declare a failure. A lease, which lets a node act because it has heard another one lately, must end
// on time.
package starvation

import (
	"sync"
	"time"
)

const (
	// tolerated is how late a timer may be without any effect. Each multiple of it adds one to the factor.
	tolerated = 50 * time.Millisecond
	// highestFactor limits the factor, so that a starved node still finds failures.
	highestFactor = 8
	// decay is the time in which the factor falls by one.
	decay = time.Second
)

// Meter remembers how late the timers of a node have been. It is safe for concurrent use. The zero value has seen no delay, and a
// nil Meter never does.
type Meter struct {
	mu        sync.Mutex // guards what follows
	recovered time.Time  // when the factor is back at 1
	due       time.Time  // when the computation that is running becomes late; zero if there is none
}

// Woke notes that a goroutine that wanted to wake at due is running at now. It must have waited for nothing else since due.
func (m *Meter) Woke(due, now time.Time) {
	late := min(now.Sub(due), highestFactor*tolerated)
	if m == nil || late <= tolerated {
		return
	}
	m.raise((late-tolerated)*(decay/tolerated), now)
}

// Compute runs f, which uses only the processor, and counts its time after due as lateness. Unlike a late timer, that shows
// while f still runs. Only one goroutine may call it.
func (m *Meter) Compute(due time.Time, f func()) {
	m.setDue(due)
	f()
	m.setDue(time.Time{})
	m.Woke(due, time.Now())
}

func (m *Meter) setDue(due time.Time) {
	if m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.due = due
	}
}

// raise keeps the factor above 1 for some time at least.
func (m *Meter) raise(d time.Duration, now time.Time) {
	recovered := now.Add(min(d, (highestFactor-1)*decay))

	m.mu.Lock()
	defer m.mu.Unlock()
	if recovered.After(m.recovered) {
		m.recovered = recovered
	}
}

// Factor returns how much longer than usual timeouts are at now, from 1 to 8.
func (m *Meter) Factor(now time.Time) float64 {
	if m == nil {
		return 1
	}

	m.mu.Lock()
	due := m.due
	m.mu.Unlock()
	if !due.IsZero() {
		m.Woke(due, now)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if !now.Before(m.recovered) {
		return 1
	}
	return min(1+float64(m.recovered.Sub(now))/float64(decay), highestFactor)
}

// Starved reports whether the factor is above 1.
func (m *Meter) Starved(now time.Time) bool { return m.Factor(now) > 1 }

// Stretch returns a timeout multiplied by the factor.
func (m *Meter) Stretch(timeout time.Duration, now time.Time) time.Duration {
	return time.Duration(float64(timeout) * m.Factor(now))
}

// Discount returns how much of a silence counts: it is divided by the factor.
func (m *Meter) Discount(silence time.Duration, now time.Time) time.Duration {
	return time.Duration(float64(silence) / m.Factor(now))
}

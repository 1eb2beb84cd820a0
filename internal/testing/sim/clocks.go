package sim

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/testing/skew"
)

// In a run with wrong clocks, each machine has its own time of day, which jumps while timers and monotonic time go on.
// The clients and the store have the right time. The clocks stay wrong while the cluster heals and is checked, so all
// checks of other runs apply unchanged.

const (
	// maxClockError is how far a machine's clock may be from the right time.
	maxClockError = 72 * time.Hour
	// longRetention is more than two clocks can differ. It is also the default for records, offsets and transactional ids.
	longRetention = 7 * 24 * time.Hour
)

// skewClocks gives the run wrong clocks. Call it after the run has got its queues.
func (r *run) skewClocks() {
	r.c.now = (*skew.Clock).Now
	for _, m := range r.c.Machines {
		m.setClock(r.clockError())
	}
	r.faults = append(r.faults, slices.Repeat([]fault{jumpClock}, 1+len(r.faults)/4)...)

	// These keys count by the wall clock, as in Kafka. With their defaults, a node would rightly refuse the clients'
	// timestamps, and forget a producer, a token or a deleted topic that the checks expect.
	for _, key := range []string{
		"log.message.timestamp.after.max.ms",
		"producer.id.expiration.ms",
		"delegation.token.expiry.time.ms",
		controller.KeyDeleteRetention,
	} {
		r.c.keys = append(r.c.keys, fmt.Sprint(key, "=", longRetention.Milliseconds()))
	}
}

// clockError returns how far ahead a clock is: seconds, minutes, hours or days, in either direction.
func (r *run) clockError() time.Duration {
	ahead := r.upTo([]time.Duration{30 * time.Second, 30 * time.Minute, 12 * time.Hour, maxClockError}[r.rand.IntN(4)])
	if r.rand.IntN(2) == 0 {
		return -ahead
	}

	// A delay counts from the time that the leader gives a record, so a leader that is ahead rightly makes it that much longer.
	if r.queues != nil {
		return ahead % longestDelay
	}
	return ahead
}

// jumpClock sets the clock of one machine, or of all as a wrong time server does.
func jumpClock(r *run) (string, func()) {
	ahead := r.clockError()
	if r.rand.IntN(3) == 0 {
		r.c.setClocks(ahead)
		return fmt.Sprintf("all clocks jump to %s ahead", ahead), nothing
	}

	m := r.pick()
	m.setClock(ahead)
	return fmt.Sprintf("the clock of %s jumps to %s ahead", m.Name, ahead), nothing
}

// setClock makes the machine's clock wrong by so much, also after restarts.
func (m *Machine) setClock(ahead time.Duration) {
	m.c.clockLog.note(m.clock.Ahead())
	m.clock.Set(ahead)
	m.c.farthest = max(m.c.farthest, ahead)
}

func (c *Cluster) setClocks(ahead time.Duration) {
	for _, m := range c.Machines {
		m.setClock(ahead)
	}
}

// latestTime returns the greatest time that a machine's clock shows now.
func (c *Cluster) latestTime() time.Time {
	ahead := -maxClockError
	for _, m := range c.Machines {
		ahead = max(ahead, m.clock.Ahead())
	}
	return time.Now().Add(ahead)
}

// passStoredTimes sets all clocks to a time that none has shown yet, and returns it. What a clock has dated in the future
// rightly stays until then, so checks of retention call this first.
func (c *Cluster) passStoredTimes() time.Time {
	c.setClocks(c.farthest)
	return time.Now().Add(c.farthest)
}

// withAgreedTime calls f after passStoredTimes, and then gives each clock its error back.
func (c *Cluster) withAgreedTime(f func()) {
	for _, m := range c.Machines {
		defer m.setClock(m.clock.Ahead())
	}
	c.passStoredTimes()
	f()
}

// clockLog remembers the errors that clocks had before they jumped. It is safe for concurrent use.
type clockLog struct {
	mu    sync.Mutex // guards ended
	ended []endedError
}

// endedError says how far a clock was ahead until a time.
type endedError struct {
	ahead time.Duration
	until time.Time
}

func (l *clockLog) note(ahead time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = append(l.ended, endedError{ahead: ahead, until: time.Now()})
}

// leastAhead returns how far ahead the slowest clock has been at any moment since a time. It is 0 if all clocks are right.
func (c *Cluster) leastAhead(since time.Time) time.Duration {
	least := maxClockError
	for _, m := range c.Machines { // before the log, which gets an error before the clock loses it
		least = min(least, m.clock.Ahead())
	}

	c.clockLog.mu.Lock()
	defer c.clockLog.mu.Unlock()
	for _, e := range c.clockLog.ended {
		if !e.until.Before(since) {
			least = min(least, e.ahead)
		}
	}
	return least
}

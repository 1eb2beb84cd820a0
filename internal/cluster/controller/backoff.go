package controller

import (
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// Every change of a leader interrupts clients, and restarts the session timers of the groups that it coordinates. So a
// broker that keeps failing gets its leaderships back later each time.
const (
	// firstBackoff is the wait after the second failure. It doubles with each further one, up to maxBackoff, which is how
	// often Apache Kafka rebalances leaders.
	firstBackoff, maxBackoff = 30 * time.Second, 5 * time.Minute
	// failureMemory is how long a broker must go without a failure for the earlier ones to be forgotten.
	failureMemory = 2 * maxBackoff
)

// failures counts the recent failures of a broker.
type failures struct {
	count int
	last  time.Time
}

// failed notes that a broker which was not fenced has crashed or fallen silent.
func (s *Sessions) failed(id int32, now time.Time) {
	f := s.failures[id]
	if now.Sub(f.last) > failureMemory {
		f.count = 0
	}
	if s.failures == nil {
		s.failures = map[int32]failures{}
	}
	s.failures[id] = failures{f.count + 1, now}
}

// backoff returns how long a broker that became active at since must stay so before leaderships return to it.
func (s *Sessions) backoff(id int32, since time.Time) time.Duration {
	f := s.failures[id]
	if f.count < 2 || since.Sub(f.last) > failureMemory {
		return settled
	}
	return backoff.Nth(f.count-1, firstBackoff, maxBackoff)
}

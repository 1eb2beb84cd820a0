package replica

import (
	"slices"
	"time"
)

// RackAware is the value of replica.selector.class that lets consumers read from a replica in their own rack.
const RackAware = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

// Nearest returns the broker from which a consumer in a rack should read a partition that this broker leads, or
// -1 if it should read here (KIP-392). That is the in-sync replica in the rack that has caught up the furthest,
// unless the leader is there too. It must have the offset.
func (s *Set) Nearest(p *Partition, rack string, offset int64) int32 {
	s.mu.RLock()
	image := s.image
	s.mu.RUnlock()
	near := func(id int32) bool {
		b := image.Broker(id)
		return b != nil && b.Active() && b.Rack != nil && *b.Rack == rack
	}
	if near(p.self) {
		return -1
	}
	best, furthest, last := int32(-1), int64(-1), time.Time{}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.state.Leading() {
		return -1
	}
	isr := p.state.ISR()
	p.state.Followers(func(id int32, end int64, caughtUp time.Time) {
		if end < offset || end < furthest || end == furthest && !caughtUp.After(last) || !slices.Contains(isr, id) || !near(id) {
			return
		}
		best, furthest, last = id, end, caughtUp
	})
	return best
}

package replica

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// contact knows when this broker last heard from others. A leader that is cut off from the
// controller and from all followers has probably been replaced. It must not accept records that
// the next leader will not have. If only the controllers are gone, everybody else keeps working.
type contact struct {
	timeout                      time.Duration
	origin                       time.Time                // of clock; so long before the start that 0 is long ago
	controller, follower, leader atomic.Int64             // by clock, 0 for never
	inTouch                      func(now time.Time) bool // see Config.InTouch
	holds                        heldFetches
}

// clock returns a time in ns that changes of the system's clock do not affect. With the wall clock, a leader that is cut
// off after a jump back would go on accepting records, and all leaders would refuse them after a jump forward.
func (c *contact) clock(now time.Time) int64 { return int64(now.Sub(c.origin)) }

// HeardController notes that the controller has answered this broker, for example a heartbeat.
func (s *Set) HeardController(now time.Time) { s.contact.controller.Store(s.contact.clock(now)) }

// HeardFollower notes that another broker has fetched from this one.
func (s *Set) HeardFollower(now time.Time) { s.contact.follower.Store(s.contact.clock(now)) }

// heardLeader notes that a leader has answered this fetcher. All its partitions share the broker's contact.
func (f *fetcher) heardLeader() {
	for _, c := range f.parts {
		if contact := c.partition.contact; contact != nil {
			contact.leader.Store(contact.clock(time.Now()))
		}
		return
	}
}

// lost reports whether nobody was heard for the timeout. A broker whose controller has never
// answered is still starting.
func (c *contact) lost(now time.Time) bool {
	controller := c.controller.Load()
	return controller != 0 && c.timeout > 0 && c.clock(now)-max(controller, c.follower.Load()) > int64(c.timeout)
}

// controlled reports whether this broker would know of an election, and is far from being cut off.
func (c *contact) controlled(now time.Time) bool {
	return c.inTouch(now) && c.clock(now)-c.controller.Load() < int64(c.timeout/2)
}

// lonely reports whether nobody, not even a leader, was heard for half the timeout.
func (c *contact) lonely(now time.Time) bool {
	last := max(c.controller.Load(), c.follower.Load(), c.leader.Load())
	return c.controller.Load() != 0 && c.timeout > 0 && c.clock(now)-last >= int64(c.timeout/2)
}

// lookInterval returns how often to look whether the broker is cut off. That matters little before it has met another broker.
func (c *contact) lookInterval() time.Duration {
	if c.follower.Load() == 0 && c.leader.Load() == 0 {
		return cadence.Idle
	}
	return time.Second
}

// CutOff reports whether neither other brokers nor the controller were heard for the session timeout.
func (s *Set) CutOff(now time.Time) bool { return s.contact.lost(now) }

// CutOff reports whether other brokers have replicas of the partition, and neither they nor the
// controller were heard for the session timeout.
func (p *Partition) CutOff(now time.Time) bool {
	return p.followed.Load() && p.contact != nil && p.contact.lost(now)
}

// Stranded reports whether this replica can get no more records. A leader is stranded when it is cut off, and a follower
// when no leader has answered this broker for the session timeout either.
func (p *Partition) Stranded(now time.Time) bool {
	if _, leads := p.Leading(); leads {
		return p.CutOff(now)
	}
	c := p.contact
	return c != nil && c.lost(now) && c.clock(now)-c.leader.Load() > int64(c.timeout)
}

// Outdated reports whether the partition has probably gone on without this replica, so that the end of its log says nothing about
// a consumer's position.
func (p *Partition) Outdated(now time.Time) bool {
	if p.Stranded(now) {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.Leading() {
		return p.doubtful(now)
	}
	return !slices.Contains(p.state.ISR(), p.self)
}

// followerSilence is the time after which a leader doubts that it still leads. Followers fetch at least twice in that time,
// unless it holds their fetches.
const followerSilence = time.Second

// doubtful reports whether others are in sync with this leader, as far as it knows, and none was heard of late. A follower whose
// fetch is held counts as heard while this broker would know of an election. mu is held.
func (p *Partition) doubtful(now time.Time) bool {
	c := p.contact
	if len(p.state.ISR()) < 2 || c == nil || c.clock(now)-c.follower.Load() <= int64(followerSilence) {
		return false
	}
	return c.holds.count.Load() == 0 || !c.inTouch(now)
}

package placement

import (
	"math"
	"slices"
)

// waitMargin is how much emptier, as a part of its share, a busy broker has to be for a replica to wait for it. A replica that
// went elsewhere would be copied a second time to fill that broker.
const waitMargin = 0.2

// need describes the broker that a replica needs.
type need struct {
	part     *partition
	leaving  *broker // the broker that gives the replica up; nil if the partition gets an additional one
	maxMates int     // the most other replicas that may be in its rack
	maxDisk  float64 // the most that its disk may be filled
	fresh    bool    // it has to have a fresh report
	urgent   bool    // any broker that is free will do
}

// candidate is a broker that meets a need.
type candidate struct {
	broker *broker
	fill   float64 // of its disk with the replica, if that is above the target; otherwise 0
	cost   float64
}

// target returns the best broker for a replica: in the rack with the fewest of the partition's other replicas, then with room
// on its disk, then with the least load.
func (p *Plan) target(n need) (*broker, obstacle) {
	why := noBroker
	for mates := 0; mates <= n.maxMates; mates++ {
		var best, free candidate
		for _, r := range p.racks {
			if n.part.mates(r, n.leaving) != mates || !slices.ContainsFunc(r.open, n.accepts) {
				continue
			}

			why = noRoom
			if n.maxDisk <= p.rules.diskTarget() && n.part.Bytes > r.room {
				continue
			}
			for _, b := range r.open {
				c, ok := p.candidate(&n, b)
				if ok && c.beats(best, n.part.Topic) {
					best = c
				}
				if ok && p.hasSlot(b) && c.beats(free, n.part.Topic) {
					free = c
				}
			}
		}

		// A worse rack is no substitute for a busy broker.
		switch {
		case best.broker == nil:
			continue
		case free.broker == nil:
			return nil, busy
		case !n.urgent && best.broker.excess(diskBytes) < free.broker.excess(diskBytes)-waitMargin && best.broker != free.broker:
			return nil, busy
		}
		return free.broker, none
	}

	if why == noBroker && p.storelessTarget(n.part) != nil {
		why = noStore
	}
	return nil, why
}

// storelessTarget returns a broker that could take a replica of the partition if it had a store, or nil.
func (p *Plan) storelessTarget(part *partition) *broker {
	for _, b := range p.open {
		if part.lacksStore(b) && !part.holds(b) {
			return b
		}
	}
	return nil
}

func (n *need) accepts(b *broker) bool {
	return !n.part.holds(b) && !n.part.lostOn(b) && !n.part.lacksStore(b) && !(n.fresh && b.Stale)
}

func (p *Plan) candidate(n *need, b *broker) (candidate, bool) {
	if !n.accepts(b) {
		return candidate{}, false
	}

	fill := p.fillWith(n.part, b)
	if fill > n.maxDisk {
		return candidate{}, false
	}
	if fill <= p.rules.diskTarget() {
		fill = 0
	}
	return candidate{broker: b, fill: fill, cost: b.cost(n.part, 0, loadsOf(n.leaving == n.part.preferred()))}, true
}

// beats reports whether c is better than other, which may be empty. Spreading the topic breaks ties.
func (c candidate) beats(other candidate, topic string) bool {
	switch {
	case other.broker == nil:
		return true
	case c.fill != other.fill:
		return c.fill < other.fill
	case !tied(c.cost, other.cost):
		return c.cost < other.cost
	}
	return c.broker.replicasOf(topic) < other.broker.replicasOf(topic)
}

// tied reports whether two results differ by no more than rounding.
func tied(x, y float64) bool { return math.Abs(x-y) <= 1e-9*math.Abs(x) }

// mates returns how many of the partition's replicas are in a rack, except the one on a broker and those that are lost.
// A move to a rack with no more mates than the replica had never lowers the number of the partition's racks.
func (part *partition) mates(r *rack, except *broker) (n int) {
	for _, other := range part.current {
		if other.broker.rack == r && other.broker != except && !part.lostOn(other.broker) {
			n++
		}
	}
	return n
}

// lostOn reports whether the partition's replica on a broker has to be rebuilt.
func (part *partition) lostOn(b *broker) bool { return b.lost || slices.Contains(part.Failed, b.ID) }

// goneFrom is like lostOn, and includes a broker that is down and that the operator has given up by draining it.
func (part *partition) goneFrom(b *broker) bool { return part.lostOn(b) || b.Fenced && b.Draining }

// lacksStore reports whether the partition needs a store that a broker does not have.
func (part *partition) lacksStore(b *broker) bool { return part.Tiered && b.NoStore }

package placement

import (
	"cmp"
	"slices"
)

// work is how far a plan is with the loads of a broker.
type work int

const (
	idle    work = iota // they are close enough to its share
	working             // one was beyond the start threshold, and not all are within the stop threshold yet
	gaveUp              // one is beyond the start threshold, and no move helped; the others are left alone until one does
)

// even evens out the loads of the open brokers. It divides each load by its mean, sums the squares over all brokers, and makes
// only moves that lower this sum. So a steady load cannot make it go in circles.
func (p *Plan) even() {
	if len(p.open) < 2 {
		return
	}
	p.setShares(p.open)

	// A move can free the way for a broker that was stuck. A Balancer finds that out in its next round.
	stuck := map[*broker]obstacle{}
	for p.sweep(stuck) && !p.rules.round {
		clear(stuck)
	}

	for _, b := range p.open {
		why := stuck[b]
		if why == none || why == busy {
			continue
		}

		// It is as even as it gets. Working on it further would only chase noise.
		if why != resting {
			b.work = gaveUp
		}
		if l, deviation := b.worst(); deviation > p.rules.start {
			p.report(l.goal(), why, b.describe(l))
		}
	}
	p.reportHot()
}

// sweep works on the uneven brokers in turns, until each is even or stuck. It reports whether it moved anything.
func (p *Plan) sweep(stuck map[*broker]obstacle) (moved bool) {
	for {
		queue := p.queue(stuck)
		progress := false
		for _, b := range queue {
			if p.full() {
				return moved
			}
			if stuck[b] != none {
				continue
			}

			progress = true
			if why := p.improve(b, len(queue)); why != none {
				stuck[b] = why
			} else {
				moved = true
			}
		}
		if !progress {
			return moved
		}
	}
}

// queue returns the brokers whose turn it is, the worst first. Those that are far better than the worst have to wait, even if
// it is busy: filling a new broker relieves the others, and moves among them would be wasted.
func (p *Plan) queue(stuck map[*broker]obstacle) []*broker {
	type entry struct {
		broker    *broker
		deviation float64
	}

	var entries []entry
	for _, b := range p.open {
		_, deviation := b.worst()
		if deviation <= p.threshold(b) {
			b.work = idle
		} else if b.work == idle && !p.rules.EmptyBrokersOnly && (p.rules.only == nil || p.rules.only == b) {
			b.work = working
		}
		if b.work != idle && (stuck[b] == none || stuck[b] == busy) {
			entries = append(entries, entry{b, deviation})
		}
	}
	slices.SortStableFunc(entries, func(x, y entry) int { return cmp.Compare(y.deviation, x.deviation) })

	var queue []*broker
	for _, e := range entries {
		if e.deviation >= entries[0].deviation-waitMargin {
			queue = append(queue, e.broker)
		}
	}
	return queue
}

// threshold returns the deviation beyond which a load of the broker is worth a move.
func (p *Plan) threshold(b *broker) float64 {
	if b.work == working {
		return p.rules.stop
	}
	return p.rules.start
}

// improve makes one move for a broker, or returns why there is none. It looks at samples first, and searches widely only if
// they fail. The brokers in the queue share the effort of that, so that a round stays short when all of them are stuck.
func (p *Plan) improve(b *broker, queued int) obstacle {
	var uneven []load
	for l := range numLoads {
		if b.deviation(l) > p.threshold(b) {
			uneven = append(uneven, l)
		}
	}
	slices.SortStableFunc(uneven, func(x, y load) int { return cmp.Compare(b.deviation(y), b.deviation(x)) })

	why := noGain
	for attempt := range samples + 1 {
		for i, l := range uneven {
			s := search{plan: p, broker: b, load: l, obstacle: noGain}
			if attempt == samples {
				s.run(p.open, min(wideEffort, totalEffort/(queued*len(uneven))))
			} else {
				s.run(p.randomPeers(), sampleEffort)
			}

			if s.best.part != nil {
				p.apply(s.best, b.causeOfMove(l))
				b.work = working
				return none
			}
			if i == 0 && why != busy || s.obstacle == busy {
				why = s.obstacle
			}
		}
		if why == busy {
			break
		}
	}
	return why
}

// randomPeers returns the open brokers that a sample compares with.
func (p *Plan) randomPeers() []*broker {
	if len(p.open) <= samplePeers {
		return p.open
	}

	peers := make([]*broker, samplePeers)
	for i := range peers {
		peers[i] = p.open[p.rand.IntN(len(p.open))]
	}
	return peers
}

func (p *Plan) apply(c change, why *cause) {
	if c.to != nil {
		p.replace(c.part, c.from, c.to, why)
	}
	if c.leader != c.part.preferred() {
		p.prefer(c.part, c.leader, why)
	}
}

package placement

import "slices"

// How many brokers and replicas a search looks at.
const (
	samples      = 4
	samplePeers  = 8
	sampleEffort = 64
	wideEffort   = 8192
	totalEffort  = 100_000 // for the wide searches of all brokers together
)

// minFocus is the part of a move's gain that has to come from the load that it is for. Otherwise one load that cannot be
// corrected would justify any number of moves that polish the others.
const minFocus = 0.1

// change is a step that evens out loads: another preferred leader, another broker for one replica, or both.
type change struct {
	part     *partition
	from, to *broker // nil if no replica moves
	leader   *broker // the preferred leader afterwards
}

// search looks for the best change for one load of one broker.
type search struct {
	plan   *Plan
	broker *broker
	load   load

	best  change // empty if there is none
	score float64

	obstacle      obstacle // what ruled out the best of the changes that would have helped
	obstacleScore float64
}

// run looks at about effort replicas. It tries other leaders first, because they copy nothing.
func (s *search) run(peers []*broker, effort int) {
	if s.load.ofLeader() {
		s.sample(s.broker, effort, s.tryLeaders)
		if s.best.part != nil {
			return
		}
	}

	gives := s.broker.excess(s.load) > 0
	if !gives && !s.plan.hasSlot(s.broker) {
		s.obstacle = busy
		return
	}

	peers = slices.DeleteFunc(slices.Clone(peers), func(peer *broker) bool { return !s.complements(peer) })
	for _, peer := range peers {
		from, to := peer, s.broker
		if gives {
			from, to = to, from
		}
		s.sample(from, effort/len(peers), func(part *partition) { s.tryCopy(part, from, to) })
	}
}

// complements reports whether the broker should exchange load with a peer. Two brokers on the same side of their shares do so
// only if they are far apart, or a rack that is too small would shuffle its replicas with every bit of noise.
func (s *search) complements(peer *broker) bool {
	own, other := s.broker.excess(s.load), peer.excess(s.load)
	if own < 0 {
		own, other = -own, -other
	}
	return other <= 0 || own-other > s.plan.rules.start
}

// sample calls try for about n of a broker's partitions, evenly spaced, or for all if it has no more.
func (s *search) sample(b *broker, n int, try func(*partition)) {
	heavy := min(len(b.heavy), max(n/2, n-len(b.light), 1))
	s.sampleList(b, b.heavy, heavy, try)
	s.sampleList(b, b.light, min(len(b.light), max(n-heavy, 1)), try)
}

func (s *search) sampleList(b *broker, list []*partition, n int, try func(*partition)) {
	if n == 0 {
		return
	}

	offset := s.plan.rand.IntN(len(list))
	for i := range n {
		part := list[(offset+i*len(list)/n)%len(list)]
		if part.pinned != none && part.pinned == s.obstacle && s.load != replicaCount {
			continue // it could only confirm the obstacle
		}
		if part.holds(b) {
			try(part)
		}
	}
}

// tryLeaders tries to pass the leadership of a partition from the broker, or to it.
func (s *search) tryLeaders(part *partition) {
	if s.broker.excess(s.load) < 0 {
		if leader := part.preferred(); leader.Open() && s.complements(leader) {
			s.try(change{part: part, leader: s.broker})
		}
		return
	}

	for _, r := range part.current[1:] {
		if part.preferred() == s.broker && s.complements(r.broker) && r.broker.Open() {
			s.try(change{part: part, leader: r.broker})
		}
	}
}

// tryCopy tries to move a replica. The new one leads if the old one did, and may do so anyway if it is on the searching broker.
func (s *search) tryCopy(part *partition, from, to *broker) {
	if part.holds(to) {
		return
	}
	if only := s.plan.rules.only; only != nil && to != only && indexOf(part.original, to) < 0 {
		return
	}

	leader := part.preferred()
	if leader != from {
		s.try(change{part: part, from: from, to: to, leader: leader})
	}
	if leader == from || to == s.broker && leader.Open() {
		s.try(change{part: part, from: from, to: to, leader: to})
	}
}

// try keeps a change if it is the best so far and is allowed.
func (s *search) try(c change) {
	score := s.scoreOf(c)
	if score <= 0 || s.best.part != nil && !s.beats(c, score) {
		return
	}

	why := s.plan.allows(c)
	switch {
	case why == none:
		s.best, s.score = c, score
	case s.obstacle == busy:
	case why == busy || score > s.obstacleScore:
		s.obstacle, s.obstacleScore = why, score
	}
}

// scoreOf returns the gain of a change for what it costs, or 0 if it does not help. A copy costs its bytes plus a mean
// partition's: by gain alone, a plan copies far more, and by gain for each byte, it moves countless empty partitions.
func (s *search) scoreOf(c change) float64 {
	var total, focus float64
	if c.to != nil {
		total = gain(c.part, c.from, c.to, 0, bytesOut)
		if !s.load.ofLeader() {
			focus = gain(c.part, c.from, c.to, s.load, s.load+1)
		}
	}
	if leader := c.part.preferred(); leader != c.leader {
		total += gain(c.part, leader, c.leader, bytesOut, numLoads)
		if s.load.ofLeader() {
			focus = gain(c.part, leader, c.leader, s.load, s.load+1)
		}
	}

	switch {
	case total <= 0 || focus < minFocus*total:
		return 0
	case c.to == nil || s.plan.caps[diskBytes] == 0:
		return total
	}
	return total / c.part.price
}

// beats reports whether a change is better than the best. Spreading each topic breaks ties.
func (s *search) beats(c change, score float64) bool {
	if !tied(score, s.score) {
		return score > s.score
	}
	return c.to != nil && c.topicGap() > s.best.topicGap()
}

// topicGap returns how many more replicas of the topic the old broker has than the new one.
func (c change) topicGap() int {
	return c.from.replicasOf(c.part.Topic) - c.to.replicasOf(c.part.Topic)
}

// fills reports whether a change may end the rest after a move of the balancer's, because it goes to a broker that lacks
// replicas. The rest is against noise, which a count does not have. And when three brokers become five, there are fewer
// partitions than replicas to move.
func (p *Plan) fills(c change) bool {
	return c.part.pinned == resting && !c.part.ByClient && c.to != nil && c.to.excess(replicaCount) < -p.rules.stop
}

// allows returns what rules out a change. It names lasting obstacles first, so that nothing waits for a change in vain.
func (p *Plan) allows(c change) obstacle {
	if c.to != nil && c.part.lacksStore(c.to) || c.leader != c.part.preferred() && c.part.lacksStore(c.leader) {
		return noStore
	}
	if c.to != nil && c.part.mates(c.to.rack, c.from) > c.part.mates(c.from.rack, c.from) {
		return fewerRacks
	}
	if c.to != nil && c.part.lostOn(c.to) {
		return noBroker
	}
	if c.to != nil && p.fillWith(c.part, c.to) > p.rules.diskTarget() {
		return noRoom
	}
	if c.leader != c.part.preferred() && !c.part.canLead(c.leader) {
		return fewInSync
	}
	if c.part.pinned != none && !p.fills(c) {
		return c.part.pinned
	}

	if c.to == nil {
		if why := p.mayChange(c.part); why != none || !c.part.moving() {
			return why
		}
		return busy
	}
	if why := p.mayImprove(c.part, c.from); why != none || p.hasSlot(c.to) {
		return why
	}
	return busy
}

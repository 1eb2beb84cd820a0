package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// maxRebuildDisk is how far a rebuild may fill a disk. A missing replica is worse than a disk above the limit, but a disk that
// runs full stops all its replicas.
const maxRebuildDisk = 0.95

// rebuild replaces lost replicas, beginning with the partitions that have the fewest in sync.
func (p *Plan) rebuild() {
	var damaged []*partition
	for i := range p.parts {
		part := &p.parts[i]
		if p.damaged(part) {
			damaged = append(damaged, part)
		}
	}
	slices.SortStableFunc(damaged, func(x, y *partition) int { return cmp.Compare(x.inSync(), y.inSync()) })

	widespread := p.widespreadOutage()
	for _, part := range damaged {
		why := outage
		if !widespread || part.inSync() < min(part.MinISR, len(part.current)) {
			why = p.rebuildPartition(part)
		}
		if why != none {
			p.stalled(Rebuild, part, why)
		}
	}
	p.reportStalls("be rebuilt")
}

// damaged reports whether a partition has a replica to replace, or a lost one that its running move cannot replace for
// lack of a leader.
func (p *Plan) damaged(part *partition) bool {
	if len(part.OutOfSync)+len(part.Adding) == 0 {
		return false
	}

	lost := func(id int32) bool { return part.lostOn(p.broker(id)) }
	return slices.ContainsFunc(part.current, part.mustReplace) ||
		part.inSync() <= 0 && slices.ContainsFunc(part.Removing, lost)
}

// mustReplace reports whether a replica is lost, or is being added to a broker that has restarted without its store.
func (part *partition) mustReplace(r replica) bool {
	return part.lostOn(r.broker) || part.lacksStore(r.broker) && slices.Contains(part.Adding, r.broker.ID)
}

// widespreadOutage reports whether so many brokers are down that they will probably return together, and that their replicas
// would overwhelm the others. Fenced brokers without replicas do not count, because nothing ever unregisters them.
func (p *Plan) widespreadOutage() bool {
	up, down := 0, 0
	for _, b := range p.brokers {
		if !b.Fenced {
			up++
		} else if b.load[replicaCount] > 0 {
			down++
		}
	}
	return isWidespread(up, down)
}

func isWidespread(up, down int) bool { return down > 1 && 3*down >= up+down }

// rebuildPartition replaces all lost replicas in one move, which might otherwise never have enough in sync to end.
func (p *Plan) rebuildPartition(part *partition) obstacle {
	if why := p.mayCopy(part); why != none {
		return why
	}

	for _, r := range part.current {
		if !part.mustReplace(r) {
			continue
		}

		to, why := p.target(need{part: part, leaving: r.broker, maxMates: len(part.current), maxDisk: maxRebuildDisk, urgent: true})
		if why != none {
			return why
		}

		reason := fmt.Sprintf("its log directory on node %d has failed", r.broker.ID)
		if r.broker.lost {
			reason = fmt.Sprintf("node %d is down", r.broker.ID)
		} else if part.lacksStore(r.broker) {
			reason = fmt.Sprintf("node %d has no store", r.broker.ID)
		}
		p.replace(part, r.broker, to, &cause{Rebuild, reason})
	}
	return none
}

// drain empties the draining brokers. Their leaderships go first, because that copies nothing and takes most of their load.
func (p *Plan) drain() {
	for _, b := range p.brokers {
		if !b.Draining {
			continue
		}

		why := &cause{Drain, fmt.Sprintf("node %d is being drained", b.ID)}
		held := b.partitions()
		for _, part := range held {
			if part.preferred() == b && p.mayChange(part) == none {
				p.demote(part, why)
			}
		}

		for _, part := range held {
			if obstacle := p.drainReplica(part, b, why); obstacle != none {
				p.stalled(Drain, part, obstacle)
			}
		}
		p.reportStalls(fmt.Sprintf("leave node %d", b.ID))
	}
}

// demote makes the least loaded of a partition's other replicas its preferred leader, if one can lead.
func (p *Plan) demote(part *partition, why *cause) {
	var next *broker
	for _, r := range part.current[1:] {
		if !part.canLead(r.broker) {
			continue
		}
		if next == nil || r.broker.cost(part, bytesOut, numLoads) < next.cost(part, bytesOut, numLoads) {
			next = r.broker
		}
	}
	if next != nil {
		p.prefer(part, next, why)
	}
}

func (p *Plan) drainReplica(part *partition, from *broker, why *cause) obstacle {
	if obstacle := p.mayCopy(part); obstacle != none {
		return obstacle
	}

	// The partition gives up a rack only if there is no other, not because that rack is full or restarting.
	n := need{part: part, leaving: from, maxMates: len(part.current), maxDisk: p.rules.diskTarget()}
	inOtherRack := func(b *broker) bool {
		usable := !b.Cordoned && !b.Draining && !b.lost && !part.lacksStore(b)
		return usable && part.mates(b.rack, from) == 0 && !part.holds(b)
	}
	if slices.ContainsFunc(p.brokers, inOtherRack) {
		n.maxMates = part.mates(from.rack, from)
	}

	to, obstacle := p.target(n)
	if obstacle == none {
		p.replace(part, from, to, why)
	}
	return obstacle
}

// spread moves replicas that share a rack to racks with fewer of them.
func (p *Plan) spread() {
	if len(p.racks) < 2 {
		return
	}

	for i := range p.parts {
		part := &p.parts[i]
		for from := p.crowded(part); from != nil; from = p.crowded(part) {
			if why := p.spreadReplica(part, from); why != none {
				p.stalled(Racks, part, why)
				break
			}
		}
	}
	p.reportStalls("be spread over more racks")
}

// crowded returns the broker that should give up its replica for another rack: of those with the most mates, the fullest.
// It returns nil if no rack would be better. Fenced brokers keep their replicas, so that a restart moves nothing.
func (p *Plan) crowded(part *partition) (from *broker) {
	most := 0
	for _, r := range part.current {
		mates := part.mates(r.broker.rack, r.broker)
		if mates == 0 || mates < most || r.broker.Fenced {
			continue
		}
		if mates > most || r.broker.cost(part, 0, bytesOut) >= from.cost(part, 0, bytesOut) {
			from, most = r.broker, mates
		}
	}
	if from == nil {
		return nil
	}

	n := need{part: part}
	for _, r := range p.racks {
		if part.mates(r, from) < most && slices.ContainsFunc(r.open, n.accepts) {
			return from
		}
	}
	return nil
}

func (p *Plan) spreadReplica(part *partition, from *broker) obstacle {
	if why := p.mayImprove(part, from); why != none {
		return why
	}

	to, why := p.target(need{part: part, leaving: from, maxMates: part.mates(from.rack, from) - 1, maxDisk: p.rules.diskTarget()})
	if why == none {
		p.replace(part, from, to, &cause{Racks, fmt.Sprintf("node %d shares its rack with another replica", from.ID)})
	}
	return why
}

package placement

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Rebalance pursues all goals, and returns those that it cannot meet. It evens out each broker that has a load further than
// tolerance from its share (0.1 is 10 %), until it is within half of that. Fenced brokers keep their replicas, and partitions
// that are moving are left alone.
func (p *Plan) Rebalance(tolerance float64) []Unmet {
	p.rules.start = tolerance
	p.rules.stop = tolerance / 2

	p.rebuild()
	p.drain()
	p.spread()
	p.relieve()
	p.even()
	return p.unmet
}

// Fill is like Rebalance, but only gives one broker its share, and copies nothing to the others.
func (p *Plan) Fill(id int32, tolerance float64) []Unmet {
	p.rules.start = tolerance
	p.rules.stop = tolerance / 2
	p.rules.only = p.broker(id)

	p.even()
	return p.unmet
}

// Set gives each partition the replicas that replicasOf returns for it. It leaves a partition alone if that is nil.
func (p *Plan) Set(replicasOf func(Partition) []int32) {
	for i := range p.parts {
		part := &p.parts[i]
		var replicas []replica
		for _, id := range replicasOf(part.planned()) {
			replicas = append(replicas, p.replicaOn(part, p.broker(id)))
		}
		if replicas != nil {
			p.place(part, replicas, nil)
		}
	}
}

// Demote gives the partitions that prefer a broker as their leader another one, where another replica can lead.
func (p *Plan) Demote(id int32) {
	b := p.broker(id)
	for _, part := range b.partitions() {
		if part.preferred() == b {
			p.demote(part, nil)
		}
	}
}

// Empty takes a broker's replicas of the partitions for which want is true. It returns the partitions for which no other
// broker is left; they keep theirs. It prefers disks with room, but does not insist: see CheckRoom.
func (p *Plan) Empty(id int32, want func(Partition) bool) (stuck []Partition) {
	from := p.broker(id)
	var wanted []*partition
	for i := range p.parts {
		if part := &p.parts[i]; part.holds(from) && want(part.planned()) {
			wanted = append(wanted, part)
		}
	}

	for _, part := range largestFirst(wanted) {
		if to, why := p.target(anywhere(part, from)); why == none {
			p.replace(part, from, to, nil)
		}
	}

	for _, part := range wanted {
		if part.holds(from) {
			stuck = append(stuck, part.planned())
		}
	}
	return stuck
}

// Replicate gives the partitions for which want is true factor replicas. Additional ones are appended. Surplus ones are
// taken from the end, but first those that are down or behind. It returns the partitions for which there are too few brokers.
// It treats disks as Empty does.
func (p *Plan) Replicate(factor int, want func(Partition) bool) (stuck []Partition) {
	var wanted []*partition
	for i := range p.parts {
		if part := &p.parts[i]; want(part.planned()) {
			wanted = append(wanted, part)
		}
	}

	for _, part := range largestFirst(wanted) {
		if len(part.current) > factor {
			p.place(part, part.healthiest(factor), nil)
		}
		for len(part.current) < factor {
			to, why := p.target(anywhere(part, nil))
			if why != none {
				break
			}
			p.place(part, append(slices.Clone(part.current), p.replicaOn(part, to)), nil)
		}
	}

	for _, part := range wanted {
		if len(part.current) < factor {
			stuck = append(stuck, part.planned())
		}
	}
	return stuck
}

// healthiest returns some of a partition's replicas in their order. It keeps those that are in sync, because the others would
// leave the partition with fewer copies of its records than it seems to have.
func (part *partition) healthiest(count int) []replica {
	kept := slices.Clone(part.current)
	for i := len(kept) - 1; i >= 0 && len(kept) > count; i-- {
		if b := kept[i].broker; b.Fenced || slices.Contains(part.OutOfSync, b.ID) {
			kept = slices.Delete(kept, i, i+1)
		}
	}

	return kept[:count]
}

// LeadMoved evens out the leaders by changing the order of replicas, in the partitions that the plan changes anyway.
func (p *Plan) LeadMoved() {
	var moved []*partition
	for i := range p.parts {
		if part := &p.parts[i]; part.changed() {
			moved = append(moved, part)
		}
	}

	for again := true; again; {
		again = false
		for _, part := range moved {
			again = p.leadBetter(part) || again
		}
	}
}

// leadBetter gives a partition another preferred leader if that evens out the brokers, and reports whether it has.
func (p *Plan) leadBetter(part *partition) (changed bool) {
	for _, r := range part.current {
		leader := part.preferred()
		if r.broker != leader && part.canLead(r.broker) && gain(part, leader, r.broker, bytesOut, numLoads) > 0 {
			p.prefer(part, r.broker, nil)
			changed = true
		}
	}
	return changed
}

// CheckRoom returns an error if the plan copies more to a disk than it can hold.
func (p *Plan) CheckRoom() error {
	for i := range p.parts {
		part := &p.parts[i]
		for _, r := range part.current {
			if part.Bytes > 0 && r.dir.fill(r.dir.peak) > 1 && !slices.Contains(part.original, r) {
				percent := math.Ceil(100 * r.dir.fill(r.dir.peak))
				return fmt.Errorf("the disk of %s on node %d would be %.0f%% full", r.dir.Path, r.broker.ID, percent)
			}
		}
	}
	return nil
}

// anywhere returns the need of a replica that an operator has asked for, which any open broker meets.
func anywhere(part *partition, leaving *broker) need {
	return need{part: part, leaving: leaving, maxMates: len(part.current), maxDisk: math.Inf(1)}
}

// largestFirst returns partitions in the order in which to place them, so that the small ones fill the gaps.
func largestFirst(parts []*partition) []*partition {
	return slices.SortedStableFunc(slices.Values(parts), func(x, y *partition) int { return cmp.Compare(y.Bytes, x.Bytes) })
}

// planned returns the partition with the replicas that the plan gives it.
func (part *partition) planned() Partition {
	planned := *part.Partition
	if part.touched {
		planned.Replicas = ids(part.current)
	}
	return planned
}

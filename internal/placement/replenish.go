package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// replenish adds the replicas that partitions lack because there were too few brokers, beginning with those that have the
// fewest. A cluster that is still too small is no stall.
func (p *Plan) replenish() {
	var short []*partition
	for i := range p.parts {
		if part := &p.parts[i]; len(part.current) < part.Wanted && p.hasTaker(part) {
			short = append(short, part)
		}
	}
	slices.SortStableFunc(short, func(x, y *partition) int { return cmp.Compare(len(x.current), len(y.current)) })

	for _, part := range short {
		if why := p.replenishPartition(part); why == busy || why == noRoom {
			p.stalled(Rebuild, part, why)
		}
	}
	p.reportStalls("get more replicas")
}

// hasTaker reports whether an open broker could take another replica of the partition.
func (p *Plan) hasTaker(part *partition) bool {
	n := need{part: part}
	return slices.ContainsFunc(p.open, n.accepts)
}

func (p *Plan) replenishPartition(part *partition) obstacle {
	if why := p.mayCopy(part); why != none {
		return why
	}
	if part.moving() {
		return busy
	}

	why := &cause{Rebuild, fmt.Sprintf("it has %d of %d replicas", len(part.current), part.Wanted)}
	for len(part.current) < part.Wanted {
		to, obstacle := p.target(need{part: part, maxMates: len(part.current), maxDisk: p.rules.diskTarget(), fresh: true})
		if obstacle != none && !part.touched {
			return obstacle
		}
		if obstacle != none {
			break // a later round adds the rest
		}

		p.countCopies(part, []int32{to.ID})
		p.place(part, append(slices.Clone(part.current), p.replicaOn(part, to)), why)
	}

	// The partition rests after its move, so the first node of a cluster would otherwise lead everything for an hour.
	p.leadBetter(part)
	return none
}

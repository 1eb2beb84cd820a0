package placement

import (
	"slices"
	"time"
)

// How long a partition stays where it is before it moves to even out the load again.
const (
	restAfterMove   = time.Hour
	restAfterClient = 24 * time.Hour
)

// rules say which moves a plan may make.
type rules struct {
	Policy
	// Work on a broker starts when a load is further than start from its share, and stops when all are within stop.
	start, stop float64
	// round is set for a Balancer. It obeys the limits, lets partitions rest, and changes each at most once.
	round bool
	now   time.Time
	// only is the one broker that may get new replicas; nil if all may.
	only *broker
}

// diskTarget returns how far a move may fill a disk, and how far a full one is relieved.
func (r *rules) diskTarget() float64 { return r.MaxDiskLoad - 0.05 }

// full reports whether no further move may start.
func (p *Plan) full() bool { return p.rules.round && p.running >= p.rules.MaxMoves }

// hasSlot reports whether a broker may take part in another copy.
func (p *Plan) hasSlot(b *broker) bool {
	return !p.rules.round || b == nil || b.copies < p.rules.MaxMovesPerBroker
}

// mayChange returns what keeps a partition from getting any move. A move of the balancer's that has copied everything does not:
// it may be waiting for the very replica that has to be replaced. Neither does one that can neither end nor be canceled.
func (p *Plan) mayChange(part *partition) obstacle {
	switch {
	case part.inSync() <= 0:
		return noLeader
	case part.moving() && (part.ByClient || !p.rules.round):
		if part.moveBlocker() != nil {
			return deadMove
		}
		return clientMove
	case p.rules.round && part.touched, p.full():
		return busy
	case part.copying() && (part.mayCancel() || part.moveBlocker() == nil):
		return busy
	}
	return none
}

// mayCancel reports whether the running move can be canceled without harm. That drops the new replicas, so it would
// shrink the ISR if one of them is in it.
func (part *partition) mayCancel() bool {
	return len(part.Adding) > 0 && len(without(part.Adding, part.OutOfSync)) == 0
}

// moveBlocker returns a broker that keeps the partition's running move from ever ending, or nil. A move needs all the
// replicas that it adds, and min.insync.replicas of those that remain.
func (part *partition) moveBlocker() (blocker *broker) {
	if len(part.Adding)+len(part.Removing) == 0 {
		return nil
	}

	left := len(part.original)
	for _, r := range part.original {
		gone := part.goneFrom(r.broker)
		if slices.Contains(part.Adding, r.broker.ID) && (gone || part.lacksStore(r.broker)) {
			return r.broker
		}
		if gone {
			blocker = r.broker
			left--
		}
	}

	if left >= min(max(part.MinISR, 1), len(part.original)) {
		return nil
	}
	return blocker
}

// mayCopy returns what keeps a partition from being copied to another broker.
func (p *Plan) mayCopy(part *partition) obstacle {
	if why := p.mayChange(part); why != none {
		return why
	}
	if !p.hasSlot(p.byID[part.Leader]) {
		return busy
	}
	return none
}

// mayImprove is like mayCopy, for a replica that could also stay on its broker. Its move must be able to end, which takes
// min.insync.replicas without it. Other replicas that are out of sync are no obstacle.
func (p *Plan) mayImprove(part *partition, from *broker) obstacle {
	if why := p.mayCopy(part); why != none {
		return why
	}
	if part.moving() {
		return busy
	}

	inSync := part.inSync()
	if part.outOfSync(from.ID) {
		inSync++
	}
	if inSync < min(part.MinISR, len(part.current)) {
		return fewInSync
	}
	return none
}

// mayEven returns what keeps a partition from moving to even out the load, in addition to what keeps it from other moves.
func (p *Plan) mayEven(part *partition) obstacle {
	if part.Excluded {
		return excluded
	}

	rest := restAfterMove
	if part.ByClient {
		rest = restAfterClient
	}

	// A time far in the future comes from a clock that was wrong, and would hold the partition until then.
	if p.rules.round && !part.PlacedAt.IsZero() && !part.moving() && p.rules.now.Sub(part.PlacedAt).Abs() < rest {
		return resting
	}
	return none
}

// canLead reports whether the partition's replica on a broker can be its preferred leader: now, or when it has been copied.
func (part *partition) canLead(b *broker) bool {
	return b.Open() && !part.lacksStore(b) && (!part.outOfSync(b.ID) || slices.Contains(part.Adding, b.ID))
}

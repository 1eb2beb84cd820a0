package placement

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// dir is a Dir with what the plan puts into it.
type dir struct {
	Dir
	used int64 // bytes of its disk when all moves have ended
	peak int64 // the same while they run: a replica takes space before it has arrived, and until it has left
	full bool  // it was above the limit, and is not at the target yet
}

// newDirs returns the directories of a broker. If none is known, there is one without a capacity.
func newDirs(given []Dir) []*dir {
	if len(given) == 0 {
		return []*dir{{}}
	}

	dirs := make([]*dir, len(given))
	for i, d := range given {
		dirs[i] = &dir{Dir: d, used: d.Other, peak: d.Other}
	}
	return dirs
}

// fill returns what part of the disk some bytes are, or 0 if its capacity is unknown.
func (d *dir) fill(bytes int64) float64 {
	if d.Capacity <= 0 {
		return 0
	}
	return float64(bytes) / float64(d.Capacity)
}

// room returns how many bytes the directory can take before its disk is filled to a limit.
func (d *dir) room(limit float64) int64 {
	switch {
	case d.Cordoned:
		return math.MinInt64
	case d.Capacity <= 0:
		return math.MaxInt64
	}
	return int64(limit*float64(d.Capacity)) - d.peak
}

// dirAt returns the directory that indexes[i] names. If it is unknown, it returns the one that a new replica would get.
func (b *broker) dirAt(indexes []int, i int) *dir {
	if i < len(indexes) && indexes[i] >= 0 && indexes[i] < len(b.dirs) {
		return b.dirs[indexes[i]]
	}
	return b.roomiest(1)
}

// roomiest returns the directory with the most room below a limit. The plan assumes that a new replica goes there.
func (b *broker) roomiest(limit float64) *dir {
	best := b.dirs[0]
	for _, d := range b.dirs[1:] {
		if d.room(limit) > best.room(limit) {
			best = d
		}
	}
	return best
}

// capacity returns the bytes of the broker's disks, or 0 if one is unknown.
func (b *broker) capacity() (total float64) {
	for _, d := range b.dirs {
		if d.Capacity <= 0 {
			return 0
		}
		total += float64(d.Capacity)
	}
	return total
}

func (p *Plan) measureRoom(r *rack) {
	target := p.rules.diskTarget()
	r.room = math.MinInt64
	for _, b := range r.open {
		r.room = max(r.room, b.roomiest(target).room(target))
	}
}

// fillWith returns how full a broker's disk gets if it takes a replica of a partition.
func (p *Plan) fillWith(part *partition, b *broker) float64 {
	d := p.replicaOn(part, b).dir
	return d.fill(d.peak + part.Bytes)
}

// relieve moves replicas out of directories that are above the limit, until they are at the target.
func (p *Plan) relieve() {
	for _, b := range p.brokers {
		for _, d := range b.dirs {
			d.full = d.fill(d.used) > p.rules.MaxDiskLoad || d.full && p.surplus(d) > 0
			if !d.full || b.Fenced || b.Draining {
				continue
			}

			why := stale
			if !b.Stale {
				why = p.relieveDir(b, d)
			}

			d.full = why != none
			if why == busy {
				p.deferred = true
			} else if why != none && d.fill(d.used) > p.rules.MaxDiskLoad {
				p.report(Disks, why, describeDir(b, d))
			}
		}
	}
}

// surplus returns how many bytes a directory is above the target. One without a capacity always has room.
func (p *Plan) surplus(d *dir) int64 {
	if d.Capacity <= 0 {
		return 0
	}
	return d.used - int64(p.rules.diskTarget()*float64(d.Capacity))
}

// relieveDir returns what keeps the directory above the target, if anything does.
func (p *Plan) relieveDir(b *broker, d *dir) obstacle {
	if p.full() {
		return busy
	}

	// When all disks fill up together, looking at each replica would take long and find nothing.
	hasRoom := func(r *rack) bool { return r.room > 0 }
	if target := p.rules.diskTarget(); d.used > d.Other && b.roomiest(target).room(target) <= 0 &&
		!slices.ContainsFunc(p.racks, hasRoom) {
		return noRoom
	}

	why := &cause{Disks, describeDir(b, d)}
	last := otherFiles
	for _, part := range p.evictionOrder(b, d) {
		obstacle := p.evict(part, b, why)
		if p.surplus(d) <= 0 {
			return none
		}
		if obstacle != none && last != busy {
			last = obstacle
		}
	}
	return last
}

// evictionOrder returns the partitions in a directory, so that the first few make up its surplus and little more.
func (p *Plan) evictionOrder(b *broker, d *dir) []*partition {
	surplus := p.surplus(d)
	var small, large []*partition
	var smallBytes int64
	for _, part := range b.partitions() {
		switch {
		case part.Bytes == 0 || !slices.Contains(part.current, replica{broker: b, dir: d}):
		case part.Bytes > surplus:
			large = append(large, part)
		default:
			small = append(small, part)
			smallBytes += part.Bytes
		}
	}

	slices.SortFunc(small, func(x, y *partition) int { return cmp.Compare(y.Bytes, x.Bytes) })
	slices.SortFunc(large, func(x, y *partition) int { return cmp.Compare(x.Bytes, y.Bytes) })
	if smallBytes < surplus {
		return append(large, small...)
	}
	return append(small, large...)
}

// evict moves a replica to another directory of its broker, or else to another broker. Only a Balancer does the former.
func (p *Plan) evict(part *partition, from *broker, why *cause) obstacle {
	target := p.rules.diskTarget()
	if to := from.roomiest(target); p.rules.round && to.room(target) >= part.Bytes {
		return p.changeDir(part, from, to, why)
	}
	if obstacle := p.mayImprove(part, from); obstacle != none {
		return obstacle
	}

	to, obstacle := p.target(need{part: part, leaving: from, maxMates: part.mates(from.rack, from), maxDisk: target, fresh: true})
	if obstacle == none {
		p.replace(part, from, to, why)
	}
	return obstacle
}

func (p *Plan) changeDir(part *partition, b *broker, to *dir, why *cause) obstacle {
	if obstacle := p.mayChange(part); obstacle != none {
		return obstacle
	}
	if part.moving() || !p.hasSlot(b) {
		return busy
	}

	replicas := slices.Clone(part.current)
	replicas[indexOf(replicas, b)].dir = to
	p.place(part, replicas, why)
	b.copies++

	move := DirMove{Topic: part.Topic, ID: part.ID, Broker: b.ID, Dir: slices.Index(b.dirs, to), Reason: why.reason}
	p.dirMoves = append(p.dirMoves, move)
	return none
}

func describeDir(b *broker, d *dir) string {
	return fmt.Sprintf("the disk of %s on node %d is %.0f%% full", d.Path, b.ID, 100*d.fill(d.used))
}

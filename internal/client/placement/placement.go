// Package placement plans which brokers hold each partition, and which of them should lead it. It only computes.
package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// Broker is a broker that can hold replicas.
type Broker struct {
	ID   int32
	Rack string // brokers in the same rack fail together; empty if unknown
	// Closed is set for a broker that takes no further replicas, because it is drained or does not answer. It keeps what
	// it has.
	Closed bool
}

// Partition is a partition with its replicas. The first one is the preferred leader.
type Partition struct {
	Topic    string
	ID       int32
	Replicas []int32
	Bytes    int64 // of one replica
}

// String returns topic/partition.
func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.ID) }

// Move is a partition that gets other replicas, or the same ones in another order.
type Move struct {
	Topic    string
	ID       int32
	From, To []int32
	Bytes    int64 // of one replica
}

// Adding returns the brokers to which the partition has to be copied.
func (m Move) Adding() []int32 { return without(m.To, m.From) }

// Removing returns the brokers that lose the partition.
func (m Move) Removing() []int32 { return without(m.From, m.To) }

// Copied returns how many bytes the move copies between brokers.
func (m Move) Copied() int64 { return int64(len(m.Adding())) * m.Bytes }

// without returns the elements of a that b lacks.
func without(a, b []int32) (rest []int32) {
	for _, id := range a {
		if !slices.Contains(b, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// Plan is a placement that its methods improve step by step. Each of them changes as few replicas as possible.
type Plan struct {
	brokers []Broker // by id
	parts   []Partition
	before  [][]int32                // the replicas of parts at the beginning
	held    map[int32]int            // replicas on each broker
	led     map[int32]int            // partitions that prefer each broker as their leader
	topics  map[string]map[int32]int // replicas of each topic on each broker
	rack    map[int32]string         // of each broker
}

// New returns a Plan that changes nothing yet. It keeps neither slice.
func New(brokers []Broker, parts []Partition) *Plan {
	p := &Plan{
		brokers: slices.Clone(brokers), parts: slices.Clone(parts), before: make([][]int32, len(parts)),
		held: map[int32]int{}, led: map[int32]int{}, topics: map[string]map[int32]int{}, rack: map[int32]string{},
	}
	slices.SortStableFunc(p.brokers, func(x, y Broker) int { return cmp.Compare(x.ID, y.ID) })
	for _, b := range p.brokers {
		p.rack[b.ID] = b.Rack
	}
	for i := range p.parts {
		part := &p.parts[i]
		p.before[i] = slices.Clone(part.Replicas)
		part.Replicas = slices.Clone(part.Replicas)
		if p.topics[part.Topic] == nil {
			p.topics[part.Topic] = map[int32]int{}
		}
		p.count(part, +1)
	}
	return p
}

// Moves returns the partitions that have other replicas than at the beginning, or another order of them.
func (p *Plan) Moves() (moves []Move) {
	for i, part := range p.parts {
		if !slices.Equal(part.Replicas, p.before[i]) {
			moves = append(moves, Move{part.Topic, part.ID, p.before[i], slices.Clone(part.Replicas), part.Bytes})
		}
	}
	return moves
}

// Loads returns how many replicas each broker holds and how many partitions prefer it as their leader.
func (p *Plan) Loads() (held, led map[int32]int) { return p.held, p.led }

// Step returns a Plan that continues from this one: its moves are those that are still to come.
func (p *Plan) Step() *Plan { return New(p.brokers, p.parts) }

// Set gives a partition other replicas.
func (p *Plan) Set(topic string, id int32, replicas []int32) {
	for i := range p.parts {
		if part := &p.parts[i]; part.Topic == topic && part.ID == id {
			p.replace(part, slices.Clone(replicas))
			return
		}
	}
}

// Demote makes other replicas the preferred leaders of the partitions that prefer broker id, where there are any.
func (p *Plan) Demote(id int32) {
	for i := range p.parts {
		part := &p.parts[i]
		if part.Replicas[0] != id || len(part.Replicas) == 1 {
			continue
		}
		others := slices.Clone(part.Replicas[1:])
		next := slices.MinFunc(others, func(x, y int32) int { return cmp.Compare(p.led[x], p.led[y]) })
		p.replace(part, append(append([]int32{next}, without(others, []int32{next})...), id))
	}
}

// Empty takes all replicas from broker id. It returns the partitions for which no other broker is left; they keep theirs.
func (p *Plan) Empty(id int32) (stuck []Partition) {
	return p.EmptyOf(id, func(Partition) bool { return true })
}

// EmptyOf is like Empty, for the partitions for which want is true.
func (p *Plan) EmptyOf(id int32, want func(Partition) bool) (stuck []Partition) {
	for i := range p.parts {
		part := &p.parts[i]
		at := slices.Index(part.Replicas, id)
		if at < 0 || !want(*part) {
			continue
		}
		rest := without(part.Replicas, []int32{id})
		next, ok := p.best(part.Topic, rest, id)
		if !ok {
			stuck = append(stuck, *part)
			continue
		}
		p.replace(part, slices.Insert(rest, at, next))
	}
	return stuck
}

// Replicate gives the partitions for which want is true factor replicas. Additional ones are appended, and surplus ones
// are taken from the end. It returns the partitions for which there are too few brokers.
func (p *Plan) Replicate(factor int, want func(Partition) bool) (stuck []Partition) {
	for i := range p.parts {
		part := &p.parts[i]
		if !want(*part) {
			continue
		}
		for len(part.Replicas) < factor {
			next, ok := p.best(part.Topic, part.Replicas, -1)
			if !ok {
				stuck = append(stuck, *part)
				break
			}
			p.replace(part, append(slices.Clone(part.Replicas), next))
		}
		if len(part.Replicas) > factor {
			p.replace(part, slices.Clone(part.Replicas[:factor]))
		}
	}
	return stuck
}

// Balance spreads each partition over racks, then gives all brokers the same number of replicas as far as racks allow,
// and finally the same number of leaders. If only is given, replicas move to these brokers only.
func (p *Plan) Balance(only ...int32) {
	target := func(id int32) bool { return len(only) == 0 || slices.Contains(only, id) }
	if len(only) == 0 {
		p.spread()
	}
	for p.level(target) {
	}
	p.Lead()
}

// spread moves replicas that share a rack to racks without one.
func (p *Plan) spread() {
	for i := range p.parts {
		part := &p.parts[i]
		for at := len(part.Replicas) - 1; at >= 0; at-- { // the preferred leader last
			rest := slices.Delete(slices.Clone(part.Replicas), at, at+1)
			next, ok := p.best(part.Topic, rest, part.Replicas[at])
			if ok && p.crowd(append(slices.Clone(rest), next)) < p.crowd(part.Replicas) {
				p.replace(part, slices.Insert(rest, at, next))
			}
		}
	}
}

// level moves one replica from a broker with more to a broker with fewer, and reports whether there was one to move. No
// partition gets more replicas in a rack than it had.
func (p *Plan) level(target func(int32) bool) bool {
	from := slices.Clone(p.brokers)
	slices.SortStableFunc(from, func(x, y Broker) int { return cmp.Compare(p.held[y.ID], p.held[x.ID]) })
	for _, over := range from {
		for i := len(from) - 1; i >= 0; i-- {
			under := from[i]
			if under.Closed || !target(under.ID) {
				continue
			}
			if p.held[over.ID]-p.held[under.ID] < 2 {
				break // all others have even more
			}
			if part := p.movable(over.ID, under.ID); part != nil {
				to := slices.Clone(part.Replicas)
				to[slices.Index(to, over.ID)] = under.ID
				p.replace(part, to)
				return true
			}
		}
	}
	return false
}

// movable returns the partition that should go from one broker to another: one of a topic that is uneven between the two,
// and then the smallest. It returns nil if there is none.
func (p *Plan) movable(from, to int32) (found *Partition) {
	gain := 0
	for i := range p.parts {
		part := &p.parts[i]
		at := slices.Index(part.Replicas, from)
		if at < 0 || slices.Contains(part.Replicas, to) {
			continue
		}
		g := min(p.topics[part.Topic][from]-p.topics[part.Topic][to], 2) // 1 or less makes another topic uneven
		if found != nil && (g < gain || g == gain && part.Bytes >= found.Bytes) {
			continue
		}
		after := slices.Clone(part.Replicas)
		after[at] = to
		if p.crowd(after) <= p.crowd(part.Replicas) {
			found, gain = part, g
		}
	}
	return found
}

// Lead gives all brokers the same number of preferred leaders by changing the order of replicas, which copies no data.
func (p *Plan) Lead() {
	for p.pass(func(int) bool { return true }) {
	}
}

// LeadMoved is like Lead, but only changes partitions that the plan moves anyway.
func (p *Plan) LeadMoved() {
	moved := make([]bool, len(p.parts))
	for i, part := range p.parts {
		moved[i] = !slices.Equal(part.Replicas, p.before[i])
	}
	for p.pass(func(i int) bool { return moved[i] }) {
	}
}

// pass passes a preferred leadership from a broker with more to one with fewer, over others if necessary, and reports
// whether it could. It only changes the partitions for which may is true. A breadth-first search finds the shortest way.
func (p *Plan) pass(may func(i int) bool) bool {
	from := slices.Clone(p.brokers)
	slices.SortStableFunc(from, func(x, y Broker) int { return cmp.Compare(p.led[y.ID], p.led[x.ID]) })
	// next lists, for each broker, one partition that it could pass to each other broker.
	next := map[int32]map[int32]*Partition{}
	for i := range p.parts {
		part := &p.parts[i]
		lead := part.Replicas[0]
		if !may(i) {
			continue
		}
		if next[lead] == nil {
			next[lead] = map[int32]*Partition{}
		}
		for _, id := range part.Replicas[1:] {
			next[lead][id] = part
		}
	}
	for _, over := range from {
		came := map[int32]int32{over.ID: over.ID}
		for queue := []int32{over.ID}; len(queue) > 0; queue = queue[1:] {
			at := queue[0]
			if p.led[over.ID]-p.led[at] >= 2 {
				for ; at != over.ID; at = came[at] {
					part := next[came[at]][at]
					to := slices.Clone(part.Replicas)
					i := slices.Index(to, at)
					to[0], to[i] = to[i], to[0]
					p.replace(part, to)
				}
				return true
			}
			for _, b := range p.brokers { // in a fixed order
				if _, seen := came[b.ID]; !seen && !b.Closed && next[at][b.ID] != nil {
					came[b.ID] = at
					queue = append(queue, b.ID)
				}
			}
		}
	}
	return false
}

// best returns the broker that should get another replica of a partition that the brokers in rest hold: in a rack of its
// own, then with few replicas of the topic, then with few replicas. It never returns broker not.
func (p *Plan) best(topic string, rest []int32, not int32) (id int32, ok bool) {
	var found Broker
	key := func(b Broker) [3]int {
		return [3]int{p.crowd(append(slices.Clone(rest), b.ID)), p.topics[topic][b.ID], p.held[b.ID]}
	}
	for _, b := range p.brokers {
		if b.Closed || b.ID == not || slices.Contains(rest, b.ID) {
			continue
		}
		if kb, kf := key(b), key(found); !ok || slices.Compare(kb[:], kf[:]) < 0 {
			found, ok = b, true
		}
	}
	return found.ID, ok
}

// crowd returns how many pairs of the brokers share a rack. Without racks it is the same for all.
func (p *Plan) crowd(ids []int32) (pairs int) {
	for i, x := range ids {
		for _, y := range ids[:i] {
			if p.rack[x] == p.rack[y] {
				pairs++
			}
		}
	}
	return pairs
}

// replace gives a partition other replicas, and updates the counts.
func (p *Plan) replace(part *Partition, to []int32) {
	p.count(part, -1)
	part.Replicas = to
	p.count(part, +1)
}

// count adds n to the counts of the brokers that hold a partition.
func (p *Plan) count(part *Partition, n int) {
	for _, id := range part.Replicas {
		p.held[id] += n
		p.topics[part.Topic][id] += n
	}
	p.led[part.Replicas[0]] += n
}

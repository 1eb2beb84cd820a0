package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// shareAssignor is the name of the only assignor for share groups.
const shareAssignor = "simple"

// shareOut is the assignor "simple": every partition goes to the same number of members, and every member gets the same number
// of partitions, give or take one. topics are the subscriptions of each member, sorted; assignable is what can be assigned,
// and old what each member has. Members keep as much of it as possible. If their subscriptions differ, this holds for each
// topic alone.
func shareOut(topics map[string][]wire.UUID, assignable partitions, old func(member string) partitions) map[string]partitions {
	members := slices.Sorted(maps.Keys(topics))
	out := make(map[string][]topicPartition, len(members))
	alike := !slices.ContainsFunc(members, func(id string) bool { return !slices.Equal(topics[id], topics[members[0]]) })
	var pool []topicPartition
	for _, t := range assignable {
		who := members
		if !alike {
			who = slices.DeleteFunc(slices.Clone(members), func(id string) bool { return !slices.Contains(topics[id], t.topic) })
			pool = nil
		} else if len(members) == 0 || !slices.Contains(topics[members[0]], t.topic) {
			continue
		}
		for _, index := range t.index {
			pool = append(pool, topicPartition{t.topic, index})
		}
		if !alike {
			newSharing(pool, who).spread(old, out)
		}
	}
	if alike {
		newSharing(pool, members).spread(old, out)
	}
	result := make(map[string]partitions, len(members))
	for id, list := range out {
		result[id] = toPartitions(list)
	}
	return result
}

// toPartitions sorts list and groups it by topic.
func toPartitions(list []topicPartition) (p partitions) {
	slices.SortStableFunc(list, func(a, b topicPartition) int {
		return cmp.Or(bytes.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.index, b.index))
	})
	for _, at := range list {
		if n := len(p); n == 0 || p[n-1].topic != at.topic {
			p = append(p, topicPartitions{topic: at.topic})
		}
		p[len(p)-1].index = append(p[len(p)-1].index, at.index)
	}
	return p
}

// sharing divides a pool of partitions among members.
type sharing struct {
	pool    []topicPartition
	members []string
	each    int     // how many members every partition gets
	want    []int   // how many partitions each member gets
	has     [][]int // the partitions of each member, by their place in the pool
	holders [][]int // the members of each partition
}

func newSharing(pool []topicPartition, members []string) *sharing {
	s := &sharing{pool: pool, members: members, want: make([]int, len(members)), has: make([][]int, len(members)), holders: make([][]int, len(pool))}
	if len(pool) == 0 || len(members) == 0 {
		return s
	}
	up := func(a, b int) int { return (a + b - 1) / b }
	s.each = up(len(members), len(pool))
	for i := range members {
		s.want[i] = up(s.each*len(pool)*(i+1), len(members)) - up(s.each*len(pool)*i, len(members))
	}
	return s
}

func (s *sharing) give(member, p int) {
	s.has[member] = append(s.has[member], p)
	s.holders[p] = append(s.holders[p], member)
}

// spread adds each member's partitions to out.
func (s *sharing) spread(old func(string) partitions, out map[string][]topicPartition) {
	place := make(map[topicPartition]int, len(s.pool))
	for p, at := range s.pool {
		place[at] = p
	}
	for i, id := range s.members {
		for at := range old(id).all() {
			if p, ok := place[at]; ok && len(s.has[i]) < s.want[i] && len(s.holders[p]) < s.each {
				s.give(i, p)
			}
		}
	}
	next := 0
	for p := range s.pool {
		for len(s.holders[p]) < s.each {
			next = s.fill(p, next)
		}
	}
	for i, id := range s.members {
		for _, p := range s.has[i] {
			out[id] = append(out[id], s.pool[p])
		}
	}
}

// fill gives p to one more member, looking for one from next on, and returns where to look after that.
func (s *sharing) fill(p, next int) int {
	open := -1 // a member that has room but already has p
	for k := range s.members {
		i := (next + k) % len(s.members)
		if len(s.has[i]) == s.want[i] {
			continue
		}
		if !slices.Contains(s.holders[p], i) {
			s.give(i, p)
			return i + 1
		}
		open = i
	}
	// Somebody without p swaps: open gets a partition that it does not have, and p takes its place. There is one, because
	// open has room and the others do not.
	for i := range s.members {
		if slices.Contains(s.holders[p], i) {
			continue
		}
		for k, q := range s.has[i] {
			if !slices.Contains(s.holders[q], open) {
				s.has[i] = slices.Delete(s.has[i], k, k+1)
				s.holders[q] = slices.DeleteFunc(s.holders[q], func(m int) bool { return m == i })
				s.give(open, q)
				s.give(i, p)
				return next
			}
		}
	}
	panic("group: the simple assignor finds no member for a partition")
}

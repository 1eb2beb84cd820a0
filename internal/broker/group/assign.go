package group

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// An assignor computes the target assignment of a consumer group. It gets members in the
// order of their ids, and returns what each of them gets. Every partition goes to exactly
// one of the members that subscribe to its topic.
type assignor func([]assignee) []partitions

// assignors returns the assignors that the broker has, by the names that clients use.
func assignors() map[string]assignor {
	return map[string]assignor{"uniform": assignUniformly, "range": assignRanges}
}

// assignee is a member that gets partitions.
type assignee struct {
	id       string
	instance *string
	rack     string     // "" if unknown
	topics   []*topic   // that it subscribes to, in the order of their ids; members with the same subscription share the slice
	owned    partitions // its last target assignment
}

// topic is a topic that members subscribe to.
type topic struct {
	id    wire.UUID
	count int32
	racks [][]string // of each partition's replicas; nil if it does not matter
}

// assignRanges gives every member a range of each topic's partitions, so that members
// get the same numbers of all topics with equally many partitions and the same
// subscribers. It depends on nothing but who subscribes to what.
func assignRanges(members []assignee) []partitions {
	order := make([]int, len(members))
	subscribers := make(map[*topic]int32)
	for i := range members {
		order[i] = i
		for _, t := range members[i].topics {
			subscribers[t]++
		}
	}
	slices.SortFunc(order, func(a, b int) int { return bySeat(&members[a], &members[b]) })
	type progress struct{ next, members int32 }
	done := make(map[*topic]progress, len(subscribers))
	result := make([]partitions, len(members))
	for _, i := range order {
		for _, t := range members[i].topics {
			at := done[t]
			n := t.count / subscribers[t]
			if at.members < t.count%subscribers[t] { // the first ones get the rest
				n++
			}
			if n > 0 {
				result[i] = append(result[i], topicPartitions{topic: t.id, index: sequence(at.next, n)})
			}
			done[t] = progress{at.next + n, at.members + 1}
		}
	}
	return result
}

// bySeat orders static members by group.instance.id, so that they keep their ranges when
// they come back with another id, and the others behind them.
func bySeat(a, b *assignee) int {
	switch {
	case a.instance != nil && b.instance != nil:
		return strings.Compare(*a.instance, *b.instance)
	case a.instance != nil:
		return -1
	case b.instance != nil:
		return 1
	}
	return strings.Compare(a.id, b.id)
}

func sequence(from, n int32) []int32 {
	s := make([]int32, n)
	for i := range s {
		s[i] = from + int32(i)
	}
	return s
}

// assignUniformly gives all members equally many partitions, as far as their
// subscriptions allow it. A member keeps what it has unless that is too much, and gets
// new partitions from its own rack if it can.
func assignUniformly(members []assignee) []partitions {
	b := newBalance(members)
	if b.alike {
		b.fill()
	} else {
		b.spread()
		b.level()
	}
	return b.result()
}

// balance is an assignment in progress.
type balance struct {
	members []assignee
	alike   bool // all members subscribe to the same topics
	topics  []*topic
	owners  map[*topic][]int32 // the member that has each partition; nobody if it is free
	load    []int32            // how many partitions each member has
	// subscribers are the members that subscribe to each topic, unless all are alike.
	subscribers map[*topic][]int32
}

const nobody = -1

func newBalance(members []assignee) *balance {
	b := &balance{members: members, alike: true, owners: make(map[*topic][]int32), load: make([]int32, len(members)), subscribers: make(map[*topic][]int32)}
	for i := range members {
		m := &members[i]
		b.alike = b.alike && slices.Equal(m.topics, members[0].topics)
		if i > 0 && b.alike {
			continue
		}
		for _, t := range m.topics {
			if b.owners[t] == nil {
				b.owners[t] = slices.Repeat([]int32{nobody}, int(t.count))
				b.topics = append(b.topics, t)
			}
		}
	}
	byID := make(map[wire.UUID]*topic, len(b.topics))
	for _, t := range b.topics {
		byID[t.id] = t
	}
	for i := range members {
		m := &members[i]
		if !b.alike {
			for _, t := range m.topics {
				b.subscribers[t] = append(b.subscribers[t], int32(i))
			}
		}
		for at := range m.owned.all() {
			t := byID[at.topic]
			if t == nil || at.index < 0 || at.index >= t.count || b.owners[t][at.index] != nobody || !b.alike && !slices.Contains(m.topics, t) {
				continue
			}
			b.give(t, at.index, int32(i))
		}
	}
	return b
}

// give makes member i the owner of a partition.
func (b *balance) give(t *topic, index, i int32) {
	if old := b.owners[t][index]; old != nobody {
		b.load[old]--
	}
	b.owners[t][index] = i
	b.load[i]++
}

// fill balances members with the same subscription: each gets the same share, and some
// of them one partition more.
func (b *balance) fill() {
	var total int32
	for _, t := range b.topics {
		total += t.count
	}
	n := int32(len(b.members))
	share, more := total/n, total%n
	// Who has more than the share already may keep one more, as long as there are any.
	quota := slices.Repeat([]int32{share}, len(b.members))
	for i := 0; i < len(quota) && more > 0; i++ {
		if b.load[i] > share {
			quota[i]++
			more--
		}
	}
	for i := 0; i < len(quota) && more > 0; i++ {
		if quota[i] == share {
			quota[i]++
			more--
		}
	}
	for _, t := range slices.Backward(b.topics) { // members keep the first ones, as in Kafka
		for index, i := range slices.Backward(b.owners[t]) {
			if i != nobody && b.load[i] > quota[i] {
				b.owners[t][index] = nobody
				b.load[i]--
			}
		}
	}
	b.fillRacks(quota)
	next := 0
	for _, t := range b.topics {
		for index, i := range b.owners[t] {
			if i != nobody {
				continue
			}
			for b.load[next] >= quota[next] {
				next++
			}
			b.give(t, int32(index), int32(next))
		}
	}
}

// fillRacks gives free partitions to members in the racks of their replicas, up to each
// member's quota.
func (b *balance) fillRacks(quota []int32) {
	inRack := make(map[string][]int32)
	for i := range b.members {
		if rack := b.members[i].rack; rack != "" && b.load[i] < quota[i] {
			inRack[rack] = append(inRack[rack], int32(i))
		}
	}
	if len(inRack) == 0 {
		return
	}
	for _, t := range b.topics {
		for index, owner := range b.owners[t] {
			if owner != nobody || index >= len(t.racks) {
				continue
			}
			for _, rack := range t.racks[index] {
				waiting := inRack[rack]
				if len(waiting) == 0 {
					continue
				}
				i := waiting[0]
				b.give(t, int32(index), i)
				if b.load[i] >= quota[i] {
					inRack[rack] = waiting[1:]
				}
				break
			}
		}
	}
}

// spread gives each free partition to the subscriber with the fewest. Topics with few
// subscribers come first, because they leave the least choice.
func (b *balance) spread() {
	slices.SortFunc(b.topics, func(x, y *topic) int {
		return cmp.Or(cmp.Compare(len(b.subscribers[x]), len(b.subscribers[y])), slices.Compare(x.id[:], y.id[:]))
	})
	for _, t := range b.topics {
		var h loads
		for index, i := range b.owners[t] {
			if i != nobody {
				continue
			}
			if h.members == nil {
				h = loads{members: slices.Clone(b.subscribers[t]), load: b.load}
				h.order()
			}
			b.give(t, int32(index), h.members[0])
			h.sink(0)
		}
	}
}

// rounds limits how often all topics are looked at again. Each round that changes
// something brings the members closer to each other.
const rounds = 16

// level moves partitions from members that have more to those that have less, until no
// move makes two members more equal.
func (b *balance) level() {
	for range rounds {
		moved := false
		for _, t := range b.topics {
			moved = b.levelTopic(t) || moved
		}
		if !moved {
			return
		}
	}
}

func (b *balance) levelTopic(t *topic) (moved bool) {
	subscribers := b.subscribers[t]
	if len(subscribers) < 2 {
		return false
	}
	h := loads{members: slices.Clone(subscribers), load: b.load}
	h.order()
	least := func() int32 { return b.load[h.members[0]] }
	if most := slices.MaxFunc(subscribers, func(x, y int32) int { return cmp.Compare(b.load[x], b.load[y]) }); b.load[most]-least() < 2 {
		return false
	}
	has := make(map[int32][]int32) // what each member has of the topic
	for index, i := range b.owners[t] {
		has[i] = append(has[i], int32(index))
	}
	// The ones with the most partitions give first.
	givers := sortedKeys(has)
	slices.SortStableFunc(givers, func(x, y int32) int { return cmp.Compare(b.load[y], b.load[x]) })
	for _, from := range givers {
		for own := has[from]; len(own) > 0 && b.load[from]-least() >= 2; own = own[:len(own)-1] {
			b.give(t, own[len(own)-1], h.members[0])
			h.sink(0)
			moved = true
		}
	}
	return moved
}

// loads is a heap of members with the least loaded first.
type loads struct {
	members []int32
	load    []int32
}

func (h *loads) less(a, b int32) bool {
	return h.load[a] < h.load[b] || h.load[a] == h.load[b] && a < b
}

func (h *loads) order() {
	slices.SortFunc(h.members, func(a, b int32) int { return cmp.Or(cmp.Compare(h.load[a], h.load[b]), cmp.Compare(a, b)) })
}

// sink restores the order after the load of the member at i has grown.
func (h *loads) sink(i int) {
	for {
		child := 2*i + 1
		if child >= len(h.members) {
			return
		}
		if child+1 < len(h.members) && h.less(h.members[child+1], h.members[child]) {
			child++
		}
		if !h.less(h.members[child], h.members[i]) {
			return
		}
		h.members[i], h.members[child] = h.members[child], h.members[i]
		i = child
	}
}

// result returns what each member has.
func (b *balance) result() []partitions {
	result := make([]partitions, len(b.members))
	slices.SortFunc(b.topics, func(x, y *topic) int { return slices.Compare(x.id[:], y.id[:]) })
	for _, t := range b.topics {
		for index, i := range b.owners[t] {
			if i == nobody {
				continue
			}
			p := result[i]
			if len(p) == 0 || p[len(p)-1].topic != t.id {
				p = append(p, topicPartitions{topic: t.id})
			}
			last := &p[len(p)-1]
			last.index = append(last.index, int32(index))
			result[i] = p
		}
	}
	return result
}

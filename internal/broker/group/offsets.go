package group

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// offsets are the committed offsets of a shard. They belong to groups of every
// protocol, and to groups that have none and only keep offsets.
type offsets struct {
	groups map[string]*groupOffsets
	// byTopic has the groups with a committed offset in each topic.
	byTopic     map[string]map[*groupOffsets]struct{}
	count       int // committed, of all groups
	checkpoints int // the part of count that belongs to schedulers
	// transactions are the places where each producer's open transaction has offsets. A
	// later record may have settled some of them since.
	transactions map[int64]map[place]struct{}
}

func newOffsets() offsets {
	return offsets{
		groups:       make(map[string]*groupOffsets),
		byTopic:      make(map[string]map[*groupOffsets]struct{}),
		transactions: make(map[int64]map[place]struct{}),
	}
}

// groupOffsets are the offsets of one group. A nil one has none.
type groupOffsets struct {
	id        string                      // of the group
	committed map[string]map[int32]offset // by topic and partition
	pending   map[partition][]pending     // of open transactions, in the order of the log
}

// offset is a committed offset.
type offset struct {
	offset      int64
	committed   int64 // when, in ms since 1970
	expires     int64 // ms since 1970, or -1 to follow offsets.retention.minutes
	leaderEpoch int32 // -1 when unknown
	pace        pace
	topicID     wire.UUID
	metadata    string
}

// pending is an offset that counts once its transaction commits.
type pending struct {
	offset
	producer machine.Producer
}

// partition is a topic's partition.
type partition struct {
	topic string
	index int32
}

// place is a partition in a group.
type place struct {
	group string
	partition
}

// set commits o. It copies the strings that it keeps.
func (s *offsets) set(at place, o offset) {
	g := s.of(at.group)
	parts := g.committed[at.topic]
	if parts == nil {
		parts = make(map[int32]offset, 1)
		if g.committed == nil {
			g.committed = make(map[string]map[int32]offset, 1)
		}
		topic := strings.Clone(at.topic)
		g.committed[topic] = parts
		s.index(topic, g)
	}
	before := len(parts)
	last, known := parts[at.index]
	if last.metadata == o.metadata { // which is what most clients do
		o.metadata = last.metadata
	} else {
		o.metadata = strings.Clone(o.metadata)
	}
	if known {
		o.pace = last.paceAfter(&o)
	}
	parts[at.index] = o
	if len(parts) > before {
		s.tally(g, 1)
	}
	delete(g.pending, at.partition) // they are older
}

// of returns the offsets of a group, to add to them.
func (s *offsets) of(group string) *groupOffsets {
	g := s.groups[group]
	if g == nil {
		g = &groupOffsets{id: strings.Clone(group)}
		s.groups[g.id] = g
	}
	return g
}

// remove forgets what is known about a partition. at does not have to exist.
func (s *offsets) remove(at place) {
	g := s.groups[at.group]
	if g == nil {
		return
	}
	delete(g.pending, at.partition)
	parts := g.committed[at.topic]
	if _, ok := parts[at.index]; ok {
		s.tally(g, -1)
		if delete(parts, at.index); len(parts) == 0 {
			delete(g.committed, at.topic)
			s.unindex(at.topic, g)
		}
	}
	s.tidy(at.group, g)
}

// tally counts n more committed offsets of a group.
func (s *offsets) tally(g *groupOffsets, n int) {
	s.count += n
	if delay.IsGroup(g.id) {
		s.checkpoints += n
	}
}

// index notes that a group has its first committed offset in a topic.
func (s *offsets) index(topic string, g *groupOffsets) {
	if s.byTopic[topic] == nil {
		s.byTopic[topic] = make(map[*groupOffsets]struct{})
	}
	s.byTopic[topic][g] = struct{}{}
}

// unindex notes that it has lost the last one.
func (s *offsets) unindex(topic string, g *groupOffsets) {
	delete(s.byTopic[topic], g)
	if len(s.byTopic[topic]) == 0 {
		delete(s.byTopic, topic)
	}
}

// inTopics returns all places with an offset in these topics, committed or pending, in order. Of other topics it looks only
// at the offsets of open transactions.
func (s *offsets) inTopics(topics map[string][]DeletedTopic) []place {
	var all []place
	for topic := range topics {
		for g := range s.byTopic[topic] {
			for index := range g.committed[topic] {
				all = append(all, place{g.id, partition{topic, index}})
			}
		}
	}

	for _, places := range s.transactions {
		for at := range places {
			if topics[at.topic] != nil && s.groups[at.group].unstable(at.partition) {
				all = append(all, at)
			}
		}
	}

	slices.SortFunc(all, func(a, b place) int {
		return cmp.Or(strings.Compare(a.group, b.group), strings.Compare(a.topic, b.topic), cmp.Compare(a.index, b.index))
	})
	return slices.Compact(all)
}

// tidy removes a group that has no offsets left.
func (s *offsets) tidy(group string, g *groupOffsets) {
	if len(g.committed)+len(g.pending) == 0 {
		delete(s.groups, group)
	}
}

// setPending adds an offset of an open transaction. It replaces an earlier one of the
// same transaction.
func (s *offsets) setPending(at place, o offset, producer machine.Producer) {
	at.group, at.topic = strings.Clone(at.group), strings.Clone(at.topic)
	g := s.of(at.group)
	if g.pending == nil {
		g.pending = make(map[partition][]pending, 1)
	}
	list := slices.DeleteFunc(g.pending[at.partition], func(p pending) bool { return p.producer.ID == producer.ID })
	g.pending[at.partition] = append(list, pending{o, producer})
	places := s.transactions[producer.ID]
	if places == nil {
		places = make(map[place]struct{}, 1)
		s.transactions[producer.ID] = places
	}
	places[at] = struct{}{}
}

// end commits or discards the offsets of a producer's transaction. Of several offsets
// for one partition the last record counts, not the last transaction to end: that is
// also what compaction leaves.
func (s *offsets) end(producer int64, commit bool) {
	for at := range s.transactions[producer] {
		g := s.groups[at.group]
		if g == nil {
			continue
		}
		list := g.pending[at.partition]
		i := slices.IndexFunc(list, func(p pending) bool { return p.producer.ID == producer })
		if i < 0 {
			continue // a later record has settled it
		}
		later := list[i+1:]
		if commit {
			s.set(at, list[i].offset)
		} else {
			later = slices.Delete(list, i, i+1)
		}
		if len(later) > 0 {
			g.pending[at.partition] = later
		} else {
			delete(g.pending, at.partition)
		}
		s.tidy(at.group, g)
	}
	delete(s.transactions, producer)
}

// get returns a partition's committed offset.
func (g *groupOffsets) get(at partition) (o offset, ok bool) {
	if g != nil {
		o, ok = g.committed[at.topic][at.index]
	}
	return o, ok
}

// unstable reports whether an open transaction may change the partition's offset.
func (g *groupOffsets) unstable(at partition) bool {
	return g != nil && len(g.pending[at]) > 0
}

// partitions returns all partitions with an offset, committed or pending, in order.
func (g *groupOffsets) partitions() []partition {
	if g == nil {
		return nil
	}
	n := len(g.pending)
	for _, parts := range g.committed {
		n += len(parts)
	}
	all := make([]partition, 0, n)
	for topic, parts := range g.committed {
		for index := range parts {
			all = append(all, partition{topic, index})
		}
	}
	for at := range g.pending {
		if _, ok := g.committed[at.topic][at.index]; !ok {
			all = append(all, at)
		}
	}
	slices.SortStableFunc(all, func(a, b partition) int {
		return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.index, b.index))
	})
	return all
}

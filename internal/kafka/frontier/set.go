package frontier

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Set has the frontiers in some records of the topic. The zero value is empty.
type Set struct {
	members map[ID]*member
}

type member struct {
	*Frontier
	// pending has the records since the last head. Another producer's open transaction can keep a reader in the middle of
	// a commit, and half of one would be no state of the database.
	pending map[key]value
	// byTopic is nil while it is out of date.
	byTopic map[string][]*Table
}

// Apply takes the next committed record of a partition.
func (s *Set) Apply(r *kgo.Record) {
	k, v, ok := decode(r)
	if !ok {
		return
	}

	if s.members == nil {
		s.members = map[ID]*member{}
	}
	m := s.members[k.ID]
	if m == nil {
		m = &member{Frontier: New(k.ID), pending: map[key]value{}}
		s.members[k.ID] = m
	}

	switch {
	case k.Topic != "" || k.Table != "":
		m.pending[k] = v
	case v.Head == nil:
		delete(s.members, k.ID)
	default:
		m.commit(*v.Head)
	}
}

// Frontier returns the frontier of a task, which may have no records. Apply changes it.
func (s *Set) Frontier(id ID) *Frontier {
	if m := s.members[id]; m != nil {
		return m.Frontier
	}

	return New(id)
}

func (m *member) commit(head Head) {
	m.Head = head
	for k, v := range m.pending {
		if k.Topic != "" {
			put(m.Topics, k.Topic, v.Topic)
		} else {
			put(m.Tables, k.Table, v.Table)
			m.byTopic = nil
		}
	}

	clear(m.pending)
}

func put[T any](entries map[string]*T, name string, entry *T) {
	if entry == nil {
		delete(entries, name)
	} else {
		entries[name] = entry
	}
}

// writer is a frontier that has tables in some topic.
type writer struct {
	*Frontier
	tables []*Table
	// offsets is nil until the task has written to the topic.
	offsets *Topic
}

// writersOf returns the frontiers that have a topic, the one with the latest head first.
func (s *Set) writersOf(topic string) (writers []writer) {
	for _, m := range s.members {
		if tables := m.tablesOf(topic); tables != nil {
			writers = append(writers, writer{Frontier: m.Frontier, tables: tables, offsets: m.Topics[topic]})
		}
	}

	slices.SortFunc(writers, func(a, b writer) int {
		return cmp.Or(cmp.Compare(b.WrittenAt, a.WrittenAt), cmp.Compare(a.Connector, b.Connector))
	})
	return writers
}

func (m *member) tablesOf(topic string) []*Table {
	if m.byTopic == nil {
		m.byTopic = map[string][]*Table{}
		for _, name := range slices.Sorted(maps.Keys(m.Tables)) {
			for _, routed := range m.Tables[name].TopicsOf(name) {
				m.byTopic[routed] = append(m.byTopic[routed], m.Tables[name])
			}
		}
	}

	return m.byTopic[topic]
}

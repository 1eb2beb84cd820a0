package task

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/kafka/materialize"
)

// Topology is a finished graph, split where records pass through a topic.
type Topology struct {
	ApplicationID string
	Subtopologies []*Subtopology
	Globals       []*Store
	// Warnings describe what is probably a mistake, each with its remedy.
	Warnings []string
}

// Subtopology is the part of a topology that a task runs on one partition of each source.
type Subtopology struct {
	ID      int
	Nodes   []*Node
	Sources []*Source
	// Patterns are the sources with a pattern. Sources has their topics after Expand.
	Patterns []*Source
	Sinks    []*Topic
	Stores   []*Store // except global ones
	// Copartitioned are groups of topics that must have the same number of partitions.
	Copartitioned [][]*Topic
	// Pool is set for a pool of materialized views. Its only task finds its topics and its stores there.
	Pool *materialize.Roster
}

// ID identifies a task.
type ID struct {
	Subtopology int   `json:"subtopology"`
	Partition   int32 `json:"partition"`
}

// String returns the id as Java writes it, such as 0_3.
func (id ID) String() string { return fmt.Sprintf("%d_%d", id.Subtopology, id.Partition) }

// Compare orders ids by subtopology, and then by partition.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Subtopology, other.Subtopology), cmp.Compare(id.Partition, other.Partition))
}

func newSubtopology(id int, nodes []*Node) *Subtopology {
	sub := &Subtopology{ID: id, Nodes: nodes}
	upstream := map[*Node][]*Topic{}
	for _, n := range nodes {
		if n.Source != nil && n.Source.Pattern != nil {
			sub.Patterns = append(sub.Patterns, n.Source)
		} else if n.Source != nil {
			sub.Sources = append(sub.Sources, n.Source)
			upstream[n] = []*Topic{n.Source.Topic}
		}
		sub.Pool = cmp.Or(sub.Pool, n.Pool)
		if n.Sink != nil {
			sub.Sinks = append(sub.Sinks, n.Sink)
		}
		for _, s := range n.Stores {
			if !s.Global {
				sub.Stores = appendNew(sub.Stores, s)
			}
		}
		for _, parent := range n.Parents {
			upstream[n] = appendNew(upstream[n], upstream[parent]...)
		}
		if n.Copartitioned && len(upstream[n]) > 1 {
			sub.Copartitioned = append(sub.Copartitioned, upstream[n])
		}
	}
	return sub
}

func appendNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// IsPool reports whether it is the topology of a pool of materialized views.
func (t *Topology) IsPool() bool { return len(t.Subtopologies) == 1 && t.Subtopologies[0].Pool != nil }

// HasState reports whether it has stores, or may get some.
func (t *Topology) HasState() bool { return t.IsPool() || len(t.Stores()) > 0 }

// Placement returns whether this process should run the task of a pool.
func (t *Topology) Placement() materialize.Placement {
	if !t.IsPool() || t.Subtopologies[0].Pool.Placement == nil {
		return materialize.Elsewhere
	}
	return t.Subtopologies[0].Pool.Placement()
}

// TopicName returns the name of a topic in the cluster.
func (t *Topology) TopicName(topic *Topic) string {
	if topic.Internal {
		return t.ApplicationID + "-" + topic.Name
	}
	return topic.Name
}

// Changelog returns the topic that a store is restored from.
func (t *Topology) Changelog(s *Store) string {
	if s.Global {
		return s.GlobalTopic
	}
	return cmp.Or(s.ChangelogTopic, t.changelogOf(s.Name))
}

func (t *Topology) changelogOf(store string) string {
	return t.ApplicationID + "-" + store + "-changelog"
}

// SourceTopics returns the topics that the topology reads, and does not create.
func (t *Topology) SourceTopics() (names []string) {
	for _, sub := range t.Subtopologies {
		for _, source := range sub.Sources {
			if !source.Topic.Internal {
				names = append(names, source.Topic.Name)
			}
		}
	}
	for _, s := range t.Globals {
		names = appendNew(names, s.GlobalTopic)
	}
	return names
}

// RepartitionTopics returns the full names of the topics that the application creates for its own sources.
func (t *Topology) RepartitionTopics() (names []string) {
	for _, sub := range t.Subtopologies {
		for _, source := range sub.Sources {
			if source.Topic.Internal {
				names = append(names, t.TopicName(source.Topic))
			}
		}
	}
	return names
}

// Writes reports whether a subtopology writes to a topic, which is given by its name in the cluster.
func (t *Topology) Writes(sub *Subtopology, topic string) bool {
	return slices.ContainsFunc(sub.Sinks, func(sink *Topic) bool { return t.TopicName(sink) == topic })
}

// upstream returns a subtopology, and all others whose records can reach it.
func (t *Topology) upstream(sub *Subtopology) []*Subtopology {
	found := []*Subtopology{sub}
	for i := 0; i < len(found); i++ {
		for _, source := range found[i].Sources {
			for _, other := range t.Subtopologies {
				if t.Writes(other, t.TopicName(source.Topic)) {
					found = appendNew(found, other)
				}
			}
		}
	}
	return found
}

// UpstreamFirst returns the subtopologies, each after those that write its sources. The members of a cycle keep their order, and
// come after everything that feeds the cycle.
func (t *Topology) UpstreamFirst() []*Subtopology {
	depth := map[*Subtopology]int{}
	for _, sub := range t.Subtopologies {
		depth[sub] = len(t.upstream(sub))
	}
	sorted := slices.Clone(t.Subtopologies)
	slices.SortStableFunc(sorted, func(a, b *Subtopology) int { return depth[a] - depth[b] })
	return sorted
}

// Cycle returns a subtopology, and all others that it both feeds and is fed by, as in a join by foreign key.
func (t *Topology) Cycle(sub *Subtopology) []*Subtopology {
	return slices.DeleteFunc(t.upstream(sub), func(other *Subtopology) bool { return !slices.Contains(t.upstream(other), sub) })
}

// Stores returns all stores, the global ones first.
func (t *Topology) Stores() []*Store {
	stores := slices.Clone(t.Globals)
	for _, sub := range t.Subtopologies {
		stores = append(stores, sub.Stores...)
	}
	return stores
}

// WatchesIdleInputs reports whether the watermarks of a source move on when it has no records.
func (t *Topology) WatchesIdleInputs() bool {
	return slices.ContainsFunc(t.Subtopologies, func(sub *Subtopology) bool {
		return slices.ContainsFunc(sub.Sources, (*Source).canIdle)
	})
}

// canIdle reports whether the source stops holding back the watermark after a time without records.
func (s *Source) canIdle() bool { return s.Watermarks != nil && s.Watermarks.IdleAfter > 0 }

// Sizes has the number of partitions of each topic, by its name in the cluster.
type Sizes map[string]int32

// Tasks returns the number of tasks of a subtopology.
func (s Sizes) Tasks(t *Topology, sub *Subtopology) (n int32) {
	if sub.Pool != nil {
		return 1
	}

	for _, source := range sub.Sources {
		n = max(n, s[t.TopicName(source.Topic)])
	}
	return n
}

// AllTasks returns the tasks of a topology, in order.
func (s Sizes) AllTasks(t *Topology) (ids []ID) {
	for _, sub := range t.Subtopologies {
		for p := range s.Tasks(t, sub) {
			ids = append(ids, ID{sub.ID, p})
		}
	}
	return ids
}

// ResolveSizes adds the internal topics to the sizes of the external ones. As in Java, a repartition topic is as large as the
// topics that it is joined with, or else as the subtopology that writes it. A changelog has a partition for each task. A
// repartition topic that external has keeps that size.
func (t *Topology) ResolveSizes(external Sizes) (Sizes, error) {
	sizes := maps.Clone(external)
	for _, sub := range t.Subtopologies {
		for _, sink := range sub.Sinks {
			if sink.Internal {
				delete(sizes, t.TopicName(sink)) // or it could not shrink to a size that the topology demands
			}
		}
	}

	fixed := func(topic *Topic) int32 {
		if topic.Internal {
			return cmp.Or(topic.Partitions, external[t.TopicName(topic)])
		}
		return external[topic.Name]
	}
	// Sizes only grow, and each round carries them at least one step further.
	for changed := true; changed; {
		changed = false
		grow := func(topic *Topic, n int32) {
			if name := t.TopicName(topic); topic.Internal && n > sizes[name] {
				sizes[name], changed = n, true
			}
		}
		for _, sub := range t.Subtopologies {
			for _, sink := range sub.Sinks {
				if n := t.fixedSize(sink, fixed); n > 0 {
					grow(sink, n)
				} else {
					grow(sink, sizes.Tasks(t, sub))
				}
			}
			for _, group := range sub.Copartitioned {
				for _, topic := range group {
					for _, other := range group {
						if t.fixedSize(topic, fixed) == 0 {
							grow(topic, sizes[t.TopicName(other)])
						}
					}
				}
			}
		}
	}
	for _, sub := range t.Subtopologies {
		for _, group := range sub.Copartitioned {
			if err := t.checkEqual(group, sizes); err != nil {
				return nil, err
			}
		}
		for _, s := range sub.Stores {
			sizes[t.Changelog(s)] = sizes.Tasks(t, sub)
		}
	}
	return sizes, nil
}

// fixedSize returns the size of a topic, or of one that it is joined with, that does not depend on other topics. It is 0 if
// there is none.
func (t *Topology) fixedSize(topic *Topic, fixed func(*Topic) int32) int32 {
	if n := fixed(topic); n > 0 {
		return n
	}
	for _, sub := range t.Subtopologies {
		for _, group := range sub.Copartitioned {
			if i := slices.IndexFunc(group, func(other *Topic) bool { return fixed(other) > 0 }); i >= 0 && slices.Contains(group, topic) {
				return fixed(group[i])
			}
		}
	}
	return 0
}

func (t *Topology) checkEqual(group []*Topic, sizes Sizes) error {
	var described []string
	equal := true
	for _, topic := range group {
		name := t.TopicName(topic)
		described = append(described, fmt.Sprintf("%s has %d", name, sizes[name]))
		equal = equal && sizes[name] == sizes[t.TopicName(group[0])]
	}
	if equal {
		return nil
	}
	return fmt.Errorf("topics that are joined or grouped together need the same number of partitions, but %s; "+
		"call Repartition on one of the streams", strings.Join(described, " and "))
}

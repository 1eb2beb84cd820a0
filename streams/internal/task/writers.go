package task

import "slices"

// Feeder is an input of an application whose records can reach a certain topic without passing through another.
type Feeder struct {
	Application, Topic string
}

// Writers say where the records of a source come from, if known applications write it.
type Writers struct {
	Feeders []Feeder
	// Ordered says that a single task writes all records, so that they keep their order.
	Ordered bool
	// Independent says that the writers can go on while the source's own tasks wait.
	Independent bool
}

// FindWriters returns the writers of the topology's sources, by topic, among itself and other applications. It leaves out a topic
// whose records can come back to it, because its time would wait for itself.
func (t *Topology) FindWriters(sizes Sizes, others []*Topology) map[string]Writers {
	all := applications{t}
	for _, other := range others {
		if other.ApplicationID != t.ApplicationID {
			all = append(all, other)
		}
	}

	found := map[string]Writers{}
	for _, sub := range t.Subtopologies {
		for _, source := range sub.Sources {
			topic := t.TopicName(source.Topic)
			upstream := closure(topic, all.feeders)
			if len(upstream) == 0 || hasTopic(upstream, topic) {
				continue
			}

			awaited := closure(topic, all.coInputs)
			isAwaited := func(own *Source) bool { return hasTopic(awaited, t.TopicName(own.Topic)) }
			found[topic] = Writers{
				Feeders:     all.feeders(topic),
				Ordered:     all.isOrdered(topic, sizes),
				Independent: !slices.ContainsFunc(sub.Sources, isAwaited),
			}
		}
	}

	return found
}

// applications are topologies that may write each other's sources.
type applications []*Topology

// feeders returns the inputs whose records reach a topic directly.
func (all applications) feeders(topic string) (found []Feeder) {
	for _, t := range all {
		for _, sub := range t.Subtopologies {
			for _, node := range sub.Nodes {
				if node.Sink == nil || t.TopicName(node.Sink) != topic {
					continue
				}

				for _, source := range sub.sourcesOf(node) {
					found = appendNew(found, Feeder{t.ApplicationID, t.TopicName(source.Topic)})
				}
			}
		}
	}

	return found
}

// coInputs returns all inputs of the tasks that write a topic. Any of them can keep these tasks waiting.
func (all applications) coInputs(topic string) (found []Feeder) {
	for _, t := range all {
		for _, sub := range t.Subtopologies {
			if !t.Writes(sub, topic) {
				continue
			}

			for _, source := range sub.Sources {
				found = appendNew(found, Feeder{t.ApplicationID, t.TopicName(source.Topic)})
			}
		}
	}

	return found
}

// isOrdered reports whether all records of a topic come from one partition, through single partitions of the first application.
func (all applications) isOrdered(topic string, sizes Sizes) bool {
	for _, f := range closure(topic, all.feeders) {
		if f.Application != all[0].ApplicationID || sizes[f.Topic] != 1 || len(all.feeders(f.Topic)) > 1 {
			return false
		}
	}

	return len(all.feeders(topic)) == 1
}

// closure returns the inputs before a topic, those before them, and so on.
func closure(topic string, before func(topic string) []Feeder) []Feeder {
	found := before(topic)
	for i := 0; i < len(found); i++ {
		found = appendNew(found, before(found[i].Topic)...)
	}

	return found
}

func hasTopic(feeders []Feeder, topic string) bool {
	return slices.ContainsFunc(feeders, func(f Feeder) bool { return f.Topic == topic })
}

// ancestors returns a node, and all nodes whose records reach it.
func ancestors(node *Node) []*Node {
	found := []*Node{node}
	for i := 0; i < len(found); i++ {
		found = appendNew(found, found[i].Parents...)
	}

	return found
}

// sourcesOf returns the sources whose records reach a node.
func (s *Subtopology) sourcesOf(node *Node) (sources []*Source) {
	for _, n := range ancestors(node) {
		for _, source := range s.Sources {
			if n.Source == source || n.Source != nil && source.Pattern != nil && n.Source.Pattern == source.Pattern {
				sources = append(sources, source)
			}
		}
	}

	return sources
}

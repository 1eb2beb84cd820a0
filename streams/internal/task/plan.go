package task

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/streams/internal/eventtime"
)

// Plan returns what each input of the topology waits for. others are applications that may write its sources.
func (t *Topology) Plan(sizes Sizes, others []*Topology) *eventtime.Plan {
	var applications []*eventtime.Application
	for _, other := range others {
		applications = append(applications, other.Application())
	}
	return eventtime.NewPlan(t.Application(), applications, sizes)
}

// SerialPlan is Plan for a caller that passes each record through all subtopologies before the next.
func (t *Topology) SerialPlan() *eventtime.Plan { return eventtime.NewSerialPlan(t.Application()) }

// NewSent returns a Sent for each repartition topic.
func (t *Topology) NewSent(sizes Sizes, spanRecords int64) (all []*eventtime.Sent) {
	for _, name := range t.RepartitionTopics() {
		all = append(all, eventtime.NewSent(name, sizes[name], spanRecords))
	}
	return all
}

// GroupOf returns the committed offsets of an application for a snapshot.
func GroupOf(committed kadm.OffsetResponses) eventtime.Group {
	g := eventtime.Group{Offsets: map[eventtime.Partition]eventtime.Offset{}}
	committed.Each(func(o kadm.OffsetResponse) {
		g.Offsets[eventtime.Partition{Topic: o.Topic, Index: o.Partition}] = eventtime.Offset{Offset: o.At, Metadata: o.Metadata}
	})
	return g
}

// Application returns the topology as far as event time depends on it.
func (t *Topology) Application() *eventtime.Application {
	count := 0
	for _, sub := range t.Subtopologies {
		count += len(sub.Nodes)
	}

	a := &eventtime.Application{ID: t.ApplicationID, Operators: make([]eventtime.Operator, count)}
	for _, sub := range t.Subtopologies {
		for _, node := range sub.Nodes {
			a.Operators[node.index] = t.operator(sub, node)
		}
	}
	return a
}

func (t *Topology) operator(sub *Subtopology, node *Node) eventtime.Operator {
	op := eventtime.Operator{Stage: sub.ID, Holds: node.Holds, InStep: node.InStep, Lookup: node.Lookup}
	for _, parent := range node.Parents {
		op.Parents = append(op.Parents, parent.index)
	}
	if node.Sink != nil {
		op.Writes = t.TopicName(node.Sink)
	}

	for _, source := range sub.Sources {
		if node.Source == source || node.Source != nil && source.Pattern != nil && node.Source.Pattern == source.Pattern {
			op.Reads = append(op.Reads, t.TopicName(source.Topic))
			op.Watermarks = source.Watermarks != nil
		}
	}
	return op
}

func (s *Subtopology) usesWatermarks() bool {
	return slices.ContainsFunc(s.Sources, func(source *Source) bool { return source.Watermarks != nil })
}

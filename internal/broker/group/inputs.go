package group

import (
	"maps"
	"slices"
)

// streamsAssignor is the protocol of Kafka Streams in a classic group.
const streamsAssignor = "stream"

// Inputs are the topics that a group reads.
type Inputs struct {
	// Group is the group's id.
	Group string
	// Streams says that the group is known to be a stream application. A classic group shows that only while it has members.
	Streams bool
	// Topics are those that it has offsets in, or that its members or its topology subscribe to. They need not exist.
	Topics []string
}

// ListInputs returns the decision to list what the groups of the shard read, except for share groups. The reply is an
// []Inputs in no particular order.
func ListInputs() Decision {
	return read(func(r *run) {
		list := make([]Inputs, 0, len(r.m.groups))
		for id, g := range r.m.groups {
			topics := subscriptionOf(g)
			if offsets := r.m.offsets.groups[id]; offsets != nil {
				for topic := range offsets.committed {
					topics[topic] = struct{}{}
				}
				for at := range offsets.pending {
					topics[at.topic] = struct{}{}
				}
			}

			if len(topics) > 0 {
				list = append(list, Inputs{Group: id, Streams: isStreams(g), Topics: slices.Collect(maps.Keys(topics))})
			}
		}
		r.reply(list)
	})
}

// subscriptionOf returns the topics that a group of consumers subscribes to, in a new map. g may be nil.
func subscriptionOf(g anyGroup) map[string]struct{} {
	topics := map[string]struct{}{}
	switch g := g.(type) {
	case *classic:
		maps.Copy(topics, g.topics)
	case *consumerGroup:
		return g.topics()
	case *streamsGroup:
		return g.topics()
	}
	return topics
}

func isStreams(g anyGroup) bool {
	if c, ok := g.(*classic); ok {
		return c.protocol != nil && *c.protocol == streamsAssignor
	}
	return g.kind() == Streams
}

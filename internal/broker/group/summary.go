package group

import (
	"time"

	"github.com/klamm/klamm/internal/broker/group/streams"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Summary is what metrics, health checks and snapshots need of one group.
type Summary struct {
	// ID is the group's id.
	ID string
	// Type and State are the group's.
	Type  Type
	State State
	// Members is how many members it has.
	Members int
	// Offsets are its committed offsets. Those of a topic are next to each other, in no particular order.
	Offsets []CommittedOffset
	// Shared are the partitions that a share group has state for.
	Shared []ShareTopic
}

// CommittedOffset is a group's offset in one partition.
type CommittedOffset struct {
	// Topic and Partition name the partition.
	Topic     string
	Partition int32
	// Member tells the members of the group apart, and is the one that reads the partition, or NoMember.
	Member int32
	// TopicID is the topic's id, or zero if the commit did not have it.
	TopicID wire.UUID
	// Offset is the offset of the next record to read.
	Offset int64
	// Metadata is what the client has committed with it.
	Metadata string
	// RoseAt is when the offset last rose, in ms since 1970, and LongestStep the longest recent time between two such
	// commits. Both are 0 if it is not known to have risen.
	RoseAt      int64
	LongestStep time.Duration
}

// NoMember is the Member of a partition that is assigned to nobody.
const NoMember = -1

// Summarize returns the decision to summarize all groups of the shard. The reply is a
// []Summary in no particular order. It copies about 80 bytes for each offset.
func Summarize() Decision {
	return read(func(r *run) {
		list := make([]Summary, 0, len(r.m.groups))
		for id, g := range r.m.groups {
			s := Summary{ID: id, Type: g.kind(), State: g.status(), Members: g.size()}
			if offsets := r.m.offsets.groups[id]; offsets != nil {
				s.Offsets = offsets.summary(readersOf(g, r.env.Image))
			}
			if shared, ok := g.(*shareGroup); ok {
				s.Shared = shared.sharedTopics()
			}
			list = append(list, s)
		}
		r.reply(list)
	})
}

func (g *groupOffsets) summary(assigned readers) []CommittedOffset {
	n := 0
	for _, parts := range g.committed {
		n += len(parts)
	}

	list := make([]CommittedOffset, 0, n)
	for topic, parts := range g.committed {
		for index, o := range parts {
			c := CommittedOffset{
				Topic:     topic,
				Partition: index,
				Member:    assigned.of(partition{topic, index}),
				TopicID:   o.topicID,
				Offset:    o.offset,
				Metadata:  o.metadata,
			}
			c.RoseAt, c.LongestStep = o.lastRise()
			list = append(list, c)
		}
	}

	return list
}

// readers says which member of a group reads each partition. Members are numbered from 0.
type readers struct {
	members map[partition]int32
	// opaque says that the broker cannot read the assignments. All partitions then count as those of one member.
	opaque bool
}

func (r readers) of(at partition) int32 {
	if r.opaque {
		return 0
	}
	if member, ok := r.members[at]; ok {
		return member
	}

	return NoMember
}

func readersOf(g anyGroup, image *metadata.Image) readers {
	if g.size() == 0 {
		return readers{}
	}

	switch g := g.(type) {
	case *classic:
		return g.readers()
	case *consumerGroup:
		return g.readers(image)
	case *streamsGroup:
		return g.readers()
	}

	return readers{opaque: true}
}

func (g *classic) readers() readers {
	if g.protocolType != consumerProtocol {
		return readers{opaque: true}
	}

	members := map[partition]int32{}
	for i, mem := range g.members {
		if len(mem.assignment) == 0 {
			continue
		}

		assignment := wire.NewConsumerProtocolAssignment()
		if _, err := parseEmbedded(mem.assignment, assignment); err != nil {
			return readers{opaque: true}
		}
		for _, t := range assignment.AssignedPartitions {
			for _, index := range t.Partitions {
				members[partition{t.Topic, index}] = int32(i)
			}
		}
	}

	return readers{members: members}
}

func (g *consumerGroup) readers(image *metadata.Image) readers {
	members := map[partition]int32{}
	for i, id := range sortedKeys(g.members) {
		for _, t := range g.members[id].assigned {
			topic := image.TopicByID(t.topic)
			if topic == nil {
				continue
			}
			for _, index := range t.index {
				members[partition{topic.Name, index}] = int32(i)
			}
		}
	}

	return readers{members: members}
}

func (g *streamsGroup) readers() readers {
	topics := map[string][]string{} // by subtopology
	for topic, subtopology := range g.sources {
		topics[subtopology] = append(topics[subtopology], topic)
	}

	members := map[partition]int32{}
	for i, id := range sortedKeys(g.members) {
		for task := range g.members[id].assigned.Tasks[streams.Active] {
			for _, topic := range topics[task.Subtopology] {
				members[partition{topic, task.Partition}] = int32(i)
			}
		}
	}

	return readers{members: members}
}

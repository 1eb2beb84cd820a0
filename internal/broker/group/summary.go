package group

import (
	"cmp"
	"slices"
	"strings"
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
	// Uncommitted are the partitions that a member reads, and that have no offset, sorted by topic.
	Uncommitted []AssignedPartition
	// RebalancedAt is when its members or their partitions last changed, in ms since 1970. It is 0 if that is unknown.
	RebalancedAt int64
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
	// Since is when this offset was first committed, in ms since 1970.
	Since int64
	// Rose says that the offset before it is known to have been lower. LongestStep is then the longest recent time between
	// two offsets.
	Rose        bool
	LongestStep time.Duration
}

// AssignedPartition is a partition with the member that reads it, as in CommittedOffset.
type AssignedPartition struct {
	Topic     string
	Partition int32
	Member    int32
}

// NoMember is the Member of a partition that is assigned to nobody.
const NoMember = -1

// Summarize returns the decision to summarize all groups of the shard. The reply is a
// []Summary in no particular order. It copies about 90 bytes for each offset.
func Summarize() Decision {
	return read(func(r *run) {
		list := make([]Summary, 0, len(r.m.groups))
		for id, g := range r.m.groups {
			s := Summary{ID: id, Type: g.kind(), State: g.status(), Members: g.size(), RebalancedAt: rebalancedAt(g)}

			assigned := readersOf(g, r.env.Image)
			offsets := r.m.offsets.groups[id]
			if offsets != nil {
				s.Offsets = offsets.summary(assigned)
			}
			s.Uncommitted = assigned.without(offsets)

			if shared, ok := g.(*shareGroup); ok {
				s.Shared = shared.sharedTopics()
			}
			list = append(list, s)
		}
		r.reply(list)
	})
}

// rebalancedAt follows from the log, so it survives a failover, unless a group of a later protocol has no members.
func rebalancedAt(g anyGroup) int64 {
	switch g := g.(type) {
	case *classic:
		return max(g.since, 0)
	case *consumerGroup:
		return max(g.assignedAt, g.emptiedAt)
	case *streamsGroup:
		return max(g.assignedAt, g.emptiedAt)
	}

	return 0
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
				Since:     o.since(),
			}
			c.LongestStep, c.Rose = o.pace.longestStep()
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

// without returns the assigned partitions that have none of some offsets, sorted by topic. offsets may be nil.
func (r readers) without(offsets *groupOffsets) (list []AssignedPartition) {
	var committed map[string]map[int32]offset
	if offsets != nil {
		committed = offsets.committed
	}

	for at, member := range r.members {
		if _, ok := committed[at.topic][at.index]; !ok {
			list = append(list, AssignedPartition{Topic: at.topic, Partition: at.index, Member: member})
		}
	}

	slices.SortFunc(list, func(x, y AssignedPartition) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	return list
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

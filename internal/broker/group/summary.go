package group

import "github.com/klamm/klamm/internal/protocol/wire"

// Summary is what metrics show of one group.
type Summary struct {
	// ID is the group's id.
	ID string
	// State is the group's state.
	State State
	// Members is how many members it has.
	Members int
	// Offsets are its committed offsets, in no particular order.
	Offsets []CommittedOffset
}

// CommittedOffset is a group's offset in one partition.
type CommittedOffset struct {
	// Topic and Partition name the partition.
	Topic     string
	Partition int32
	// TopicID is the topic's id, or zero if the commit did not have it.
	TopicID wire.UUID
	// Offset is the offset of the next record to read.
	Offset int64
	// Metadata is what the client has committed with it.
	Metadata string
}

// Summarize returns the decision to summarize all groups of the shard. The reply is a
// []Summary in no particular order. It copies about 64 bytes for each offset.
func Summarize() Decision {
	return read(func(r *run) {
		list := make([]Summary, 0, len(r.m.groups))
		for id, g := range r.m.groups {
			s := Summary{ID: id, State: g.status(), Members: g.size()}
			if offsets := r.m.offsets.groups[id]; offsets != nil {
				s.Offsets = offsets.summary()
			}
			list = append(list, s)
		}
		r.reply(list)
	})
}

func (g *groupOffsets) summary() []CommittedOffset {
	n := 0
	for _, parts := range g.committed {
		n += len(parts)
	}
	list := make([]CommittedOffset, 0, n)
	for topic, parts := range g.committed {
		for index, o := range parts {
			list = append(list, CommittedOffset{
				Topic: topic, Partition: index, TopicID: o.topicID, Offset: o.offset, Metadata: o.metadata,
			})
		}
	}
	return list
}

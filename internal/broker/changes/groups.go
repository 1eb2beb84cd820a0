package changes

import (
	"cmp"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/wire"
)

type (
	committedOffset = wire.OffsetCommitRequestOffsetCommitRequestPartition
	deletedOffset   = wire.OffsetDeleteRequestOffsetDeleteRequestPartition
	sharedOffset    = wire.AlterShareGroupOffsetsRequestAlterShareGroupOffsetsRequestPartition
)

func (c Cluster) ofGroups(request wire.Message, emit func(Change)) (covered bool) {
	add := func(group, result, detail string) { emit(change("group", group, detail).in(result)) }

	switch q := request.(type) {
	case *wire.DeleteGroupsRequest:
		for _, name := range q.GroupsNames {
			add(name, name, "delete")
		}

	case *wire.LeaveGroupRequest:
		members := list(q.Members, func(m wire.LeaveGroupRequestMemberIdentity) string {
			return orElse(m.GroupInstanceId, m.MemberId)
		})
		emit(change("group", q.GroupId, "remove the members "+cmp.Or(members, q.MemberId)).whole())

	case *wire.OffsetCommitRequest:
		for _, t := range q.Topics {
			offsets := list(t.Partitions, func(p committedOffset) string { return position(p.PartitionIndex, p.CommittedOffset) })
			add(q.GroupId, cmp.Or(t.Name, t.TopicId.String()), "set offsets of "+c.topicName(t.Name, t.TopicId)+" to "+offsets)
		}

	case *wire.OffsetDeleteRequest:
		for _, t := range q.Topics {
			partitions := list(t.Partitions, func(p deletedOffset) string { return fmt.Sprint(p.PartitionIndex) })
			add(q.GroupId, t.Name, "delete offsets of "+t.Name+" in partitions "+partitions)
		}

	case *wire.AlterShareGroupOffsetsRequest:
		for _, t := range q.Topics {
			offsets := list(t.Partitions, func(p sharedOffset) string { return position(p.PartitionIndex, p.StartOffset) })
			add(q.GroupId, t.TopicName, "set offsets of "+t.TopicName+" to "+offsets)
		}

	case *wire.DeleteShareGroupOffsetsRequest:
		for _, t := range q.Topics {
			add(q.GroupId, t.TopicName, "delete offsets of "+t.TopicName)
		}

	default:
		return false
	}

	return true
}

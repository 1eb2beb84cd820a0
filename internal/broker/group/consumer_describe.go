package group

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// DescribeConsumer returns the decision to describe a consumer group. The reply is a
// *wire.ConsumerGroupDescribeResponseDescribedGroup without authorized operations.
func DescribeConsumer(groupID string) Decision {
	id := owned(groupID)
	return read(func(r *run) {
		d := wire.ConsumerGroupDescribeResponseDescribedGroup{GroupId: id, AuthorizedOperations: -1 << 31, Members: []wire.ConsumerGroupDescribeResponseMember{}}
		if g := find[*consumerGroup](r.m, id); g != nil {
			g.describeTo(r, &d)
		} else {
			message := "Group " + id + " not found."
			if other := r.m.groups[id]; other != nil {
				message = "Group " + id + " is a " + other.kind().String() + " group, not a consumer group."
			}
			d.ErrorCode, d.ErrorMessage = int16(code.GroupIdNotFound), &message
		}
		r.reply(&d)
	})
}

// The types of members in a description (KIP-1099).
const (
	classicMemberType = 0
	modernMemberType  = 1
)

func (g *consumerGroup) describeTo(r *run, d *wire.ConsumerGroupDescribeResponseDescribedGroup) {
	d.GroupState, d.GroupEpoch, d.AssignmentEpoch, d.AssignorName = g.status().String(), g.epoch, g.targetEpoch, g.assignor(r)
	assignment := func(p partitions) wire.ConsumerGroupDescribeResponseAssignment {
		a := wire.ConsumerGroupDescribeResponseAssignment{TopicPartitions: []wire.ConsumerGroupDescribeResponseTopicPartitions{}}
		for _, t := range p {
			if of := r.env.Image.TopicByID(t.topic); of != nil {
				a.TopicPartitions = append(a.TopicPartitions, wire.ConsumerGroupDescribeResponseTopicPartitions{TopicId: t.topic, TopicName: of.Name, Partitions: t.index})
			}
		}
		return a
	}
	for _, id := range sortedKeys(g.members) {
		mem := g.members[id]
		about := &mem.about
		m := wire.ConsumerGroupDescribeResponseMember{
			MemberId: id, InstanceId: about.InstanceId, RackId: about.RackId, MemberEpoch: mem.epoch, ClientId: about.ClientId, ClientHost: about.ClientHost,
			SubscribedTopicNames: about.SubscribedTopicNames, SubscribedTopicRegex: about.SubscribedTopicRegex, MemberType: modernMemberType,
			Assignment: assignment(mem.assigned.union(mem.revoking)), TargetAssignment: assignment(mem.target),
		}
		if about.ClassicMemberMetadata != nil {
			m.MemberType = classicMemberType
		}
		d.Members = append(d.Members, m)
	}
}

package group

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The types of the records of consumer groups.
const (
	keyConsumerGroup       = 3
	keyConsumerTopics      = 4 // written by Kafka before 4.1; ignored, as nothing depends on it
	keyConsumerMember      = 5
	keyConsumerTargetEpoch = 6
	keyConsumerTarget      = 7
	keyConsumerCurrent     = 8
	keyConsumerRegex       = 16
)

// consumerGroup is a group under the consumer protocol (KIP-848).
type consumerGroup struct {
	modern[wire.ConsumerGroupMemberMetadataValue, partitions]
	// owners are the members that may still use each partition. A partition is not assigned
	// to another member before its owner has given it up.
	owners map[topicPartition]*consumerMember
	// regexes are the subscribed regular expressions that have been resolved.
	regexes map[string]*wire.ConsumerGroupRegularExpressionValue
	// reassign is when the next target assignment is due.
	reassign deadline
}

type consumerMember = modernMember[wire.ConsumerGroupMemberMetadataValue, partitions]

type topicPartition struct {
	topic wire.UUID
	index int32
}

func newConsumerGroup(id string) *consumerGroup {
	g := &consumerGroup{owners: make(map[topicPartition]*consumerMember), regexes: make(map[string]*wire.ConsumerGroupRegularExpressionValue)}
	g.init(id, g)
	g.reassign.Of = g.assign
	return g
}

func (g *consumerGroup) kind() Type         { return Consumer }
func (g *consumerGroup) listedType() string { return consumerProtocol }

func (g *consumerGroup) records() recordTypes {
	return recordTypes{group: keyConsumerGroup, member: keyConsumerMember, targetEpoch: keyConsumerTargetEpoch, target: keyConsumerTarget, current: keyConsumerCurrent}
}

func (g *consumerGroup) groupValue(epoch int32, hash int64) wire.Message {
	return &wire.ConsumerGroupMetadataValue{Epoch: epoch, MetadataHash: hash}
}

func (g *consumerGroup) aboutValue(mem *consumerMember) wire.Message { return &mem.about }

func (g *consumerGroup) targetValue(mem *consumerMember) wire.Message {
	v := &wire.ConsumerGroupTargetAssignmentMemberValue{TopicPartitions: make([]wire.ConsumerGroupTargetAssignmentMemberValueTopicPartition, len(mem.target))}
	for i, t := range mem.target {
		v.TopicPartitions[i] = wire.ConsumerGroupTargetAssignmentMemberValueTopicPartition{TopicId: t.topic, Partitions: t.index}
	}
	return v
}

func (g *consumerGroup) currentValue(mem *consumerMember) wire.Message {
	list := func(p partitions) []wire.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions {
		ts := make([]wire.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions, len(p))
		for i, t := range p {
			ts[i] = wire.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions{TopicId: t.topic, Partitions: t.index, AssignmentEpochs: t.epochs}
		}
		return ts
	}
	return &wire.ConsumerGroupCurrentMemberAssignmentValue{
		MemberEpoch: mem.epoch, PreviousMemberEpoch: mem.previous, State: int8(mem.state),
		AssignedPartitions: list(mem.assigned), PartitionsPendingRevocation: list(mem.revoking),
	}
}

func (g *consumerGroup) client(about *wire.ConsumerGroupMemberMetadataValue) Client {
	return Client{ID: about.ClientId, Host: about.ClientHost}
}

func (g *consumerGroup) instance(about *wire.ConsumerGroupMemberMetadataValue) *string {
	return about.InstanceId
}

func (g *consumerGroup) stop(m *Machine) {
	g.modern.stop(m)
	m.deadlines.Stop(&g.reassign)
}

func (g *consumerGroup) snapshot(emit func(machine.Record)) {
	g.modern.snapshot(emit)
	for _, regex := range sortedKeys(g.regexes) {
		emit(machine.Record{Key: regexKey(g.id, regex), Value: modernValue(g.regexes[regex])})
	}
}

func regexKey(group, regex string) []byte {
	return appendKey(keyConsumerRegex, &wire.ConsumerGroupRegularExpressionKey{GroupId: group, RegularExpression: regex})
}

// applyConsumer takes over a record of a consumer group.
func (m *Machine) applyConsumer(kind int16, r machine.Record) error {
	id, member, err := parseModernKey(r.Key) // or a regular expression instead of the member
	if err != nil || kind == keyConsumerTopics {
		return err
	}
	if r.Value == nil && find[*consumerGroup](m, id) == nil {
		return nil
	}
	g, err := open(m, id, newConsumerGroup)
	if err != nil {
		return err
	}
	switch kind {
	case keyConsumerGroup:
		v := &wire.ConsumerGroupMetadataValue{}
		if err = parseModern(r.Value, v); err == nil {
			g.epoch, g.hash = v.Epoch, v.MetadataHash
		}
		if r.Value == nil {
			m.forget(g)
		}
	case keyConsumerMember:
		v := wire.NewConsumerGroupMemberMetadataValue()
		if r.Value == nil {
			g.erase(m, member, hasAbout)
		} else if err = parseModern(r.Value, v); err == nil {
			g.describe(member, *v)
		}
	case keyConsumerTargetEpoch:
		err = g.applyTargetEpoch(r.Value)
	case keyConsumerTarget:
		v := &wire.ConsumerGroupTargetAssignmentMemberValue{}
		if r.Value == nil {
			g.erase(m, member, hasTarget)
		} else if err = parseModern(r.Value, v); err == nil {
			target := make(partitions, len(v.TopicPartitions))
			for i, t := range v.TopicPartitions {
				target[i] = topicPartitions{topic: t.TopicId, index: t.Partitions}
			}
			g.change(member, hasTarget).target = target.sorted()
		}
	case keyConsumerCurrent:
		v := wire.NewConsumerGroupCurrentMemberAssignmentValue()
		if err = parseModern(r.Value, v); err == nil {
			g.applyCurrent(m, member, r.Value == nil, v)
		}
	case keyConsumerRegex:
		v := &wire.ConsumerGroupRegularExpressionValue{}
		if r.Value == nil {
			delete(g.regexes, member)
		} else if err = parseModern(r.Value, v); err == nil {
			g.regexes[owned(member)] = v
		}
		g.names = nil
	}
	return err
}

// applyCurrent takes over what a member has now, and who owns which partition.
func (g *consumerGroup) applyCurrent(m *Machine, id string, gone bool, v *wire.ConsumerGroupCurrentMemberAssignmentValue) {
	if old := g.members[id]; old != nil {
		for _, held := range []partitions{old.assigned, old.revoking} {
			for at := range held.all() {
				if g.owners[at] == old {
					delete(g.owners, at)
				}
			}
		}
	}
	if gone {
		g.erase(m, id, hasCurrent)
		return
	}
	mem := g.change(id, hasCurrent)
	mem.epoch, mem.previous, mem.state = v.MemberEpoch, v.PreviousMemberEpoch, memberState(v.State)
	mem.assigned, mem.revoking = withEpochs(v.AssignedPartitions, v.MemberEpoch), withEpochs(v.PartitionsPendingRevocation, v.MemberEpoch)
	for _, held := range []partitions{mem.assigned, mem.revoking} {
		for at := range held.all() {
			g.owners[at] = mem
		}
	}
}

// withEpochs returns the partitions of a record. Kafka before 4.3 did not write since when
// the member has had them; then it is the member's epoch.
func withEpochs(ts []wire.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions, epoch int32) partitions {
	p := make(partitions, len(ts))
	for i, t := range ts {
		if len(t.AssignmentEpochs) != len(t.Partitions) {
			t.AssignmentEpochs = slices.Repeat([]int32{max(epoch, 0)}, len(t.Partitions))
		}
		p[i] = topicPartitions{topic: t.TopicId, index: t.Partitions, epochs: t.AssignmentEpochs}
	}
	return p.sorted()
}

func (g *consumerGroup) topics() map[string]struct{} {
	topics := make(map[string]struct{})
	for _, mem := range g.members {
		for _, name := range mem.about.SubscribedTopicNames {
			topics[name] = struct{}{}
		}
	}
	for _, regex := range g.regexes {
		for _, name := range regex.Topics {
			topics[name] = struct{}{}
		}
	}
	return topics
}

// loaded implements anyGroup. Members that have to give up partitions have their whole
// time again.
func (g *consumerGroup) loaded(r *run) error {
	for _, id := range sortedKeys(g.members) {
		if mem := g.members[id]; mem.state == unrevoked {
			r.m.deadlines.Set(&mem.rebalance, r.env.Now.Add(milliseconds(mem.about.RebalanceTimeoutMs)))
		}
	}
	if len(g.members) > 0 {
		g.plan(r)
	}
	return g.modern.loaded(r)
}

func (g *consumerGroup) sessionTimeout(r *run, mem *consumerMember) time.Duration {
	if c := mem.about.ClassicMemberMetadata; c != nil {
		return milliseconds(c.SessionTimeoutMs)
	}
	return r.timeouts(g).session
}

func (g *consumerGroup) delete(r *run) {
	for _, regex := range sortedKeys(g.regexes) {
		r.write(regexKey(g.id, regex), nil)
	}
	r.write(groupKeyOf(keyConsumerTopics, g.id), nil)
	g.modern.delete(r)
}

func (g *consumerGroup) unused() (int64, bool) { return -1, true }

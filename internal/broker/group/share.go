package group

import (
	"bytes"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The types of the records of share groups.
const (
	keyShareMember      = 10
	keyShareGroup       = 11
	keyShareTargetEpoch = 12
	keyShareTarget      = 13
	keyShareCurrent     = 14
	keyShareState       = 15
)

// shareGroup is a group under the share protocol (KIP-932): several members may read the same partition. Which records
// each of them has got is kept by the share coordinator (package sharestate). A partition is assigned only after its
// state was initialized there.
type shareGroup struct {
	modern[wire.ShareGroupMemberMetadataValue, partitions]

	// These are durable.
	initializing, initialized sharedTopics // the state of these partitions is being initialized, or exists
	deleting                  []wire.ShareGroupStatePartitionMetadataValueTopicInfo

	checked *metadata.Image // in which every subscribed partition is initialized and assigned; nil if that is not known
	asking  bool            // a request to the share coordinators is under way
	later   []func(*run)    // what waits for its end, as each request depends on what the last one has changed
	retry   time.Time       // when to ask again after a failure
	waiting []waitingMember // for partitions to be initialized
	late    deadline        // when to answer them anyway
}

type shareMember = modernMember[wire.ShareGroupMemberMetadataValue, partitions]

func newShareGroup(id string) *shareGroup {
	g := &shareGroup{}
	g.late.Of = func(r *run) { g.answerWaiting(r) }
	g.init(id, g)
	return g
}

func (g *shareGroup) kind() Type         { return Share }
func (g *shareGroup) listedType() string { return "share" }

func (g *shareGroup) status() State {
	if len(g.members) == 0 {
		return Empty
	}
	return Stable
}

func (g *shareGroup) records() recordTypes {
	return recordTypes{group: keyShareGroup, member: keyShareMember, targetEpoch: keyShareTargetEpoch, target: keyShareTarget, current: keyShareCurrent}
}

func (g *shareGroup) groupValue(epoch int32, hash int64) wire.Message {
	return &wire.ShareGroupMetadataValue{Epoch: epoch, MetadataHash: hash}
}

func (g *shareGroup) aboutValue(mem *shareMember) wire.Message { return &mem.about }

func (g *shareGroup) targetValue(mem *shareMember) wire.Message {
	v := &wire.ShareGroupTargetAssignmentMemberValue{TopicPartitions: make([]wire.ShareGroupTargetAssignmentMemberValueTopicPartition, len(mem.target))}
	for i, t := range mem.target {
		v.TopicPartitions[i] = wire.ShareGroupTargetAssignmentMemberValueTopicPartition{TopicId: t.topic, Partitions: t.index}
	}
	return v
}

func (g *shareGroup) currentValue(mem *shareMember) wire.Message {
	v := &wire.ShareGroupCurrentMemberAssignmentValue{MemberEpoch: mem.epoch, PreviousMemberEpoch: mem.previous, State: int8(mem.state),
		AssignedPartitions: make([]wire.ShareGroupCurrentMemberAssignmentValueTopicPartitions, len(mem.assigned))}
	for i, t := range mem.assigned {
		v.AssignedPartitions[i] = wire.ShareGroupCurrentMemberAssignmentValueTopicPartitions{TopicId: t.topic, Partitions: t.index}
	}
	return v
}

func (g *shareGroup) instance(*wire.ShareGroupMemberMetadataValue) *string { return nil }

func (g *shareGroup) client(about *wire.ShareGroupMemberMetadataValue) Client {
	return Client{ID: about.ClientId, Host: about.ClientHost}
}

func (g *shareGroup) hasState() bool {
	return len(g.initializing)+len(g.initialized)+len(g.deleting) > 0
}

func (g *shareGroup) stateValue() *wire.ShareGroupStatePartitionMetadataValue {
	return &wire.ShareGroupStatePartitionMetadataValue{InitializingTopics: g.initializing, InitializedTopics: g.initialized, DeletingTopics: g.deleting}
}

// writeState writes for which partitions the share coordinator keeps state.
func (g *shareGroup) writeState(r *run, v *wire.ShareGroupStatePartitionMetadataValue) {
	r.write(groupKeyOf(keyShareState, g.id), v)
}

func (g *shareGroup) snapshot(emit func(machine.Record)) {
	g.modern.snapshot(emit)
	if g.hasState() {
		emit(machine.Record{Key: groupKeyOf(keyShareState, g.id), Value: modernValue(g.stateValue())})
	}
}

func (g *shareGroup) stop(m *Machine) {
	g.modern.stop(m)
	m.deadlines.Stop(&g.late)
}

// expired implements anyGroup. Share groups stay until somebody deletes them, as their state would otherwise be lost.
func (g *shareGroup) expired(*run) bool { return false }

// delete implements anyGroup.
func (g *shareGroup) delete(r *run) {
	r.write(groupKeyOf(keyShareState, g.id), nil)
	g.modern.delete(r)
}

// applyShare takes over a record of a share group.
func (m *Machine) applyShare(kind int16, r machine.Record) error {
	id, member, err := parseModernKey(r.Key)
	if err != nil || r.Value == nil && find[*shareGroup](m, id) == nil {
		return err
	}
	g, err := open(m, id, newShareGroup)
	if err != nil {
		return err
	}
	g.checked = nil
	switch kind {
	case keyShareGroup:
		v := &wire.ShareGroupMetadataValue{}
		if err = parseModern(r.Value, v); err == nil {
			g.epoch, g.hash = v.Epoch, v.MetadataHash
		}
		if r.Value == nil {
			m.forget(g)
		}
	case keyShareMember:
		v := &wire.ShareGroupMemberMetadataValue{}
		if r.Value == nil {
			g.erase(m, member, hasAbout)
		} else if err = parseModern(r.Value, v); err == nil {
			g.describe(member, *v)
		}
	case keyShareTargetEpoch:
		err = g.applyTargetEpoch(r.Value)
	case keyShareTarget:
		v := &wire.ShareGroupTargetAssignmentMemberValue{}
		if r.Value == nil {
			g.erase(m, member, hasTarget)
		} else if err = parseModern(r.Value, v); err == nil {
			target := make(partitions, len(v.TopicPartitions))
			for i, t := range v.TopicPartitions {
				target[i] = topicPartitions{topic: t.TopicId, index: t.Partitions}
			}
			g.change(member, hasTarget).target = target.sorted()
		}
	case keyShareCurrent:
		v := &wire.ShareGroupCurrentMemberAssignmentValue{}
		if r.Value == nil {
			g.erase(m, member, hasCurrent)
		} else if err = parseModern(r.Value, v); err == nil {
			assigned := make(partitions, len(v.AssignedPartitions))
			for i, t := range v.AssignedPartitions {
				assigned[i] = topicPartitions{topic: t.TopicId, index: t.Partitions}
			}
			mem := g.change(member, hasCurrent)
			mem.epoch, mem.previous, mem.state, mem.assigned = v.MemberEpoch, v.PreviousMemberEpoch, memberState(v.State), assigned.sorted()
		}
	case keyShareState:
		v := &wire.ShareGroupStatePartitionMetadataValue{}
		if err = parseModern(r.Value, v); err == nil {
			g.initializing, g.initialized, g.deleting = sharedTopics(v.InitializingTopics).sorted(), sharedTopics(v.InitializedTopics).sorted(), v.DeletingTopics
		}
	}
	return err
}

func (g *shareGroup) topics() map[string]struct{} {
	topics := make(map[string]struct{})
	for _, mem := range g.members {
		for _, name := range mem.about.SubscribedTopicNames {
			topics[name] = struct{}{}
		}
	}
	return topics
}

func (g *shareGroup) unused() (int64, bool) { return -1, true }

func (g *shareGroup) mayCommit(*run, *wire.OffsetCommitRequest, int16, bool) (stalePartitions, code.Error) {
	return nil, code.GroupIdNotFound // it has no committed offsets
}

func (g *shareGroup) mayFetch(*string, int32) code.Error { return code.GroupIdNotFound }

func (g *shareGroup) sessionTimeout(r *run, _ *shareMember) time.Duration {
	return r.timeouts(g).session
}

func (g *shareGroup) expire(r *run, mem *shareMember, _ string) { g.remove(r, mem.id) }

// remove takes a member out of the group.
func (g *shareGroup) remove(r *run, id string) {
	g.expel(r, id)
	g.bump(r)
	g.settle(r)
}

// sharedTopics are partitions of topics, ordered by topic id, as in the record of type keyShareState. They are never
// modified.
type sharedTopics []wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo

func (s sharedTopics) sorted() sharedTopics {
	for i := range s {
		slices.Sort(s[i].Partitions)
	}
	slices.SortStableFunc(s, func(a, b wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo) int {
		return bytes.Compare(a.TopicId[:], b.TopicId[:])
	})
	return s
}

// of returns the partitions of a topic, or nil.
func (s sharedTopics) of(topic wire.UUID) []int32 {
	for i := range s {
		if s[i].TopicId == topic {
			return s[i].Partitions
		}
	}
	return nil
}

// with returns s and more.
func (s sharedTopics) with(more sharedTopics) sharedTopics {
	all := slices.Clone(s)
	for _, t := range more {
		i := slices.IndexFunc(all, func(u wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo) bool {
			return u.TopicId == t.TopicId
		})
		if i < 0 {
			all = append(all, t)
			continue
		}
		both := slices.Concat(all[i].Partitions, t.Partitions)
		slices.Sort(both)
		all[i].Partitions = slices.Compact(both)
	}
	return all.sorted()
}

// without returns s without the partitions of less.
func (s sharedTopics) without(less sharedTopics) (left sharedTopics) {
	for _, t := range s {
		gone := slices.Sorted(slices.Values(less.of(t.TopicId)))
		t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(p int32) bool {
			_, isGone := slices.BinarySearch(gone, p)
			return isGone
		})
		if len(t.Partitions) > 0 {
			left = append(left, t)
		}
	}
	return left
}

// partitions returns s in the form of an assignment.
func (s sharedTopics) partitions() partitions {
	p := make(partitions, len(s))
	for i, t := range s {
		p[i] = topicPartitions{topic: t.TopicId, index: t.Partitions}
	}
	return p
}

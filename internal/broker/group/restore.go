package group

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A topic that comes back from a restore point into a running cluster has a new id. The restore reads its groups' offsets
// from the point, and gives them to the coordinators while the topic serves nobody.

// RestoredOffset is an offset that a group had at a restore point.
type RestoredOffset struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  []byte `json:"metadata,omitempty"`
}

// OffsetsIn returns the committed offsets in a topic, by group, of a machine that has only applied records. It includes
// those that the topic had before it was deleted and restored, and that have not moved to it yet.
func (m *Machine) OffsetsIn(t *metadata.Topic) map[string][]RestoredOffset {
	found := map[place]offset{}
	for _, id := range slices.Backward(t.Origin.IDs()) {
		for at, o := range m.kept[id] {
			found[place{at.group, partition{t.Name, at.index}}] = o
		}
	}
	for g := range m.offsets.byTopic[t.Name] {
		for index, o := range g.committed[t.Name] {
			if o.topicID.IsZero() || o.topicID == t.ID {
				found[place{g.id, partition{t.Name, index}}] = o
			}
		}
	}

	byGroup := map[string][]RestoredOffset{}
	for at, o := range found {
		restored := RestoredOffset{Partition: at.index, Offset: o.offset, Metadata: []byte(o.metadata)}
		byGroup[at.group] = append(byGroup[at.group], restored)
	}
	for _, list := range byGroup {
		slices.SortFunc(list, func(a, b RestoredOffset) int { return cmp.Compare(a.Partition, b.Partition) })
	}
	return byGroup
}

// RestoreOffsets returns the decision to give a group offsets in a topic that is being restored. It may be repeated, also
// after the restore has ended, because it never replaces an offset in that topic. The reply is empty, or an error:
//
//	code.UnknownTopicId   this broker has yet to learn of the topic, or it was deleted
//	code.GroupIdNotFound  the group's name now belongs to a share group
func RestoreOffsets(groupID string, topicID wire.UUID, offsets []RestoredOffset) Decision {
	return decide(func(r *run) { r.replyDone(r.restoreOffsets(groupID, topicID, offsets)) })
}

func (r *run) restoreOffsets(groupID string, topicID wire.UUID, offsets []RestoredOffset) error {
	topic := r.env.Image.TopicByID(topicID)
	switch {
	case topic == nil:
		return code.UnknownTopicId
	case !r.env.Image.Backup().Loading(topicID):
		return nil
	case find[*shareGroup](r.m, groupID) != nil:
		return code.Errorf(code.GroupIdNotFound, "group %s is a share group now", groupID)
	}

	for _, o := range offsets {
		at := place{groupID, partition{topic.Name, o.Partition}}
		old, exists := r.m.offsets.groups[groupID].get(at.partition)
		if exists && old.topicID == topicID {
			continue
		}

		// The restore may have replaced a topic with this name. Its offset normally moves aside when the shard hears of the
		// deletion, but this decision can overtake that news, and would then overwrite what the deleted topic comes back with.
		if exists && r.env.Image.DeletedTopic(old.topicID) != nil {
			r.keepOffset(DeletedTopic{topic.Name, old.topicID}, at, old)
		}

		next := offset{
			offset:      o.Offset,
			metadata:    string(o.Metadata),
			topicID:     topicID,
			leaderEpoch: -1,
			committed:   r.nowMs(),
			expires:     -1,
		}
		r.record(offsetKey(groupID, topic.Name, o.Partition), next.value())
	}
	return nil
}

// RestoreShared returns the decision to note that a share group has state in some partitions of a topic that is being
// restored. Otherwise the group would initialize that state when a member joins, and so erase it. It creates the group if
// necessary. The reply is that of RestoreOffsets, with code.GroupIdNotFound for a group of another type.
func RestoreShared(groupID string, topicID wire.UUID, partitions []int32) Decision {
	return decide(func(r *run) {
		// A member may have joined already, and the group may be initializing these partitions. Once it is this decision's
		// turn, that request has been answered, and the group sends no other for them.
		r.inTurn(groupID, func(r *run) { r.replyDone(r.restoreShared(groupID, topicID, partitions)) })
	})
}

func (r *run) restoreShared(groupID string, topicID wire.UUID, partitions []int32) error {
	topic := r.env.Image.TopicByID(topicID)
	switch {
	case topic == nil:
		return code.UnknownTopicId
	case !r.env.Image.Backup().Loading(topicID):
		return nil
	}

	isNew := r.m.groups[groupID] == nil
	g, err := r.shareGroupOf(groupID)
	if isNew {
		g, err = open(r.m, groupID, newShareGroup)
	}
	if err != nil {
		return err
	}
	if isNew {
		g.bump(r)
		g.settle(r)
	}

	restored := sharedTopics{{TopicId: topicID, TopicName: topic.Name, Partitions: slices.Sorted(slices.Values(partitions))}}
	if len(restored.without(g.initialized)) == 0 {
		return nil
	}

	v := g.stateValue()
	v.InitializingTopics = g.initializing.without(restored)
	v.InitializedTopics = g.initialized.with(restored)
	g.writeState(r, v)
	return nil
}

// replyDone replies with an error, or else with an empty value, because a nil reply would leave the caller waiting.
func (r *run) replyDone(err error) {
	if err != nil {
		r.reply(err)
		return
	}
	r.reply(struct{}{})
}

// awaitsOffsets reports whether an OffsetFetch has to wait, because a restore may yet give the group offsets in a topic. A
// consumer that started now would find none, wait for the topic to be served, and then begin at its start or its end.
//
// asked is nil for all offsets. That is also how tools ask, so it waits only if the group is known to read such a topic.
func (r *run) awaitsOffsets(groupID string, asked []wire.OffsetFetchResponseOffsetFetchResponseTopics) bool {
	image := r.env.Image
	if image == nil || image.Backup().Job == nil || !image.Backup().Job.Groups {
		return false
	}

	names := map[string]struct{}{}
	if asked == nil {
		names = subscriptionOf(r.m.groups[groupID])
	}
	for i := range asked {
		names[asked[i].Name] = struct{}{}
	}
	if topic, isScheduler := delay.TopicOf(groupID); isScheduler {
		names[topic] = struct{}{}
	}

	for name := range names {
		if t := image.Topic(name); t != nil && image.Backup().Loading(t.ID) {
			return true
		}
	}
	return false
}

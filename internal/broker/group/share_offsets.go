package group

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ShareTopic is a topic with the partitions that a share group has state for.
type ShareTopic struct {
	ID         wire.UUID
	Partitions []int32
}

// SharedTopics returns the decision to list the partitions that a share group has state for. The reply is a []ShareTopic.
// Groups that do not exist have none.
func SharedTopics(groupID string) Decision {
	id := owned(groupID)
	return read(func(r *run) {
		list := []ShareTopic{}
		if g := find[*shareGroup](r.m, id); g != nil {
			list = append(list, g.sharedTopics()...)
		}
		r.reply(list)
	})
}

func (g *shareGroup) sharedTopics() (list []ShareTopic) {
	for _, t := range g.initialized {
		list = append(list, ShareTopic{t.TopicId, t.Partitions})
	}
	return list
}

// AlterShareOffsets returns the decision on an AlterShareGroupOffsets for topics that exist. The group has to be empty, and is
// created if necessary. The reply is a *wire.AlterShareGroupOffsetsResponse.
func AlterShareOffsets(req *wire.AlterShareGroupOffsetsRequest) Decision {
	q := &wire.AlterShareGroupOffsetsRequest{GroupId: owned(req.GroupId), Topics: slices.Clone(req.Topics)}
	for i := range q.Topics {
		q.Topics[i].TopicName, q.Topics[i].Partitions = owned(q.Topics[i].TopicName), slices.Clone(q.Topics[i].Partitions)
	}
	return decide(func(r *run) {
		a := wire.NewAlterShareGroupOffsetsResponse()
		r.inTurn(q.GroupId, func(r *run) {
			if err := r.alterShareOffsets(q, a); err != nil {
				a.ErrorCode, a.ErrorMessage = int16(code.Of(err)), code.Message(err)
				r.reply(a)
			}
		})
	})
}

func (r *run) alterShareOffsets(q *wire.AlterShareGroupOffsetsRequest, a *wire.AlterShareGroupOffsetsResponse) error {
	if q.GroupId == "" {
		return code.InvalidGroupId
	}
	g, err := r.shareGroupOf(q.GroupId)
	if r.m.groups[q.GroupId] == nil {
		g, err = open(r.m, q.GroupId, newShareGroup)
	}
	if err != nil {
		return err
	}
	if len(g.members) > 0 {
		return code.NonEmptyGroup
	}
	// A new epoch fences the leaders of the partitions, which may still know the old offsets.
	g.bump(r)
	g.settle(r)
	var asked sharedTopics
	ask := &wire.InitializeShareGroupStateRequest{GroupId: g.id}
	for _, t := range q.Topics {
		topic := r.env.Image.Topic(t.TopicName)
		result := wire.AlterShareGroupOffsetsResponseAlterShareGroupOffsetsResponseTopic{TopicName: t.TopicName}
		info := wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo{TopicName: t.TopicName}
		data := wire.InitializeShareGroupStateRequestInitializeStateData{}
		if topic != nil {
			result.TopicId, info.TopicId, data.TopicId = topic.ID, topic.ID, topic.ID
		}
		for _, p := range t.Partitions {
			done := wire.AlterShareGroupOffsetsResponseAlterShareGroupOffsetsResponsePartition{PartitionIndex: p.PartitionIndex}
			if topic == nil || p.PartitionIndex < 0 || int(p.PartitionIndex) >= len(topic.Partitions) {
				done.ErrorCode = int16(code.UnknownTopicOrPartition)
			} else {
				info.Partitions = append(info.Partitions, p.PartitionIndex)
				data.Partitions = append(data.Partitions, wire.InitializeShareGroupStateRequestPartitionData{Partition: p.PartitionIndex, StateEpoch: g.epoch, StartOffset: p.StartOffset})
			}
			result.Partitions = append(result.Partitions, done)
		}
		a.Responses = append(a.Responses, result)
		if len(info.Partitions) > 0 {
			asked, ask.Topics = append(asked, info), append(ask.Topics, data)
		}
	}
	if len(asked) == 0 {
		r.reply(a)
		return nil
	}
	v := g.stateValue()
	asked = asked.sorted()
	v.InitializingTopics = g.initializing.with(asked)
	v.DeletingTopics = slices.DeleteFunc(slices.Clone(g.deleting), func(t wire.ShareGroupStatePartitionMetadataValueTopicInfo) bool { return asked.of(t.TopicId) != nil })
	g.writeState(r, v)
	ticket := r.env.Ticket
	r.askShares(g, ask, func(r *run, response wire.Message) {
		done, _ := response.(*wire.InitializeShareGroupStateResponse)
		failed := g.takeInitialized(r, asked, done)
		for i := range a.Responses {
			t := &a.Responses[i]
			for j := range t.Partitions {
				if c, bad := failed[topicPartition{t.TopicId, t.Partitions[j].PartitionIndex}]; bad {
					t.Partitions[j].ErrorCode = int16(c)
				}
			}
		}
		r.out.Reply(ticket, a)
	})
	return nil
}

// DeleteShareOffsets returns the decision on a DeleteShareGroupOffsets. The group has to be empty. The reply is a
// *wire.DeleteShareGroupOffsetsResponse.
func DeleteShareOffsets(req *wire.DeleteShareGroupOffsetsRequest) Decision {
	id := owned(req.GroupId)
	names := make([]string, len(req.Topics))
	for i := range req.Topics {
		names[i] = owned(req.Topics[i].TopicName)
	}
	return decide(func(r *run) {
		a := wire.NewDeleteShareGroupOffsetsResponse()
		r.inTurn(id, func(r *run) {
			if err := r.deleteShareOffsets(id, names, a); err != nil {
				a.ErrorCode, a.ErrorMessage = int16(code.Of(err)), code.Message(err)
				r.reply(a)
			}
		})
	})
}

func (r *run) deleteShareOffsets(id string, names []string, a *wire.DeleteShareGroupOffsetsResponse) error {
	if id == "" {
		return code.InvalidGroupId
	}
	g, err := r.shareGroupOf(id)
	if err != nil {
		return err
	}
	if len(g.members) > 0 {
		return code.NonEmptyGroup
	}
	var gone sharedTopics
	for _, name := range names {
		topic := r.env.Image.Topic(name)
		result := wire.DeleteShareGroupOffsetsResponseDeleteShareGroupOffsetsResponseTopic{TopicName: name, ErrorCode: int16(code.UnknownTopicOrPartition)}
		if topic != nil {
			info := wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo{TopicId: topic.ID, TopicName: topic.Name, Partitions: g.initialized.of(topic.ID)}
			if info.Partitions == nil && g.isDeleting(topic.ID) { // the last attempt failed
				for index := range topic.Partitions {
					info.Partitions = append(info.Partitions, int32(index))
				}
			}
			if info.Partitions != nil {
				result.TopicId, result.ErrorCode, gone = topic.ID, 0, append(gone, info)
			} else {
				result.ErrorMessage = code.Message(code.Errorf(code.UnknownTopicOrPartition, "There is no offset information to delete."))
			}
		}
		a.Responses = append(a.Responses, result)
	}
	if len(gone) == 0 {
		r.reply(a)
		return nil
	}
	ticket := r.env.Ticket
	g.forgetState(r, gone.sorted(), func(r *run, failed map[wire.UUID]code.Error) {
		for i := range a.Responses {
			if c, bad := failed[a.Responses[i].TopicId]; bad {
				a.Responses[i].ErrorCode = int16(c)
			}
		}
		r.out.Reply(ticket, a)
	})
	return nil
}

func (g *shareGroup) isDeleting(topic wire.UUID) bool {
	return slices.ContainsFunc(g.deleting, func(t wire.ShareGroupStatePartitionMetadataValueTopicInfo) bool { return t.TopicId == topic })
}

// forgetState has the state of partitions deleted. then gets the topics for which that failed.
func (g *shareGroup) forgetState(r *run, gone sharedTopics, then func(r *run, failed map[wire.UUID]code.Error)) {
	v := g.stateValue()
	v.InitializingTopics, v.InitializedTopics, v.DeletingTopics = g.initializing.without(gone), g.initialized.without(gone), slices.Clone(g.deleting)
	q := &wire.DeleteShareGroupStateRequest{GroupId: g.id}
	for _, t := range gone {
		if !g.isDeleting(t.TopicId) {
			v.DeletingTopics = append(v.DeletingTopics, wire.ShareGroupStatePartitionMetadataValueTopicInfo{TopicId: t.TopicId, TopicName: t.TopicName})
		}
		data := wire.DeleteShareGroupStateRequestDeleteStateData{TopicId: t.TopicId}
		for _, index := range t.Partitions {
			data.Partitions = append(data.Partitions, wire.DeleteShareGroupStateRequestPartitionData{Partition: index})
		}
		q.Topics = append(q.Topics, data)
		if topic := r.env.Image.TopicByID(t.TopicId); topic != nil { // otherwise, the group would continue at its old position in a restored topic
			for _, data.TopicId = range topic.Origin.IDs() {
				q.Topics = append(q.Topics, data)
			}
		}
	}
	g.writeState(r, v)
	r.askShares(g, q, func(r *run, response wire.Message) {
		failed := make(map[wire.UUID]code.Error)
		for _, t := range gone {
			failed[t.TopicId] = code.CoordinatorNotAvailable
		}
		if a, ok := response.(*wire.DeleteShareGroupStateResponse); ok {
			for _, t := range a.Results {
				delete(failed, t.TopicId)
				for _, p := range t.Partitions {
					if c := code.Error(p.ErrorCode); c != code.None && c != code.UnknownTopicOrPartition { // its state goes with the topic
						failed[t.TopicId] = c
					}
				}
			}
		}
		v := g.stateValue()
		v.DeletingTopics = slices.DeleteFunc(slices.Clone(g.deleting), func(t wire.ShareGroupStatePartitionMetadataValueTopicInfo) bool {
			_, bad := failed[t.TopicId]
			return gone.of(t.TopicId) != nil && !bad
		})
		g.writeState(r, v)
		then(r, failed)
	})
}

// deleteShare deletes an empty share group after its state, and replies.
func (r *run) deleteShare(g *shareGroup) {
	result := &wire.DeleteGroupsResponseDeletableGroupResult{GroupId: g.id}
	all := g.initialized.with(g.initializing)
	for _, t := range g.deleting {
		if topic := r.env.Image.TopicByID(t.TopicId); topic != nil && all.of(t.TopicId) == nil { // the last attempt failed
			info := wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo{TopicId: t.TopicId, TopicName: t.TopicName}
			for index := range topic.Partitions {
				info.Partitions = append(info.Partitions, int32(index))
			}
			all = append(all, info)
		}
	}
	if len(all) == 0 {
		g.delete(r)
		r.reply(result)
		return
	}
	ticket := r.env.Ticket
	g.forgetState(r, all.sorted(), func(r *run, failed map[wire.UUID]code.Error) {
		for _, c := range failed {
			result.ErrorCode = int16(c)
		}
		switch {
		case result.ErrorCode != 0:
		case len(g.members) > 0: // somebody has joined
			result.ErrorCode = int16(code.NonEmptyGroup)
		default:
			g.delete(r)
		}
		r.out.Reply(ticket, result)
	})
}

// topicsDeleted forgets the state of deleted topics, which the share coordinators forget by themselves.
func (g *shareGroup) topicsDeleted(r *run, topics []DeletedTopic) {
	gone := func(id wire.UUID) bool {
		return slices.ContainsFunc(topics, func(t DeletedTopic) bool { return t.ID == id })
	}
	left := func(s sharedTopics) sharedTopics {
		return slices.DeleteFunc(slices.Clone(s), func(t wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo) bool { return gone(t.TopicId) })
	}
	v := &wire.ShareGroupStatePartitionMetadataValue{InitializingTopics: left(g.initializing), InitializedTopics: left(g.initialized),
		DeletingTopics: slices.DeleteFunc(slices.Clone(g.deleting), func(t wire.ShareGroupStatePartitionMetadataValueTopicInfo) bool { return gone(t.TopicId) })}
	if len(v.InitializingTopics) < len(g.initializing) || len(v.InitializedTopics) < len(g.initialized) || len(v.DeletingTopics) < len(g.deleting) {
		g.writeState(r, v)
	}
}

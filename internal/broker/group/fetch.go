package group

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// FetchOffsets returns the decision on one group of an OffsetFetch. The reply is a
// *wire.OffsetFetchResponseOffsetFetchResponseGroup. Null topics ask for all offsets.
// GroupOf and ResponseOf translate the versions before 8.
//
// A partition without an offset gets -1, and so does one whose offset was committed
// for another topic of the same name. If stable is set, offsets that an open
// transaction may change are UNSTABLE_OFFSET_COMMIT (KIP-447).
func FetchOffsets(req *wire.OffsetFetchRequestOffsetFetchRequestGroup, stable bool) Decision {
	group := owned(req.GroupId)
	var topics []wire.OffsetFetchResponseOffsetFetchResponseTopics
	if req.Topics != nil {
		topics = make([]wire.OffsetFetchResponseOffsetFetchResponseTopics, len(req.Topics))
		for i := range req.Topics {
			from, to := &req.Topics[i], &topics[i]
			to.Name, to.TopicId = owned(from.Name), from.TopicId
			to.Partitions = make([]wire.OffsetFetchResponseOffsetFetchResponsePartitions, len(from.PartitionIndexes))
			for j, p := range from.PartitionIndexes {
				to.Partitions[j].PartitionIndex = p
			}
		}
	}
	member, epoch := ownedPtr(req.MemberId), req.MemberEpoch
	return read(func(r *run) {
		if g := r.m.groups[group]; g != nil {
			if c := g.mayFetch(member, epoch); c != code.None {
				r.reply(&wire.OffsetFetchResponseOffsetFetchResponseGroup{GroupId: group, ErrorCode: int16(c)})
				return
			}
		}
		if r.awaitsOffsets(group, topics) {
			const retry = int16(code.CoordinatorLoadInProgress)
			r.reply(&wire.OffsetFetchResponseOffsetFetchResponseGroup{GroupId: group, ErrorCode: retry})
			return
		}
		resp := &wire.OffsetFetchResponseOffsetFetchResponseGroup{GroupId: group, Topics: topics}
		g := r.m.offsets.groups[group]
		if topics == nil {
			resp.Topics = g.topics()
		}
		for i := range resp.Topics {
			t := &resp.Topics[i]
			for j := range t.Partitions {
				p := &t.Partitions[j]
				at := partition{t.Name, p.PartitionIndex}
				o, ok := g.get(at)
				if !ok && len(r.m.kept) > 0 {
					o, ok = r.m.kept.of(r.env.Image.Topic(t.Name), group, at.index)
					o.topicID = t.TopicId
				}
				if ok && !o.topicID.IsZero() && !t.TopicId.IsZero() && o.topicID != t.TopicId {
					ok = false
				}
				if !ok {
					o, ok = r.unannouncedOffset(group, at)
				}
				if stable && g.unstable(at) {
					ok, p.ErrorCode = false, int16(code.UnstableOffsetCommit)
				}
				if !ok {
					o = offset{offset: -1, leaderEpoch: -1}
				}
				p.CommittedOffset, p.CommittedLeaderEpoch, p.Metadata = o.offset, o.leaderEpoch, &o.metadata
			}
		}
		r.reply(resp)
	})
}

// topics lists all partitions with a committed offset.
func (g *groupOffsets) topics() []wire.OffsetFetchResponseOffsetFetchResponseTopics {
	topics := []wire.OffsetFetchResponseOffsetFetchResponseTopics{}
	for _, at := range g.partitions() {
		o, ok := g.get(at)
		if !ok {
			continue
		}
		if n := len(topics); n == 0 || topics[n-1].Name != at.topic {
			topics = append(topics, wire.OffsetFetchResponseOffsetFetchResponseTopics{Name: at.topic})
		}
		t := &topics[len(topics)-1]
		t.TopicId = o.topicID
		t.Partitions = append(t.Partitions, wire.OffsetFetchResponseOffsetFetchResponsePartitions{PartitionIndex: at.index})
	}
	return topics
}

// GroupOf returns the one group that an OffsetFetch before version 8 asks for. It
// shares the strings of req.
func GroupOf(req *wire.OffsetFetchRequest) *wire.OffsetFetchRequestOffsetFetchRequestGroup {
	g := &wire.OffsetFetchRequestOffsetFetchRequestGroup{GroupId: req.GroupId, MemberEpoch: -1}
	if req.Topics == nil {
		return g
	}
	g.Topics = make([]wire.OffsetFetchRequestOffsetFetchRequestTopics, len(req.Topics))
	for i := range req.Topics {
		g.Topics[i] = wire.OffsetFetchRequestOffsetFetchRequestTopics{Name: req.Topics[i].Name, PartitionIndexes: req.Topics[i].PartitionIndexes}
	}
	return g
}

// ResponseOf returns the response to an OffsetFetch before version 8, from the reply
// for its group.
func ResponseOf(g *wire.OffsetFetchResponseOffsetFetchResponseGroup) *wire.OffsetFetchResponse {
	resp := &wire.OffsetFetchResponse{ErrorCode: g.ErrorCode, Topics: make([]wire.OffsetFetchResponseOffsetFetchResponseTopic, len(g.Topics))}
	for i := range g.Topics {
		from, to := &g.Topics[i], &resp.Topics[i]
		to.Name = from.Name
		to.Partitions = make([]wire.OffsetFetchResponseOffsetFetchResponsePartition, len(from.Partitions))
		for j, p := range from.Partitions {
			to.Partitions[j] = wire.OffsetFetchResponseOffsetFetchResponsePartition{
				PartitionIndex: p.PartitionIndex, CommittedOffset: p.CommittedOffset,
				CommittedLeaderEpoch: p.CommittedLeaderEpoch, Metadata: p.Metadata, ErrorCode: p.ErrorCode,
			}
		}
	}
	return resp
}

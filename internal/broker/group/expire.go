package group

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/jobs"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// DeleteOffsets returns the decision on an OffsetDelete (KIP-496). The reply is a
// *wire.OffsetDeleteResponse. Offsets of topics that the group's consumers subscribe to
// are kept, and so are all offsets while the group has members of another protocol
// type.
func DeleteOffsets(req *wire.OffsetDeleteRequest) Decision {
	group := owned(req.GroupId)
	resp := &wire.OffsetDeleteResponse{Topics: make([]wire.OffsetDeleteResponseOffsetDeleteResponseTopic, len(req.Topics))}
	for i := range req.Topics {
		from, to := &req.Topics[i], &resp.Topics[i]
		to.Name = owned(from.Name)
		to.Partitions = make([]wire.OffsetDeleteResponseOffsetDeleteResponsePartition, len(from.Partitions))
		for j := range from.Partitions {
			to.Partitions[j].PartitionIndex = from.Partitions[j].PartitionIndex
		}
	}
	return decide(func(r *run) {
		if c := r.deleteOffsets(group, resp); c != code.None {
			resp.ErrorCode, resp.Topics = int16(c), []wire.OffsetDeleteResponseOffsetDeleteResponseTopic{}
		}
		r.reply(resp)
	})
}

func (r *run) deleteOffsets(group string, resp *wire.OffsetDeleteResponse) code.Error {
	if group == "" {
		return code.InvalidGroupId
	}
	g := r.m.groups[group]
	switch {
	case g == nil, g.kind() == Share: // it has no committed offsets
		return code.GroupIdNotFound
	case g.kind() == Classic && g.status() != Empty && g.listedType() != consumerProtocol:
		return code.NonEmptyGroup
	}
	offsets := r.m.offsets.groups[group]
	for i := range resp.Topics {
		t := &resp.Topics[i]
		subscribed := g.subscribes(t.Name)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			at := partition{t.Name, p.PartitionIndex}
			if subscribed {
				p.ErrorCode = int16(code.GroupSubscribedToTopic)
			} else if _, ok := offsets.get(at); ok || offsets.unstable(at) {
				r.dropOffset(place{group, at})
				r.m.stats.OffsetDeletes++
			}
		}
	}
	return code.None
}

// dropOffset records that a partition has no offset any more.
func (r *run) dropOffset(at place) {
	r.record(offsetKey(at.group, at.topic, at.index), nil)
}

// DeletedTopic is a topic that was deleted.
type DeletedTopic struct {
	Name string
	ID   wire.UUID
}

// TopicsDeleted returns the decision to drop the offsets of deleted topics, and what share groups know of them. Offsets
// that were committed for a newer topic of the same name stay. If a topic can be restored, its offsets are put by. There is no reply.
func TopicsDeleted(topics []DeletedTopic) Decision {
	byName := make(map[string][]DeletedTopic, len(topics))
	for _, t := range topics {
		byName[t.Name] = append(byName[t.Name], t)
	}

	return decide(func(r *run) {
		for _, id := range sortedKeys(r.m.shares) {
			r.m.shares[id].topicsDeleted(r, topics)
		}
		for _, at := range r.m.offsets.inTopics(byName) {
			r.dropDeleted(at, byName[at.topic])
		}
		r.settleKept()
	})
}

// dropDeleted drops the offset at a place if it belongs to one of the deleted topics, which all have the place's name.
func (r *run) dropDeleted(at place, topics []DeletedTopic) {
	g := r.m.offsets.groups[at.group]
	o, committed := g.get(at.partition)
	if !committed {
		o = g.pending[at.partition][0].offset
	}

	for _, t := range topics {
		if !o.topicID.IsZero() && o.topicID != t.ID {
			continue
		}

		if committed && (r.env.Image.DeletedTopic(t.ID) != nil || r.restored()[t.ID] != nil) {
			r.keepOffset(t, at, o)
		}
		r.dropOffset(at)
		r.m.stats.OffsetDeletes++
	}
}

// cleanup removes expired offsets, and empty groups that have none left (KIP-211).
func (r *run) cleanup() {
	for _, id := range sortedKeys(r.m.groups) {
		g := r.m.groups[id]
		if r.expireOffsets(g) && g.expired(r) {
			g.delete(r)
		}
	}
	r.settleKept()
	r.m.forgetHistories()
	for producer, last := range r.m.ended {
		if r.env.Now.Sub(last.at) >= r.m.o.CheckInterval { // no request takes that long
			delete(r.m.ended, producer)
		}
	}
	if len(r.m.groups)+len(r.m.kept) > 0 {
		r.m.deadlines.Set(&r.m.cleanup, r.env.Now.Add(r.m.o.CheckInterval))
	}
}

// expireOffsets drops the offsets that nobody has used for offsets.retention.minutes,
// unless they belong to a job, and reports whether none are left.
func (r *run) expireOffsets(g anyGroup) bool {
	id := g.common().id
	offsets := r.m.offsets.groups[id]
	if offsets == nil {
		return true
	}
	unusedSince, ok := g.unused()
	if !ok || jobs.IsGroup(id) {
		return false
	}
	now, all := r.nowMs(), true
	for _, at := range offsets.partitions() {
		o, _ := offsets.get(at)
		from := o.committed
		if unusedSince != -1 {
			from = unusedSince
		}
		if t := r.env.Image.Topic(at.topic); t != nil {
			from = t.Origin.Aged(from) // nobody could use the offset while its topic was deleted or in the store
		}
		if g.subscribes(at.topic) || offsets.unstable(at) ||
			o.expires >= 0 && now < o.expires || o.expires < 0 && now-from < r.m.o.Retention.Milliseconds() ||
			jobs.HasCommitted(o.metadata) {
			all = false
			continue
		}
		r.dropOffset(place{id, at})
		r.m.stats.OffsetsExpired++
	}
	return all
}

package group

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/jobs"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A consumer without an offset usually starts at the end of a partition. In a partition that was added while its group read the
// topic, it would skip what was written before it noticed. So such a group gets the offset 0 there. Share groups do the same
// when they initialize a partition.

// GrownTopic is a topic with new partitions.
type GrownTopic struct {
	ID wire.UUID
	// First is the first new partition.
	First int32
}

// TopicsGrown returns the decision that gives groups their offsets in new partitions. There is no reply.
func TopicsGrown(topics []GrownTopic) Decision {
	return decide(func(r *run) {
		for _, grown := range topics {
			if t := r.env.Image.TopicByID(grown.ID); t != nil {
				r.announce(t, grown.First)
			}
		}
	})
}

// announce commits the offset 0 from a partition on, for each group that reads the topic and has no offset there.
func (r *run) announce(t *metadata.Topic, first int32) {
	for _, id := range r.groupsReading(t) {
		start, ok := r.firstOffset(id, t)
		if !ok {
			continue
		}

		for index := first; int(index) < len(t.Partitions); index++ {
			at := partition{t.Name, index}
			offsets := r.m.offsets.groups[id]

			// A record here would replace the offset of an open transaction. If that aborts, the group has none, but
			// then its consumer has begun at 0, and returns there.
			if _, has := offsets.get(at); !has && !offsets.unstable(at) {
				r.record(offsetKey(id, t.Name, index), start.value())
			}
		}
	}
}

// groupsReading returns the groups that have offsets or share state in a topic, or members that subscribe to it, sorted.
func (r *run) groupsReading(t *metadata.Topic) (ids []string) {
	for id, g := range r.m.groups {
		if r.reads(g, t) {
			ids = append(ids, id)
		}
	}

	slices.Sort(ids)
	return ids
}

func (r *run) reads(g anyGroup, t *metadata.Topic) bool {
	if shared, ok := g.(*shareGroup); ok {
		return shared.initialized.of(t.ID) != nil || shared.subscribes(t.Name)
	}

	return len(r.offsetsIn(g.common().id, t)) > 0 || g.size() > 0 && isSubscribed(g, t.Name)
}

// isSubscribed is false if the subscription is unknown.
func isSubscribed(g anyGroup, topic string) bool {
	if c, ok := g.(*classic); ok {
		_, subscribed := c.topics[topic]
		return subscribed
	}

	return g.kind() != Unknown && g.subscribes(topic)
}

// offsetsIn returns a group's committed offsets in a topic, by partition.
func (r *run) offsetsIn(group string, t *metadata.Topic) map[int32]offset {
	if offsets := r.m.offsets.groups[group]; offsets != nil {
		return offsets.committed[t.Name]
	}
	return nil
}

// firstOffset returns the offset that a group gets in a new partition, or false if it gets none.
func (r *run) firstOffset(id string, t *metadata.Topic) (offset, bool) {
	g := r.m.groups[id]
	if g == nil || g.kind() == Share || delay.IsGroup(id) || !r.reads(g, t) {
		return offset{}, false
	}

	// A mirror sets the offsets of the groups that run in its source.
	if g.size() == 0 && mirroring.Name(r.env.Image.Config(metadata.TopicResource, t.Name)) != "" {
		return offset{}, false
	}

	start := offset{leaderEpoch: -1, topicID: t.ID, expires: -1}
	for _, o := range r.offsetsIn(id, t) {
		switch _, isMarked := jobs.NoteOf(o.metadata); {
		case !o.topicID.IsZero() && o.topicID != t.ID: // they belong to an earlier topic of this name
			return offset{}, false
		case isMarked:
			start.metadata = jobs.Mark
		case jobs.HasCommitted(o.metadata): // a stream task begins at the start by itself, and would take this for a reset
			return offset{}, false
		}

		start.committed = max(start.committed, o.committed) // so that it expires with the others
	}

	if start.committed == 0 {
		start.committed = r.nowMs()
	}
	return start, true
}

// unannouncedOffset returns the offset of a group in a new partition in which announce has yet to commit it.
//
// This shard may have missed the growth in a failover. Or its broker may not know of it yet, while a member of a classic group
// has learned of it from another broker, and has assigned the partition.
func (r *run) unannouncedOffset(id string, at partition) (offset, bool) {
	if r.env.Image == nil {
		return offset{}, false
	}
	t := r.env.Image.Topic(at.topic)
	if t == nil {
		return offset{}, false
	}

	isNew := t.Growth.IsUnannounced(at.index)
	if int(at.index) >= len(t.Partitions) {
		g := find[*classic](r.m, id)
		isNew = g != nil && g.isAssigned(at)
	}
	if !isNew {
		return offset{}, false
	}

	return r.firstOffset(id, t)
}

func (g *classic) isAssigned(at partition) bool {
	_, assigned := g.readers().members[at]
	return assigned
}

// Reader is a group that reads a topic.
type Reader struct {
	Group string `json:"group"`
	Share bool   `json:"share,omitempty"`
	// Members is 0 if none of them reads the topic.
	Members int `json:"members,omitempty"`
	// Job says that the group belongs to a view, a query, a sink or a stream application.
	Job bool `json:"job,omitempty"`
	// EmptyMs is for how long the group has had no members. It is -1 if it has some, or that is unknown.
	EmptyMs int64 `json:"empty_ms"`
	// StillMs is for how long the group has neither rebalanced nor moved an offset in the topic. It is -1 if that is unknown.
	StillMs int64 `json:"still_ms"`
	// Offsets are its committed offsets, by partition. A share group has none.
	Offsets map[int32]int64 `json:"offsets,omitempty"`
}

// ListReaders returns the decision that lists the groups of the shard that read a topic. The reply is a []Reader.
//
// If unannounced is not 0, it first gives them their offsets from that partition on. They are stored once the reply comes.
func ListReaders(topic wire.UUID, unannounced int32) Decision {
	d := decide(func(r *run) {
		list := []Reader{}
		if t := r.env.Image.TopicByID(topic); t != nil {
			if unannounced > 0 {
				r.announce(t, unannounced)
			}
			for _, id := range r.groupsReading(t) {
				list = append(list, r.reader(r.m.groups[id], t))
			}
		}
		r.reply(list)
	})

	d.ReadOnly = unannounced == 0
	return d
}

func (r *run) reader(g anyGroup, t *metadata.Topic) Reader {
	id := g.common().id
	reader := Reader{
		Group:   strings.Clone(id),
		Share:   g.kind() == Share,
		Job:     jobs.IsGroup(id),
		EmptyMs: -1,
		StillMs: -1,
		Offsets: map[int32]int64{},
	}

	changedAt := rebalancedAt(g)
	if shared, ok := g.(*shareGroup); ok {
		changedAt = shared.emptiedAt
	}

	switch {
	case g.size() > 0 && g.subscribes(t.Name):
		reader.Members = g.size()
	case g.size() == 0 && changedAt > 0:
		reader.EmptyMs = max(r.nowMs()-changedAt, 0)
	}

	for index, o := range r.offsetsIn(id, t) {
		reader.Offsets[index] = o.offset
		reader.Job = reader.Job || jobs.HasCommitted(o.metadata)
		changedAt = max(changedAt, o.since())
	}
	if changedAt > 0 && !reader.Share {
		reader.StillMs = max(r.nowMs()-changedAt, 0)
	}

	// A job that runs, and no longer subscribes to the topic, will never read it again.
	reader.Job = reader.Job && (g.size() == 0 || reader.Members > 0)
	return reader
}

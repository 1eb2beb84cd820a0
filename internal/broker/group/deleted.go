package group

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A group keeps its offsets in a deleted topic for as long as the topic can be restored. Their records name the topic as NAME/ID. No real
// topic has such a name, so clients do not see these offsets, and a new topic with the old name does not get them. They do not keep
// their group alive.

// keptOffsets are the offsets of deleted topics, by the topic's id.
type keptOffsets map[wire.UUID]map[place]offset

// keptTopic returns the topic in the record of an offset that is kept.
func keptTopic(t DeletedTopic) string { return t.Name + "/" + t.ID.String() }

// parseKept returns the deleted topic that a record's topic stands for.
func parseKept(topic string) (t DeletedTopic, ok bool) {
	name, id, ok := strings.Cut(topic, "/")
	if !ok {
		return t, false
	}
	b, err := base64.RawURLEncoding.DecodeString(id)
	if err != nil || len(b) != len(t.ID) {
		return t, false
	}
	return DeletedTopic{strings.Clone(name), wire.UUID(b)}, true
}

// apply applies the record of an offset of a deleted topic; o is nil if it is no longer kept.
func (k keptOffsets) apply(t DeletedTopic, at place, o *offset) {
	at.group, at.topic = strings.Clone(at.group), t.Name
	if o != nil {
		if k[t.ID] == nil {
			k[t.ID] = make(map[place]offset)
		}
		k[t.ID][at] = *o
		return
	}
	if delete(k[t.ID], at); len(k[t.ID]) == 0 {
		delete(k, t.ID)
	}
}

// each calls f with all offsets, in the same order every time. f may remove them.
func (k keptOffsets) each(f func(t DeletedTopic, at place, o offset)) {
	k.eachOf(slices.Collect(maps.Keys(k)), f)
}

// eachOf is each for some of the topics. It sorts ids.
func (k keptOffsets) eachOf(ids []wire.UUID, f func(t DeletedTopic, at place, o offset)) {
	slices.SortFunc(ids, func(a, b wire.UUID) int { return bytes.Compare(a[:], b[:]) })
	for _, id := range ids {
		of := k[id]
		places := slices.SortedStableFunc(maps.Keys(of), func(a, b place) int {
			return cmp.Or(strings.Compare(a.group, b.group), cmp.Compare(a.index, b.index))
		})
		for _, at := range places {
			f(DeletedTopic{at.topic, id}, at, of[at])
		}
	}
}

// of returns an offset that a restored topic had before it was deleted, and that has not been moved to it yet.
func (k keptOffsets) of(t *metadata.Topic, group string, index int32) (o offset, ok bool) {
	if t == nil || t.Origin.ID.IsZero() {
		return o, false
	}
	for _, id := range t.Origin.IDs() {
		of := k[id]
		for at := range of { // any of them tells the old name
			o, ok = of[place{group, partition{at.topic, index}}]
			break
		}
		if ok {
			break
		}
	}
	return o, ok
}

// keepOffset records that a deleted topic had an offset.
func (r *run) keepOffset(t DeletedTopic, at place, o offset) {
	r.record(offsetKey(at.group, keptTopic(t), at.index), o.value())
}

// dropKept records that the offset of a deleted topic is no longer kept.
func (r *run) dropKept(t DeletedTopic, at place) {
	r.record(offsetKey(at.group, keptTopic(t), at.index), nil)
}

// DeletedTopicsChanged returns the decision that gives restored topics their offsets back. It also drops the offsets of topics that can
// no longer be restored. There is no reply.
func DeletedTopicsChanged() Decision { return decide((*run).settleKept) }

// putBy finds offsets in topics that were deleted while the shard had no coordinator, and keeps them as offsets of deleted topics. It leaves
// alone what the cluster does not know at all, because that topic may just have been created.
func (r *run) putBy() {
	image := r.env.Image
	if image == nil {
		return
	}
	for _, id := range sortedKeys(r.m.offsets.groups) {
		g := r.m.offsets.groups[id]
		for _, at := range g.partitions() {
			o, ok := g.get(at)
			if ok && !o.topicID.IsZero() && (image.DeletedTopic(o.topicID) != nil || r.restored()[o.topicID] != nil) {
				r.keepOffset(DeletedTopic{at.topic, o.topicID}, place{id, at}, o)
				r.dropOffset(place{id, at})
			}
		}
	}
}

// settleKept looks at the offsets of deleted topics. Those that were committed since a topic was restored are newer.
func (r *run) settleKept() {
	image := r.env.Image
	if len(r.m.kept) == 0 || image == nil {
		return
	}

	var due []wire.UUID // restored, or gone for good
	for id := range r.m.kept {
		if image.DeletedTopic(id) == nil {
			due = append(due, id)
		}
	}

	r.m.kept.eachOf(due, func(t DeletedTopic, at place, o offset) {
		if now := r.restored()[t.ID]; now != nil {
			if image.DeletedTopic(now.ID) != nil { // again, before this coordinator saw it
				return
			}
			to := place{at.group, partition{now.Name, at.index}}
			newer, ok := r.m.offsets.groups[at.group].get(to.partition)
			if !ok || !newer.topicID.IsZero() && newer.topicID != now.ID {
				o.topicID, o.committed = now.ID, r.nowMs() // it has not been unused, so it does not expire at once
				r.record(offsetKey(to.group, to.topic, to.index), o.value())
			}
		}
		r.dropKept(t, at)
	})
}

// restored returns the restored topics by the ids that they had before.
func (r *run) restored() map[wire.UUID]*metadata.Topic {
	if r.heirs == nil {
		r.heirs = r.env.Image.Heirs()
	}
	return r.heirs
}

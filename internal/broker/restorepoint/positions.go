package restorepoint

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// offsetsPerPosition keeps the records of one position within a batch, also if each offset has 4 KiB of metadata.
const offsetsPerPosition = 100

// position is a part of what a group had done in a topic at a point. It has exactly one of its last three fields.
type position struct {
	Group string `json:"group"`
	// Topic is the id of the restored topic.
	Topic points.UUID `json:"topic"`

	// Offsets are committed offsets, and Shared are the partitions in which a share group has state.
	Offsets []group.RestoredOffset `json:"offsets,omitempty"`
	Shared  []int32                `json:"shared,omitempty"`
	// Share is that state, in one partition.
	Share *sharePosition `json:"share,omitempty"`
}

// sharePosition is a share group's state in one partition.
type sharePosition struct {
	Partition int32 `json:"partition"`
	sharestate.State
}

func (p *position) shareKey() sharestate.Key {
	return sharestate.Key{Group: p.Group, Topic: wire.UUID(p.Topic), Partition: p.Share.Partition}
}

// restoredTopic is a topic of a job.
type restoredTopic struct {
	// id is its new id, and old has the name and the ids that it has in the point.
	id  points.UUID
	old *metadata.Topic
	// delays says that it comes back as a delay topic.
	delays bool
}

// positionReader replays the coordinators' logs of a point, one partition at a time, so that only one shard is in memory.
type positionReader struct {
	repository repository
	contents   *contents
	codecs     *record.Codecs
	outcomes   *outcomes
	topics     []restoredTopic
}

func (e *Engine) newPositionReader(job *points.Job, c *contents, o *outcomes) *positionReader {
	r := &positionReader{repository: e.repository(job.Folder), contents: c, codecs: e.cfg.Codecs, outcomes: o}

	newIDs := map[points.UUID]points.UUID{}
	for id, source := range job.Topics {
		newIDs[source] = id
	}

	image := e.image()
	for _, t := range c.metadata.Topics {
		if id, restored := newIDs[t.KafkaID]; restored {
			r.topics = append(r.topics, restoredTopic{
				id:     id,
				old:    &metadata.Topic{Name: t.Name, ID: wire.UUID(t.KafkaID), Origin: metadata.OriginFrom(t.Origin)},
				delays: delay.Target(image.Config(metadata.TopicResource, t.Name)) != "",
			})
		}
	}
	return r
}

// end returns where a partition ends in the point. In an incomplete point, a group may be further.
func (r *positionReader) end(t *restoredTopic, partition int32) (offset int64, exists bool) {
	p := r.contents.parts[points.PartitionID{Topic: points.UUID(t.old.ID), Index: partition}]
	if p == nil {
		return 0, false
	}
	return p.End, true
}

// readOffsets returns the committed offsets of all groups.
func (r *positionReader) readOffsets(ctx context.Context) (all []position, err error) {
	for _, shard := range r.contents.partsNamed(coordinator.OffsetsTopic) {
		m := group.New(group.Options{})
		if err := r.repository.replay(ctx, shard, r.codecs, m.Apply); err != nil {
			return nil, fmt.Errorf("read the point's groups: %w", err)
		}

		// The offsets of a transaction count if its records do, and its marker may not have reached this shard.
		for producer := range r.outcomes.committing {
			if err := m.Apply(machine.Record{Producer: &machine.Producer{ID: producer}, Control: machine.Commit}); err != nil {
				return nil, err
			}
		}

		for i := range r.topics {
			all = append(all, r.offsetsIn(m, &r.topics[i])...)
		}
	}
	return all, nil
}

func (r *positionReader) offsetsIn(m *group.Machine, t *restoredTopic) (all []position) {
	for id, stored := range m.OffsetsIn(t.old) {
		if id == delay.Group(t.old.Name) && !t.delays { // no scheduler would ever advance it
			continue
		}

		var offsets []group.RestoredOffset
		for _, o := range stored {
			end, exists := r.end(t, o.Partition)
			if o.Offset > end { // the group would skip the next records that are written
				o = group.RestoredOffset{Partition: o.Partition, Offset: end}
			}
			if exists {
				offsets = append(offsets, o)
			}
		}

		for part := range slices.Chunk(offsets, offsetsPerPosition) {
			all = append(all, position{Group: id, Topic: t.id, Offsets: part})
		}
	}
	return all
}

// readShares returns the partitions of all share groups, and their state in each.
func (r *positionReader) readShares(ctx context.Context) (partitions, states []position, err error) {
	// A topic that was deleted and restored may have state under each of its ids. That of the latest id counts.
	type alias struct {
		topic *restoredTopic
		age   int
	}
	aliases := map[wire.UUID]alias{}
	for i := range r.topics {
		t := &r.topics[i]
		for age, id := range append([]wire.UUID{t.old.ID}, t.old.Origin.IDs()...) {
			aliases[id] = alias{t, age}
		}
	}

	found, ages := map[sharestate.Key]sharestate.State{}, map[sharestate.Key]int{}
	for _, shard := range r.contents.partsNamed(coordinator.SharesTopic) {
		m := sharestate.New(sharestate.Options{})
		if err := r.repository.replay(ctx, shard, r.codecs, m.Apply); err != nil {
			return nil, nil, fmt.Errorf("read the point's share groups: %w", err)
		}

		for k, state := range m.States() {
			a, restored := aliases[k.Topic]
			if !restored {
				continue
			}

			k.Topic = wire.UUID(a.topic.id)
			end, exists := r.end(a.topic, k.Partition)
			if age, seen := ages[k]; exists && (!seen || a.age < age) {
				found[k] = clipState(state, end)
				ages[k] = a.age
			}
		}
	}

	partitions, states = sharePositions(found)
	return partitions, states, nil
}

// clipState drops what a state says about the offsets from end on, since those will belong to new records.
func clipState(s sharestate.State, end int64) sharestate.State {
	if s.Start > end {
		return sharestate.State{Start: end}
	}

	if n := len(s.Ranges); n > 0 && s.Ranges[n-1].Last >= end {
		s.Complete = -1
		s.Ranges = slices.DeleteFunc(s.Ranges, func(r sharestate.Range) bool { return r.First >= end })
		for i := range s.Ranges {
			s.Ranges[i].Last = min(s.Ranges[i].Last, end-1)
		}
	}
	return s
}

func sharePositions(found map[sharestate.Key]sharestate.State) (partitions, states []position) {
	keys := slices.SortedFunc(maps.Keys(found), func(a, b sharestate.Key) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), slices.Compare(a.Topic[:], b.Topic[:]))
	})

	for i, k := range keys {
		topic := points.UUID(k.Topic)
		if i == 0 || keys[i-1].Group != k.Group || keys[i-1].Topic != k.Topic {
			partitions = append(partitions, position{Group: k.Group, Topic: topic})
		}

		last := &partitions[len(partitions)-1]
		last.Shared = append(last.Shared, k.Partition)
		states = append(states, position{Group: k.Group, Topic: topic, Share: &sharePosition{k.Partition, found[k]}})
	}
	return partitions, states
}

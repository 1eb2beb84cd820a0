package coordinator

import (
	"context"
	"strconv"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// OffsetsTopic is the topic that keeps groups and their committed offsets.
const OffsetsTopic = "__consumer_offsets"

// OffsetsTopicConfig returns the names and values of the configuration that
// OffsetsTopic is created with. segmentBytes is offsets.topic.segment.bytes.
func OffsetsTopicConfig(segmentBytes int) [][2]string {
	return [][2]string{
		{"cleanup.policy", "compact"},
		{"compression.type", "producer"},
		{"segment.bytes", strconv.Itoa(segmentBytes)},
	}
}

// Groups coordinates consumer groups: it runs package group on OffsetsTopic.
type Groups struct {
	*Shards[*group.Machine]
	metrics *groupMetrics
}

// NewGroups returns a coordinator that does not lead any partition yet.
func NewGroups(o group.Options, cfg Config) *Groups {
	m := newGroupMetrics(cfg.Registerer)
	return &Groups{metrics: m, Shards: newShards(kind[*group.Machine]{
		topic:    OffsetsTopic,
		create:   func() *group.Machine { return group.New(o) },
		meter:    func() meter[*group.Machine] { return &groupMeter{m: m} },
		loads:    m.loads,
		signless: true,
		changed: func(delta *metadata.Delta) group.Decision {
			var gone []group.DeletedTopic
			for _, t := range delta.Deleted {
				gone = append(gone, group.DeletedTopic{Name: t.Name, ID: t.ID})
			}
			switch {
			case len(gone) > 0:
				return group.TopicsDeleted(gone)
			case delta.Kept:
				return group.DeletedTopicsChanged()
			}
			return group.Decision{}
		},
	}, cfg)}
}

// Observe is Shards.Observe, and also gives groups their offsets in new partitions.
func (g *Groups) Observe(delta *metadata.Delta, image *metadata.Image) {
	g.Shards.Observe(delta, image)

	var grown []group.GrownTopic
	for _, c := range delta.Changed {
		if before := len(c.Before.Partitions); before < len(c.After.Partitions) {
			grown = append(grown, group.GrownTopic{ID: c.After.ID, First: int32(before)})
		}
	}
	if grown == nil {
		return
	}

	for _, s := range g.all() {
		s.tell(group.TopicsGrown(grown))
	}
}

// ConsumerOffsets returns how many committed offsets this broker coordinates, without the checkpoints of schedulers. It
// takes constant time, and does not wait. Shards that are being loaded do not count.
func (g *Groups) ConsumerOffsets() int { return int(g.metrics.consumerOffsets.Load()) }

// Summaries returns all groups that this broker coordinates, with their offsets, in
// no particular order. Groups of shards that are being loaded, or that do not answer
// before ctx ends, are missing; the error then says why.
func (g *Groups) Summaries(ctx context.Context) ([]group.Summary, error) {
	var all []group.Summary
	replies, err := g.Each(ctx, group.Summarize())
	for _, r := range replies {
		all = append(all, r.([]group.Summary)...)
	}
	return all, err
}

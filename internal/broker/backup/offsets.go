package backup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Coordinator is a kind of shards that keep offsets.
type Coordinator struct {
	// Topic has a partition for each shard.
	Topic string
	// Read returns the replicated offsets of a shard that this broker leads.
	Read func(ctx context.Context, image *metadata.Image, shard int32) ([]tiering.Position, error)
}

// Groups returns the coordinator of committed offsets.
func Groups(groups *coordinator.Groups) Coordinator {
	read := func(ctx context.Context, image *metadata.Image, shard int32) ([]tiering.Position, error) {
		reply, err := groups.CallAt(ctx, shard, group.Summarize())
		if err != nil {
			return nil, err
		}

		found := positions{}
		for _, g := range reply.([]group.Summary) {
			for _, o := range g.Offsets {
				offset := tiering.Offset{Partition: o.Partition, Offset: o.Offset, Metadata: []byte(o.Metadata)}
				found.add(g.ID, image.Topic(o.Topic), offset)
			}
		}
		return found.sorted(image), nil
	}
	return Coordinator{Topic: coordinator.OffsetsTopic, Read: read}
}

// ShareGroups returns the coordinator of the offsets at which share groups start.
func ShareGroups(shares *coordinator.Shares) Coordinator {
	read := func(ctx context.Context, image *metadata.Image, shard int32) ([]tiering.Position, error) {
		reply, err := shares.CallAt(ctx, shard, sharestate.Starts())
		if err != nil {
			return nil, err
		}

		found := positions{}
		var heirs map[wire.UUID]*metadata.Topic
		for key, start := range reply.(map[sharestate.Key]int64) {
			topic := image.TopicByID(key.Topic)
			if topic == nil && heirs == nil {
				heirs = image.Heirs()
			}
			found.add(key.Group, cmp.Or(topic, heirs[key.Topic]),
				tiering.Offset{Partition: key.Partition, Offset: start})
		}

		list := found.sorted(image)
		for i := range list {
			list[i].Share = true
		}
		return list, nil
	}
	return Coordinator{Topic: coordinator.SharesTopic, Read: read}
}

// positions collects offsets by group and topic.
type positions map[place][]tiering.Offset

type place struct {
	group string
	topic *metadata.Topic
}

// add leaves out what no restore could use: offsets in deleted topics, and negative ones, which stand for none.
func (p positions) add(group string, topic *metadata.Topic, o tiering.Offset) {
	if topic != nil && o.Offset >= 0 {
		p[place{group, topic}] = append(p[place{group, topic}], o)
	}
}

// sorted returns the same list for the same offsets.
func (p positions) sorted(image *metadata.Image) []tiering.Position {
	places := slices.SortedFunc(maps.Keys(p), func(a, b place) int {
		return cmp.Or(strings.Compare(a.group, b.group), strings.Compare(a.topic.Name, b.topic.Name))
	})

	list := make([]tiering.Position, len(places))
	for i, at := range places {
		slices.SortFunc(p[at], func(a, b tiering.Offset) int {
			return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
		})
		id := storeID(image, at.topic.ID)
		list[i] = tiering.Position{Group: at.group, Topic: at.topic.Name, TopicID: id, Offsets: p[at]}
	}
	return list
}

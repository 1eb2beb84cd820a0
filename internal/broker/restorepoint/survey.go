package restorepoint

import (
	"context"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// survey describes the partitions that this broker leads, each at a moment of its own.
func (e *Engine) survey(ctx context.Context, s *step) *result {
	r := e.surveyInputs(ctx, s)
	if s.InputsOnly {
		return r
	}

	for _, p := range e.cfg.Replicas.All() {
		if epoch, leads := p.Leading(); leads {
			b := p.Log().Bounds()
			r.Parts = append(r.Parts, partOf(p, epoch, b.Start, b.HighWatermark, p.Tier(), p.Log().EpochAt))
		}
	}
	return r
}

func idOf(p *replica.Partition) points.PartitionID {
	return points.PartitionID{Topic: points.UUID(p.TopicID()), Index: p.Index()}
}

// partOf describes a partition whose log has the offsets from start up to end.
func partOf(p *replica.Partition, epoch int32, start, end int64, tier *metadata.Tier, epochAt func(int64) int32) part {
	out := part{PartitionID: idOf(p), LeaderEpoch: epoch, Span: points.Span{Start: start, From: start, Epoch: -1}}
	switch {
	case tier == nil:
	case tier.Disabling() || tier.Start >= tier.End || start > tier.End: // the log has all that is going to stay
		out.Start = max(start, tier.Start)
		out.From = out.Start
	default:
		out.Start = tier.Start
		out.From = tier.End
		out.Manifest = tier.Manifest
	}

	if out.End = max(end, out.From); out.End > out.From {
		out.Epoch = epochAt(out.End - 1)
	}
	if log := p.Log(); log.Options().Compact {
		out.CleanedAt = max(0, log.Compactor().Dirt().Cleaned.UnixMilli())
	}
	return out
}

// census is what all leaders have said about their partitions.
type census struct {
	image *metadata.Image
	// parts has those whose leader and epoch are the image's.
	parts  map[points.PartitionID]*part
	silent map[int32]error
}

func newCensus(image *metadata.Image, all answers, partsOf func(*result) []part) *census {
	c := &census{image: image, parts: map[points.PartitionID]*part{}, silent: all.errors}
	for broker, r := range all.results {
		parts := partsOf(r)
		for i := range parts {
			p := &parts[i]
			topic := image.TopicByID(wire.UUID(p.Topic))
			if topic == nil || p.Index < 0 || int(p.Index) >= len(topic.Partitions) {
				continue
			}
			if now := topic.Partitions[p.Index]; now.Leader == broker && now.LeaderEpoch == p.LeaderEpoch {
				c.parts[p.PartitionID] = p
			}
		}
	}
	return c
}

var errLeaderChanges = errors.New("its leader is changing")

// find returns a partition of the image, or why it is unknown.
func (c *census) find(id points.PartitionID) (*part, error) {
	p, leader := c.parts[id], placementOf(c.image, id).Leader
	switch b := c.image.Broker(leader); {
	case p != nil && p.Error == "":
		return p, nil
	case p != nil:
		return nil, errors.New(p.Error)
	case b == nil:
		return nil, errors.New("it has no leader")
	case !b.HasStore():
		return nil, fmt.Errorf("its leader, broker %d, has no store", leader)
	case c.silent[leader] != nil:
		return nil, c.silent[leader]
	}
	return nil, errLeaderChanges
}

// gaps returns the included partitions that are unknown.
func (c *census) gaps(m *points.Metadata) (all []points.Gap) {
	for i := range m.Topics {
		for _, id := range partitionsOf(&m.Topics[i]) {
			if _, err := c.find(id); err != nil && !m.Topics[i].LeftOut {
				all = append(all, points.Gap{Topic: m.Topics[i].Name, Partition: id.Index, Reason: reasonOf(err)})
			}
		}
	}
	return all
}

// gapError says why a point would be incomplete. There is at least one gap.
func gapError(gaps []points.Gap) error {
	first := fmt.Sprintf("%s:%d cannot be included: %s", gaps[0].Topic, gaps[0].Partition, gaps[0].Reason)
	if len(gaps) == 1 {
		return errors.New(first)
	}
	return fmt.Errorf("%s; nor can %d more", first, len(gaps)-1)
}

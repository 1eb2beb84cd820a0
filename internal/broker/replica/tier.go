package replica

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Tier returns the entry of a tiered partition, or nil if it has none yet.
func (p *Partition) Tier() *metadata.Tier { return p.tier.entry() }

// Start returns the partition's first offset. In a tiered partition, the log may begin later.
func (p *Partition) Start() int64 { return startOf(p.Log().Bounds(), p.Tier()) }

func startOf(b commitlog.Bounds, tier *metadata.Tier) int64 {
	if tier != nil {
		return tier.Start
	}
	return b.Start
}

// Wake wakes the readers that wait for records from the store.
func (p *Partition) Wake() { p.wake(OnWatermark, nil) }

// observeTiers passes changed entries on to the partitions. It comes before their roles, which depend on them.
func (s *Set) observeTiers(delta *metadata.Delta, image *metadata.Image) {
	var reconfigured []metadata.ConfigResource
	for _, id := range delta.Tiers {
		p, err := s.PartitionByID(id.Topic, id.Index)
		if err != nil {
			continue
		}

		wasDisabling := p.Tier().Disabling()
		p.setTier(image)
		p.Wake()
		if wasDisabling != p.Tier().Disabling() {
			reconfigured = append(reconfigured, metadata.ConfigResource{Type: metadata.TopicResource, Name: p.topic})
		}

		// The last request of an earlier process on this broker may have been decided late.
		if m, ok := p.in(image); ok && m.Leader == p.self && p.leads() && p.tier.aheadOfLog() {
			s.lead(p, decisionOf(&m), time.Now())
		}
	}

	if reconfigured != nil {
		s.configure(reconfigured, image)
	}
}

// setTier takes over what the image says about the partition's records in the store.
func (p *Partition) setTier(image *metadata.Image) {
	p.observeRestore(image)
	p.tier.set(tierStatusOf(image, p.topic, metadata.PartitionID{Topic: p.id, Index: p.index}))
}

// Evict deletes the log's records before an offset, which the store has. Once tiering is turned off, it deletes only those
// before the partition's start.
func (p *Partition) Evict(offset int64) error { return p.tier.evict(offset) }

// ReadWhenLoaded is Read for the leader, and waits for records that have to be loaded from the store.
func (p *Partition) ReadWhenLoaded(ctx context.Context, q *ReadQuery, out *ReadResult) error {
	return p.until(ctx, func() (bool, error) {
		err := p.Read(q, out)
		return !out.Loading, err
	})
}

// readRemote reads records that the log does not have.
func (p *Partition) readRemote(q *ReadQuery, b commitlog.Bounds, tier *metadata.Tier, out *ReadResult) error {
	if q.Offset >= tier.End { // the leader is about to close the gap between the store and its log
		if !p.leads() {
			return code.NotLeaderOrFollower
		}
		out.Loading = true
		out.setOffsets(b, tier)
		return nil
	}

	err := p.tier.read(q, b, tier, out)
	if errors.Is(err, code.CorruptMessage) && (!p.leads() || p.Outdated(time.Now())) {
		return code.NotLeaderOrFollower // the object may have been replaced since this broker last heard of it
	}
	return err
}

var errTierUnknown = errors.New("the leader has uploaded records that this broker's metadata does not list yet")

// resetToTier empties a follower's log, which continues where the uploaded records end; see tierState.orderRestart.
func (p *Partition) resetToTier(at position, end int64, seed commitlog.Seed) error {
	if tier := p.Tier(); tier == nil || tier.End < end {
		return errTierUnknown
	}
	return p.restart(at, end, seed)
}

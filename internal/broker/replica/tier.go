package replica

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Remote is the part of tiered partitions that is in the store. Each method gets the partition's entry in the metadata.
type Remote interface {
	// Read fills in out.Data and out.Aborted with records below limit, without waiting. If they have to be loaded first,
	// it sets out.Loading, and calls p.Wake later. It may return an error as well, if the store has failed.
	Read(p *Partition, tier *metadata.Tier, q *ReadQuery, limit int64, out *ReadResult) error
	// OffsetForTime returns the first record below limit whose timestamp is at least ms.
	OffsetForTime(ctx context.Context, p *Partition, tier *metadata.Tier, ms, limit int64) (Found, error)
	// MaxTimestamp returns the greatest timestamp below limit, or -1 if none is at least ms.
	MaxTimestamp(ctx context.Context, p *Partition, tier *metadata.Tier, ms, limit int64) (int64, error)
	// Manifest returns the latest manifest that the leader has loaded, or nil.
	Manifest(p *Partition) *tiering.Manifest
	// SharedWith reports false if a broker is known to have another store.
	SharedWith(broker int32) bool
	// Trim moves the partition's start in the metadata.
	Trim(ctx context.Context, p *Partition, start int64) error
}

// UseRemote connects the store. Call it before Observe.
func (s *Set) UseRemote(r Remote) { s.remote = r }

// Tier returns the entry of a tiered partition, or nil if it has none yet.
func (p *Partition) Tier() *metadata.Tier { return p.tier.Load() }

// Start returns the partition's first offset. In a tiered partition, the log may begin later.
func (p *Partition) Start() int64 { return startOf(p.Log().Bounds(), p.tier.Load()) }

func startOf(b commitlog.Bounds, tier *metadata.Tier) int64 {
	if tier != nil {
		return tier.Start
	}
	return b.Start
}

// Wake wakes the readers that wait for records from the store.
func (p *Partition) Wake() { p.wake(OnWatermark, nil) }

func (p *Partition) remote() Remote { return p.proposer.s.remote }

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
		if m, ok := p.in(image); ok && m.Leader == p.self && p.leads() && p.behindTier() {
			s.lead(p, decisionOf(&m), time.Now())
		}
	}

	if reconfigured != nil {
		s.configure(reconfigured, image)
	}
}

// setTier takes over what the image says about the partition's uploaded records.
func (p *Partition) setTier(image *metadata.Image) {
	configs := image.Config(metadata.TopicResource, p.topic)
	tier := image.Tier(metadata.PartitionID{Topic: p.id, Index: p.index})
	p.filling.Store(image.Backup().Loading(p.id))
	p.untiered.Store(!tiering.Enabled(configs) && (tier.Disabling() || tiering.IsTrue(configs[tiering.KeyDeleteOnDisable])))
	if !tiering.Enabled(configs) {
		// The next leader epoch comes after this, so the start that a follower reports in it is final.
		p.evicting.Lock()
		defer p.evicting.Unlock()

		if !tier.Disabling() {
			tier = nil
		}
		p.tier.Store(tier)
		p.restoring.Store(false)
		return
	}

	p.tier.Store(tier)
	p.restoring.Store(tier == nil && (configs[tiering.KeyRestoreFrom] != "" || p.filling.Load()))
}

// Evict deletes the log's records before an offset, which the store has. Once tiering is turned off, it deletes only those
// before the partition's start.
func (p *Partition) Evict(offset int64) error {
	p.evicting.Lock()
	defer p.evicting.Unlock()

	switch tier := p.tier.Load(); {
	case tier == nil:
		return nil
	case tier.Disabling():
		offset = min(offset, tier.Start)
	}
	return p.Log().AdvanceStart(offset)
}

// skipsUploaded reports whether a follower that starts anew copies only the records after the uploaded ones.
func (p *Partition) skipsUploaded(q *ReadQuery, tier *metadata.Tier) bool {
	return tier != nil && !tier.Disabling() && p.remote().SharedWith(q.FollowerID)
}

// uploadedEpochAt returns the leader epoch of an uploaded record, or -1 if it is unknown. tier may be nil.
func (p *Partition) uploadedEpochAt(tier *metadata.Tier, offset int64) int32 {
	switch {
	case tier == nil || offset < tier.Start:
		return -1
	case offset == tier.End-1:
		return tier.EndEpoch
	}

	if m := p.remote().Manifest(p); m != nil {
		return m.EpochAt(offset)
	}
	return -1
}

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

	if m := p.remote().Manifest(p); m != nil && q.FetchedEpoch >= 0 {
		if epoch, end, ok := m.EndOfEpoch(q.FetchedEpoch); ok && (epoch < q.FetchedEpoch || end < q.Offset) {
			out.Diverging = true
			out.DivergingEpoch, out.DivergingEnd = epoch, end
			out.setOffsets(b, tier)
			return nil
		}
	}

	out.Remote = true
	err := p.remote().Read(p, tier, q, min(q.limit(b), tier.End), out)
	switch {
	case errors.Is(err, code.CorruptMessage) && (!p.leads() || p.Outdated(time.Now())):
		return code.NotLeaderOrFollower // the object may have been replaced since this broker last heard of it
	case err != nil:
		return err
	}

	out.setOffsets(b, tier)
	return nil
}

// orderReset tells a follower to empty its log and continue where the uploaded records end. It needs no store for that.
func orderReset(l *commitlog.Log, tier *metadata.Tier, out *ReadResult) error {
	out.LogStart, out.Seed = tier.End, l.SeedAt(tier.End)
	return code.OffsetMovedToTieredStorage
}

var errTierUnknown = errors.New("the leader has uploaded records that this broker's metadata does not list yet")

// resetToTier carries out orderReset.
func (p *Partition) resetToTier(at position, end int64, seed commitlog.Seed) error {
	if tier := p.tier.Load(); tier == nil || tier.End < end {
		return errTierUnknown
	}
	if err := p.checkTruncation(at, end); err != nil {
		return err
	}
	return p.shorten(at, func(l *commitlog.Log) error { return l.ResetWith(end, seed) })
}

// seedAt returns the seed for a copy of the partition's log that begins at offset. Only a tiered one needs it.
func (p *Partition) seedAt(l *commitlog.Log, offset int64) commitlog.Seed {
	if p.tier.Load() == nil {
		return nil
	}
	return l.SeedAt(offset)
}

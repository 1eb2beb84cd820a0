package replica

import (
	"context"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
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

// store is the Set's Remote for one partition.
type store struct {
	set       *Set
	partition *Partition // only tells the Remote which one is meant
}

func (s store) read(entry *metadata.Tier, q *ReadQuery, limit int64, out *ReadResult) error {
	return s.set.remote.Read(s.partition, entry, q, limit, out)
}

func (s store) offsetForTime(ctx context.Context, entry *metadata.Tier, ms, limit int64) (Found, error) {
	return s.set.remote.OffsetForTime(ctx, s.partition, entry, ms, limit)
}

func (s store) maxTimestamp(ctx context.Context, entry *metadata.Tier, ms, limit int64) (int64, error) {
	return s.set.remote.MaxTimestamp(ctx, s.partition, entry, ms, limit)
}

func (s store) manifest() *tiering.Manifest { return s.set.remote.Manifest(s.partition) }

func (s store) sharedWith(broker int32) bool { return s.set.remote.SharedWith(broker) }

func (s store) trim(ctx context.Context, start int64) error {
	return s.set.remote.Trim(ctx, s.partition, start)
}

package restorepoint

import (
	"context"
	"fmt"
	"sync"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// copyManifests finds a copy of each tiered partition's manifest, and stores those that are new. It comes before the
// uploads, because the tier deletes a manifest soon after it has replaced it.
func (d *draft) copyManifests(ctx context.Context, stored map[points.PartitionID]*points.Partition) error {
	var wanted []*part
	for id, p := range d.held.parts {
		switch old := stored[id]; {
		case p.Manifest == "":
		case old != nil && old.Tier != nil && old.Tier.Manifest == p.Manifest:
			d.tiers[id] = old.Tier
		default:
			wanted = append(wanted, p)
		}
	}

	var mu sync.Mutex // guards d
	copies := newPacker(d.repository, d.point, points.IndexExtension, d.sizes.full)
	err := inParallel(ctx, wanted, func(ctx context.Context, p *part) error {
		copied, err := d.copyManifest(ctx, copies, p)

		mu.Lock()
		defer mu.Unlock()
		if _, lost := damageOf(err); lost {
			p.Error = fmt.Sprintf("its manifest cannot be read: %v", err)
			return nil
		}
		d.tiers[p.PartitionID] = copied
		return err
	})
	if err == nil {
		err = copies.flush(ctx)
	}

	d.uploaded += copies.written
	return err
}

func (d *draft) copyManifest(ctx context.Context, copies *packer, p *part) (*points.Tier, error) {
	var m tiering.Manifest
	if err := tierDocument(ctx, d.repository, p.Manifest, &m); err != nil {
		return nil, err
	}

	piece, err := copies.add(ctx, p.Topic, tiering.Encode(&m))
	sum := m.Summary()
	totals := points.Totals{Size: sum.Bytes, FirstTimestamp: sum.FirstTimestamp, MaxTimestamp: sum.MaxTimestamp}
	return &points.Tier{Piece: piece, Manifest: p.Manifest, Totals: totals}, err
}

package restorepoint

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// sampledObjects is how many objects of a tiered topic's first partition are checked, which is one page of a list.
// Keys are sorted by offset, so these include the oldest, which a lifecycle rule archives first.
const sampledObjects = 900

// errEnough ends a list early.
var errEnough = errors.New("enough objects are listed")

// archivedTiers returns the sorted names of a point's tiered topics that have archived objects. Unlike a point's own
// objects, those cannot be uploaded again, because the brokers no longer have their records.
func (s repository) archivedTiers(ctx context.Context, c *contents) (names []string, err error) {
	var mu sync.Mutex // guards names
	err = inParallel(ctx, c.metadata.Topics, func(ctx context.Context, t points.Topic) error {
		parts := c.partsOf([]points.Topic{t})
		i := slices.IndexFunc(parts, func(p *points.Partition) bool { return p.Tier != nil })
		if i < 0 {
			return nil
		}

		manifest, ok := tiering.ParseManifestKey(parts[i].Tier.Manifest)
		if !ok {
			return nil
		}

		found, err := s.hasArchived(ctx, manifest.Home.Objects(manifest.Partition))
		if found {
			mu.Lock()
			defer mu.Unlock()
			names = append(names, t.Name)
		}
		return err
	})

	slices.Sort(names)
	return names, err
}

func (s repository) hasArchived(ctx context.Context, prefix string) (found bool, err error) {
	left := sampledObjects
	err = s.store.List(ctx, prefix, func(o objectstore.Object) error {
		found = o.Archived
		left--
		if found || left == 0 {
			return errEnough
		}
		return nil
	})

	if errors.Is(err, errEnough) {
		return found, nil
	}
	return false, err
}

package restorepoint

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/tier"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// survivors are the points that have not expired, each list from the oldest on.
type survivors struct {
	all []points.Head
	// extended are older than the retention, and kept only by a pin or by the schedule. regular are the others.
	regular, extended []points.Head
}

// expire deletes the heads whose time is over, and the pins of points that are gone.
func (c *collector) expire(ctx context.Context, s repository, o options) (survivors, error) {
	k, e := c.checkpointer, c.checkpointer.engine
	heads, err := k.list(ctx)
	if err != nil {
		return survivors{}, err
	}

	// The pins are listed after the heads. A successor of this checkpointer may be at work already, but it pins a point before
	// it writes the next one. So a point in the list is either the newest complete one, or its pin is seen here.
	pins, err := s.pins(ctx)
	if err != nil {
		return survivors{}, err
	}
	scheduled, err := e.catalog.scheduled(ctx, series{repository: s, heads: heads}, o.schedule)
	if err != nil {
		return survivors{}, err
	}

	now, pinned := e.cfg.Clock.Now(), map[points.ID]bool{}
	for _, pin := range pins {
		pinned[pin.Point] = pinned[pin.Point] || pin.Keeps(now)
	}

	inUse := c.inUse(s, o)
	isOld := func(h points.Head) bool { return !inUse[h.ID] && now.Sub(time.UnixMilli(int64(h.ID))) >= o.retention }
	isExtended := func(h points.Head) bool { return isOld(h) && (pinned[h.ID] || scheduled[h.ID] != "") }

	expired := slices.DeleteFunc(slices.Clone(heads), func(h points.Head) bool { return !isOld(h) || isExtended(h) })
	if len(expired) > 0 {
		err = inParallel(ctx, expired, func(ctx context.Context, h points.Head) error {
			return s.store.Delete(ctx, s.folder.Key(h))
		})
		if err != nil {
			return survivors{}, err
		}
		if heads, err = k.list(ctx); err != nil {
			return survivors{}, err
		}
	}

	left := survivors{all: heads}
	for _, h := range heads {
		if isExtended(h) {
			left.extended = append(left.extended, h)
		} else {
			left.regular = append(left.regular, h)
		}
	}

	// A pin of a later point than this checkpointer knows may be a successor's, whose head was written after the list. If
	// this one has not begun the latest point itself, that point's head may be on its way too.
	return left, s.deletePins(ctx, pins, func(pin points.Pin) bool {
		_, exists := findHead(heads, pin.Point)
		return !exists && (pin.Point < k.latest || pin.Point == k.latest && (k.owned || o.off != ""))
	})
}

// inUse returns the points that stay however old they are.
func (c *collector) inUse(s repository, o options) map[points.ID]bool {
	k := c.checkpointer
	keep := map[points.ID]bool{}
	if newest := k.tracker.status(k.engine, time.Now()).Newest; newest != nil && o.off == "" {
		keep[newest.ID] = true
	}
	if o.off == "" {
		keep[k.baseline.newest] = true
	}
	if job := k.engine.image().Backup().Job; job != nil && job.Folder == s.folder {
		keep[job.Point] = true
	}
	return keep
}

// exemptions remembers which lists of the tier's trash only extended points need.
//
// The trash normally keeps all that was discarded since the oldest point. With a point of 90 days ago, that would be 90 days
// of every tiered topic, although the point has only what existed at its instant. So the trash is emptied up to the oldest
// regular point, except for the objects that extended points refer to.
type exemptions struct {
	// points and purged are what checked was worked out for.
	points  []points.Head
	purged  map[points.UUID]bool
	checked map[string]bool
}

// of returns the exemptions of some points.
func (x *exemptions) of(s *sweep, extended []points.Head) tier.Exemptions {
	if !slices.Equal(x.points, extended) || !maps.Equal(x.purged, s.purgedTopics) || x.checked == nil {
		*x = exemptions{points: extended, purged: s.purgedTopics, checked: map[string]bool{}}
	}

	needed := func(ctx context.Context) (map[string]bool, error) { return s.tieredObjects(ctx, extended) }
	return tier.Exemptions{Needed: needed, Checked: x.checked}
}

// tieredObjects returns the keys of the tier's objects that some points need. Like the sweep, it passes over what is lost.
func (s *sweep) tieredObjects(ctx context.Context, heads []points.Head) (map[string]bool, error) {
	var mu sync.Mutex // guards keys
	keys := map[string]bool{}

	for _, head := range heads {
		c, err := s.open(ctx, head)
		if _, lost := damageOf(err); lost {
			continue
		}
		if err != nil {
			return nil, err
		}

		err = inParallel(ctx, c.partsOf(c.topicsWithout(s.purgedTopics)), func(ctx context.Context, p *points.Partition) error {
			found, err := s.tieredKeys(ctx, p)

			mu.Lock()
			defer mu.Unlock()
			for _, key := range found {
				keys[key] = true
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// tieredKeys returns the keys of a partition's tiered extents, of their indexes, and of the pages that list them.
func (s repository) tieredKeys(ctx context.Context, p *points.Partition) (keys []string, err error) {
	m, err := s.manifest(ctx, p)
	if _, lost := damageOf(err); lost {
		return nil, nil
	}
	if err != nil || m == nil {
		return nil, err
	}

	extents := slices.Clone(m.Extents)
	for _, e := range m.Pages {
		var page tiering.Page
		err := tierDocument(ctx, s, e.Object, &page)
		if _, lost := damageOf(err); err != nil && !lost {
			return nil, err
		}

		keys = append(keys, e.Object)
		extents = append(extents, page.Extents...)
	}

	for _, e := range extents {
		keys = append(keys, e.Object, e.Meta)
	}
	return keys, nil
}

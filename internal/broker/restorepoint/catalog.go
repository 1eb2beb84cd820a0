package restorepoint

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/points"
)

// cachedSummaries limits how many summaries a broker remembers: a week of points, one a minute.
const cachedSummaries = 10_000

// clockSkew is how far the controller's clock, which names a point, may be ahead of the checkpointer's, which dates it.
const clockSkew = 10 * time.Minute

// catalog finds points in the store, of this cluster or of another.
type catalog struct {
	engine *Engine
	// turn has room for one token, which the only verification or plan holds. That bounds their memory, and guards checking.
	turn     chan struct{}
	checking *checklist

	mu        sync.Mutex // guards summaries
	summaries map[string]*points.Summary
}

func newCatalog(e *Engine) *catalog {
	return &catalog{engine: e, turn: make(chan struct{}, 1), summaries: map[string]*points.Summary{}}
}

// exclusively runs f with the token.
func (c *catalog) exclusively(ctx context.Context, f func() error) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return f()
}

// series is the points of a cluster.
type series struct {
	repository
	heads []points.Head
	own   bool
}

// find lists the points of a cluster, or with "" of this one.
func (c *catalog) find(ctx context.Context, cluster string) (s series, err error) {
	e, image := c.engine, c.engine.image()
	folder := image.PointsFolder()
	if cluster != "" {
		if folder, err = e.cfg.Snapshots.FindPoints(ctx, cluster); err != nil || folder == "" {
			return series{}, err
		}
	}

	s = series{repository: e.repository(folder), own: folder == image.PointsFolder()}
	s.heads, err = s.repository.heads(ctx)
	return s, err
}

// purgedOf returns the topics that the points no longer have. The checkpointer may not have marked the latest ones yet.
func (c *catalog) purgedOf(ctx context.Context, s series) (map[points.UUID]bool, error) {
	recent := c.engine.image().Backup().Purged
	purged, err := s.purged(ctx)
	for _, id := range recent {
		purged[id] = purged[id] || s.own
	}
	return purged, err
}

// summary reads a head, unless it has before. Heads never change.
func (c *catalog) summary(ctx context.Context, s repository, head points.Head) (*points.Summary, error) {
	key := s.folder.Key(head)
	c.mu.Lock()
	summary := c.summaries[key]
	c.mu.Unlock()
	if summary != nil {
		return summary, nil
	}

	p, err := s.point(ctx, head)
	if err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.summaries) >= cachedSummaries {
		clear(c.summaries)
	}
	c.summaries[key] = new(p.Summary)
	return c.summaries[key], nil
}

// choose returns the point for a choice, or false. A head that is lost counts as complete, so that opening it names the
// damage, and nobody gets an older point than they think.
func (c *catalog) choose(ctx context.Context, s series, choice points.Choice) (points.Head, bool, error) {
	for _, head := range slices.Backward(s.heads) {
		begun := time.UnixMilli(int64(head.ID))
		switch {
		case choice.Point != 0 && head.ID == choice.Point:
			return head, true, nil
		case choice.Point != 0, !choice.At.IsZero() && begun.After(choice.At.Add(clockSkew)):
			continue
		}

		summary, err := c.summary(ctx, s.repository, head)
		if _, lost := damageOf(err); lost {
			summary = &points.Summary{TakenAt: begun}
		} else if err != nil {
			return head, false, err
		}
		if summary.Complete() && (choice.At.IsZero() || !summary.TakenAt.After(choice.At)) {
			return head, true, nil
		}
	}
	return points.Head{}, false, nil
}

func (c *catalog) list(ctx context.Context, cluster string) (*points.Listing, error) {
	s, err := c.find(ctx, cluster)
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex // guards listing
	listing := &points.Listing{Points: []points.Summary{}}
	err = inParallel(ctx, s.heads, func(ctx context.Context, head points.Head) error {
		summary, err := c.summary(ctx, s.repository, head)

		mu.Lock()
		defer mu.Unlock()
		if damage, lost := damageOf(err); lost {
			listing.Damage = append(listing.Damage, damage)
			return nil
		}
		if err == nil {
			listing.Points = append(listing.Points, *summary)
		}
		return err
	})
	if err != nil || len(s.heads) == 0 {
		return listing, err
	}

	slices.SortFunc(listing.Points, func(a, b points.Summary) int { return int(a.ID - b.ID) })
	if listing.Damage, err = c.dropExpired(ctx, s, listing.Damage); err != nil {
		return nil, err
	}
	if err := c.addKept(ctx, s, listing); err != nil {
		return nil, err
	}
	return listing, c.addLeftOut(ctx, s, listing)
}

// addKept says which points are kept beyond the retention.
func (c *catalog) addKept(ctx context.Context, s series, listing *points.Listing) error {
	pins, err := s.pins(ctx)
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(pins)) {
		if _, exists := findHead(s.heads, pins[key].Point); exists {
			listing.Pins = append(listing.Pins, pins[key])
		}
	}

	if s.own {
		listing.Scheduled, err = c.scheduled(ctx, s, c.engine.options(c.engine.image()).schedule)
	}
	return err
}

// dropExpired leaves out the heads that were deleted while they were read.
func (c *catalog) dropExpired(ctx context.Context, s series, damage []points.Damage) ([]points.Damage, error) {
	if len(damage) == 0 {
		return nil, nil
	}

	heads, err := s.repository.heads(ctx)
	return slices.DeleteFunc(damage, func(d points.Damage) bool {
		head, _ := s.folder.ParseHead(d.Object)
		return !slices.Contains(heads, head)
	}), err
}

func (c *catalog) addLeftOut(ctx context.Context, s series, listing *points.Listing) error {
	var m points.Metadata
	newest, err := s.point(ctx, s.heads[len(s.heads)-1])
	if err == nil {
		_, err = s.document(ctx, newest.Metadata, &m)
	}
	if _, lost := damageOf(err); lost { // a verification names it
		return nil
	}

	for _, t := range m.Topics {
		if t.LeftOut {
			listing.LeftOut = append(listing.LeftOut, t.Name)
		}
	}
	return err
}

// release deletes the pins of some of this cluster's points.
func (c *catalog) release(ctx context.Context, ids []points.ID) error {
	s := c.engine.repository(c.engine.image().PointsFolder())
	pins, err := s.pins(ctx)
	if err != nil {
		return err
	}
	return s.deletePins(ctx, pins, func(pin points.Pin) bool { return slices.Contains(ids, pin.Point) })
}

// remove deletes heads of this cluster. The checkpointer deletes the objects that only they need.
func (c *catalog) remove(ctx context.Context, ids []points.ID) error {
	s, err := c.find(ctx, "")
	if err != nil {
		return err
	}
	if job := c.engine.image().Backup().Job; job != nil && job.Folder == s.folder && slices.Contains(ids, job.Point) {
		return code.Errorf(code.PolicyViolation, "a topic is being restored from point %s; wait for that, or delete the topic",
			job.Point)
	}

	doomed := slices.DeleteFunc(s.heads, func(h points.Head) bool { return !slices.Contains(ids, h.ID) })
	return inParallel(ctx, doomed, func(ctx context.Context, h points.Head) error {
		return s.store.Delete(ctx, s.folder.Key(h))
	})
}

package restorepoint

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// restFactor is how many times as long as its last round a collector rests, however often topics are purged.
const restFactor = 10

// collector deletes the expired points, the objects that no point needs, and what points have of purged topics. It runs
// in the checkpointer's goroutine.
type collector struct {
	checkpointer *checkpointer
	asked        atomic.Bool

	ranAt, restUntil time.Time
	failed           bool
	// scrubbed are the purged topics that the metadata still lists.
	scrubbed   map[points.UUID]bool
	exemptions exemptions
}

// work collects if that is due, and returns when it will be next.
func (c *collector) work(ctx context.Context, o options) time.Time {
	e, began := c.checkpointer.engine, time.Now()
	if next := c.next(o); began.Before(next) {
		if !c.failed { // this need not wait for the rest, and the next round reports a failure
			_ = e.cfg.Tiers.MarkPurged(ctx, e.image())
		}
		return next
	}
	c.ranAt = began
	if !e.image().Backup().Kept {
		c.asked.Store(false)
		return began.Add(o.housekeeping())
	}

	c.asked.Store(false)
	err := c.collect(ctx, o)
	c.restUntil = time.Now().Add(min(restFactor*time.Since(began), o.housekeeping()))

	// Another checkpointer, or a failure that the points report too, is no news.
	superseded := e.image().Backup().Latest != c.checkpointer.latest
	c.failed = err != nil
	if ctx.Err() == nil && !superseded && c.checkpointer.tracker.cleaned(err) {
		e.log.Warn("expired restore points cannot be deleted; trying again", "event", "backup_cleanup_failed", "error", err)
	}
	return c.next(o)
}

func (c *collector) next(o options) time.Time {
	state := c.checkpointer.engine.image().Backup()
	unscrubbed := slices.ContainsFunc(state.Purged, func(id points.UUID) bool { return !c.scrubbed[id] })

	switch {
	case c.failed:
		return c.ranAt.Add(min(o.housekeeping(), longestRetry))
	case state.Kept && (unscrubbed || c.asked.Load()):
		return c.restUntil
	case c.restUntil.After(c.ranAt.Add(o.housekeeping())):
		return c.restUntil
	}
	return c.ranAt.Add(o.housekeeping())
}

func (c *collector) collect(ctx context.Context, o options) error {
	k, e := c.checkpointer, c.checkpointer.engine
	image := e.image()
	s := &sweep{repository: e.repository(image.PointsFolder())}
	if err := k.readBaseline(ctx, image); err != nil {
		return err
	}

	if err := e.cfg.Tiers.MarkPurged(ctx, image); err != nil {
		return err
	}
	left, err := c.expire(ctx, s.repository, o)
	if err != nil {
		return err
	}
	heads := left.all

	// A checkpointer that begins after this finds only the heads that are left.
	if _, err := e.alter(ctx, points.Change{Confirm: k.latest}); err != nil {
		return fmt.Errorf("confirm with the controller: %w", err)
	}

	// A failed attempt's objects may be of use to the next one, and another checkpointer may still be writing its last point.
	s.heads, s.below = heads, k.baseline.newest
	oldest := k.latest
	if k.owned && !k.baseline.ahead || o.off != "" {
		s.below, oldest = k.latest+1, k.latest+1
	}
	oldestRegular := oldest
	if len(heads) > 0 {
		oldest = heads[0].ID
	}
	if len(left.regular) > 0 {
		oldestRegular = left.regular[0].ID
	}

	// The inspection comes first, because the other steps fail for as long as an older point has an archived document.
	if err := s.list(ctx); err != nil {
		return err
	}
	if err := c.inspect(ctx, s); err != nil {
		return err
	}

	if err := s.run(ctx); err != nil {
		return err
	}
	if err := c.scrub(ctx, s, image.Backup().Purged, oldest); err != nil {
		return err
	}
	switch inherits, err := c.inherits(ctx, s.repository, left.regular, o); {
	case err != nil:
		return err
	case inherits:
		oldestRegular = 0
	}
	latestTrash, err := e.cfg.Tiers.EmptyTrash(ctx, s.folder, oldestRegular, c.exemptions.of(s, left.extended))
	if err != nil {
		return err
	}

	k.baseline.outdated = k.baseline.outdated || latestTrash >= k.baseline.newest && latestTrash != 0
	if o.off != "" && len(heads) == 0 {
		k.baseline = baseline{}
		_, err = e.alter(ctx, points.Change{Emptied: k.latest})
	}
	return err
}

// inherits reports whether the oldest point, or else the next one, may need trash from before it was begun. An incomplete
// point keeps an earlier attempt's manifests for the partitions that it lacks.
func (c *collector) inherits(ctx context.Context, s repository, heads []points.Head, o options) (bool, error) {
	if len(heads) == 0 {
		return c.checkpointer.baseline.ahead && o.off == "", nil
	}

	summary, err := c.checkpointer.engine.catalog.summary(ctx, s, heads[0])
	if _, lost := damageOf(err); lost {
		return false, nil
	}
	return err == nil && !summary.Complete(), err
}

// scrub overwrites the records of purged topics in the packs. The sweep has deleted their own objects.
func (c *collector) scrub(ctx context.Context, s *sweep, purged []points.UUID, oldest points.ID) error {
	fresh := points.SetOf(purged)
	maps.DeleteFunc(fresh, func(id points.UUID, _ bool) bool { return c.scrubbed[id] })
	if len(fresh) > 0 {
		packs := slices.DeleteFunc(slices.Collect(maps.Keys(s.listed)), func(o points.Object) bool { return !o.Shared() })
		err := inParallel(ctx, packs, func(ctx context.Context, o points.Object) error { return s.scrubPack(ctx, o, fresh) })
		if err != nil {
			return err
		}
	}

	c.scrubbed = points.SetOf(purged)
	if len(purged) > 0 {
		if _, err := c.checkpointer.engine.alter(ctx, points.Change{Scrubbed: purged}); err != nil {
			return err
		}
	}

	marks, err := s.objects(ctx, s.folder.Purged())
	for mark := range marks {
		if err == nil && mark.Point() < oldest {
			err = s.store.Delete(ctx, s.folder.Purged()+string(mark))
		}
	}
	return err
}

func (s repository) scrubPack(ctx context.Context, o points.Object, topics map[points.UUID]bool) error {
	pack, err := s.store.Get(ctx, s.keyOf(o), points.MaxPieceBytes)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	found, err := points.Scrub(pack, topics)
	if err != nil {
		return fmt.Errorf("purge topics from %s: %w; delete it, and run klamm backup create --full", s.keyOf(o), err)
	}
	if !found {
		return nil
	}
	return s.put(ctx, s.keyOf(o), pack)
}

// inspect compares the newest point with the objects that the sweep has listed.
func (c *collector) inspect(ctx context.Context, s *sweep) error {
	k := c.checkpointer
	if k.baseline.base == nil {
		return nil
	}

	pieces, err := s.pieces(ctx, k.baseline.base, s.purgedTopics)
	used := map[points.Object]int64{}
	for _, p := range pieces {
		used[p.Object] += points.FrameBytes + p.Bytes

		switch o := s.listed[p.Object]; {
		case o.size < p.Position+p.Bytes:
			err = readError(s.keyOf(p.Object), fmt.Errorf("%w: it is missing or too short", tiering.ErrDamaged))
		case o.archived:
			err = fmt.Errorf("%s: %w; keep the bucket's lifecycle rules away from the store",
				s.keyOf(p.Object), objectstore.ErrArchived)
		}
	}
	if isUnusable(err) {
		k.distrust(err)
		return nil
	}

	// A pack of the last while is mostly tails, which uploads are going to merge anyway.
	ranAt := k.engine.cfg.Clock.At(c.ranAt)
	young := points.ID(ranAt.Add(-k.engine.options(k.engine.image()).housekeeping()).UnixMilli())
	k.baseline.sparse = map[points.Object]bool{}
	for _, p := range k.baseline.base.parts {
		for _, r := range p.Ranges {
			isSparse := used[r.Object] < s.listed[r.Object].size
			if r.Object.Shared() && r.Object.Point() < young && isSparse && !s.purgedTopics[p.Topic] {
				k.baseline.sparse[r.Object] = true
			}
		}
	}
	if err != nil {
		return err
	}

	archived, err := s.archivedTiers(ctx, k.baseline.base)
	if err == nil {
		k.tracker.foundArchived(archived)
	}
	return err
}

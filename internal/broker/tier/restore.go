package tier

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// restore gives a new partition the uploaded records of another cluster's. It only reads that cluster's objects.
func (l *leader) restore(ctx context.Context) error {
	// The metadata may have lost a restore that is long past.
	if adopted, err := l.adoptNewer(ctx, func(*tiering.Manifest) bool { return true }); adopted || err != nil {
		return err
	}

	if l.replica.Filling() {
		return l.restorePoint(ctx)
	}

	source := l.topicOptions().restoreFrom
	found, err := l.findSource(ctx, source)
	if err != nil {
		return fmt.Errorf("restore from %s: %w", source, err)
	}

	if err := l.repeatErasures(ctx, source, found.manifest); err != nil {
		return fmt.Errorf("restore from %s: %w", source, err)
	}

	d := l.newDraft(found.manifest, -1)
	d.Sources = append([]tiering.Home{source}, found.manifest.Inherited...)
	d.Inherited = nil
	d.RestoredEnd, d.SourceEnd = new(d.End), nil
	d.Ancestors = found.manifest.Borrowed()
	d.aboveEpoch = found.key.LeaderEpoch
	if err := l.copyTail(ctx, d); err != nil {
		return fmt.Errorf("restore from %s: %w", source, err)
	}
	if err := d.commit(ctx, controller.TierAdopt); err != nil {
		return err
	}

	l.log.Info("restored a partition from the store", "event", "tier_restored", "source", source,
		"start", d.Start, "end", d.End)
	return nil
}

// findSource returns the manifest to restore the partition from. It is empty for a partition that the source lacks.
func (l *leader) findSource(ctx context.Context, source tiering.Home) (*candidate, error) {
	keys, err := l.manifestKeys(ctx, source)
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return &candidate{manifest: emptyManifest(0)}, l.checkSourceExists(ctx, source)
	}
	return l.chooseSource(ctx, source, keys)
}

// chooseSource returns the one of the source's manifests that a restore uses. There is at least one.
func (l *leader) chooseSource(ctx context.Context, source tiering.Home, keys []tiering.ManifestKey) (*candidate, error) {
	found, incomplete, err := l.newestComplete(ctx, source, keys)
	switch {
	case err != nil:
		return nil, err
	case found != nil && (incomplete == nil || incomplete.manifest.YieldsTo(found.manifest)):
		return found, nil
	case incomplete != nil: // one lost object must not keep all others from coming back; reading it is an error
		return incomplete, nil
	}
	return nil, fmt.Errorf("the manifest %s is damaged, and so are the older ones; put it back from a backup", keys[0])
}

// checkSourceExists tells a partition that was added later from a wrong bucket or id, which would restore nothing.
func (l *leader) checkSourceExists(ctx context.Context, source tiering.Home) error {
	image := l.engine.view.Load().image
	if l.replica.Index() > 0 && image.Tier(metadata.PartitionID{Topic: l.replica.TopicID()}) != nil {
		return nil
	}

	keys, err := l.engine.store.list(ctx, source.AllManifests())
	if err == nil && len(keys) == 0 {
		return fmt.Errorf("the store has nothing below %s; check the bucket, rsm.config.key.prefix and %s, "+
			"or delete the topic", source.AllManifests(), tiering.KeyRestoreFrom)
	}
	return err
}

// copyTail copies the small extents at the end into the partition's home. If the source is still running, as in a
// drill, its next uploads replace those objects.
func (l *leader) copyTail(ctx context.Context, d *draft) error {
	tail, end := slices.Clone(d.replaceable()), d.End
	d.Extents = d.Extents[:len(d.Extents)-len(tail)]

	for _, e := range tail {
		err := l.copyExtent(ctx, d, e)
		if IsLost(err) && l.sourceEndsAt(ctx, d.Sources[0], end) {
			d.Extents = append(d.Extents, e)
			continue
		}
		if err != nil {
			return err
		}
	}

	d.End = end
	return nil
}

// copyExtent adds a copy of an extent to a draft.
func (l *leader) copyExtent(ctx context.Context, d *draft, e tiering.Extent) error {
	buffer, err := l.engine.buffers.take(ctx, e.Bytes)
	if err != nil {
		return err
	}
	defer l.engine.buffers.give(buffer)

	b := newBuilder(buffer.bytes()[:0], l.engine.options().chunkBytes(), e.Base)
	if _, _, err := l.loadExtent(ctx, b, e, l.replica.Erased()); err != nil {
		return err
	}

	b.meta.Sealed = true // this cluster may have given out the same producer ids already
	if err := d.putExtent(ctx, b); err != nil {
		return err
	}
	d.Extents[len(d.Extents)-1].LastUpload = e.LastUpload
	return nil
}

// sourceEndsAt reports whether the source has uploaded nothing after an offset. Then an object that is missing is lost,
// and was not just replaced.
func (l *leader) sourceEndsAt(ctx context.Context, source tiering.Home, end int64) bool {
	keys, err := l.manifestKeys(ctx, source)
	return err == nil && !slices.ContainsFunc(keys, func(k tiering.ManifestKey) bool { return k.End > end })
}

package tier

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// restorePoint gives a new partition the tiered records that a restore point has. Its log gets the later ones.
func (l *leader) restorePoint(ctx context.Context) error {
	id := points.PartitionID{Topic: points.UUID(l.replica.TopicID()), Index: l.replica.Index()}
	span, m, err := l.engine.cfg.Point(ctx, id)
	if err != nil {
		return err
	}
	if m == nil {
		m = emptyManifest(span.Start)
	}

	if err := l.eraseKeysIn(ctx, m, l.erasedKeys()); err != nil {
		return err
	}

	d := l.newDraft(m, -1)
	d.Inherited = nil
	d.Sources = nil
	d.Ancestors = nil
	d.RestoredEnd, d.SourceEnd = nil, nil
	if err := d.trim(ctx, span.Start); err != nil {
		return err
	}
	d.obsolete = nil // they are the source's

	if source := l.topicOptions().restoreFrom; source != "" {
		err = l.borrow(ctx, d, source, m, span.End)
	} else {
		err = l.copyAll(ctx, d)
	}
	if err != nil {
		return err
	}
	if err := d.commit(ctx, controller.TierAdopt); err != nil {
		return err
	}

	l.log.Info("restored a partition from the store", "event", "tier_restored", "source", l.topicOptions().restoreFrom,
		"start", d.Start, "end", d.End)
	return nil
}

// borrow leaves the records where another cluster has them. end is where the point's end.
func (l *leader) borrow(ctx context.Context, d *draft, source tiering.Home, m *tiering.Manifest, end int64) error {
	keys, err := l.manifestKeys(ctx, source)
	if err != nil {
		return err
	}

	d.Sources = append([]tiering.Home{source}, m.Inherited...)
	d.Ancestors = m.Borrowed()
	d.RestoredEnd, d.SourceEnd = &end, new(int64(-1))
	for _, key := range keys {
		*d.SourceEnd = max(*d.SourceEnd, key.End)
	}

	tail := slices.Clone(d.replaceable())
	d.Extents = d.Extents[:len(d.Extents)-len(tail)]
	for _, e := range tail {
		if err := l.copyExtent(ctx, d, e); err != nil {
			return err
		}
	}
	return nil
}

// copyAll copies the records into the partition's home, because their topic is in this cluster and goes on deleting.
func (l *leader) copyAll(ctx context.Context, d *draft) error {
	all := d.All()
	d.Pages, d.Extents = nil, nil

	for _, part := range all {
		extents, err := l.engine.store.unfold(ctx, part)
		if err != nil {
			return err
		}

		for _, e := range extents {
			if err := l.copyExtent(ctx, d, e); err != nil {
				return err
			}
			if err := d.spill(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// RestoreFailures returns why leaders cannot get their tiered records from a restore point, up to a number.
func (e *Engine) RestoreFailures(most int) (all []error) {
	e.mu.RLock()
	defer e.mu.RUnlock()

	for r, p := range e.partitions {
		l := p.leader.Load()
		if l == nil || !r.Filling() || !r.Restoring() || len(all) == most {
			continue
		}
		if err := l.failure.latest(); err != nil {
			all = append(all, fmt.Errorf("restore %s:%d: %w", r.Topic(), r.Index(), err))
		}
	}
	return all
}

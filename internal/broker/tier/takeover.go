package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// refusal says why a partition must not take over, and what to do instead.
type refusal struct{ error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// takenOver reports whether the partition owns the home that it was restored from.
func (l *leader) takenOver(tier *metadata.Tier) bool {
	return slices.Contains(tier.Inherited, string(l.topicOptions().restoreFrom))
}

// wantsTakeOver reports whether it has yet to, because its topic says so.
func (l *leader) wantsTakeOver(tier *metadata.Tier) bool {
	o := l.topicOptions()
	return o.takeOver && o.restoreFrom != "" && !l.takenOver(tier)
}

// takeOver tries to inherit the source's objects. A refusal is no failure of the leader, whose uploads go on.
func (l *leader) takeOver(ctx context.Context) error {
	l.takeOverAt = time.Now().Add(l.engine.options().taskInterval)

	err := l.tryTakeOver(ctx, l.topicOptions())
	if _, refused := errors.AsType[refusal](err); !refused {
		l.refused.succeeded()
		return err
	}

	if l.refused.note(time.Now(), err) {
		l.log.Error("the partition does not take over the objects that it was restored from",
			"event", "tier_take_over_refused", "error", err)
	}
	return nil
}

func (l *leader) tryTakeOver(ctx context.Context, o topicOptions) error {
	tier, m, err := l.current(ctx)
	if err != nil {
		return err
	}
	origins := append([]tiering.Origin{{Home: o.restoreFrom, End: m.RestoredEnd, SourceEnd: m.SourceEnd}}, m.Ancestors...)

	query := tiering.WatchQuery{UploadIntervalMs: o.uploadInterval.Milliseconds()}
	for _, origin := range origins {
		switch w, err := l.engine.watch(ctx, watchKey{origin.Home.Cluster(), query}); {
		case err != nil:
			return err
		case w.Running:
			return refuse("cluster %s still writes to the store; stop it for good first", origin.Home.Cluster())
		case w.wait > 0:
			l.takeOverAt = time.Now().Add(min(w.wait, l.engine.options().taskInterval))
			return nil
		}
	}

	// The claims come before the commit, so that no sweep finds an inherited home without its limit.
	if err := l.claim(ctx, tier, m, origins); err != nil {
		return err
	}
	if err := l.inherit(ctx, origins); err != nil {
		return err
	}

	l.garbage.sweepSoon(time.Now(), l.engine.options())
	l.log.Info("took over the objects that the partition was restored from",
		"event", "tier_taken_over", "source", o.restoreFrom)
	return nil
}

// inherit commits a manifest that owns the origins, and all that the source owned.
func (l *leader) inherit(ctx context.Context, origins []tiering.Origin) error {
	d, err := l.beginDraft(ctx)
	if err != nil {
		return err
	}

	d.Inherited = append(d.Inherited, d.Sources...)
	for _, origin := range origins {
		d.Inherited = append(d.Inherited, origin.Home)
	}
	slices.Sort(d.Inherited)
	d.Inherited = slices.Compact(d.Inherited)

	return d.commit(ctx, controller.TierCommit)
}

// claim writes the partition's claims, unless an origin has another owner or records that were not adopted.
func (l *leader) claim(ctx context.Context, tier *metadata.Tier, m *tiering.Manifest, origins []tiering.Origin) error {
	var claims []tiering.Claim
	for _, origin := range origins {
		if err := l.checkRivals(ctx, tier, origin.Home); err != nil {
			return err
		}
		end, err := l.checkAdopted(ctx, m, origin)
		if err != nil {
			return err
		}
		claims = append(claims, tiering.Claim{Source: origin.Home, Partition: tier.PartitionIndex, Owner: l.home, End: end})
	}

	for _, c := range claims {
		if err := l.engine.store.put(ctx, c.String(), nil); err != nil {
			return err
		}

		// Of two partitions that claim at once, at least one finds the other's claim now.
		if err := l.checkRivals(ctx, tier, c.Source); err != nil {
			return err
		}
	}
	return nil
}

// checkRivals refuses if another partition has a claim to the source, and withdraws this one's.
func (l *leader) checkRivals(ctx context.Context, tier *metadata.Tier, source tiering.Home) error {
	claims, err := l.engine.store.claims(ctx, source.Claims(tier.PartitionIndex))
	if err != nil {
		return err
	}
	rival, ok := findRival(claims, l.engine.homesOf(tier))
	if !ok {
		return nil
	}

	for _, c := range claims {
		if c.Owner != l.home {
			continue
		}
		if err := l.engine.store.delete(ctx, c.String()); err != nil {
			return err
		}
	}
	return refuse("cluster %s has taken over these objects already; if it is lost too, restore from that cluster",
		rival.Owner.Cluster())
}

// checkAdopted returns where the adopted records end. It refuses unless a new restore would get no later ones.
func (l *leader) checkAdopted(ctx context.Context, own *tiering.Manifest, origin tiering.Origin) (int64, error) {
	source := origin.Home
	keys, err := l.manifestKeys(ctx, source)
	if err != nil {
		return 0, err
	}

	// A point was chosen although the source had later records, or had deleted the topic. Claims leave those alone.
	if known := origin.SourceEnd; known != nil && origin.End != nil {
		newer := func(k tiering.ManifestKey) bool { return k.End > *known }
		if (len(keys) > 0 || *known < 0) && !slices.ContainsFunc(keys, newer) {
			return *origin.End, nil
		}
	}

	if len(keys) == 0 {
		if origin.End != nil && *origin.End > 0 || origin.End == nil && !l.wroteAll(own) {
			return 0, refuse("the manifests below %s are gone, so another topic may own the objects now; "+
				"look for it with klamm cluster stored, and if the old cluster has purged the topic, delete it here too",
				source.Manifests(l.replica.Index()))
		}
		return 0, nil // the source did not have this partition
	}

	found, err := l.chooseSource(ctx, source, keys)
	if err != nil {
		return 0, err
	}

	newest := found.manifest
	remedy := fmt.Sprintf("get them with klamm topic restore %s --from-store=%s --as NAME", newest.Topic, source.Cluster())
	if origin.End != nil {
		if first := max(*origin.End, newest.Start); first < newest.End {
			return 0, refuse("the old cluster has uploaded the offsets from %d to %d since the restore; %s",
				first, newest.End-1, remedy)
		}
		return *origin.End, nil
	}

	adopted, err := l.hasLastExtent(ctx, own, newest)
	if err == nil && !adopted {
		err = refuse("it lacks the old cluster's last records, up to offset %d; %s", newest.End-1, remedy)
	}
	return newest.End, err
}

func (l *leader) wroteAll(m *tiering.Manifest) bool {
	return !slices.ContainsFunc(m.All(), func(e tiering.Extent) bool { return !l.wrote(e) })
}

package tier

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// The metadata normally names a partition's newest manifest. It does not after klamm cluster recover, which may go back
// in time, or in a topic that is restored from the store. A leader then adopts a manifest from the store.

// settleTimeout is how long an unsettled leader keeps producers waiting for the store.
const settleTimeout = 3 * time.Second

// candidate is a manifest in the store.
type candidate struct {
	key      tiering.ManifestKey
	manifest *tiering.Manifest
}

// open is the first step of a leader. It makes sure that the partition has an entry that reaches its log.
func (l *leader) open(ctx context.Context) error {
	log := l.replica.Log()
	continued := func(m *tiering.Manifest) bool { return log.Continues(m.End, m.EpochAt(m.End-1)) }
	if adopted, err := l.adoptNewer(ctx, continued); adopted || err != nil {
		return err
	}

	// Replicas apply retention at different offsets until the topic is tiered.
	tier, start := l.replica.Tier(), log.Bounds().Start
	if tier != nil && start > tier.End && (tier.Start < tier.End || log.Mirror() == "") { // an empty mirror skips ahead
		l.log.Warn("the log begins after the uploaded records, so the partition now starts there", "event", "tier_gap",
			"from", tier.Start, "tiered_end", tier.End, "to", start)
	}
	if tier == nil || start > tier.End {
		if err := l.trim(ctx, start); err != nil {
			return err
		}
	}

	l.opened = true
	return nil
}

// settle ends the wait of an unsettled leader. It goes on without the store, because producers must not wait for that.
func (l *leader) settle(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()

	// After an error, open looks again.
	_ = withSlot(limited, l.engine.settling, func(ctx context.Context) error {
		_, err := l.adoptNewer(ctx, func(*tiering.Manifest) bool { return true })
		return err
	})
	tier := l.replica.Tier()
	if tier == nil || !l.leads() {
		return nil
	}

	return l.replica.Settle(tier, func() commitlog.Seed {
		if b := l.replica.Log().Bounds(); b.End > 0 || l.topicOptions().restoreFrom == "" {
			l.log.Warn("the leader's log does not continue the uploaded records, and begins anew after them",
				"event", "tier_log_reset", "log_start", b.Start, "log_end", b.End, "tiered_end", tier.End)
		}
		return l.lastSeed(limited)
	})
}

// lastSeed returns the state of the producers where the uploaded records end, or nil if that is not available.
func (l *leader) lastSeed(ctx context.Context) commitlog.Seed {
	tier, m, err := l.current(ctx)
	if err != nil || len(m.Extents) == 0 {
		return nil
	}

	last := m.Extents[len(m.Extents)-1]
	if last.End != tier.End || !l.wrote(last) {
		return nil
	}
	meta, err := l.engine.store.meta(ctx, last)
	if err != nil {
		return nil
	}
	return meta.Producers
}

// adoptNewer commits a manifest that the metadata has lost, if there is one that fits. A new leader epoch follows.
func (l *leader) adoptNewer(ctx context.Context, fits func(*tiering.Manifest) bool) (adopted bool, err error) {
	tier := l.replica.Tier()
	keys, err := l.manifestKeys(ctx, l.home)
	if err != nil || len(keys) == 0 {
		return false, err
	}

	previous, newest := int64(-1), keys[0].Sequence
	if tier != nil {
		previous = tier.Sequence
		if !l.missesManifest(tier, keys) {
			return false, nil
		}
		keys = slices.DeleteFunc(keys, func(k tiering.ManifestKey) bool {
			return k.Sequence < tier.Sequence || k.End < tier.End || k.String() == tier.Manifest
		})
	}

	found, _, err := l.newestComplete(ctx, l.home, keys)
	if err != nil {
		return false, err
	}
	if found == nil || !fits(found.manifest) {
		if found != nil {
			l.log.Error("the store has records that the metadata has lost, and the log has gone on without them",
				"event", "tier_manifest_discarded", "manifest", found.key.String(), "tiered_end", found.manifest.End)
		}
		l.floor = max(l.floor, newest)
		return false, nil
	}

	q := &wire.AlterTierRequest{Action: controller.TierAdopt, Previous: previous}
	if err := l.propose(ctx, q, found.key, found.manifest); err != nil {
		return false, err
	}
	l.log.Warn("the store has a newer manifest than the metadata, and the partition continues with it",
		"event", "tier_manifest_adopted", "manifest", found.key.String(), "tiered_end", found.manifest.End)
	return true, nil
}

// missesManifest reports whether the metadata may have lost a commit. A manifest with the next sequence is no sign of
// that, because any attempt that failed leaves one.
func (l *leader) missesManifest(tier *metadata.Tier, keys []tiering.ManifestKey) bool {
	isCommitted := func(k tiering.ManifestKey) bool { return k.String() == tier.Manifest }
	deleted := l.home.Has(l.replica.Index(), tier.Manifest) && !slices.ContainsFunc(keys, isCommitted)
	return deleted || keys[0].Sequence > tier.Sequence+1 || l.replica.Log().Bounds().Start > tier.End
}

// manifestKeys returns the keys of the partition's manifests in a home, newest first.
func (l *leader) manifestKeys(ctx context.Context, home tiering.Home) (keys []tiering.ManifestKey, err error) {
	listed, err := l.engine.store.list(ctx, home.Manifests(l.replica.Index()))
	for _, name := range slices.Backward(listed) {
		if key, ok := tiering.ParseManifestKey(name); ok {
			keys = append(keys, key)
		}
	}
	return keys, err
}

// newestComplete returns the first of the manifests whose objects in the home all exist, or nil. incomplete is the first
// that could be read and was passed over.
func (l *leader) newestComplete(ctx context.Context, home tiering.Home, keys []tiering.ManifestKey) (
	found, incomplete *candidate, err error) {
	if len(keys) == 0 {
		return nil, nil, nil
	}

	store, index := l.engine.store, l.replica.Index()
	existing, err := store.list(ctx, home.Objects(index))
	if err != nil {
		return nil, nil, err
	}

	for _, key := range keys {
		m, err := store.manifest(ctx, key.String())
		var needed map[string]bool
		if err == nil {
			needed, err = store.keysOf(ctx, m)
		}
		if err != nil && !IsLost(err) {
			return nil, nil, err
		}

		for object := range needed {
			if _, exists := slices.BinarySearch(existing, object); !exists && home.Has(index, object) {
				err = fmt.Errorf("the object %s does not exist", object)
			}
		}
		if err == nil {
			return &candidate{key, m}, incomplete, nil
		}

		l.log.Warn("a manifest in the store is incomplete", "event", "tier_manifest_incomplete",
			"manifest", key.String(), "error", err)
		if incomplete == nil && m != nil {
			incomplete = &candidate{key, m}
		}
	}
	return nil, incomplete, nil
}

package tier

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// cleaner deletes the objects of topics that are gone for good or no longer tiered. Their entries stay in the metadata
// until then, so a crash or an outage of the store leaves nothing behind.
type cleaner struct {
	engine  *Engine
	wake    chan struct{}
	failure failure
	// emptied says when this broker first deleted a partition's objects. It looks once more later, for late uploads.
	emptied map[metadata.PartitionID]time.Time
}

// cleanerRounds is how many task intervals lie between the two looks.
const cleanerRounds = 4

func newCleaner(e *Engine) *cleaner {
	return &cleaner{engine: e, wake: make(chan struct{}, 1)}
}

func (c *cleaner) observe(delta *metadata.Delta, image *metadata.Image) {
	if !delta.Kept && len(delta.Deleted)+len(delta.Configs)+len(delta.Brokers) == 0 && !abandons(delta, image) {
		return
	}
	for range image.Tiers() {
		cadence.Wake(c.wake)
		return
	}
}

// abandons reports whether a change of an entry leaves it abandoned, or has removed it.
func abandons(delta *metadata.Delta, image *metadata.Image) bool {
	return slices.ContainsFunc(delta.Tiers, func(id metadata.PartitionID) bool {
		tier := image.Tier(id)
		return tier == nil || image.Abandoned(tier)
	})
}

func (c *cleaner) run(ctx context.Context) {
	for {
		var due <-chan time.Time
		if c.round(ctx) {
			due = time.After(c.engine.options().taskInterval)
		}

		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-due:
		}
	}
}

// round works on this broker's share of the abandoned entries, and reports whether any are left.
func (c *cleaner) round(ctx context.Context) bool {
	image := c.engine.view.Load().image
	brokers := slices.DeleteFunc(image.Brokers(), func(b *metadata.Broker) bool { return !b.Active() || b.StoreDiffers() })
	last := c.emptied
	c.emptied = map[metadata.PartitionID]time.Time{}

	var failed error
	for tier := range image.Tiers() {
		turn := binary.BigEndian.Uint32(tier.TopicId[:]) + uint32(tier.PartitionIndex)
		if len(brokers) == 0 || brokers[turn%uint32(len(brokers))].ID != c.engine.cfg.NodeID || !image.Abandoned(tier) {
			continue
		}

		c.emptied[tier.Partition()] = last[tier.Partition()]
		if failed == nil {
			failed = c.clean(ctx, image, tier)
		}
	}

	if failed == nil {
		c.failure.succeeded()
	} else if ctx.Err() == nil && c.failure.note(time.Now(), failed) {
		c.engine.log.Error("the uploaded records of a deleted topic cannot be deleted; trying again",
			"event", "tier_cleanup_failed", "error", failed)
	}
	return len(c.emptied) > 0
}

func (c *cleaner) clean(ctx context.Context, image *metadata.Image, tier *metadata.Tier) error {
	emptied := c.emptied[tier.Partition()]
	if !emptied.IsZero() && time.Since(emptied) < cleanerRounds*c.engine.options().taskInterval {
		return nil
	}

	if err := c.deleteObjects(ctx, image, tier); err != nil {
		return err
	}
	if emptied.IsZero() {
		c.emptied[tier.Partition()] = time.Now()
		return nil
	}

	q := &wire.AlterTierRequest{Action: controller.TierRemove, Previous: tier.Sequence}
	if err := c.engine.alter(ctx, q, tier); err != nil {
		return fmt.Errorf("tell the controller that the objects are deleted: %w", err)
	}
	delete(c.emptied, tier.Partition())
	return nil
}

func (c *cleaner) deleteObjects(ctx context.Context, image *metadata.Image, tier *metadata.Tier) error {
	owned, err := c.engine.owners.check(ctx, tier)
	if _, ok := errors.AsType[*otherOwnerError](err); ok {
		return nil // the topic can go, and its objects stay
	}
	if err != nil {
		return err
	}

	own := image.Home(tier.TopicId)

	// This image may be old, and the topic tiered again. Its new sequences then begin above the image's offset.
	newest := int64(math.MaxInt64)
	if image.TopicByID(tier.TopicId) != nil || image.DeletedTopic(tier.TopicId) != nil {
		offset, _ := image.Offset()
		newest = max(offset, tier.Sequence) + 1
	}

	for _, home := range c.engine.homesOf(tier) {
		keys, err := c.engine.store.listPartition(ctx, home, tier.PartitionIndex)
		if err != nil {
			return err
		}

		keys = slices.DeleteFunc(keys, func(key string) bool {
			name, _ := tiering.ParseName(key)
			return home == own && name.Sequence > newest || !owned.covers(key)
		})
		if err := c.engine.discard(ctx, tier, keys); err != nil {
			return err
		}
	}
	return nil
}

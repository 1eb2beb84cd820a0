package tier

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// When tiering is turned off, the leader chooses the partition's start, has the replicas that begin later copy a log that
// does not, and only then gives up the objects. Until then any replica can lead, and reads from the store what it lacks.

// disablePause is the least time between two looks at the replicas.
const disablePause = 100 * time.Millisecond

// disable takes the next step of turning tiering off. None of them needs the store.
func (l *leader) disable(ctx context.Context) error {
	defer func() { l.disableAt = time.Now().Add(disablePause) }()

	tier, starts := l.replica.Tier(), l.replica.LogStarts()
	r, leads := l.replica.Replication()
	switch {
	case !tier.Disabling() || !leads || r.ISR < r.Replicas || len(starts) < r.Replicas:
		// A replica is copying or down, which health shows anyway. It may have records that no other disk has.
		l.stalled.succeeded()
		return nil
	case tier.Phase == metadata.TierStopping:
		return l.fixStart(ctx, tier, slices.Collect(maps.Values(starts)))
	}

	var complete, late []int32
	latest := tier.Start
	for _, id := range slices.Sorted(maps.Keys(starts)) {
		if starts[id] <= tier.Start {
			complete = append(complete, id)
		} else {
			late = append(late, id)
		}
		latest = max(latest, starts[id])
	}

	switch {
	case complete == nil:
		l.stall(tier, latest, "no replica has", "set "+tiering.KeyEnable+"=true again")
		return nil
	case late != nil && r.ISR <= r.MinISR:
		l.stall(tier, latest, fmt.Sprintf("broker %d has to leave the in-sync replicas to copy", late[0]),
			fmt.Sprintf("set min.insync.replicas=%d until it has them", r.ISR-1))
		return nil
	}
	l.stalled.succeeded()

	switch own := starts[l.engine.cfg.NodeID]; {
	case own > tier.Start:
		next := *tier
		next.Successors = complete
		return l.advance(ctx, controller.TierYield, &next)
	case late != nil:
		l.replica.PromptRecopy()
		return nil
	}
	return l.release(ctx, tier)
}

// fixStart commits the start that the partition has without the store. starts has an offset for each log.
func (l *leader) fixStart(ctx context.Context, tier *metadata.Tier, starts []int64) error {
	// Replicas roll their segments at different offsets. What some have kept only for that reason is not worth a copy.
	start := slices.Min(starts)
	if latest := slices.Max(starts); latest > start && l.expiredLocally(ctx, latest) {
		start = latest
	}

	next := *tier
	next.Start = max(tier.Start, start)
	if err := l.advance(ctx, controller.TierFixStart, &next); err != nil {
		return err
	}

	l.log.Info("tiering is turned off, and the partition starts with the records on its disks",
		"event", "tier_disabling", "from", tier.Start, "to", next.Start)
	return nil
}

// expiredLocally reports whether all records before an offset are certainly beyond local retention.
func (l *leader) expiredLocally(ctx context.Context, offset int64) bool {
	log := l.replica.Log()
	o := log.Options()
	if size, exact := log.ExactSizeFrom(offset); exact && o.LocalRetentionBytes >= 0 && size >= o.LocalRetentionBytes {
		return true
	}
	if o.LocalRetentionMs < 0 {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	newest, err := l.replica.MaxTimestamp(ctx, offset)
	return err == nil && newest.Timestamp >= 0 && log.Now().UnixMilli()-newest.Timestamp > o.LocalRetentionMs
}

// release gives up the partition's objects.
func (l *leader) release(ctx context.Context, tier *metadata.Tier) error {
	// Afterward the log's start is the partition's.
	if err := l.replica.Evict(tier.Start); err != nil {
		return err
	}
	return l.advance(ctx, controller.TierRelease, tier)
}

func (l *leader) advance(ctx context.Context, action controller.TierAction, entry *metadata.Tier) error {
	q := &wire.AlterTierRequest{Action: action, LeaderEpoch: l.epoch, Previous: entry.Sequence}
	if err := l.engine.alter(ctx, q, entry); err != nil {
		return fmt.Errorf("turn tiering off through the controller: %w", err)
	}
	return nil
}

// stall notes that replicas cannot get the records before offset end, and what would keep those.
func (l *leader) stall(tier *metadata.Tier, end int64, reason, remedy string) {
	err := fmt.Errorf("%s the offsets from %d to %d, so the store keeps them; %s, or delete them with klamm topic trim",
		reason, tier.Start, end-1, remedy)
	if l.stalled.note(time.Now(), err) {
		l.log.Warn("tiering cannot be turned off yet", "event", "tier_disabling_stalled", "error", err)
	}
}

package tier

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
)

// confirmation is what a replica has seen in the store itself. The metadata proves only that the leader's store has the
// records, and that may be a directory on the leader's own disk.
type confirmation struct {
	end     atomic.Int64 // the replica may delete the records before it
	failure failure

	// The goroutine owns the rest while busy is set, and the engine's tick otherwise.
	busy     atomic.Bool
	failures int // in a row
	retryAt  time.Time
}

// confirmPatience is how long confirmations fail before that is a problem. A broker that has just started may have no
// mark yet, and one whose metadata is behind looks for a manifest that was replaced.
const confirmPatience = 10 * time.Second

// evict deletes the segments that are uploaded and beyond local retention; on a crowded disk, all that are uploaded.
func (p *partition) evict(now time.Time, crowded bool) {
	log, tier := p.replica.Log(), p.replica.Tier()
	if tier == nil || log.Failed() != nil {
		return
	}

	o := log.Options()
	if crowded {
		o.LocalRetentionBytes = 0
	}

	var expired int64
	var err error
	if p.owned(now, tier) && !tier.Disabling() {
		expired, err = log.Expired(log.Now(), o.LocalRetentionMs, o.LocalRetentionBytes)

		// This does not wait for a segment to expire, so that a disk can make room during an outage of the store.
		p.confirmUpTo(now, log.SegmentStart(tier.End))
	} else {
		p.confirmed.failure.succeeded()
	}
	p.overdue.Store(expired > tier.End)

	b := log.Bounds()
	stored := min(tier.End, p.confirmed.end.Load())
	to := max(log.SegmentStart(min(expired, stored)), min(tier.Start, b.HighWatermark))
	if err == nil && to > b.Start {
		err = p.replica.Evict(to)
	}
	if err != nil && log.Failed() == nil {
		p.log.Warn("uploaded segments could not be deleted from the disk", "event", "tier_eviction_failed", "error", err)
	}
}

// confirmUpTo starts a confirmation if the log has records before an offset that are not confirmed.
func (p *partition) confirmUpTo(now time.Time, offset int64) {
	c, e := &p.confirmed, p.engine
	if c.busy.Load() || e.cfg.Store == nil {
		return
	}
	if offset <= max(c.end.Load(), p.replica.Log().Bounds().Start, p.replica.Start()) {
		c.failure.succeeded()
		return
	}
	if now.Before(c.retryAt) {
		return
	}

	c.busy.Store(true)
	e.tasks.start(func(ctx context.Context) {
		defer c.busy.Store(false)

		err := withSlot(ctx, e.steps, p.confirm)
		if err == nil {
			c.failures = 0
			c.failure.succeeded()
			cadence.Wake(e.wake)
			return
		}

		c.failures++
		c.retryAt = time.Now().Add(backoff.Nth(c.failures, firstRetry, e.options().longestRetry()))
		c.failure.note(time.Now(), err)
	})
}

// confirm reads the committed manifest from the store.
func (p *partition) confirm(ctx context.Context) error {
	e, tier := p.engine, p.replica.Tier()
	topic := e.view.Load().image.TopicByID(p.replica.TopicID())
	if tier == nil || topic == nil || int(tier.PartitionIndex) >= len(topic.Partitions) {
		return errResigned
	}

	// A leader always finds its own manifest. If it went ahead, followers that lag would have to skip those records.
	if err := e.marker.checkShared(ctx, topic.Partitions[tier.PartitionIndex].Replicas); err != nil {
		return err
	}
	if _, err := e.owners.check(ctx, tier); err != nil {
		return err
	}
	m, err := e.store.manifest(ctx, tier.Manifest)
	if err != nil {
		return err
	}

	p.confirmed.end.Store(m.End)
	return nil
}

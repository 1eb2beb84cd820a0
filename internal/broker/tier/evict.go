package tier

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// confirmTimeout is how long confirmations fail before that is a problem. A broker that has just started may have no
// mark yet, and one whose metadata is behind looks for a manifest that was replaced.
const confirmTimeout = 10 * time.Second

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
	intact := p.verifyUpTo(now, log.SegmentStart(min(expired, stored)), crowded)
	to := max(log.SegmentStart(intact), min(tier.Start, b.HighWatermark))
	if err == nil && to > b.Start {
		err = p.replica.Evict(to)
	}
	if err != nil && log.Failed() == nil {
		p.log.Warn("uploaded segments could not be deleted from the disk", "event", "tier_eviction_failed", "error", err)
	}
}

// confirmUpTo starts a confirmation if the log has records before an offset that are not confirmed.
func (p *partition) confirmUpTo(now time.Time, offset int64) {
	c := &p.confirmed
	if offset <= max(c.end.Load(), p.replica.Log().Bounds().Start, p.replica.Start()) {
		c.needless()
		return
	}

	c.start(p.engine, now, p.engine.steps, func(ctx context.Context) error {
		_, m, err := p.storedManifest(ctx)
		if err == nil {
			c.end.Store(m.End)
		}
		return err
	})
}

// verifyUpTo returns how many of the records before an offset the replica may delete, and starts to verify the others.
//
// It verifies records only when they are about to go, since an object can be damaged at any time. A crowded disk does not wait
// for a store that is down, because a full disk is the more certain harm.
func (p *partition) verifyUpTo(now time.Time, offset int64, crowded bool) (end int64) {
	c := &p.verified
	from := max(c.end.Load(), p.replica.Log().Bounds().Start, p.replica.Start())
	if offset <= from {
		c.needless()
		return offset
	}

	c.start(p.engine, now, p.engine.verifying, func(ctx context.Context) error { return p.verify(ctx, from, offset, c.end.Store) })
	if err := c.failure.latest(); crowded && err != nil && !IsLost(err) {
		return offset
	}
	return from
}

// storedManifest reads the committed manifest from the store, which must be the cluster's and have no other owner.
func (p *partition) storedManifest(ctx context.Context) (*metadata.Tier, *tiering.Manifest, error) {
	e, tier := p.engine, p.replica.Tier()
	topic := e.view.Load().image.TopicByID(p.replica.TopicID())
	if tier == nil || topic == nil || int(tier.PartitionIndex) >= len(topic.Partitions) {
		return nil, nil, errResigned
	}

	// A leader always finds its own manifest. If it went ahead, followers that lag would have to skip those records.
	if err := e.marker.checkShared(ctx, topic.Partitions[tier.PartitionIndex].Replicas); err != nil {
		return nil, nil, err
	}
	if _, err := e.owners.check(ctx, tier); err != nil {
		return nil, nil, err
	}

	m, err := e.store.manifest(ctx, tier.Manifest)
	if l := p.leader.Load(); l != nil && IsLost(err) {
		l.lostManifest.Store(new(tier.Manifest))
	}
	return tier, m, err
}

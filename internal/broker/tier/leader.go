package tier

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// leader does a partition's work in the store for one leader epoch. It has a goroutine only while something is due.
type leader struct {
	*partition
	epoch  int32
	home   tiering.Home
	ctx    context.Context // ends with the epoch
	cancel context.CancelFunc

	committed    atomic.Pointer[committed] // the last manifest that was loaded or written
	pendingSince atomic.Pointer[time.Time] // from time.Now; nil while everything is uploaded
	lostManifest atomic.Pointer[string]    // the key of the last one that the replica could not read back
	failure      failure
	refused      failure // why the partition does not take over
	stalled      failure // why its tiering cannot be turned off

	// The goroutine owns the rest while busy is set, and the engine's tick otherwise.
	busy       atomic.Bool
	opened     bool  // the store was searched for manifests that the metadata does not know
	floor      int64 // the greatest sequence that was seen in the store; the next manifest has to be above it
	failures   int   // in a row
	retryAt    time.Time
	expireAt   time.Time
	takeOverAt time.Time
	disableAt  time.Time
	garbage    garbage
	lastUpload lastUpload
	rewriting  *rewriting // nil unless erasures wait for the partition

	mergeFrom int64 // the end of the last extent that was found to be sealed or lost
}

// committed is a manifest that the controller has accepted.
type committed struct {
	key      string
	manifest *tiering.Manifest
	home     tiering.Home // where it is; empty if it was not read
}

// errResigned ends the work of a leader whose epoch is over.
var errResigned = code.Errorf(code.NotLeaderOrFollower, "the partition has another leader epoch")

// firstRetry is the delay after the first failure. It doubles up to the task interval.
const firstRetry = 250 * time.Millisecond

func newLeader(p *partition, epoch int32, now time.Time) *leader {
	v := p.engine.view.Load()
	l := &leader{partition: p, epoch: epoch, home: v.image.Home(p.replica.TopicID())}
	l.ctx, l.cancel = context.WithCancel(p.engine.tasks.ctx)
	l.garbage.sweepSoon(now, v.options)

	if tier := p.replica.Tier(); tier != nil {
		// This is the only use of the controller's clock, which may be ahead of this broker's.
		age := max(0, p.engine.cfg.Clock.At(now).Sub(time.UnixMilli(tier.UploadedAt)))
		l.lastUpload = lastUpload{end: tier.End, at: now.Add(-age)}
		if p.replica.HighWatermark() > tier.End {
			l.pendingSince.Store(new(l.lastUpload.at))
		}
	}
	if p.replica.Tier().Disabling() { // retention needs the store, and the end is usually near
		l.expireAt = now.Add(v.options.taskInterval)
	}
	return l
}

// poll starts the goroutine if something is due.
func (l *leader) poll(now time.Time) {
	if tier := l.replica.Tier(); tier == nil || l.replica.HighWatermark() > tier.End {
		l.pendingSince.CompareAndSwap(nil, new(now))
	} else {
		l.pendingSince.Store(nil)
	}

	if l.busy.Load() {
		return
	}
	if !l.topicOptions().takeOver { // the next request gets a verdict of its own
		l.takeOverAt = time.Time{}
		l.refused.succeeded()
	}

	if now.Before(l.retryAt) || l.next(now) == nil {
		return
	}
	l.busy.Store(true)
	l.engine.tasks.start(func(context.Context) { l.work() })
}

// next returns the most urgent step, or nil if nothing is due.
func (l *leader) next(now time.Time) func(ctx context.Context) error {
	limited := func(step func(ctx context.Context) error) func(ctx context.Context) error {
		return func(ctx context.Context) error { return withSlot(ctx, l.engine.steps, step) }
	}

	_, unsettled := l.replica.Unsettled()
	tier := l.replica.Tier()
	deletes := l.engine.owners.checkKnown(tier) == nil
	switch {
	case l.replica.Restoring():
		return limited(l.restore)
	case l.replica.Filling():
		return nil
	case unsettled:
		return l.settle
	case tier.Disabling() && !now.Before(l.disableAt):
		return func(ctx context.Context) error { return withSlot(ctx, l.engine.settling, l.disable) }
	case tier.Disabling() && (now.Before(l.expireAt) || !deletes):
		return nil // the cleaner deletes all objects in the end, and the store may be gone already
	case tier.Disabling():
		return limited(l.expire)
	case !l.opened || tier == nil || l.replica.Log().Bounds().Start > tier.End:
		return limited(l.open)
	case deletes && !now.Before(l.expireAt):
		return limited(l.expire)
	case l.wantsTakeOver(tier) && !now.Before(l.takeOverAt):
		return limited(l.takeOver)
	case deletes && l.garbage.due(now) && l.failures == 0:
		return limited(l.collect) // before uploads, or a busy partition would never get to it
	case l.uploadDue(now, tier) && !(deletes && l.erasesFirst(now)):
		return l.upload
	case deletes && l.nextErasureStep(now) != nil:
		return l.erase
	case l.outdated(tier):
		return limited(l.rewrite)
	case deletes && l.garbage.due(now):
		return limited(l.collect)
	}
	return nil
}

// work takes steps until nothing is due, or one fails.
func (l *leader) work() {
	defer l.busy.Store(false)

	for l.leads() {
		step := l.next(time.Now())
		if step == nil {
			l.recovered()
			return
		}
		if err := step(l.ctx); err != nil {
			l.failed(err)
			return
		}
	}
}

func (l *leader) leads() bool {
	epoch, leads := l.leadership()
	return leads && l.engine.view.Load().tiers(l.replica) && epoch == l.epoch && l.ctx.Err() == nil
}

func (l *leader) failed(err error) {
	now := time.Now()
	l.failures++
	l.retryAt = now.Add(backoff.Nth(l.failures, firstRetry, l.engine.options().longestRetry()))

	if !l.leads() || code.Of(err) == code.NotLeaderOrFollower {
		return
	}
	if l.failure.note(now, err) {
		l.log.Error("tiered storage fails, so the partition's records stay on the disks; trying again",
			"event", "tier_upload_failed", "error", err)
	}
}

func (l *leader) recovered() {
	l.failures = 0
	if l.failure.succeeded() {
		l.log.Info("tiered storage works again", "event", "tier_upload_resumed")
	}
}

// current returns the partition's entry and its manifest. The manifest must not be changed.
func (l *leader) current(ctx context.Context) (*metadata.Tier, *tiering.Manifest, error) {
	tier := l.replica.Tier()
	if tier == nil {
		return nil, nil, errResigned
	}
	if c := l.committed.Load(); c != nil && c.key == tier.Manifest {
		return tier, c.manifest, nil
	}

	c := &committed{key: tier.Manifest, manifest: emptyManifest(tier.Start)}
	if tier.Manifest != "" {
		m, err := l.engine.store.manifest(ctx, tier.Manifest)
		switch {
		case err == nil:
			key, _ := tiering.ParseManifestKey(tier.Manifest)
			c.manifest, c.home = m, key.Home
		case !IsLost(err) || tier.Start < tier.End: // after a trim to the end, it lists nothing that is needed
			return nil, nil, err
		}
	}

	l.committed.Store(c)
	return tier, c.manifest, nil
}

// trim moves the partition's start in the metadata, and creates its entry if there is none.
func (l *leader) trim(ctx context.Context, start int64) error {
	if err := l.engine.trim(ctx, l.replica.TopicID(), l.replica.Index(), l.epoch, start); err != nil {
		return fmt.Errorf("tell the controller where the partition starts: %w", err)
	}
	return nil
}

func (e *Engine) trim(ctx context.Context, topic wire.UUID, partition, epoch int32, start int64) error {
	q := &wire.AlterTierRequest{Action: controller.TierTrim, LeaderEpoch: epoch}
	return e.alter(ctx, q, &metadata.Tier{TopicId: topic, PartitionIndex: partition, Start: start})
}

func (l *leader) topicOptions() topicOptions { return l.engine.view.Load().topics[l.replica.Topic()] }

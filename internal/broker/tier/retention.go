package tier

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// expire applies retention.ms and retention.bytes to the whole partition. It only moves the start in the metadata. The
// next manifest drops the extents, and their objects are deleted after that.
func (l *leader) expire(ctx context.Context) error {
	// Also after an error, so that a lost page does not keep new records from being uploaded.
	l.expireAt = time.Now().Add(l.engine.options().taskInterval)

	tier, m, err := l.current(ctx)
	if err != nil {
		return err
	}

	start, err := l.retainFrom(ctx, tier, m)
	if start > tier.Start {
		if err := l.trim(ctx, start); err != nil {
			return err
		}
		l.log.Info("uploaded records deleted by retention", "event", "tier_records_deleted", "from", tier.Start, "to", start)
	}
	return err
}

// retainFrom returns the first offset that retention keeps, as far as it has got before an error.
func (l *leader) retainFrom(ctx context.Context, tier *metadata.Tier, m *tiering.Manifest) (int64, error) {
	log := l.replica.Log()
	now := log.Now()

	r := retention{options: log.Options(), now: now.UnixMilli(), start: tier.Start, size: m.Summary().Bytes}
	if !r.options.Delete {
		return tier.Start, nil
	}

	// What is both uploaded and on the disk counts once. Counting too much would delete records that should stay.
	if pending, exact := log.ExactSizeFrom(tier.End); exact {
		r.size += pending
	}

	for _, e := range m.All() {
		if !r.mayExpirePartOf(e) {
			return r.start, nil
		}

		extents, err := l.engine.store.unfold(ctx, e)
		if err != nil || !r.expire(extents) {
			return r.start, err
		}
	}

	// Nothing in the store is left, so records that were never uploaded may be due too.
	local, err := log.Expired(now, r.options.RetentionMs, r.options.RetentionBytes)
	return max(r.start, local), err
}

// retention decides which extents are deleted, oldest first, by the rules that a log has for segments.
type retention struct {
	options commitlog.Options
	now     int64 // ms since 1970
	start   int64
	size    int64 // of the extents that are left, and the records after them
}

// expire moves the start past the extents that are due, and reports whether all are.
func (r *retention) expire(extents []tiering.Extent) bool {
	for _, e := range extents {
		large := r.options.RetentionBytes >= 0 && r.size-e.Bytes >= r.options.RetentionBytes
		if e.End > r.start && !large && !r.isOld(e.LastUpload, e.MaxTimestamp) {
			return false
		}

		r.start = max(r.start, e.End)
		r.size -= e.Bytes
	}
	return true
}

// mayExpirePartOf reports whether the first extent of a page may be due. If not, nobody has to load the page.
func (r *retention) mayExpirePartOf(page tiering.Extent) bool {
	large := r.options.RetentionBytes >= 0 && r.size > r.options.RetentionBytes
	return large || page.End <= r.start || r.isOld(page.FirstUpload, page.FirstTimestamp)
}

// isOld reports whether records are beyond retention.ms. A timestamp in the future does not keep them.
func (r *retention) isOld(uploaded, timestamp int64) bool {
	if timestamp >= 0 {
		uploaded = min(uploaded, timestamp)
	}
	if uploaded <= r.options.DeletedAt {
		uploaded += r.options.AwayMs
	}
	return r.options.RetentionMs >= 0 && r.now-uploaded > r.options.RetentionMs
}

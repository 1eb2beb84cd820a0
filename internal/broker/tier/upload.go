package tier

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

const (
	// readBytes is how much of the log an upload reads at a time.
	readBytes = 1 << 20
	// maxSeedBytes limits the producers' state in an index, which every consumer loads: about 15,000 producers.
	maxSeedBytes = 1 << 20
)

// objectBytes returns the size of the partition's objects. Retention deletes whole ones, as it does segments.
func (l *leader) objectBytes() int64 {
	return min(l.engine.options().objectBytes, l.replica.Log().Options().SegmentBytes)
}

// lastUpload is when a leader saw the end of the uploaded records move. The metadata has that time too, but by the
// controller's clock: a leader whose clock is behind would upload nothing, and one whose clock is ahead at every tick.
type lastUpload struct {
	end int64
	at  time.Time // from time.Now; zero before the partition has an entry
}

// age returns the time since the last upload.
func (u *lastUpload) age(now time.Time, tier *metadata.Tier) time.Duration {
	if u.at.IsZero() || tier.End != u.end {
		*u = lastUpload{end: tier.End, at: now}
	}
	return now.Sub(u.at)
}

// uploadDue reports whether stable records have piled up or waited long enough.
func (l *leader) uploadDue(now time.Time, tier *metadata.Tier) bool {
	waited := l.lastUpload.age(now, tier)
	o, stable := l.topicOptions(), l.replica.Log().Compactor().Final()
	if stable <= tier.End || o.paused {
		return false
	}

	if waited >= o.uploadInterval || l.overdue.Load() && waited >= l.engine.options().taskInterval {
		return true
	}

	log, full := l.replica.Log(), l.objectBytes()
	pending := log.SizeFrom(tier.End)
	return pending >= full && pending-log.SizeFrom(stable) >= full
}

// upload writes one object with stable records, and commits it.
func (l *leader) upload(ctx context.Context) error {
	if l.rewriting != nil {
		l.rewriting.yielded = true
	}

	buffer, err := l.engine.buffers.take(ctx, l.objectBytes())
	if err != nil {
		return err
	}
	defer l.engine.buffers.give(buffer)

	d, err := l.beginDraft(ctx)
	if err != nil {
		return err
	}
	began, stable := time.Now(), l.replica.Log().Compactor().Final()

	b, err := l.beginExtent(ctx, d, buffer.bytes()[:0], stable)
	if err != nil {
		return err
	}
	if stable > d.End { // or a trim has passed these records
		if err := l.fill(b, d.End, stable); err != nil {
			return err
		}
		if err := d.putExtent(ctx, b); err != nil {
			return err
		}
	}
	if err := d.commit(ctx, controller.TierCommit); err != nil {
		return err
	}

	if d.End >= stable {
		l.pendingSince.Store(&began)
	}
	l.recovered()
	return nil
}

// wrote reports whether an extent is in the partition's home. The producer ids in others may be in use again.
func (l *leader) wrote(e tiering.Extent) bool { return l.home.Has(l.replica.Index(), e.Object) }

// fill adds batches of the log between two offsets to an extent, until it is full. The log checks their CRCs.
func (l *leader) fill(b *builder, from, limit int64) error {
	var s commitlog.Slice
	defer s.Release()

	log := l.replica.Log()
	for next := from; next < limit; next = s.NextOffset() {
		room := int(l.objectBytes()) - len(b.data)
		maxBytes := min(max(room, 0), readBytes)
		if err := log.Read(&s, next, limit, maxBytes, next == from, commitlog.ReadBytes.As(iosched.Bulk)); err != nil {
			return fmt.Errorf("read offset %d for an upload: %w", next, err)
		}
		if s.Len() == 0 {
			break
		}
		if err := b.add(s.Bytes()); err != nil {
			return err
		}
	}
	if b.extent.End <= from {
		return fmt.Errorf("the log has no batch from offset %d to %d", from, limit)
	}

	return b.addTransactions(log, from)
}

// addTransactions completes the index with what a log knows about the producers of the batches from an offset on.
func (b *builder) addTransactions(log *commitlog.Log, from int64) error {
	if d := log.Txns().Undecided(from, b.extent.End); d != nil {
		return fmt.Errorf("read offset %d for an upload: %w", from, d)
	}

	aborted, err := log.Txns().AbortedSpans(from, b.extent.End)
	if err != nil {
		return fmt.Errorf("read the aborted transactions from offset %d for an upload: %w", from, err)
	}
	for _, t := range aborted {
		b.meta.Aborted = append(b.meta.Aborted, tiering.Aborted{Producer: t.Producer, First: t.First, Marker: t.Marker})

		// If the marker is lost with the log's end, the transaction must not hide its producer's later records.
		b.meta.Sealed = b.meta.Sealed || t.Marker >= b.extent.End
	}
	if seed := log.Producers().SeedAt(b.extent.End); len(seed) <= maxSeedBytes {
		b.meta.Producers = seed
	}
	return nil
}

// writeExtent uploads an extent with its index.
func (d *draft) writeExtent(ctx context.Context, b *builder) (tiering.Extent, error) {
	store := d.leader.engine.store
	if err := store.uploads.wait(ctx, int64(len(b.data)), d.leader.engine.options().copyRate); err != nil {
		return tiering.Extent{}, err
	}

	extent, meta := b.finish(d.newKey(b.extent.End), d.leader.engine.cfg.Clock.Now())
	if err := d.put(ctx, extent.Object, b.data); err != nil {
		return tiering.Extent{}, err
	}
	return extent, putDocument(ctx, d, extent.Meta, meta)
}

// putExtent uploads an extent, and adds it to the draft.
func (d *draft) putExtent(ctx context.Context, b *builder) error {
	extent, err := d.writeExtent(ctx, b)
	if err != nil {
		return err
	}

	d.Extents = append(d.Extents, extent)
	d.End = extent.End
	d.MaxProducerID = max(d.MaxProducerID, b.maxProducerID)
	for _, e := range b.epochs {
		if n := len(d.Epochs); n == 0 || d.Epochs[n-1].Epoch < e.Epoch {
			d.Epochs = append(d.Epochs, e)
		}
	}
	return nil
}

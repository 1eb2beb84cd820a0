package tier

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// beginExtent returns a builder for the next extent. It may begin with small extents, which it removes from the draft,
// so that a slow partition does not end up with many small objects.
func (l *leader) beginExtent(ctx context.Context, d *draft, buffer []byte, stable int64) (*builder, error) {
	log, now := l.replica.Log(), l.engine.cfg.Clock.Now().UnixMilli()
	for stable > d.End {
		parts := l.tailLimits().toMerge(d.tail(now), log.SizeFrom(d.End)-log.SizeFrom(stable), now)
		if len(parts) == 0 {
			break
		}

		b, err := l.merge(ctx, parts, buffer)
		if err != nil {
			return nil, err
		}
		if b == nil {
			continue // the tail is shorter than it seemed
		}

		for _, e := range parts {
			d.obsolete = append(d.obsolete, e.Meta, e.Object)
		}
		d.Extents = d.Extents[:len(d.Extents)-len(parts)]
		return b, nil
	}
	return newBuilder(buffer, l.engine.options().chunkBytes(), d.End), nil
}

func (l *leader) tailLimits() tailLimits {
	o := l.replica.Log().Options()
	limits := tailLimits{bytes: l.objectBytes() / smallFraction, ageMs: min(o.SegmentMs, maxMergeAge.Milliseconds())}
	if o.RetentionMs >= 0 {
		limits.ageMs = min(limits.ageMs, o.RetentionMs/4)
	}
	return limits
}

// tail returns the extents that the leader may merge.
func (d *draft) tail(now int64) []tiering.Extent {
	l := d.leader
	tail := l.tailLimits().tail(d.Extents, now)
	for i, e := range slices.Backward(tail) {
		if e.End <= l.mergeFrom || !l.wrote(e) {
			return tail[i+1:]
		}
	}
	return tail
}

// replaceable returns the extents that the cluster which has written a draft's extents may still replace, with any
// settings of its topic.
func (d *draft) replaceable() []tiering.Extent {
	n := len(d.Extents)
	small := max(d.leader.engine.options().objectBytes, defaultObjectBytes) / smallFraction
	if n == 0 || d.Extents[n-1].Bytes >= small {
		return nil
	}

	// An old store's writer may replace a small last extent, however long it is.
	tail := tailLimits{bytes: small, ageMs: maxMergeAge.Milliseconds()}.tail(d.Extents, d.Extents[n-1].LastUpload)
	return d.Extents[n-max(1, len(tail)):]
}

// merge returns a builder that has consecutive extents. If one of them is sealed or lost, it moves mergeFrom past that
// one, and returns nil.
func (l *leader) merge(ctx context.Context, parts []tiering.Extent, buffer []byte) (*builder, error) {
	b := newBuilder(buffer, l.engine.options().chunkBytes(), parts[0].Base)
	for _, e := range parts {
		_, _, err := l.loadExtent(ctx, b, e, l.replica.Erased())
		if IsLost(err) {
			l.log.Error("an uploaded object is missing or damaged", "event", "tier_object_lost", "error", err)
		} else if err != nil {
			return nil, err
		}

		if err != nil || b.meta.Sealed {
			l.mergeFrom = e.End
			return nil, nil
		}
	}
	return b, nil
}

// loadExtent adds an extent from the store to a builder, without the erased records. It returns the extent's index, and
// reports whether there were any.
func (l *leader) loadExtent(ctx context.Context, b *builder, e tiering.Extent, erased erasure.Set) (
	meta *tiering.Meta, removed bool, err error) {
	if meta, err = l.engine.store.meta(ctx, e); err != nil {
		return nil, false, err
	}

	if b.extent.FirstUpload == 0 {
		b.extent.FirstUpload = e.FirstUpload
	}
	// No transaction is listed twice, because one that continues in the next extent seals this one.
	b.meta.Aborted = append(b.meta.Aborted, meta.Aborted...)
	b.meta.Sealed = meta.Sealed

	for _, c := range meta.Chunks {
		data := make([]byte, c.Bytes)
		if err := l.engine.store.getChunk(ctx, e, c, data); err != nil {
			return nil, false, err
		}

		data, changed, err := erased.Filter(l.engine.cfg.Codecs, data)
		if err == nil {
			err = b.add(data)
		}
		if err != nil {
			return nil, false, err
		}
		removed = removed || changed
	}
	return meta, removed, nil
}

package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// verifier reads back the objects whose records a replica still has, and uploads those again that are missing or damaged.
//
// A repair writes the same key with the bytes that it had at first, which the checksums in the index prove. So it needs no
// commit and no leadership, several replicas may do it at once, and restore points that list the object are whole again too.
type verifier struct {
	*partition
	buffer []byte // for a chunk
}

// verify checks the uploaded records from offset from up to offset to, and calls progress with the end of those that are intact.
func (p *partition) verify(ctx context.Context, from, to int64, progress func(end int64)) error {
	tier, m, err := p.storedManifest(ctx)
	if err != nil {
		return err
	}

	v := &verifier{partition: p}
	from, to = max(from, tier.Start), min(to, m.End)
	for _, listed := range overlapping(m.All(), from, to) {
		extents, err := p.engine.store.unfold(ctx, listed)
		if err != nil {
			return err
		}

		for _, e := range overlapping(extents, from, to) {
			if err := v.verifyExtent(ctx, tier, e, from, to); err != nil {
				return err
			}
			progress(min(e.End, to))
		}
	}

	progress(max(from, to))
	return nil
}

// overlapping returns the extents that have records from offset from up to offset to.
func overlapping(extents []tiering.Extent, from, to int64) []tiering.Extent {
	if from >= to {
		return nil
	}
	return extents[tiering.Search(extents, from):min(tiering.Search(extents, to-1)+1, len(extents))]
}

func (v *verifier) verifyExtent(ctx context.Context, tier *metadata.Tier, e tiering.Extent, from, to int64) error {
	meta, err := v.engine.store.meta(ctx, e)
	if err == nil {
		err = v.readChunks(ctx, e, meta, from, to)
	}
	if !IsLost(err) {
		return err
	}

	// The objects of a topic that this one was restored from are never changed.
	index := v.replica.Index()
	if !slices.ContainsFunc(v.engine.homesOf(tier), func(h tiering.Home) bool { return h.Has(index, e.Object) }) {
		return err
	}

	if failed := v.repair(ctx, e, meta); failed != nil {
		if !errors.Is(failed, errCannotRepair) {
			return failed
		}
		return fmt.Errorf("%w; %w", err, failed)
	}
	v.engine.store.repaired.Add(1)
	v.log.Warn("an uploaded object was missing or damaged, and is uploaded again. Check the store",
		"event", "tier_object_repaired", "error", err)
	return nil
}

// readChunks checks the chunks of an extent that have records from offset from up to offset to.
func (v *verifier) readChunks(ctx context.Context, e tiering.Extent, meta *tiering.Meta, from, to int64) error {
	for _, c := range meta.Chunks {
		if c.End <= from || c.Base >= to {
			continue
		}

		v.buffer = slices.Grow(v.buffer[:0], int(c.Bytes))
		if err := v.engine.store.getChunk(ctx, e, c, v.buffer[:c.Bytes]); err != nil {
			return err
		}
	}
	return nil
}

// errCannotRepair means that this replica lacks what it takes to upload an object again. Another one may have it.
var errCannotRepair = errors.New("this replica cannot upload it again")

// repair uploads an extent again. meta is its index, or nil if that is lost.
func (v *verifier) repair(ctx context.Context, e tiering.Extent, meta *tiering.Meta) error {
	log, store := v.replica.Log(), v.engine.store
	start := max(e.Base, log.Bounds().Start)
	if e.Position != 0 || log.Compactor().Final() < e.End || meta == nil && start > e.Base {
		return fmt.Errorf("%w, because it has only some of the offsets from %d to %d", errCannotRepair, e.Base, e.End-1)
	}

	buffer, err := v.engine.buffers.take(ctx, e.Bytes)
	if err != nil {
		return err
	}
	defer v.engine.buffers.give(buffer)

	data, err := v.assemble(ctx, e, start, buffer.bytes()[:e.Bytes])
	if err != nil {
		return err
	}

	var index []byte
	if meta == nil {
		index, err = v.rebuildIndex(e, data)
	} else if slices.ContainsFunc(meta.Chunks, func(c tiering.Chunk) bool { return !hasChunk(data, c) }) {
		err = fmt.Errorf("%w, because it has no intact copy of the damaged part", errCannotRepair)
	}
	if err != nil {
		return err
	}

	// The object may be missing because it has become garbage since the manifest was read. It must not come back then.
	if err := v.checkListed(ctx, e); err != nil {
		return err
	}
	if err := store.uploads.wait(ctx, e.Bytes, v.engine.options().copyRate); err != nil {
		return err
	}
	if err := store.put(ctx, e.Object, data); err != nil {
		return err
	}
	if index != nil {
		if err := store.put(ctx, e.Meta, index); err != nil {
			return err
		}
	}

	// The replica may delete its records next, and the store has just proved unreliable.
	if meta, err = store.meta(ctx, e); err != nil {
		return err
	}
	return v.readChunks(ctx, e, meta, e.Base, e.End)
}

func hasChunk(data []byte, c tiering.Chunk) bool {
	return c.Position+c.Bytes <= int64(len(data)) && tiering.Checksum(data[c.Position:c.Position+c.Bytes]) == c.CRC
}

// assemble fills data with an extent's batches: from the log from offset start on, and from the store before that.
func (v *verifier) assemble(ctx context.Context, e tiering.Extent, start int64, data []byte) ([]byte, error) {
	var s commitlog.Slice
	defer s.Release()

	size := 0
	for next := start; next < e.End; next = s.NextOffset() {
		if err := v.replica.Log().Read(&s, next, e.End, readBytes, true, commitlog.ReadBytes.As(iosched.Bulk)); err != nil {
			return nil, fmt.Errorf("%w: read offset %d: %w", errCannotRepair, next, err)
		}
		if s.Len() == 0 || size+len(s.Bytes()) > len(data) {
			return nil, fmt.Errorf("%w, because its log has other records at offset %d", errCannotRepair, next)
		}
		size += copy(data[size:], s.Bytes())
	}

	missing := len(data) - size
	if missing == 0 {
		return data, nil
	}
	if start == e.Base {
		return nil, fmt.Errorf("%w, because its log has other records from offset %d on", errCannotRepair, start)
	}

	copy(data[missing:], data[:size])
	err := v.engine.store.getRange(ctx, e.Object, 0, data[:missing])
	if IsLost(err) {
		return nil, fmt.Errorf("%w, because it has deleted the offsets before %d", errCannotRepair, start)
	}
	return data, err
}

// rebuildIndex returns the encoded index of an extent whose batches all come from the log.
func (v *verifier) rebuildIndex(e tiering.Extent, data []byte) ([]byte, error) {
	b := newBuilder(data[:0], v.engine.options().chunkBytes(), e.Base)
	if err := b.add(data); err != nil {
		return nil, err
	}
	if err := b.addTransactions(v.replica.Log(), e.Base); err != nil {
		return nil, fmt.Errorf("%w: %w", errCannotRepair, err)
	}

	// Without the old checksums, only the manifest shows that these are the records that were uploaded.
	rebuilt, meta := b.finish("", v.engine.cfg.Clock.Now())
	if rebuilt.End != e.End || rebuilt.MaxTimestamp != e.MaxTimestamp {
		return nil, fmt.Errorf("%w, because its log has other records from offset %d on", errCannotRepair, e.Base)
	}
	return tiering.EncodeChecked(meta)
}

// checkListed returns an error unless the committed manifest lists an extent.
func (v *verifier) checkListed(ctx context.Context, e tiering.Extent) error {
	tier, m, err := v.storedManifest(ctx)
	if err != nil {
		return err
	}

	for _, listed := range overlapping(m.All(), max(e.Base, tier.Start), e.End) {
		extents, err := v.engine.store.unfold(ctx, listed)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(extents, func(other tiering.Extent) bool { return other.Object == e.Object }) {
			return nil
		}
	}
	return fmt.Errorf("%s was replaced while it was checked", e.Object)
}

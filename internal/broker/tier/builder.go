package tier

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// builder collects the batches of one extent, and indexes them. It does no I/O.
type builder struct {
	data       []byte
	chunkBytes int64

	extent        tiering.Extent
	meta          tiering.Meta
	epochs        []tiering.Epoch
	maxProducerID int64
}

// newBuilder returns a builder that appends to buffer, for the records from offset base on.
func newBuilder(buffer []byte, chunkBytes, base int64) *builder {
	return &builder{
		data:          buffer,
		chunkBytes:    chunkBytes,
		extent:        tiering.Extent{Base: base, End: base, FirstTimestamp: -1, MaxTimestamp: -1},
		meta:          tiering.Meta{Version: tiering.Version},
		maxProducerID: -1,
	}
}

// add appends whole batches.
func (b *builder) add(batches []byte) error {
	for rest := batches; len(rest) > 0; {
		batch, after, err := record.Next(rest)
		if err != nil {
			return fmt.Errorf("the batch at offset %d cannot be uploaded: %w", b.extent.End, err)
		}
		b.index(batch)
		rest = after
	}

	b.data = append(b.data, batches...)
	return nil
}

func (b *builder) index(batch record.Batch) {
	e, size := &b.extent, int64(batch.Size())
	if e.Bytes == 0 {
		e.FirstTimestamp = min(batch.BaseTimestamp(), batch.MaxTimestamp())
		if batch.TimestampType() == record.LogAppendTime {
			e.FirstTimestamp = batch.MaxTimestamp()
		}
	}

	if n := len(b.meta.Chunks); n == 0 || b.meta.Chunks[n-1].Bytes+size > b.chunkBytes {
		b.meta.Chunks = append(b.meta.Chunks, tiering.Chunk{Position: e.Bytes, Base: e.End, MaxTimestamp: -1})
	}
	chunk := &b.meta.Chunks[len(b.meta.Chunks)-1]
	chunk.Bytes += size
	chunk.End = batch.NextOffset()
	chunk.MaxTimestamp = max(chunk.MaxTimestamp, batch.MaxTimestamp())

	if n := len(b.epochs); n == 0 || b.epochs[n-1].Epoch < batch.LeaderEpoch() {
		b.epochs = append(b.epochs, tiering.Epoch{Epoch: batch.LeaderEpoch(), Start: e.End})
	}
	if id := batch.ProducerID(); !mirroring.IsMirrored(id) {
		b.maxProducerID = max(b.maxProducerID, id)
	}

	e.Bytes += size
	e.End = batch.NextOffset()
	e.MaxTimestamp = max(e.MaxTimestamp, batch.MaxTimestamp())
}

// finish returns the extent and its index. key has no extension.
func (b *builder) finish(key string, now time.Time) (tiering.Extent, *tiering.Meta) {
	for i := range b.meta.Chunks {
		c := &b.meta.Chunks[i]
		c.CRC = tiering.Checksum(b.data[c.Position : c.Position+c.Bytes])
	}

	e := b.extent
	e.Object, e.Meta = key+tiering.LogExtension, key+tiering.MetaExtension
	e.LastUpload = now.UnixMilli()
	if e.FirstUpload == 0 {
		e.FirstUpload = e.LastUpload
	}
	return e, &b.meta
}

package quorum

import (
	"fmt"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// encoder makes the data of raft's entries: batches of one record. Their offset and epoch are 0 until they
// are written; the CRC does not cover these fields.
type encoder struct {
	builder record.Builder
	value   []byte
}

// entry appends the batch of rec to b.
func (e *encoder) entry(b []byte, rec metadata.Record, timestamp int64) []byte {
	e.value = metadata.AppendRecord(e.value[:0], rec)
	e.builder.Reset(nil, record.BuilderOptions{})
	e.builder.Append(timestamp, nil, e.value)
	batch, err := e.builder.Finish()
	if err != nil {
		panic(fmt.Sprintf("quorum: a batch without compression failed: %v", err))
	}
	return append(b, batch...)
}

// empty returns what is written for raft's empty entries. It has no timestamp, because it must be the same on
// every voter.
func (e *encoder) empty() []byte { return e.entry(nil, wire.NewNoOpRecord(), 0) }

// place sets the offset and the epoch of a batch.
func place(b record.Batch, index, term uint64) {
	b.SetBaseOffset(int64(index))
	b.SetLeaderEpoch(int32(term))
}

// decode reads the one record of an entry's data. What it returns aliases b.
func decode(b []byte) (metadata.Record, error) {
	batch, rest, err := record.Next(b)
	if err != nil {
		return nil, fmt.Errorf("entry: %w", err)
	}
	if err := batch.Check(); err != nil {
		return nil, fmt.Errorf("entry: %w", err)
	}
	if len(rest) > 0 || batch.Count() != 1 || batch.Codec() != record.None {
		return nil, fmt.Errorf("entry holds %d records in codec %v and %d more bytes, instead of one plain record", batch.Count(), batch.Codec(), len(rest))
	}
	if batch.IsControl() {
		return wire.NewNoOpRecord(), nil
	}
	it := batch.Iter(nil, 0)
	defer it.Close()
	var r record.Record
	if !it.Next(&r) {
		return nil, fmt.Errorf("entry: %w", it.Err())
	}
	return metadata.ParseRecord(r.Value)
}

package erasure

import (
	"fmt"
	"math"

	"github.com/klamm/klamm/internal/protocol/record"
)

// Affects reports whether the set names an offset of a batch, in that batch's leader epoch. The record may be gone already.
// It needs only the header. No set affects a control batch.
func (s Set) Affects(b record.Batch) bool { return b.Count() > 0 && s.named(b) > 0 }

// Apply returns a batch without the records in the set: b itself if it has none of them, and otherwise a new batch as
// Rebuild makes it. b has passed its checksum. codecs decompress it to at most limit bytes.
//
// It returns an error if the records cannot be decoded, unless the set has all offsets of the batch.
func (s Set) Apply(b record.Batch, codecs *record.Codecs, limit int) (record.Batch, error) {
	switch named := s.named(b); {
	case named == 0 || b.Count() == 0:
		return b, nil
	case named > int64(b.LastOffsetDelta()):
		return Rebuild(new(record.Builder), codecs, b, nil, b.DeleteHorizon())
	}
	return Without(b, codecs, limit, func(offset int64) bool { return s.Has(offset, b.LeaderEpoch()) })
}

// anyOutput is the limit for the batches that a leader has accepted already, under whatever limit its topic had then.
const anyOutput = math.MaxInt32

// Filter is Apply for a run of stored batches, and reports whether it has removed a record. Otherwise it returns batches itself.
func (s Set) Filter(codecs *record.Codecs, batches []byte) (left []byte, removed bool, err error) {
	if s.Empty() {
		return batches, false, nil
	}

	for rest := batches; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			return nil, false, err
		}
		kept, err := s.Apply(b, codecs, anyOutput)
		if err != nil {
			return nil, false, fmt.Errorf("the batch at offsets %d to %d cannot be decoded (%w); erase all of its offsets",
				b.BaseOffset(), b.LastOffset(), err)
		}

		if !removed && kept.Count() < b.Count() {
			left = append(make([]byte, 0, len(batches)), batches[:len(batches)-len(rest)]...)
			removed = true
		}
		rest = after
		if removed {
			left = append(left, kept...)
		}
	}

	if !removed {
		return batches, false, nil
	}
	return left, true, nil
}

// named returns how many offsets of a batch the set has.
func (s Set) named(b record.Batch) (n int64) {
	if b.IsControl() {
		return 0
	}

	for _, r := range s.Between(b.BaseOffset(), b.NextOffset()).records {
		if r.Epoch == b.LeaderEpoch() {
			n++
		}
	}
	return n
}

// Without is Set.Apply for the records whose offsets gone reports.
func Without(b record.Batch, codecs *record.Codecs, limit int, gone func(offset int64) bool) (record.Batch, error) {
	it := b.Iter(codecs, limit)
	defer it.Close()

	var stay []record.Record
	var r record.Record
	for it.Next(&r) {
		if !gone(r.Offset) {
			stay = append(stay, r)
		}
	}
	if err := it.Err(); err != nil {
		return nil, err
	}

	if len(stay) == int(b.Count()) {
		return b, nil
	}
	return Rebuild(new(record.Builder), codecs, b, stay, b.DeleteHorizon())
}

// Rebuild returns b with only some of its records, in the builder's memory. Its offsets, leader epoch, producer, sequence
// numbers and attributes stay. A batch without records is not compressed, and keeps its greatest timestamp, by which retention
// and the expiry of producers go. horizon is the new delete horizon, or record.NoTimestamp or 0 for none.
func Rebuild(
	builder *record.Builder, codecs *record.Codecs, b record.Batch, records []record.Record, horizon int64,
) (record.Batch, error) {
	o := record.BuilderOptions{
		BaseOffset:    b.BaseOffset(),
		LeaderEpoch:   b.LeaderEpoch(),
		TimestampType: b.TimestampType(),
		AppendTime:    b.MaxTimestamp(),
		Producer:      &record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence()},
		Transactional: b.IsTransactional(),
		Control:       b.IsControl(),
		DeleteHorizon: max(horizon, 0),
	}
	if len(records) > 0 {
		o.Codec = b.Codec()
	}

	builder.Reset(codecs, o)
	for _, r := range records {
		builder.AppendRecord(r)
	}
	builder.SetLastOffset(b.LastOffset()) // and so the last sequence number

	out, err := builder.Finish()
	if err == nil && len(records) == 0 {
		out.SetMaxTimestamp(b.TimestampType(), b.MaxTimestamp())
	}
	return out, err
}

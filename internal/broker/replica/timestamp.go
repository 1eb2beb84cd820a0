package replica

import (
	"errors"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// nearEnough is the span of timestamps in ms up to which TimestampAt does not look into a batch.
const nearEnough = 1000

// errFound ends a walk through a batch.
var errFound = errors.New("found")

// TimestampAt returns the timestamp in ms of the first committed record at or after
// offset, or -1 if there is none or it has no timestamp. It reads one batch, and
// returns the first record's timestamp if all of them are within a second. It fails
// if the log has failed or the batch is damaged.
func (p *Partition) TimestampAt(offset int64) (ms int64, err error) {
	b := p.Log().Bounds()
	if tier := p.Tier(); tier != nil && max(offset, tier.Start) < b.Start {
		return p.tier.estimateTimestamp(max(offset, tier.Start))
	}
	if offset = max(offset, b.Start); offset >= b.HighWatermark {
		return -1, nil
	}
	var s commitlog.Slice
	defer s.Release()
	if err := p.Log().Read(&s, offset, b.HighWatermark, record.HeaderSize, true, commitlog.ReadBytes); err != nil || s.Len() == 0 {
		return -1, err
	}
	batch, _, err := record.Next(s.Bytes())
	if err != nil {
		return -1, err
	}
	first, last := batch.BaseTimestamp(), batch.MaxTimestamp()
	switch {
	case batch.TimestampType() == record.LogAppendTime:
		return last, nil
	case batch.HasDeleteHorizon(), batch.BaseOffset() < offset && last-first > nearEnough:
		ms = last // in case compaction has removed the records from offset on
		err = batch.Each(p.validator.codecs, record.OutputLimit(p.Log().Options().MaxMessageBytes), func(r record.Record) error {
			if r.Offset < offset {
				return nil
			}
			ms = r.Timestamp
			return errFound
		})
		if err != nil && !errors.Is(err, errFound) {
			return -1, err
		}
		return ms, nil
	}
	return first, nil
}

// CountFrom returns how many records a batch of the partition has from an offset on. It decodes the batch only if the offset is
// inside it, and an erasure or compaction has left gaps. If that fails, the count may be too high.
func (p *Partition) CountFrom(batch record.Batch, offset int64) int64 {
	most := min(int64(batch.Count()), batch.NextOffset()-offset)
	if offset <= batch.BaseOffset() || int64(batch.Count()) == batch.NextOffset()-batch.BaseOffset() {
		return most
	}

	var n int64
	err := batch.Each(p.validator.codecs, record.OutputLimit(p.Log().Options().MaxMessageBytes), func(r record.Record) error {
		if r.Offset >= offset {
			n++
		}
		return nil
	})
	if err != nil {
		return most
	}
	return n
}

package copier

import (
	"errors"
	"fmt"
	"iter"
	"math"

	"github.com/klamm/klamm/internal/protocol/record"
)

// maxDecompressed limits a batch that has to be converted or compared.
const maxDecompressed = 256 << 20

// batches iterates over the result of wholeBatches.
func batches(data []byte) iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		for {
			batch, rest, err := record.Next(data)
			if err != nil || !yield(batch) {
				return
			}
			data = rest
		}
	}
}

// offsetOrder checks that the offsets in a response grow. No checksum covers them.
type offsetOrder struct {
	from int64 // the first offset that is wanted
	next int64 // after the last one that was taken, or 0
}

// take reports whether a batch or a message with the offsets from first to last is wanted.
func (o *offsetOrder) take(first, last int64) (bool, error) {
	const damaged = "so the original's log is damaged; make another replica its leader"

	switch {
	case first < 0 || last < first || last == math.MaxInt64:
		return false, fmt.Errorf("a batch has the offsets %d to %d, %s", first, last, damaged)
	case first < o.next:
		return false, fmt.Errorf("offset %d follows %d, %s", first, o.next-1, damaged)
	case last < o.from:
		return false, nil
	}

	o.next = last + 1
	return true, nil
}

// wholeBatches returns the complete batches of a response that reach an offset, in format 2. It copies only if some have an older
// format.
func wholeBatches(data []byte, from int64, codecs *record.Codecs) ([]byte, error) {
	order := offsetOrder{from: from}

	var converted []byte
	start, at := 0, 0 // data[start:at] are batches of format 2 that are not in converted yet
	for {
		size, err := record.Peek(data[at:])
		if errors.Is(err, record.ErrShort) || err == nil && at+size > len(data) {
			break
		}
		if err != nil {
			return nil, err
		}

		if record.Magic(data[at:]) < 2 {
			size = oldRun(data[at:])
			if converted, err = convert(append(converted, data[start:at]...), data[at:at+size], &order, codecs); err != nil {
				return nil, err
			}
			start = at + size
		} else if batch, _, err := record.Next(data[at:]); err != nil {
			return nil, err
		} else if wanted, err := order.take(batch.BaseOffset(), batch.LastOffset()); err != nil {
			return nil, err
		} else if !wanted {
			start = at + size
		}
		at += size
	}

	if converted == nil {
		return data[start:at], nil
	}
	return append(converted, data[start:at]...), nil
}

// oldRun returns the size of the complete messages at the beginning of data that have the first one's format.
func oldRun(data []byte) (total int) {
	for {
		size, err := record.Peek(data[total:])
		if err != nil || total+size > len(data) || record.Magic(data[total:]) != record.Magic(data) {
			return total
		}
		total += size
	}
}

// convertedBytes is the size at which convert begins another batch.
const convertedBytes = 512 << 10

// convert appends messages of format 0 or 1 to dst as batches, with their offsets, timestamps and compression.
func convert(dst, messages []byte, order *offsetOrder, codecs *record.Codecs) ([]byte, error) {
	it := record.Messages(messages, codecs, maxDecompressed)
	defer it.Close()

	var builder record.Builder
	var open record.BuilderOptions
	finish := func() error {
		if builder.Count() == 0 {
			return nil
		}
		batch, err := builder.Finish()
		dst = append(dst, batch...)
		return err
	}

	for r := new(record.Record); it.Next(r); {
		wanted, err := order.take(r.Offset, r.Offset)
		if err != nil {
			return nil, err
		}
		if !wanted {
			continue
		}

		o := record.BuilderOptions{BaseOffset: open.BaseOffset, LeaderEpoch: record.NoLeaderEpoch, Codec: it.Codec()}
		if it.TimestampType() == record.LogAppendTime {
			o.TimestampType, o.AppendTime = record.LogAppendTime, r.Timestamp
		}

		if builder.Count() == 0 || o != open || builder.Size() > convertedBytes || r.Offset-open.BaseOffset >= 1<<30 {
			if err := finish(); err != nil {
				return nil, err
			}
			open, open.BaseOffset = o, r.Offset
			builder.Reset(codecs, open)
		}
		builder.AppendRecord(*r)
	}

	if err := it.Err(); err != nil {
		return nil, err
	}
	err := finish()
	return dst, err
}

// trimmed returns a batch without its records before an offset.
func trimmed(batch record.Batch, offset int64, codecs *record.Codecs) (record.Batch, error) {
	if err := batch.Check(); err != nil {
		return nil, err
	}

	o := record.BuilderOptions{
		BaseOffset:    offset,
		LeaderEpoch:   batch.LeaderEpoch(),
		Codec:         batch.Codec(),
		TimestampType: batch.TimestampType(),
		AppendTime:    batch.MaxTimestamp(),
		Transactional: batch.IsTransactional(),
	}
	if batch.ProducerID() >= 0 {
		o.Producer = &record.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch(), Sequence: batch.BaseSequence()}
	}

	builder := record.NewBuilder(codecs, o)
	err := batch.Each(codecs, maxDecompressed, func(r record.Record) error {
		if r.Offset >= offset {
			builder.AppendRecord(r)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	builder.SetLastOffset(batch.LastOffset())
	return builder.Finish()
}

package fetch

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// errShortBatch is what the library does not report: it stops at a malformed record, and goes on with the next batch.
var errShortBatch = errors.New("a batch has fewer records than it says")

// decodeBatches returns new records for whole batches before an offset, until they take some bytes of memory. It returns none
// only if that empties the decoder, or with an *UnreadableError.
func (d *decoder) decodeBatches(bytes int, end int64, markers bool) (records []*kgo.Record, err error) {
	for len(d.data) > 0 && d.next < end && bytes > 0 && err == nil {
		var decoded []*kgo.Record
		decoded, err = d.decodeBatch(end, markers)

		records = append(records, decoded...)
		for _, r := range decoded {
			bytes -= copyBytes + len(r.Key) + len(r.Value)
			for _, h := range r.Headers {
				bytes -= headerBytes + len(h.Key) + len(h.Value)
			}
		}
	}

	if len(d.data) == 0 || d.next >= end {
		d.data = nil
	}
	return records, err
}

// decodeBatch returns the records of the next batch or old message, unless it is to be skipped.
func (d *decoder) decodeBatch(end int64, markers bool) ([]*kgo.Record, error) {
	stored, next := FirstBatch(d.data)
	d.data = d.data[len(stored):]

	isWanted := next > d.next
	if record.Magic(stored) == 2 {
		b := record.Batch(stored)
		if b.BaseOffset() >= end {
			d.next = end
			return nil, nil
		}

		// The header decides what is skipped, so its checksum is checked even then.
		if err := b.Check(); err != nil {
			return nil, &UnreadableError{Next: max(next, d.next+1), Err: err}
		}

		isAborted := d.isAborted(b)
		if b.IsControl() {
			isWanted = isWanted && markers
		} else {
			isWanted = isWanted && !isAborted
		}
	}
	if !isWanted {
		d.next = max(d.next, next)
		return nil, nil
	}

	o := kgo.ProcessFetchPartitionOpts{Topic: d.topic, Partition: d.partition, Offset: d.next, KeepControlRecords: true}
	o.DisableCRCValidation = record.Magic(stored) == 2
	records, reached, err := decodeWith(o, stored, d.decompressor)
	if err != nil {
		d.next = reached
		return records, &UnreadableError{Next: next, Err: err}
	}

	d.next = next
	return records, nil
}

// decodeWith has the library decode one batch or old message. It returns the offset up to which that has succeeded.
func decodeWith(o kgo.ProcessFetchPartitionOpts, stored []byte, d kgo.Decompressor) ([]*kgo.Record, int64, error) {
	response := &kmsg.FetchResponseTopicPartition{Partition: o.Partition, RecordBatches: stored}
	got, reached := kgo.ProcessFetchPartition(o, response, d, nil)

	if _, next := FirstBatch(stored); reached < next {
		return got.Records, reached, cmp.Or(got.Err, errShortBatch)
	}
	return got.Records, reached, nil
}

// CheckBatch returns an error unless all records of a batch or old message can be decoded from an offset on.
func CheckBatch(stored []byte, from int64, d kgo.Decompressor) error {
	_, _, err := decodeWith(kgo.ProcessFetchPartitionOpts{Offset: from, KeepControlRecords: true}, stored, d)
	return err
}

// FirstBatch returns the first batch or old message of a response, and the offset after it. It returns nil and 0 if there is no
// complete one.
func FirstBatch(data []byte) (stored []byte, next int64) {
	size, err := record.Peek(data)
	if err != nil || size > len(data) {
		return nil, 0
	}

	stored, next, _, _ = completeBatches(data[:size]) // Peek has accepted it
	return stored, next
}

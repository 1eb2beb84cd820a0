package fetch

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// decoder returns the committed records of a partition's responses, a few at a time. The library decodes a whole response at once,
// and its records take several times the memory of their bytes.
type decoder struct {
	topic        string
	partition    int32
	decompressor kgo.Decompressor
	next         int64 // the offset after the records that were returned and the batches that were skipped
	gap          bool  // an offset had no record, since the cursor's last Take

	data     []byte // the batches that follow the current one
	aborted  []kmsg.FetchResponseTopicPartitionAbortedTransaction
	aborting []int64 // the producers whose aborted transaction has begun and not yet ended

	batch   record.Batch // nil between batches
	iter    record.Iter
	copies  []*kgo.Record // the rest of a message in a format before v2, or of a window
	records []*kgo.Record // reused
	filled  int           // how many of them hold bytes
	used    int           // how many of them the current call has filled

	memory Memory // may be nil
	// window is how many decompressed bytes the decoder may keep without asking memory. 0 means any.
	window     int
	unfinished record.Batch // a compressed batch with more records than the copies
	expanded   int          // the bytes that the current call has decompressed
	charged    int64
}

// completeBatches cuts off a batch that a response has truncated. It returns the offset after the others, or 0 if there are none,
// and the leader epoch of the last. A malformed header is an error only if it comes first, so that the batches before it are read.
func completeBatches(data []byte) (complete []byte, next int64, epoch int32, err error) {
	rest := data
	for len(rest) >= record.PeekSize {
		size, err := record.Peek(rest)
		if err != nil && len(rest) == len(data) {
			return nil, 0, 0, err
		}
		if err != nil || size > len(rest) {
			break
		}

		// An old message has the offset of its last record.
		next = int64(binary.BigEndian.Uint64(rest)) + 1
		epoch = noEpoch
		if record.Magic(rest) == 2 {
			batch, _, err := record.Next(rest)
			if err != nil {
				return nil, 0, 0, err
			}
			next = batch.NextOffset()
			epoch = batch.LeaderEpoch()
		}

		rest = rest[size:]
	}

	return data[:len(data)-len(rest)], next, epoch, nil
}

// start continues with a response, which has complete batches only. The decoder must be empty.
func (d *decoder) start(p *kmsg.FetchResponseTopicPartition) {
	d.data, d.aborted, d.aborting = p.RecordBatches, p.AbortedTransactions, d.aborting[:0]
	slices.SortFunc(d.aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
}

func (d *decoder) empty() bool {
	return d.data == nil && d.batch == nil && len(d.copies) == 0 && d.unfinished == nil
}

// hasFilledWindow reports whether the records of the current call keep as much in memory as they may.
func (d *decoder) hasFilledWindow() bool {
	return d.used > 0 && (d.charged > 0 || d.window > 0 && d.expanded >= d.window)
}

// decode returns up to limit records, and none only if that empties the decoder. They are valid until the next call, and their
// keys, values and headers for ever.
func (d *decoder) decode(limit int) (results []*kgo.Record, err error) {
	d.expanded = 0
	for d.used = 0; d.used < limit && !d.empty() && err == nil; {
		switch {
		case len(d.copies) > 0:
			*d.nextRecord(), d.next, d.copies = *d.copies[0], d.copies[0].Offset+1, d.copies[1:]
		case d.batch != nil:
			err = d.readBatch(limit)
		case len(d.data) == 0 && d.unfinished == nil:
			d.data, d.copies = nil, nil
		case d.hasFilledWindow():
			limit = d.used
		case d.charged > 0:
			d.release()
		case d.unfinished != nil:
			err = d.expand(d.unfinished)
		case record.Magic(d.data) == 2:
			err = d.openBatch()
		default:
			err = d.openMessage()
		}
	}
	d.filled = max(d.filled, d.used)
	d.dropRecords(d.used)
	return d.records[:d.used], err
}

// nextRecord returns a record to fill. It has the topic and the partition already.
func (d *decoder) nextRecord() *kgo.Record {
	if d.used == len(d.records) {
		d.records = append(d.records, &kgo.Record{Topic: d.topic, Partition: d.partition})
	}
	d.used++
	return d.records[d.used-1]
}

// dropRecords keeps the records from an index on from holding a response in memory.
func (d *decoder) dropRecords(from int) {
	for _, r := range d.records[from:d.filled] {
		r.Key, r.Value, r.Headers = nil, nil, nil
	}
	d.filled = from
}

// openBatch makes the next batch the current one, or skips it.
func (d *decoder) openBatch() (err error) {
	var b record.Batch
	if b, d.data, err = record.Next(d.data); err != nil {
		return err
	}
	if err := b.Check(); err != nil {
		return err
	}
	d.gap = d.gap || b.BaseOffset() > d.next || int64(b.Count()) < b.NextOffset()-b.BaseOffset()

	if d.isAborted(b) || b.IsControl() || b.Count() == 0 {
		d.next = max(d.next, b.NextOffset())
		return nil
	}
	if b.Codec() != record.None {
		return d.expand(b)
	}
	d.batch, d.iter = b, b.Iter(nil, 0)
	return nil
}

// isAborted reports whether a batch belongs to an aborted transaction. It must see every batch.
func (d *decoder) isAborted(b record.Batch) bool {
	for len(d.aborted) > 0 && d.aborted[0].FirstOffset <= b.LastOffset() {
		d.aborting, d.aborted = append(d.aborting, d.aborted[0].ProducerID), d.aborted[1:]
	}
	if !b.IsTransactional() || !slices.Contains(d.aborting, b.ProducerID()) {
		return false
	}
	if isAbortMarker(b) {
		d.aborting = slices.DeleteFunc(d.aborting, func(id int64) bool { return id == b.ProducerID() })
	}
	return true
}

func isAbortMarker(b record.Batch) bool {
	var marker record.Record
	if it := b.Iter(nil, 0); !b.IsControl() || !it.Next(&marker) {
		return false
	}
	kind, err := record.ParseControl(marker.Key)
	return err == nil && kind == record.ControlAbort
}

func (d *decoder) readBatch(limit int) error {
	var attrs kgo.RecordAttrs
	if d.batch.TimestampType() == record.LogAppendTime {
		attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{TimestampType: 1})
	}

	var r record.Record
	for d.used < limit {
		if !d.iter.Next(&r) {
			if err := d.iter.Err(); err != nil {
				return err
			}
			d.next, d.batch, d.iter = max(d.next, d.batch.NextOffset()), nil, record.Iter{}
			return nil
		}
		if r.Offset < d.next {
			continue
		}
		d.next = r.Offset + 1
		out := d.nextRecord()
		out.Offset, out.Timestamp = r.Offset, time.UnixMilli(r.Timestamp)
		out.LeaderEpoch = d.batch.LeaderEpoch()
		out.Attrs = attrs
		if out.Key, out.Value = r.Key, r.Value; r.Headers != nil || out.Headers != nil {
			out.Headers = DecodeHeaders(r.Headers)
		}
	}
	return nil
}

// DecodeHeaders returns headers whose values refer to the encoded ones, or nil if there are none.
func DecodeHeaders(encoded record.Headers) []kgo.RecordHeader {
	if encoded.Len() == 0 {
		return nil
	}
	headers, it := make([]kgo.RecordHeader, 0, encoded.Len()), encoded.Iter()
	for h, ok := it.Next(); ok; h, ok = it.Next() {
		headers = append(headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
	}
	return headers
}

// openMessage leaves a message in an old format to the library.
func (d *decoder) openMessage() error {
	size, err := record.Peek(d.data)
	if err != nil {
		return err
	}
	o := kgo.ProcessFetchPartitionOpts{Offset: d.next, Topic: d.topic, Partition: d.partition}
	message := &kmsg.FetchResponseTopicPartition{Partition: d.partition, RecordBatches: d.data[:size]}
	fetched, _ := kgo.ProcessFetchPartition(o, message, d.decompressor, nil)
	d.data, d.copies = d.data[size:], fetched.Records
	return fetched.Err
}

package materialize

import (
	"cmp"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

const (
	// batchRecords is how many records a program gets at a time.
	batchRecords = 512
	// stallCheck is how often a wait for records looks for the reason.
	stallCheck = time.Second
)

// position is how far a partition was read.
type position struct {
	Next int64 `json:"next"`
	// After is the offset after the last record, or 0, and Sum its checksum. A topic's id changes when it is restored or
	// mirrored, and stays when it loses records, so only these tell whether it is still the same log. The checksum includes the
	// timestamp only if the record came from the brokers, because its writer does not know the one that they give it.
	After int64  `json:"after,omitempty"`
	Sum   uint32 `json:"sum,omitempty"`
}

func sumOf(key, value []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(key), crc32.IEEETable, value)
}

// reader reads a partition up to chosen offsets.
type reader struct {
	Partition
	*position

	cursor Cursor      // nil until it is needed
	batch  fetch.Batch // with the records that were not taken yet
}

func timedSumOf(record *kgo.Record) uint32 {
	return sumOf(record.Key, record.Value) + uint32(record.Timestamp.UnixMilli())
}

// isLast reports whether a record has the checksum of the position.
func (r *reader) isLast(record *kgo.Record) bool {
	return r.Sum == sumOf(record.Key, record.Value) || r.Sum == timedSumOf(record)
}

// countBefore returns how many records are before an offset.
func countBefore(records []*kgo.Record, offset int64) int {
	n, _ := slices.BinarySearchFunc(records, offset, func(record *kgo.Record, offset int64) int {
		return cmp.Compare(record.Offset, offset)
	})

	return n
}

// fill fetches more, unless records are left. It does not wait.
func (r *reader) fill(c Cluster) error {
	if r.cursor == nil {
		r.cursor = c.Open(r.Partition, r.Next)
	}
	if len(r.batch.Records) == 0 {
		hadGap := r.batch.Gap
		r.batch = r.cursor.Take(batchRecords)
		r.batch.Gap = r.batch.Gap || hadGap
	}

	return r.batch.Err
}

// take returns the fetched records before an offset, and whether compaction has removed some near them.
func (r *reader) take(end int64) (records []*kgo.Record, hasGap bool) {
	n := countBefore(r.batch.Records, end)
	records, r.batch.Records = r.batch.Records[:n], r.batch.Records[n:]
	hasGap, r.batch.Gap = r.batch.Gap, false

	r.Next = max(r.Next, min(r.batch.Next, end))
	if n > 0 && records[n-1].Offset >= r.After {
		last := records[n-1]
		r.After, r.Sum = last.Offset+1, sumOf(last.Key, last.Value)
	}

	return records, hasGap
}

// readAll passes the records that still exist before an offset, and closes the cursor.
func (r *reader) readAll(h Host, end int64, each func([]*kgo.Record)) error {
	defer r.close()

	for r.Next < end {
		if err := r.fill(h); r.skipTrimmed(err) {
			continue
		} else if err != nil {
			return err
		}

		var wait time.Duration
		if records, _ := r.take(end); len(records) > 0 {
			each(records)
		} else if r.Next < end {
			wait = stallCheck
		}
		must(h.Wait(wait, r.batch.Stall))
	}

	return nil
}

// skipTrimmed continues at the first record if err says that those before it are gone, and reports whether it does.
func (r *reader) skipTrimmed(err error) bool {
	trimmed, ok := errors.AsType[*fetch.TrimmedError](err)
	if ok {
		r.close()
		r.Next = trimmed.Start
	}

	return ok
}

func (r *reader) close() {
	if r.cursor != nil {
		r.cursor.Close()
	}

	r.cursor, r.batch = nil, fetch.Batch{}
}

// findReplaced returns the readers whose partitions have something else in place of their last record.
func findReplaced(h Host, readers []*reader) (replaced []*reader) {
	const atOnce = 32

	readers = slices.DeleteFunc(slices.Clone(readers), func(r *reader) bool { return r.After == 0 })
	for some := range slices.Chunk(readers, atOnce) {
		for _, r := range some {
			r.cursor = h.Open(r.Partition, r.After-1)
		}

		for _, r := range some {
			if r.isReplaced(h) {
				replaced = append(replaced, r)
			}
			r.close()
		}
	}

	return replaced
}

// isReplaced needs a cursor at the last record. Retention and compaction may have removed that. Only markers and
// aborted records may follow it before Next.
func (r *reader) isReplaced(h Host) bool {
	isExplained := false
	for end := max(r.After, r.Next); ; {
		batch := r.cursor.Take(1)
		if _, ok := errors.AsType[*fetch.TrimmedError](batch.Err); ok {
			return false
		}
		if _, ok := errors.AsType[*fetch.TruncatedError](batch.Err); ok {
			return true
		}
		must(batch.Err)

		hasRecord := len(batch.Records) > 0 && batch.Records[0].Offset < end
		isExplained = isExplained || hasRecord || batch.Gap

		switch {
		case hasRecord && (batch.Records[0].Offset >= r.After || !r.isLast(batch.Records[0])):
			return true
		case batch.Next >= end:
			return !isExplained
		case !batch.At.IsZero() && batch.HighWatermark < end:
			return true
		case !hasRecord:
			must(h.Wait(stallCheck, batch.Stall))
		}
	}
}

package api

import (
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/record"
)

// Erasure, compaction and deduplication leave batches without records. Followers need them, but several clients fail on them:
//
//   - Older releases of sarama and kafkajs take their next offset only from records, and repeat a fetch for ever if its answer
//     has none (sarama#2053, kafkajs#562).
//   - kafka-go, up to at least 0.4.51, panics at two empty batches in a row. If an answer has a single one and nothing else, it
//     goes back to offset 1, and delivers the partition again.
//
// So a consumer gets no two in a row, and an answer has only an empty one if no record follows, or none is in memory. That one
// lets a consumer reach the end of the partition, which Kafka Streams and Connect wait for.
//
// A batch that has lost its last records is as good as empty for a consumer that has read the others, and then asks for the next
// offset. If the following batch did not fit into the same answer, that consumer would never get it. So it is left out too.

const (
	// oldestEmptyFetch is the first version of Fetch whose answer may consist of an empty batch. kafka-go uses earlier ones.
	// Their consumers wait before the empty batches at the end, until a record follows.
	oldestEmptyFetch = 11
	// oldestPromptFetch is the first version of Fetch that gets an answer without records at once. kafkajs uses earlier ones, and
	// would ask again without a pause until the next record arrives. So those wait as they do at the end of a partition.
	oldestPromptFetch = 12

	// emptyStep is how much is read at a time where batches are empty, and maxEmptySteps how often. That is enough for two
	// million of them in a row.
	emptyStep     = 1 << 20
	maxEmptySteps = 128
)

// avoidGaps changes what the fetch's query has read for a consumer by the rules above.
func (f *fetch) avoidGaps(p *replica.Partition, r *readResult) error {
	from, isUseless := f.query.Offset, false
	if next, isFinished := f.finishedBatch(p, &r.ReadResult); isFinished {
		q := f.query
		q.Offset, q.FetchedEpoch = next, -1

		var later replica.ReadResult
		if p.Read(&q, &later) == nil && later.Data.Len() > 0 { // after an error, the next fetch tries again
			r.Data.Release()
			r.ReadResult, from = later, next
		} else {
			later.Data.Release()
			isUseless = true
		}
	}

	if r.Data.HasEmpty() {
		if err := f.avoidEmptyBatches(p, from, &r.ReadResult); err != nil {
			return err
		}
		_, hasRecords := r.Data.FirstWithRecords()
		isUseless = isUseless || !hasRecords && r.Data.Bytes() != nil
	}

	if isUseless && f.version < oldestPromptFetch {
		r.useless = r.Data.Len()
	}
	return nil
}

// finishedBatch reports whether a result begins with a batch whose records are all before the query's offset, and returns the
// offset after it. It leaves the store alone, for the reason in avoidEmptyBatches.
func (f *fetch) finishedBatch(p *replica.Partition, out *replica.ReadResult) (next int64, isFinished bool) {
	if out.Remote || out.Data.Len() == 0 || out.Data.FirstOffset() >= f.query.Offset {
		return -1, false
	}

	batches := out.Data.Bytes()
	if batches == nil { // it is a file range
		q := f.query
		q.FileRanges, q.FetchedEpoch = false, -1
		q.MaxBytes, q.MinOne = record.HeaderSize, true

		var first replica.ReadResult
		defer first.Data.Release()
		if p.Read(&q, &first) != nil {
			return -1, false
		}
		batches = first.Data.Bytes()
	}

	b, _, err := record.Next(batches)
	if err != nil || b.Count() == 0 || p.CountFrom(b, f.query.Offset) > 0 {
		return -1, false
	}
	return b.NextOffset(), true
}

// avoidEmptyBatches is avoidGaps for a result from an offset on that has empty batches.
func (f *fetch) avoidEmptyBatches(p *replica.Partition, offset int64, out *replica.ReadResult) error {
	data := &out.Data
	if _, found := data.FirstWithRecords(); found {
		data.DropEmptyRuns()
		return nil
	}

	// A file range cannot leave anything out. The first read has checked the consumer's epoch, which belongs to its own offset.
	q := f.query
	q.FileRanges, q.FetchedEpoch = false, -1
	q.Offset, q.MaxBytes = offset, min(q.MaxBytes, emptyStep)

	var ahead replica.ReadResult
	defer ahead.Data.Release()

	from, atEnd, err := skipEmptyBatches(p, q, &ahead)
	switch {
	case ahead.Loading && out.Remote && f.version >= oldestEmptyFetch:
		// To wait would need two uploaded chunks in the cache at once, and in a full cache they can displace each other for ever.
		// With the empty batch most clients move on, and the others repeat their fetch.
		data.DropEmptyRuns()
		return nil
	case err != nil || ahead.Loading:
		data.Clear(f.query.Offset)
		out.Aborted, out.Loading = nil, ahead.Loading
		return err
	}

	data.Release()
	q.Offset = from
	if err := p.Read(&q, out); err != nil {
		return err
	}

	switch _, found := data.FirstWithRecords(); {
	case data.Len() == 0: // the batch does not fit, and the consumer has to ask again from where it is
		data.Clear(f.query.Offset)
	case !found && atEnd && f.version < oldestEmptyFetch:
		data.Clear(data.NextOffset())
		out.Aborted = nil
	default:
		data.DropEmptyRuns()
	}
	return nil
}

// skipEmptyBatches returns where the first batch with records begins, from the query's offset on. Without one, it returns the
// last batch that it has read, and reports whether none follows. It reads into out.
func skipEmptyBatches(p *replica.Partition, q replica.ReadQuery, out *replica.ReadResult) (from int64, atEnd bool, err error) {
	from = q.Offset
	q.MaxBytes, q.MinOne = emptyStep, true

	for range maxEmptySteps {
		out.Data.Release() // a read at the end leaves it as it is
		if err := p.Read(&q, out); err != nil || out.Data.Len() == 0 {
			return from, true, err
		}

		offset, found := out.Data.FirstWithRecords()
		from = max(from, offset)
		if found {
			break
		}
		q.Offset = out.Data.NextOffset()
	}
	return from, false, nil
}

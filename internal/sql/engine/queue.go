package engine

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/semaphore"

	"github.com/klamm/klamm/internal/client/records"
)

const (
	// queuedRecords and queuedBytes are how far the reading of a topic may be ahead of a push query.
	queuedRecords = 256
	queuedBytes   = 256 << 10
	// smallRecordBytes is the size up to which the limit on the number of records is enough.
	smallRecordBytes = queuedBytes / queuedRecords
)

// recordQueue passes records from a reader to a push query. Pass each record that comes out of records to taken.
type recordQueue struct {
	records chan *kgo.Record
	bytes   *semaphore.Weighted
}

// newRecordQueue returns a queue with a multiple of the usual size.
func newRecordQueue(multiple int) *recordQueue {
	return &recordQueue{
		records: make(chan *kgo.Record, multiple*queuedRecords),
		bytes:   semaphore.NewWeighted(int64(multiple) * queuedBytes),
	}
}

// add waits until there is room for a record, or ctx ends.
func (q *recordQueue) add(ctx context.Context, r *kgo.Record) error {
	if weight := weightOf(r); weight > 0 {
		if err := q.bytes.Acquire(ctx, weight); err != nil {
			return err
		}
	}

	select {
	case q.records <- r:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// taken makes room for another record, and returns r, which may be nil.
func (q *recordQueue) taken(r *kgo.Record) *kgo.Record {
	if r == nil {
		return nil
	}

	if weight := weightOf(r); weight > 0 {
		q.bytes.Release(weight)
	}

	return r
}

func weightOf(r *kgo.Record) int64 {
	size := records.Size(r)
	if size <= smallRecordBytes {
		return 0
	}

	return min(size, queuedBytes)
}

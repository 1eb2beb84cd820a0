package debezium

import (
	"time"

	"github.com/klamm/klamm/connect"
)

// MaxBatchBytes ends a batch of large rows early.
const MaxBatchBytes = 4 << 20

// Batch is the result of one Poll.
type Batch struct {
	Records []connect.Record
	// Bytes is the size of the rows, and Limit the number of records at which the batch is full.
	Bytes, Limit int

	// The first boundary records complete a transaction, which was committed at a time, if hasBoundary.
	hasBoundary bool
	boundary    int
	committed   time.Time
	// isWithin says that the records so far, including earlier batches, end within a transaction. wasWithin is the same for
	// the earlier ones alone.
	isWithin, wasWithin bool
}

// Reset empties the batch, and keeps its memory.
func (b *Batch) Reset() {
	clear(b.Records)
	b.Records, b.Bytes = b.Records[:0], 0
	b.hasBoundary = false
	b.committed = time.Time{}
	b.wasWithin = b.isWithin
}

// MarkBoundary notes that the topics have only whole transactions after the records so far. committed is the time of the
// last, or zero.
func (b *Batch) MarkBoundary(committed time.Time) {
	b.hasBoundary = true
	b.boundary = len(b.Records)
	if !committed.IsZero() {
		b.committed = committed
	}
}

// Finish notes whether the whole batch ends at a boundary.
func (b *Batch) Finish(isAtBoundary bool) {
	b.isWithin = !isAtBoundary
	if isAtBoundary {
		b.MarkBoundary(time.Time{})
	}
}

// HasNews reports whether readers wait for the batch: it has records, or completes a transaction of earlier ones.
func (b *Batch) HasNews() bool { return len(b.Records) > 0 || b.wasWithin && b.hasBoundary }

// Full reports whether the batch should end.
func (b *Batch) Full() bool { return len(b.Records) >= b.Limit || b.Bytes >= MaxBatchBytes }

// SnapshotRow says where a row is in a snapshot.
type SnapshotRow struct{ First, Last, FirstOfTable, LastOfTable bool }

// Marker returns the field "snapshot" of the row's source.
func (r SnapshotRow) Marker() any {
	switch {
	case r.Last:
		return "last"
	case r.First:
		return "first"
	case r.LastOfTable:
		return "last_in_data_collection"
	case r.FirstOfTable:
		return "first_in_data_collection"
	}
	return "true"
}

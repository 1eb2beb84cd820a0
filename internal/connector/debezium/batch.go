package debezium

import "github.com/klamm/klamm/connect"

// MaxBatchBytes ends a batch of large rows early.
const MaxBatchBytes = 4 << 20

// Batch is the result of one Poll.
type Batch struct {
	Records []connect.Record
	// Bytes is the size of the rows, and Limit the number of records at which the batch is full.
	Bytes, Limit int
}

// Reset empties the batch, and keeps its memory.
func (b *Batch) Reset() {
	clear(b.Records)
	b.Records, b.Bytes = b.Records[:0], 0
}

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

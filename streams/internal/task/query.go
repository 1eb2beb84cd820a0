package task

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/klamm/klamm/streams/internal/state"
)

// ErrBadQuery is wrapped by the error for a query that does not fit its store.
var ErrBadQuery = errors.New("invalid query")

// Query selects entries of a store. Keys are text: a string as it is, and any other type as JSON.
type Query struct {
	// Key selects one key. From and To select the keys between them, both included, as Range does. Each may be nil.
	Key, From, To *string
	// FromBytes and ToBytes select encoded keys instead. ToBytes is excluded, and nil is no bound.
	FromBytes, ToBytes []byte
	// After leaves out the rows up to the one with this Order. It may be nil.
	After []byte
	// Since and Until select the windows that overlap this time, in ms since 1970. Both are included.
	Since, Until int64
}

// Start returns the local key at which a scan from a key continues.
func (q Query) Start(from []byte) []byte {
	if q.After != nil && bytes.Compare(from, q.After) <= 0 {
		return append(slices.Clip(q.After), 0)
	}
	return from
}

// Row is an entry of a store, as a query returns it.
type Row struct {
	Key   any `json:"key"`
	Value any `json:"value"`
	// Timestamp is the time of the value, and Start and End are the bounds of its window, all in ms since 1970.
	Timestamp int64  `json:"timestamp"`
	Start     *int64 `json:"start,omitempty"`
	End       *int64 `json:"end,omitempty"`
	// Order sorts the rows of several partitions. It is the entry's local key, and is not reused.
	Order []byte `json:"order,omitempty"`
}

// QueryFunc iterates over the rows of a partition of a store, in ascending Order. It ends after an error. topic is what the store's
// serdes get as the topic.
type QueryFunc func(ctx context.Context, topic string, r state.Reader, q Query) iter.Seq2[Row, error]

// SortRows sorts the rows of several partitions.
func SortRows(rows []Row) {
	slices.SortStableFunc(rows, func(a, b Row) int { return bytes.Compare(a.Order, b.Order) })
}

// PublicRow has the fields of streams.Row.
type PublicRow struct {
	Key, Value       any
	Time, Start, End time.Time
}

// Public returns the row with its times in UTC.
func (r Row) Public() PublicRow {
	row := PublicRow{Key: r.Key, Value: r.Value, Time: time.UnixMilli(r.Timestamp).UTC()}
	if r.Start != nil && r.End != nil {
		row.Start, row.End = time.UnixMilli(*r.Start).UTC(), time.UnixMilli(*r.End).UTC()
	}
	return row
}

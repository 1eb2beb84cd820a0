package streams

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Record is a record with everything that a processor can see of it.
type Record[K, V any] struct {
	Key   K
	Value V
	// Time is the time of the event. Kafka keeps it to the millisecond.
	Time    time.Time
	Headers []Header
	// NullKey and NullValue say that the key or the value is null. In a table, a null value deletes the key.
	NullKey, NullValue bool
}

// Header is a header of a record.
type Header = kgo.RecordHeader

// Pair is a key with a value.
type Pair[K, V any] struct {
	Key   K
	Value V
}

// record is what the operators of a stream pass on. Its headers are in the task.
type record struct {
	key            ref
	value          ref
	time           int64 // in ms since 1970
	noKey, noValue bool
}

// change is what the operators of a table pass on: the new value of a key, and its old one.
type change struct {
	key            ref
	value, old     ref
	time           int64
	noValue, noOld bool
	outdated       bool // a versioned table already has a later version of the key
}

// The reasons for which operators drop records, as metrics call them.
const (
	droppedNull = "null"
)

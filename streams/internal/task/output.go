package task

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	arenaBytes   = 32 << 10
	arenaRecords = 64
)

// arena hands out records and bytes from larger blocks, which saves three allocations for each record.
type arena struct {
	bytes   []byte
	records []kgo.Record
}

// Output is a record to produce.
type Output struct {
	Topic      string
	Key, Value []byte // nil is null
	Timestamp  int64  // in ms since 1970
	Headers    []kgo.RecordHeader
	// Partition is negative to choose it by the key.
	Partition int32
	// PartitionKey replaces the key for that choice, unless it is nil.
	PartitionKey []byte
}

// partitionKey is the key of Output.PartitionKey in a record's context.
type partitionKey struct{}

// PartitionKey returns the bytes that the partition of a record is derived from, or nil if any partition will do.
func PartitionKey(r *kgo.Record) []byte {
	if r.Context != nil {
		if key, ok := r.Context.Value(partitionKey{}).([]byte); ok {
			return key
		}
	}
	return r.Key
}

// PartitionOf returns the partition that Java's producer chooses for a key. A null key gets the first one.
func PartitionOf(key []byte, partitions int32) int32 {
	if key == nil || partitions == 1 {
		return 0
	}
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, int(partitions)))
}

// Send produces a record for the task. It copies the key and the value.
func (t *Task) Send(o Output) {
	t.changed = true
	t.Env.Send(t.Env.NewRecord(o))
}

// NewRecord returns the record for an output, with copies of its key and value.
func (e *Env) NewRecord(o Output) *kgo.Record {
	a := &e.arena
	if len(a.records) == 0 {
		a.records = make([]kgo.Record, arenaRecords)
	}
	r := &a.records[0]
	a.records = a.records[1:]
	r.Topic, r.Partition, r.Timestamp, r.Headers = o.Topic, o.Partition, time.UnixMilli(o.Timestamp), o.Headers
	r.Key, r.Value = a.clone(o.Key), a.clone(o.Value)
	if o.PartitionKey != nil {
		r.Context = context.WithValue(context.Background(), partitionKey{}, a.clone(o.PartitionKey))
	}
	return r
}

func (a *arena) clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	if a.bytes == nil || len(b) > len(a.bytes) {
		a.bytes = make([]byte, max(arenaBytes, len(b)))
	}
	n := copy(a.bytes, b)
	clone := a.bytes[:n:n]
	a.bytes = a.bytes[n:]
	return clone
}

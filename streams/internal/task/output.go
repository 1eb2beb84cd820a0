package task

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Output is a record to produce.
type Output struct {
	Topic      string
	Key, Value []byte // nil is null
	Timestamp  int64  // in ms since 1970
	Headers    []kgo.RecordHeader
	// Partition is negative to choose it by the key.
	Partition int32
	// KeySuffix is how many bytes at the end of the key do not count for that choice.
	KeySuffix int
}

// keySuffix is the context of a record with an Output.KeySuffix. Its type is cheaper to check than a context's values.
type keySuffix struct {
	context.Context
	bytes int
}

// PartitionKey returns the bytes that the partition of a record is derived from, or nil if any partition will do.
func PartitionKey(r *kgo.Record) []byte {
	if suffix, ok := r.Context.(*keySuffix); ok {
		return r.Key[:len(r.Key)-suffix.bytes]
	}
	return r.Key
}

// PartitionOf returns the partition that Java's producer chooses for a key. A null key gets the first one.
func PartitionOf(key []byte, partitions int32) int32 {
	if key == nil || partitions == 1 {
		return 0
	}
	return int32(murmur2(key) & math.MaxInt32 % uint32(partitions))
}

// murmur2 is MurmurHash2 with Kafka's seed. The client has it only inside a partitioner, which is slow to create.
func murmur2(data []byte) uint32 {
	const seed, m = 0x9747b28c, 0x5bd1e995

	h := seed ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		k := binary.LittleEndian.Uint32(data) * m
		h = h*m ^ (k^k>>24)*m
	}

	if len(data) > 0 {
		var tail [4]byte
		copy(tail[:], data)
		h = (h ^ binary.LittleEndian.Uint32(tail[:])) * m
	}

	h = (h ^ h>>13) * m
	return h ^ h>>15
}

// Partitions returns the size of a topic that the task writes or reads, or 0 if that is unknown.
func (t *Task) Partitions(topic string) int32 {
	if size := t.Env.Sizes[topic]; size > 0 || t.Env.Partitions == nil {
		return size
	}

	size, err := t.Env.Partitions(topic)
	if err != nil {
		Stop(err)
	}
	return size
}

// Send produces a record for the task. It copies the key and the value.
func (t *Task) Send(o *Output) {
	t.Touch()
	if t.current != nil {
		t.shift = max(t.shift, t.currentTime-o.Timestamp, 0)
	}
	t.Env.send(o)
}

func (e *Env) send(o *Output) {
	r := &e.output
	r.Topic, r.Partition, r.Timestamp, r.Headers = o.Topic, o.Partition, time.UnixMilli(o.Timestamp), o.Headers
	r.Key, r.Value, r.Context = o.Key, o.Value, nil
	if o.KeySuffix > 0 {
		if e.suffix == nil || e.suffix.bytes != o.KeySuffix {
			e.suffix = &keySuffix{context.Background(), o.KeySuffix}
		}
		r.Context = e.suffix
	}
	e.Send(r)
}

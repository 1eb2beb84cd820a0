package streams

import (
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"reflect"

	"github.com/klamm/klamm/streams/internal/task"
)

// Partitioner chooses one of a topic's partitions for an encoded key. It must not keep the key. [Murmur2], [CRC32] and [FNV1a]
// are those of the common clients.
type Partitioner func(key []byte, partitions int32) int32

// Murmur2 is the default [Partitioner]. Java and franz-go have the same, and librdkafka calls it murmur2_random.
func Murmur2(key []byte, partitions int32) int32 {
	if key == nil {
		key = []byte{}
	}
	return task.PartitionOf(key, partitions)
}

// CRC32 is the default [Partitioner] of librdkafka, and so of Confluent's clients for Go, Python and .NET. They call it
// consistent_random, and spread empty keys, which go to the first partition here.
func CRC32(key []byte, partitions int32) int32 {
	return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
}

// FNV1a is the default [Partitioner] of Sarama and goka. librdkafka calls it fnv1a_random.
func FNV1a(key []byte, partitions int32) int32 {
	h := fnv.New32a()
	_, _ = h.Write(key) // it never fails

	partition := int32(h.Sum32()) % partitions
	return max(partition, -partition)
}

// PartitionBy sets the partitioner of the topic that an operator writes. Records with a null key are spread without it. Of a
// [Windowed] key, it gets the key without the window.
//
// To join with a topic that has another partitioner than Java's, call Repartition with that one on the other side.
func PartitionBy(p Partitioner) Option {
	return Option{"PartitionBy", func(o *options) {
		o.partitioner = p
		if p == nil {
			o.b.graph().Errorf("%s: PartitionBy needs a partitioner, and got nil", o.operator)
		}
	}}
}

// PartitionFunc chooses the partition of each record that an operator writes from its key and value, and the number of
// partitions. After Repartition, operators with state assume that all records of a key are in one partition.
func PartitionFunc[K, V any](partitionOf func(key K, value V, partitions int32) int32) Option {
	adapted := func(key, value ref, n int32) int32 { return partitionOf(deref[K](key), deref[V](value), n) }
	return Option{"PartitionFunc", func(o *options) {
		o.partitionOf = funcOption{partitionOf, adapted}
		if partitionOf == nil {
			o.b.graph().Errorf("%s: PartitionFunc needs a function, and got nil", o.operator)
		}
	}}
}

// partitioning is how a sink chooses partitions. The zero value leaves that to the producer.
type partitioning struct {
	byKey    Partitioner
	byRecord func(key, value ref, partitions int32) int32
}

func (s stream) partitioning(o *options) partitioning {
	if o.partitioner != nil && o.partitionOf.typed != nil {
		o.b.graph().Errorf("%s has both PartitionBy and PartitionFunc; choose one", o.operator)
	}

	parameters := []reflect.Type{s.keys.of, s.values.of, reflect.TypeFor[int32]()}
	byRecord := adapted[func(ref, ref, int32) int32](o, "PartitionFunc", o.partitionOf, parameters...)
	return partitioning{o.partitioner, byRecord}
}

func (p partitioning) isSet() bool { return p.byKey != nil || p.byRecord != nil }

// choose returns the partition of a record's output, or -1 to leave it to the producer.
func (p partitioning) choose(t *task.Task, key, value ref, o *task.Output) int32 {
	if !p.isSet() || p.byKey != nil && o.Key == nil {
		return -1
	}
	size := t.Partitions(o.Topic)
	if size == 0 {
		return -1
	}

	var partition int32
	if p.byKey != nil {
		partition = p.byKey(o.Key[:len(o.Key)-o.KeySuffix], size)
	} else {
		partition = p.byRecord(key, value, size)
	}

	if partition < 0 || partition >= size {
		task.Fail(fmt.Errorf("the partitioner has chosen partition %d of topic %s, which has the partitions 0 to %d",
			partition, o.Topic, size-1))
	}
	return partition
}

package records

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/dedup"
)

// FixedPartitioner returns an option that keeps the partition of records. Records with a negative partition are placed by
// key like in Java, or else by id, or else evenly.
func FixedPartitioner() kgo.Opt {
	return kgo.RecordPartitioner(KeepPartitions(kgo.UniformBytesPartitioner(64<<10, true, true, nil)))
}

// KeepPartitions returns a partitioner that keeps the partition of a record, and lets free place those with a negative one,
// unless they have a PlacingID. Its topic partitioners implement kgo.TopicBackupPartitioner.
func KeepPartitions(free kgo.Partitioner) kgo.Partitioner { return fixedPartitioner{free} }

// PlacingID returns the id of a record without a key, or nil. It chooses the partition, so that duplicates meet there.
func PlacingID(r *kgo.Record) []byte {
	if r.Key != nil {
		return nil
	}

	for _, h := range r.Headers {
		if dedup.IsHeader(h.Key) && len(h.Value) > 0 {
			return h.Value
		}
	}
	return nil
}

type fixedPartitioner struct{ free kgo.Partitioner }

// ForTopic implements kgo.Partitioner.
func (f fixedPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return fixedTopicPartitioner{f.free.ForTopic(topic)}
}

// fixedTopicPartitioner is fixedPartitioner for one topic. It must not have OnNewBatch: the library would then ask twice, and the
// record would seem to have its own partition, which would be taken for an index among those that have a leader.
type fixedTopicPartitioner struct{ free kgo.TopicPartitioner }

// RequiresConsistency implements kgo.TopicPartitioner. A record with its own partition must not go to another one.
func (f fixedTopicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || PlacingID(r) != nil || f.free.RequiresConsistency(r)
}

// Partition implements kgo.TopicPartitioner.
func (f fixedTopicPartitioner) Partition(r *kgo.Record, n int) int {
	if r.Partition >= 0 {
		return int(r.Partition)
	}
	if id := PlacingID(r); id != nil {
		return dedup.Partition(id, n)
	}
	return f.free.Partition(r, n)
}

// PartitionByBackup implements kgo.TopicBackupPartitioner.
func (f fixedTopicPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if free, ok := f.free.(kgo.TopicBackupPartitioner); ok && r.Partition < 0 && PlacingID(r) == nil {
		return free.PartitionByBackup(r, n, backup)
	}
	return f.Partition(r, n)
}

package task

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// byKeyAlways in a kgo.Record chooses the partition by the key whatever the user's partitioner is. Offsets need that, because
// only the order within a partition tells which one is the latest.
const byKeyAlways = -2

func partitionerOf(class string) (kgo.Partitioner, error) {
	switch class = strings.TrimSpace(class); class[strings.LastIndexByte(class, '.')+1:] {
	case "", "murmur2", "murmur2_random", "DefaultPartitioner", "UniformStickyPartitioner":
		return kgo.UniformBytesPartitioner(64<<10, true, true, nil), nil // the default of the library, and of Java
	case "random", "RoundRobinPartitioner":
		return kgo.RoundRobinPartitioner(), nil
	}
	return nil, fmt.Errorf("partitioner.class: %s cannot be loaded; remove the key, or use RoundRobinPartitioner", class)
}

// partitioner obeys the partition of a record that has one, and asks base otherwise. It must not implement
// kgo.TopicPartitionerOnNewBatch, because the library would then ask again after it has overwritten the record's partition.
type partitioner struct{ base kgo.Partitioner }

// ForTopic implements kgo.Partitioner.
func (p partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return topicPartitioner{p.base.ForTopic(topic), kgo.StickyKeyPartitioner(nil).ForTopic(topic)}
}

type topicPartitioner struct{ base, byKey kgo.TopicPartitioner }

// RequiresConsistency implements kgo.TopicPartitioner.
func (p topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != anyPartition || p.base.RequiresConsistency(r)
}

// PartitionByBackup implements kgo.TopicBackupPartitioner.
func (p topicPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if base, ok := p.base.(kgo.TopicBackupPartitioner); ok && r.Partition == anyPartition {
		return base.PartitionByBackup(r, n, backup)
	}
	return p.Partition(r, n)
}

// Partition implements kgo.TopicPartitioner.
func (p topicPartitioner) Partition(r *kgo.Record, n int) int {
	switch r.Partition {
	case anyPartition:
		return p.base.Partition(r, n)
	case byKeyAlways:
		return p.byKey.Partition(r, n)
	}
	return int(r.Partition)
}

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
		return kgo.StickyKeyPartitioner(nil), nil
	case "random", "RoundRobinPartitioner":
		return kgo.RoundRobinPartitioner(), nil
	}
	return nil, fmt.Errorf("partitioner.class: %s cannot be loaded; remove the key, or use RoundRobinPartitioner", class)
}

// partitioner obeys the partition of a record that has one, and asks base otherwise.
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

// OnNewBatch implements kgo.TopicPartitionerOnNewBatch.
func (p topicPartitioner) OnNewBatch() {
	if sticky, ok := p.base.(kgo.TopicPartitionerOnNewBatch); ok {
		sticky.OnNewBatch()
	}
}

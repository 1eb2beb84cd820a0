package task

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/produce"
)

// byKeyAlways in a kgo.Record chooses the partition by the key whatever the user's partitioner is. Offsets need that, because
// only the order within a partition tells which one is the latest.
const byKeyAlways = -2

// partitionerOf returns a new produce.Options.Partitioner.
func partitionerOf(class string) (func(*kgo.Record, int32) int32, error) {
	switch class = strings.TrimSpace(class); class[strings.LastIndexByte(class, '.')+1:] {
	case "", "murmur2", "murmur2_random", "DefaultPartitioner", "UniformStickyPartitioner":
		return produce.ByKey, nil
	case "random", "RoundRobinPartitioner":
		return roundRobin{}.partition, nil
	}
	return nil, fmt.Errorf("partitioner.class: %s cannot be loaded; remove the key, or use RoundRobinPartitioner", class)
}

// roundRobin has the next partition of each topic.
type roundRobin map[string]int32

func (next roundRobin) partition(r *kgo.Record, partitions int32) int32 {
	if r.Partition == byKeyAlways {
		return produce.ByKey(r, partitions)
	}

	chosen := next[r.Topic] % partitions
	next[r.Topic] = chosen + 1
	return chosen
}

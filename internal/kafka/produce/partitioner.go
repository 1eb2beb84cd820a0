package produce

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// UsePartitioner lets a partitioner of the library place all records, as it would in the library's producer. It sees their own
// partitions too. Call it before the topic's first use.
func (t *Topic) UsePartitioner(partitioner kgo.Partitioner) {
	t.partitioner = partitioner.ForTopic(t.name)
	t.byBacklog, _ = t.partitioner.(kgo.TopicBackupPartitioner)
}

// askPartitioner returns the partition that the library's partitioner chooses. The writer's mu is held.
func (t *Topic) askPartitioner(r *kgo.Record) (*partition, error) {
	candidates := t.partitions
	if len(t.led) > 0 && len(t.led) < len(candidates) && !t.partitioner.RequiresConsistency(r) {
		candidates = t.led
	}

	var index int
	if t.byBacklog != nil {
		t.backlog = candidates
		index = t.byBacklog.PartitionByBackup(r, len(candidates), &t.backlog)
	} else {
		index = t.partitioner.Partition(r, len(candidates))
	}

	if index < 0 || index >= len(candidates) {
		return nil, fmt.Errorf("invalid record partitioning choice of %d from %d available", index, len(candidates))
	}
	return candidates[index], nil
}

// backlog tells a partitioner how many records wait for each partition, from the last to the first.
type backlog []*partition

// Next implements kgo.TopicBackupIter.
func (b *backlog) Next() (index int, records int64) {
	index = len(*b) - 1
	for _, waiting := range (*b)[index].batches {
		records += int64(waiting.builder.Count())
	}

	*b = (*b)[:index]
	return index, records
}

// Rem implements kgo.TopicBackupIter.
func (b *backlog) Rem() int { return len(*b) }

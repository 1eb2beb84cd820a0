package iceberg

import (
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
)

// supersedes reports whether a change that was read later also comes later than an earlier change of its key. That is only in
// doubt if the key is in two partitions.
func (u *upserter) supersedes(later, earlier rows.Origin) (bool, error) {
	if later.Partition == earlier.Partition || earlier.Partition < 0 {
		return true, nil
	}

	t := u.table
	name := slices.Collect(maps.Keys(t.topics))[0] // checkTopics allows no second one
	sizes := append(slices.Clip(t.progress.sizes[name]), len(t.topics[name].Ends))

	low, high := min(later.Partition, earlier.Partition), max(later.Partition, earlier.Partition)
	if isParent(sizes, int(low), int(high)) {
		return later.Partition == high, nil
	}

	if !u.acceptsDisorder {
		err := t.env.Lose(connect.Loss{
			Position: fmt.Sprintf("the keys of topic %s in %d partitions", name, len(t.topics[name].Ends)),
			Cause: fmt.Sprintf("a key of table %s is in two partitions, so the order of its changes is unknown; "+
				"if you accept that, the record with the later timestamp wins", t.name),
			Remedy: "have producers partition by the table's key",
		})
		if err != nil {
			return false, err
		}
		u.acceptsDisorder = true
	}
	return later.Micros >= earlier.Micros, nil
}

// isParent reports whether a partition has got keys from another, when the topic grew to a multiple of its size. Producers take a
// key's hash modulo the size, so the key then only moves to a partition with the same remainder, and never back. sizes are the
// numbers of partitions that the table has seen.
func isParent(sizes []int, parent, child int) bool {
	for i, size := range slices.Backward(sizes[:len(sizes)-1]) {
		switch {
		case size <= 0 || sizes[i+1]%size != 0:
			return false
		case child >= size && child%size == parent:
			return true
		}
	}
	return false
}

// checkTruncation reports whether to empty the table. The event is in one partition, so nothing says which records of the others
// came before it.
func (u *upserter) checkTruncation(c *change) (bool, error) {
	for name, topic := range u.table.topics {
		if len(topic.Ends) > 1 {
			return false, u.table.env.Lose(connect.Loss{
				Position: fmt.Sprintf("topic %s, partition %d, offset %d", name, c.Partition, c.Offset),
				Cause: fmt.Sprintf("the source of table %s was truncated, and its topic has several partitions, "+
					"so it is unknown which rows came before that; if you accept that, the table keeps all rows",
					u.table.name),
				Remedy: "capture the source again into a new topic with one partition, and make a new table",
			})
		}
	}
	return true, nil
}

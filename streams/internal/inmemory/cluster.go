// Package inmemory runs tasks on topics in memory. Nothing happens by itself: the caller makes each fetch, commit and poll.
// Package streamstest makes them at once, and the seeded driver in this package's tests in any order.
package inmemory

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

// Cluster has what survives a crash.
type Cluster struct {
	// Now is the wall clock in ms since 1970.
	Now int64
	// Sizes has the partitions of topics. Any other topic has DefaultSize.
	Sizes       task.Sizes
	DefaultSize int32
	// Markers makes each commit take an offset in the partitions that it has written, as a transaction does.
	Markers bool

	topics map[string]*Topic
	groups map[string]map[eventtime.Partition]task.Offset
}

// Topic holds committed records.
type Topic struct {
	// All has them in the order in which they were written.
	All        []*kgo.Record
	Partitions map[int32][]*kgo.Record

	ends map[int32]int64
}

// NewCluster returns a cluster without records.
func NewCluster(defaultSize int32) *Cluster {
	return &Cluster{
		Sizes:       task.Sizes{},
		DefaultSize: defaultSize,
		topics:      map[string]*Topic{},
		groups:      map[string]map[eventtime.Partition]task.Offset{},
	}
}

// Topic returns a topic, which is created on first use.
func (c *Cluster) Topic(name string) *Topic {
	if c.topics[name] == nil {
		c.topics[name] = &Topic{Partitions: map[int32][]*kgo.Record{}, ends: map[int32]int64{}}
	}
	return c.topics[name]
}

// Topics returns the names of the topics that have records, in no order.
func (c *Cluster) Topics() (names []string) {
	for name, topic := range c.topics {
		if len(topic.All) > 0 {
			names = append(names, name)
		}
	}
	return names
}

// Size returns the number of partitions of a topic.
func (c *Cluster) Size(topic string) int32 {
	if size, known := c.Sizes[topic]; known && size > 0 {
		return size
	}
	return c.DefaultSize
}

// Append adds a committed record, and gives it its offset. A negative partition is chosen by the key.
func (c *Cluster) Append(r *kgo.Record) {
	if r.Partition < 0 {
		r.Partition = task.PartitionOf(task.PartitionKey(r), c.Size(r.Topic))
	}

	t := c.Topic(r.Topic)
	r.Offset = t.ends[r.Partition]
	t.ends[r.Partition]++
	t.All = append(t.All, r)
	t.Partitions[r.Partition] = append(t.Partitions[r.Partition], r)
}

func (c *Cluster) group(name string) map[eventtime.Partition]task.Offset {
	if c.groups[name] == nil {
		c.groups[name] = map[eventtime.Partition]task.Offset{}
	}
	return c.groups[name]
}

package streams

import (
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// A task looks at its first keys, and then at one in this many.
	keySampleInterval = 64
	// chanceOdds is how unlikely it must be that keys fit a partitioner by chance.
	chanceOdds = 1000
)

// knownPartitioners are those that a partitionCheck can tell apart.
var knownPartitioners = []struct {
	name      string
	partition Partitioner
}{{"Murmur2", Murmur2}, {"CRC32", CRC32}, {"FNV1a", FNV1a}}

// partitionCheck stops a task if topics that a task joins have different partitioners, so that equal keys do not meet. It rules
// partitioners out by the keys that arrive. Two topics that fit none may well share a partitioner of the user.
type partitionCheck struct {
	task    *task.Task
	topic   string
	others  []*partitionCheck // of the topics that this one is joined with
	keys    int               // that have arrived
	fits    []int             // the known partitioners that would have put all samples here, by index
	samples []uint32          // the checksums of different keys, until there are enough
	// isAccepted says that an operator has accepted the difference.
	isAccepted bool
}

// newPartitionCheck returns the check for a source's topic, or nil if it needs none.
func newPartitionCheck(t *task.Task, topic *task.Topic) *partitionCheck {
	checkOf := func(topic *task.Topic) *partitionCheck {
		return task.Operator(t, topic, func() *partitionCheck {
			c := &partitionCheck{task: t, topic: t.Env.Topology.TopicName(topic)}
			for i := range knownPartitioners {
				c.fits = append(c.fits, i)
			}
			return c
		})
	}

	c := checkOf(topic)
	for _, group := range t.Env.Topology.Subtopologies[t.ID.Subtopology].Copartitioned {
		if !slices.Contains(group, topic) {
			continue
		}
		for _, other := range group {
			if other != topic {
				c.others = append(c.others, checkOf(other))
			}
		}
	}

	if len(c.others) == 0 || t.Env.Sizes[c.topic] < 2 || t.Env.OnWarning == nil {
		return nil
	}
	return c
}

// observe takes the key of a record, which is not null. window is nil unless only a part of the key decides its partition.
func (c *partitionCheck) observe(key []byte, window partitionKeyer) {
	c.keys++
	isSample := c.keys <= keySampleInterval || c.keys%keySampleInterval == 0
	if !isSample || len(key) == 0 || c.isAccepted { // librdkafka spreads empty keys
		return
	}

	if window != nil {
		key = window.partitionKey(key)
	}
	c.fits = slices.DeleteFunc(c.fits, func(i int) bool {
		return knownPartitioners[i].partition(key, c.task.Env.Sizes[c.topic]) != c.task.ID.Partition
	})
	if sum := crc32.ChecksumIEEE(key); len(c.fits) > 0 && !c.isKnown() && !slices.Contains(c.samples, sum) {
		c.samples = append(c.samples, sum)
	}

	for _, other := range c.others {
		shared := slices.ContainsFunc(c.fits, func(i int) bool { return slices.Contains(other.fits, i) })
		if !shared && (c.isKnown() || other.isKnown()) {
			c.stop(other)
			return
		}
	}
}

// isKnown reports whether the topic has one of the known partitioners. A few keys may fit one by chance.
func (c *partitionCheck) isKnown() bool {
	return len(c.fits) > 0 && math.Pow(float64(c.task.Env.Sizes[c.topic]), float64(len(c.samples))) >= chanceOdds
}

// stop returns only if an operator has accepted that some keys of the two topics do not meet.
func (c *partitionCheck) stop(other *partitionCheck) {
	c.task.Lose(loss.Loss{
		Position: fmt.Sprintf("topics %s and %s", min(c.topic, other.topic), max(c.topic, other.topic)),
		Cause: fmt.Sprintf("they are joined or grouped together, but have different partitioners, so equal keys do not meet: "+
			"in partition %d, %s, and %s", c.task.ID.Partition, c.describe(), other.describe()),
		Remedy: "call Repartition on both sides, or on one with PartitionBy and the other's partitioner (in SQL, create the " +
			"query again)",
	})

	c.isAccepted = true
	other.isAccepted = true
}

func (c *partitionCheck) describe() string {
	if len(c.fits) == 0 {
		return fmt.Sprintf("the keys of topic %s fit no known partitioner, or partitions were added to it", c.topic)
	}
	return fmt.Sprintf("the keys of topic %s fit %s", c.topic, knownPartitioners[c.fits[0]].name)
}

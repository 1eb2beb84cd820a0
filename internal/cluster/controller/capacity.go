package controller

import (
	"maps"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// bytesPerReplica is how much of a broker's memory allows one replica. One with records takes about 4 KiB of the heap, as
	// much again between two collections, and up to 4 KiB in the kernel for its files.
	bytesPerReplica = 12 << 10
	// bytesPerEntry is how much of every node's memory allows one topic or partition anywhere in the cluster. Its metadata takes
	// about a tenth of that.
	bytesPerEntry = 4 << 10
	// exemptPartitions is the size up to which a coordinator's topic is created even without room, since groups and
	// transactions cannot work without it.
	exemptPartitions = 256
)

// capacity refuses the partitions and replicas that nodes have no memory for. They would be in the metadata, so a node that
// they kill would die again at each start, and nobody could delete them. It serves one decision, and adds up what that creates.
//
// A node that has not reported its memory has no limit. Only growth is refused, so a cluster that is over a limit keeps working.
type capacity struct {
	img     *metadata.Image
	entries int // topics and partitions, including what this decision adds

	smallest   int32 // the node with the least memory
	maxEntries int   // by its memory

	added map[int32]int // replicas of this decision, by broker
	held  map[int32]int // replicas in the image, by broker; nil until they are counted
}

func newCapacity(img *metadata.Image) *capacity {
	c := &capacity{img: img, entries: img.NumTopics() + img.NumPartitions(), maxEntries: math.MaxInt, added: map[int32]int{}}

	note := func(node int32) {
		if n := fitting(img, node, bytesPerEntry); n < c.maxEntries {
			c.smallest, c.maxEntries = node, n
		}
	}
	for _, b := range img.Brokers() {
		note(b.ID)
	}
	for _, k := range img.Controllers() {
		note(k.ControllerId)
	}
	return c
}

// fitting returns how many things of a size a node has memory for.
func fitting(img *metadata.Image, node int32, bytes int64) int {
	if memory := img.Memory(node); memory > 0 {
		return int(memory / bytes)
	}
	return math.MaxInt
}

// checkCount returns an error if the metadata has no room for n more partitions of a topic, which may be new. Call it before
// their records are built, because those take memory too.
func (c *capacity) checkCount(topic string, n int) error {
	entries := c.entriesWith(topic, n)
	if entries <= c.maxEntries || c.exempt(topic, n) {
		return nil
	}

	return code.Errorf(code.PolicyViolation,
		"Topic '%s' would bring the cluster to %d topics and partitions. Node %d has %d MiB of memory, which is enough to know "+
			"%d of them and to hold %d replicas. Ask for fewer partitions, delete topics, or give the node more memory.",
		topic, entries, c.smallest, c.img.Memory(c.smallest)>>20, c.maxEntries, fitting(c.img, c.smallest, bytesPerReplica))
}

// addPartitions counts new partitions of a topic, which may be new too. If they fit, it calls admit first, which can still
// refuse them.
func (c *capacity) addPartitions(topic string, parts []wire.PartitionRecord, admit func() error) error {
	if err := c.checkCount(topic, len(parts)); err != nil {
		return err
	}

	replicas := map[int32]int{}
	for i := range parts {
		for _, id := range parts[i].Replicas {
			replicas[id]++
		}
	}
	if !c.exempt(topic, len(parts)) {
		for _, id := range slices.Sorted(maps.Keys(replicas)) {
			if err := c.checkReplicas(topic, id, replicas[id]); err != nil {
				return err
			}
		}
	}
	if err := admit(); err != nil {
		return err
	}

	c.entries = c.entriesWith(topic, len(parts))
	for id, n := range replicas {
		c.added[id] += n
	}
	return nil
}

// addReplicas counts one more replica of a topic on each of the brokers. The replicas that a move removes make no room, since
// they stay until it ends.
func (c *capacity) addReplicas(topic string, brokers []int32) error {
	if !c.exempt(topic, 0) {
		for _, id := range brokers {
			if err := c.checkReplicas(topic, id, 1); err != nil {
				return err
			}
		}
	}

	for _, id := range brokers {
		c.added[id]++
	}
	return nil
}

func (c *capacity) checkReplicas(topic string, broker int32, n int) error {
	limit := fitting(c.img, broker, bytesPerReplica)
	if c.img.NumPartitions()+c.added[broker]+n <= limit { // it fits even if the broker has every partition, so nothing is counted
		return nil
	}

	replicas := c.replicasOn(broker) + n
	if replicas <= limit {
		return nil
	}
	return code.Errorf(code.PolicyViolation,
		"Topic '%s' would bring broker %d to %d replicas, and its %d MiB of memory are enough for %d. "+
			"Ask for fewer partitions or replicas, delete topics, add brokers, or give this one more memory.",
		topic, broker, replicas, c.img.Memory(broker)>>20, limit)
}

// replicasOn returns how many replicas a broker has, including what this decision adds.
func (c *capacity) replicasOn(broker int32) int {
	if c.held == nil {
		c.held = map[int32]int{}
		for t := range c.img.Topics() {
			for n := range t.Partitions {
				for _, id := range t.Partitions[n].Replicas {
					c.held[id]++
				}
			}
		}
	}
	return c.held[broker] + c.added[broker]
}

// entriesWith returns the number of topics and partitions once a topic has n more partitions.
func (c *capacity) entriesWith(topic string, n int) int {
	if c.img.Topic(topic) == nil {
		n++
	}
	return c.entries + n
}

// exempt reports whether a topic may have n more partitions, and any replicas, whatever the nodes' memory.
func (c *capacity) exempt(topic string, n int) bool {
	if !isGrowing(topic) {
		return false
	}
	if t := c.img.Topic(topic); t != nil {
		n += len(t.Partitions)
	}
	return n <= exemptPartitions
}

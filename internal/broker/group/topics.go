package group

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

// topicHashes remembers the hashes of topics. A new assignment is due when the hash of a
// group's topics changes. Only the machine that wrote a hash compares it, or the next one
// to lead the shard, so it need not be Kafka's.
type topicHashes map[string]topicHash

type topicHash struct {
	of   *metadata.Topic // a changed topic is another one
	hash uint64
}

// maxTopicHashes limits how many are remembered.
const maxTopicHashes = 100_000

// of returns the hash of all topics of that name. Those that do not exist have none.
func (h *topicHashes) of(image *metadata.Image, names map[string]struct{}) int64 {
	if *h == nil || len(*h) > maxTopicHashes {
		*h = make(topicHashes)
	}
	var all uint64
	for name := range names {
		t := image.Topic(name)
		if t == nil {
			delete(*h, name)
			continue
		}
		known := (*h)[name]
		if known.of != t {
			known = topicHash{t, hashTopic(image, t)}
			(*h)[t.Name] = known
		}
		all += known.hash // in any order
	}
	return int64(all)
}

// hashTopic hashes the topic's id, its number of partitions, and the racks of their
// replicas.
func hashTopic(image *metadata.Image, t *metadata.Topic) uint64 {
	h := fnv.New64a()
	h.Write(t.ID[:])
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(t.Partitions))))
	for i := range t.Partitions {
		for _, rack := range racks(image, &t.Partitions[i]) {
			h.Write([]byte(rack))
			h.Write([]byte{0})
		}
		h.Write([]byte{1})
	}
	return h.Sum64()
}

// racks returns the racks that have a replica of the partition, sorted.
func racks(image *metadata.Image, p *metadata.Partition) []string {
	var list []string
	for _, id := range p.Replicas {
		if b := image.Broker(id); b != nil && b.Rack != nil {
			list = append(list, *b.Rack)
		}
	}
	slices.SortFunc(list, cmp.Compare[string])
	return slices.Compact(list)
}

package dedup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
)

// IsHeader reports whether a header has a record's id.
func IsHeader(key string) bool {
	return len(key) == len(queue.HeaderID) && strings.EqualFold(key, queue.HeaderID)
}

// ID returns the id by which a record is deduplicated. That is nil if the record has none, or has the header exempt, which is
// the topic's queue.OriginHeader. The result aliases the headers.
func ID(headers record.Headers, exempt string) (id []byte, err error) {
	all := headers.Iter()
	for h, ok := all.Next(); ok; h, ok = all.Next() {
		switch {
		case string(h.Key) == exempt:
			return nil, nil
		case len(h.Key) != len(queue.HeaderID) || !IsHeader(string(h.Key)):
		case len(h.Value) == 0: // most likely a variable that is not set, and all such records but the first would be lost
			err = fmt.Errorf("its header %s is empty; give it an id, or leave the header out", queue.HeaderID)
		case id != nil && !bytes.Equal(id, h.Value):
			err = fmt.Errorf("it has the ids %.40q and %.40q; send only one header %s", id, h.Value, queue.HeaderID)
		default:
			id = h.Value
		}
	}

	if err != nil {
		return nil, err
	}
	return id, nil
}

// Partition returns where a record without a key belongs: in the partition that the default partitioner of Kafka's Java client
// would choose if the id were the key.
func Partition(id []byte, partitions int) int {
	return int(murmur2(id)&0x7fffffff) % partitions
}

// murmur2 is MurmurHash2 with Kafka's seed. A node links no Kafka client that would have it.
func murmur2(data []byte) uint32 {
	const (
		seed       = 0x9747b28c
		multiplier = 0x5bd1e995
	)

	hash := seed ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		word := binary.LittleEndian.Uint32(data) * multiplier
		word ^= word >> 24
		hash = hash*multiplier ^ word*multiplier
	}

	if len(data) > 0 {
		var last [4]byte
		copy(last[:], data)
		hash = (hash ^ binary.LittleEndian.Uint32(last[:])) * multiplier
	}

	hash = (hash ^ hash>>13) * multiplier
	return hash ^ hash>>15
}

// Package layout says where a log directory keeps a partition, and how its journal and cache files describe a segment.
// docs/reference/format/segments.md has the rules.
package layout

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
)

// ID identifies a partition's log. Its directory is Topic-Partition, under the log
// directory.
type ID struct {
	// Topic is the topic's name.
	Topic string
	// TopicID is the topic's id, or zero if it has none (the metadata log). Files that were
	// written under another id are set aside.
	TopicID [16]byte
	// Partition is the partition's number, from 0.
	Partition int32
}

// Dir returns the name of the partition's directory.
func (id ID) Dir() string { return id.Topic + "-" + strconv.Itoa(int(id.Partition)) }

// ParseDir splits a partition's directory name.
func ParseDir(name string) (ID, bool) {
	i := strings.LastIndexByte(name, '-')
	if i <= 0 || i+1 == len(name) {
		return ID{}, false
	}
	for _, c := range []byte(name[i+1:]) {
		if c < '0' || c > '9' {
			return ID{}, false
		}
	}
	n, err := strconv.ParseInt(name[i+1:], 10, 32)
	if err != nil {
		return ID{}, false
	}
	id := ID{Topic: name[:i], Partition: int32(n)}
	return id, id.Dir() == name
}

// AppendID appends the encoding of an id to b.
func AppendID(b []byte, id ID) []byte {
	b = binary.AppendUvarint(b, uint64(len(id.Topic)))
	b = append(b, id.Topic...)
	b = binary.AppendUvarint(b, uint64(id.Partition))
	return append(b, id.TopicID[:]...)
}

// ParseID returns the id that AppendID has written at the beginning of b, and what follows it.
func ParseID(b []byte) (id ID, rest []byte, ok bool) {
	r := framing.NewReader(b)
	id = ID{Topic: string(r.Bytes(r.Uint())), Partition: r.Uint31()}
	copy(id.TopicID[:], r.Bytes(16))
	return id, r.Rest(), !r.Bad() && id.Topic != "" && id.Partition >= 0
}

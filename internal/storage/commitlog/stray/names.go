package stray

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
)

// A partition's directory that is set aside has a name in Kafka's form: TOPIC-PARTITION.HEX-delete or -stray.
const (
	deletedSuffix = "-delete"
	straySuffix   = "-stray"
)

// Name returns the name for the directory of a partition that becomes a stray at a time. Its HEX is the topic's id, and the time
// in seconds since 1970.
func Name(id layout.ID, since time.Time) string {
	return asideName(id, binary.BigEndian.AppendUint32(id.TopicID[:], uint32(since.Unix())), straySuffix)
}

// DeletedName returns a new name for the directory of a partition that nobody needs any more.
func DeletedName(id layout.ID) string {
	tag := make([]byte, 8)
	_, _ = rand.Read(tag)
	return asideName(id, tag, deletedSuffix)
}

// IsDeleted reports whether a name is from DeletedName.
func IsDeleted(name string) bool {
	rest, ok := strings.CutSuffix(name, deletedSuffix)
	i := strings.LastIndexByte(rest, '.')
	return ok && i > 0 && len(rest)-i == 17
}

func asideName(id layout.ID, tag []byte, suffix string) string {
	rest := "-" + strconv.Itoa(int(id.Partition)) + "." + hex.EncodeToString(tag) + suffix
	return id.Topic[:min(len(id.Topic), layout.MaxName-len(rest))] + rest
}

// parseName reads a stray's name. since is zero in an old name without a time.
func parseName(name string) (d directory, ok bool) {
	rest, ok := strings.CutSuffix(name, straySuffix)
	i := strings.LastIndexByte(rest, '.')
	if !ok || i < 0 {
		return d, false
	}

	d.name = name
	d.id, ok = layout.ParseDir(rest[:i])
	tag, err := hex.DecodeString(rest[i+1:])
	if !ok || err != nil {
		return d, false
	}

	if len(tag) == 20 {
		copy(d.id.TopicID[:], tag)
		d.since = time.Unix(int64(binary.BigEndian.Uint32(tag[16:])), 0)
	}
	return d, len(tag) == 20 || len(tag) == 8
}

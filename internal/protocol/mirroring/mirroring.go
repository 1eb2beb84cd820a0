// Package mirroring has what brokers and the mirror agree on: the keys of a mirror topic, the append that keeps offsets, and the
// producer ids of its batches.
package mirroring

import (
	"encoding/binary"
	"errors"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// Feature tells a mirror what another cluster can do. Apache Kafka lacks it, and from level 1 on a cluster has mirror topics.
const Feature = releases.MirrorFeature

// StandbyLevel is the level of Feature from which a cluster takes part in a standby, and stores counterparts.
const StandbyLevel int16 = 2

// The keys of a mirror topic.
const (
	// KeyName names the mirror that writes the topic. The topic then accepts only an Append with that name.
	KeyName = "klamm.mirror.name"
	// KeyPromoting says that the topic is about to become writable, so that producers get an error that they retry.
	KeyPromoting = "klamm.mirror.promoting"
	// KeySourceIDs lists the ids of the topics that this one is a copy of, as Kafka prints them. It outlasts the promotion.
	KeySourceIDs = "klamm.mirror.source.ids"
	// KeyStandby says that a failover may truncate the mirror topic, so that it keeps all records from Append.Floor on.
	KeyStandby = "klamm.mirror.standby"
	// KeyEpoch is the lowest Append.Epoch that the mirror topic accepts.
	KeyEpoch = "klamm.mirror.epoch"
)

// Name returns the mirror among a topic's configs, or "" if it is not a mirror topic.
func Name(configs map[string]string) string { return strings.TrimSpace(configs[KeyName]) }

// ImportPrefix begins the KeyName of a topic while an import or a replay writes it. No mirror has such a name.
const ImportPrefix = "_import-"

// IsImport reports whether a KeyName is that of an import or a replay.
func IsImport(name string) bool { return strings.HasPrefix(name, ImportPrefix) }

// IsKey reports whether a key is one of a mirror topic.
func IsKey(key string) bool {
	return key == KeyName || key == KeyPromoting || key == KeySourceIDs || key == KeyStandby || key == KeyEpoch
}

// ConfigKeys returns the keys of mirror topics.
func ConfigKeys() []config.Key {
	return []config.Key{
		{
			Name: KeyName, Scope: config.Topic, Kind: config.String, Default: "", Since: "0.6",
			Doc: "The mirror that writes the topic. Producers are refused, and the log start follows the source " +
				"instead of retention. klamm mirror sets and removes it.",
		},
		{
			Name: KeyPromoting, Scope: config.Topic, Kind: config.Boolean, Default: "false", Since: "0.6",
			Doc: "Whether a mirror topic is about to become writable, so that producers get an error that they retry.",
		},
		{
			Name: KeySourceIDs, Scope: config.Topic, Kind: config.List, Default: "", Since: "0.6",
			Doc: "The ids of the topics that this one is a copy of, with the same offsets. It stays after a promotion.",
		},
		{
			Name: KeyStandby, Scope: config.Topic, Kind: config.Boolean, Default: "false", Since: "0.7",
			Doc: "Whether a failover may truncate the mirror topic. Compaction, tiering and the log start then stay below " +
				"the last cut. klamm mirror sets and removes it.",
		},
		{
			Name: KeyEpoch, Scope: config.Topic, Kind: config.Int, Default: "0", Since: "0.7",
			Doc: "The lowest epoch of its mirror that may write the topic. klamm mirror sets it at a failover.",
		},
	}
}

// ProducerBit is set in the producer id of each mirrored batch that has one. No client gets such an id, so a producer of this
// cluster is never taken for one of the source.
const ProducerBit = int64(1) << 62

// IsMirrored reports whether a producer id comes from another cluster.
func IsMirrored(producerID int64) bool { return producerID >= 0 && producerID&ProducerBit != 0 }

// AnyEnd is the End of an Append without batches that only moves the floor and the start. It needs StandbyLevel.
const AnyEnd = -1

// Append asks a leader to store any number of batches at the offsets that they have.
type Append struct {
	// Mirror must be the topic's KeyName.
	Mirror string
	// End is the log end that the sender expects. With another one, nothing changes, and the error is OFFSET_OUT_OF_RANGE.
	End int64
	// Start is the source's log start. The log's start moves up to it, but not past the log's end after the append.
	// Without batches, an empty log continues at Start.
	Start int64
	// Floor is the lowest offset that a failover may still truncate the log to, if HasFloor is set. It counts in topics with
	// KeyStandby, and never moves back.
	Floor    int64
	HasFloor bool
	// Epoch must not be below the topic's KeyEpoch, or the error is POLICY_VIOLATION.
	Epoch int32
}

// An Append is its version, End, Start and then the name. Version 2 has Floor, or -1, and Epoch before the name.
const (
	appendHead1 = 1 + 8 + 8
	appendHead2 = appendHead1 + 8 + 4
)

// ErrAppend says that a tagged field is not an Append of a known version.
var ErrAppend = errors.New("the field of a mirrored append is damaged, or has an unknown version")

// version returns the first version that can express a. Brokers below StandbyLevel may know only version 1.
func (a Append) version() byte {
	if a.HasFloor || a.Epoch != 0 || a.End == AnyEnd {
		return 2
	}
	return 1
}

// Encode appends the field's value to dst.
func (a Append) Encode(dst []byte) []byte {
	dst = append(dst, a.version())
	dst = binary.BigEndian.AppendUint64(dst, uint64(a.End))
	dst = binary.BigEndian.AppendUint64(dst, uint64(a.Start))

	if a.version() == 2 {
		floor := int64(-1)
		if a.HasFloor {
			floor = a.Floor
		}
		dst = binary.BigEndian.AppendUint64(dst, uint64(floor))
		dst = binary.BigEndian.AppendUint32(dst, uint32(a.Epoch))
	}
	return append(dst, a.Mirror...)
}

// DecodeAppend parses the field's value.
func DecodeAppend(value []byte) (Append, error) {
	head := appendHead1
	if len(value) > 0 && value[0] == 2 {
		head = appendHead2
	}
	if len(value) <= head {
		return Append{}, ErrAppend
	}

	a := Append{
		Mirror: string(value[head:]),
		End:    int64(binary.BigEndian.Uint64(value[1:])),
		Start:  int64(binary.BigEndian.Uint64(value[9:])),
	}
	if head == appendHead2 {
		if floor := int64(binary.BigEndian.Uint64(value[17:])); floor != -1 {
			a.Floor, a.HasFloor = floor, true
		}
		a.Epoch = int32(binary.BigEndian.Uint32(value[25:]))
	}

	if value[0] != a.version() || a.End < AnyEnd || a.Start < 0 || a.Floor < 0 || a.Epoch < 0 {
		return Append{}, ErrAppend
	}
	return a, nil
}

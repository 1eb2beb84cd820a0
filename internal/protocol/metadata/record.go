// Package metadata has the state of the cluster as an immutable value. An [Image] has the topics, partitions,
// brokers, configs and features. It is made by applying the records of the metadata log, and a [Delta] is the
// difference between two images. The records have the formats of Apache Kafka 4.4. Snapshots
// also keep records that this release does not use.
//
// The package has no goroutine, clock or I/O. docs/reference/format/metadata-log.md describes the records on disk.
package metadata

import (
	"encoding/binary"
	"fmt"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Record is one record of the metadata log.
type Record = wire.Message

// The features that can be finalized (KIP-584).
const (
	// VersionFeature says which records and fields the metadata log may have (KIP-778).
	VersionFeature = "metadata.version"
	// KRaftFeature says whether voters can come and go (KIP-853).
	KRaftFeature = "kraft.version"
	// ELRFeature says whether replicas that left the ISR can be elected if they have what was committed (KIP-966).
	ELRFeature = "eligible.leader.replicas.version"
	// GroupFeature says whether consumer groups can use the protocol of KIP-848.
	GroupFeature = "group.version"
	// ShareFeature says whether consumers can have share groups (KIP-932), and from level 2 on whether these have dead letters
	// (KIP-1191).
	ShareFeature = "share.version"
	// StreamsFeature says whether Kafka Streams can use streams groups (KIP-1071).
	StreamsFeature = "streams.version"
	// TransactionFeature says which protocol of transactions clients use (KIP-890).
	TransactionFeature = "transaction.version"
)

// The levels of the features.
const (
	// MinVersion is the lowest level of metadata.version that can be finalized: 3.3-IV3 in Kafka.
	MinVersion int16 = 7
	// MaxVersion is the level of new clusters: 4.4-IV2 in Kafka.
	MaxVersion int16 = 33
	// MaxKRaft, MaxELR, MaxGroup and MaxStreams are the levels of new clusters; 0 means off.
	MaxKRaft   int16 = 1
	MaxELR     int16 = 1
	MaxGroup   int16 = 1
	MaxStreams int16 = 1
	// MaxShare is the level of new clusters: share groups with dead letters.
	MaxShare int16 = 2
	// MaxTransaction is the level of new clusters: producers get another epoch after each transaction.
	MaxTransaction int16 = 2
)

// SupportedFeatures returns the levels that this build supports, sorted by name.
func SupportedFeatures() []FeatureRange {
	all := []FeatureRange{{ELRFeature, 0, MaxELR}, {GroupFeature, 0, MaxGroup}}
	for _, l := range releases.OldestLevels {
		all = append(all, FeatureRange{l.Feature, 0, l.Level})
	}

	return append(all, []FeatureRange{
		{releases.Feature, 0, releases.Level08},
		{KRaftFeature, 0, MaxKRaft},
		{VersionFeature, MinVersion, MaxVersion},
		{ShareFeature, 0, MaxShare},
		{StreamsFeature, 0, MaxStreams},
		{TransactionFeature, 0, MaxTransaction},
	}...)
}

// MaxRecordBytes is the size of the largest record that a controller writes.
const MaxRecordBytes = 8 << 20

// frameVersion is the version of the frame around a record's type and version.
const frameVersion = 1

// AppendRecord appends rec to b as the value of a log record: frame version, type
// and version as unsigned varints, then the message in its newest version.
func AppendRecord(b []byte, rec Record) []byte {
	_, version := rec.Versions()
	b = append(b, frameVersion)
	b = binary.AppendUvarint(b, uint64(uint16(rec.Key())))
	b = binary.AppendUvarint(b, uint64(uint16(version)))
	return rec.Append(b, version)
}

// ParseRecord reads a record that AppendRecord has written, in any known version. Strings and bytes of the
// record alias b. The error is CORRUPT_MESSAGE for an unknown frame, type or version, and for extra bytes:
// skipping a record would make images differ between nodes.
//
// It accepts any size, because old logs may have records beyond the limits of Admit.
func ParseRecord(b []byte) (Record, error) { return parseRecord(b, wire.NewStoredDecoder) }

func parseRecord(b []byte, newDecoder func([]byte) wire.Decoder) (Record, error) {
	d := wire.NewDecoder(b)
	frame, key, version := d.Uvarint(), d.Uvarint(), d.Uvarint()
	if err := d.Err(); err != nil {
		return nil, corrupt("metadata record of %d bytes has no whole frame: %v", len(b), err)
	}
	if frame != frameVersion {
		return nil, corrupt("metadata record with frame version %d; this version of Klamm reads %d", frame, frameVersion)
	}
	var rec Record
	if key <= 1<<15-1 {
		rec = wire.NewMetadataRecord(int16(key))
	}
	if rec == nil {
		return nil, corrupt("metadata record of type %d, which this version of Klamm does not know; start the newer version that wrote it", key)
	}
	if lo, hi := rec.Versions(); int64(version) < int64(lo) || int64(version) > int64(hi) {
		return nil, corrupt("metadata record %T in version %d; this version of Klamm reads %d to %d", rec, version, lo, hi)
	}
	body := newDecoder(d.Rest())
	rec.Decode(&body, int16(version))
	if err := body.Done(); err != nil {
		return nil, corrupt("metadata record %T version %d: %v", rec, version, err)
	}
	if _, newest := rec.Versions(); int16(version) < newest && hasTags(rec) {
		return nil, corrupt("metadata record %T version %d carries tagged fields that this version does not have", rec, version)
	}
	return rec, nil
}

// hasTags reports whether a record has unknown tagged fields, if its type has several versions: in the newest
// version their ids may have another meaning.
func hasTags(rec Record) bool {
	var tags *wire.Tags
	switch r := rec.(type) {
	case *wire.RegisterBrokerRecord:
		tags = r.Tags
	case *wire.BrokerRegistrationChangeRecord:
		tags = r.Tags
	case *wire.PartitionRecord:
		tags = r.Tags
	case *wire.PartitionChangeRecord:
		tags = r.Tags
	}
	return tags != nil && len(tags.Fields) > 0
}

// CloneRecord returns a copy of rec that shares no memory with it.
func CloneRecord(rec Record) Record {
	c, err := ParseRecord(AppendRecord(nil, rec))
	if err != nil {
		panic(fmt.Sprintf("metadata: a %T that was encoded does not decode: %v", rec, err))
	}
	return c
}

func corrupt(format string, args ...any) error {
	return code.Errorf(code.CorruptMessage, format, args...)
}

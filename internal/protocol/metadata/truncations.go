package metadata

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Truncation says that a failover has removed the end of a partition: no record from offset From on has a leader epoch below
// LeaderEpoch. Each replica sees to that before it takes a role in that epoch or a later one.
type Truncation struct {
	// ID is StepID of the name that the client has given it.
	ID          wire.UUID
	LeaderEpoch int32
	// From is the end of the last batch that stays. If End is above it, the leader fills the gap with an empty batch.
	From, End int64
}

// StepID returns the id under which the metadata remembers a step of a failover.
func StepID(name string) wire.UUID {
	sum := sha256.Sum256([]byte(name))
	return wire.UUID(sum[:16])
}

// Truncations are the latest truncations of a partition, oldest first, as they are stored: a version, and then the fields of
// each. A replica may have been offline during several. It is a string, so that it can be shared and compared.
type Truncations string

const (
	truncationsVersion = "\x01"
	truncationBytes    = 16 + 4 + 8 + 8
	// MaxTruncations is how many truncations a partition remembers.
	MaxTruncations = 32
)

// All yields the truncations, oldest first.
func (ts Truncations) All() iter.Seq[Truncation] {
	return func(yield func(Truncation) bool) {
		for rest := ts.entries(); len(rest) >= truncationBytes; rest = rest[truncationBytes:] {
			b := []byte(rest[:truncationBytes])
			t := Truncation{
				ID:          wire.UUID(b[:16]),
				LeaderEpoch: int32(binary.BigEndian.Uint32(b[16:])),
				From:        int64(binary.BigEndian.Uint64(b[20:])),
				End:         int64(binary.BigEndian.Uint64(b[28:])),
			}
			if !yield(t) {
				return
			}
		}
	}
}

// Latest returns the last truncation, or the zero value.
func (ts Truncations) Latest() (latest Truncation) {
	for t := range ts.All() {
		latest = t
	}
	return latest
}

// Find returns the truncation with an id.
func (ts Truncations) Find(id wire.UUID) (Truncation, bool) {
	for t := range ts.All() {
		if t.ID == id {
			return t, true
		}
	}
	return Truncation{}, false
}

// With returns the list with one more truncation, and without the oldest if there are too many.
func (ts Truncations) With(t Truncation) Truncations {
	kept := ts.entries()
	kept = kept[max(0, len(kept)-(MaxTruncations-1)*truncationBytes):]

	b := append([]byte(truncationsVersion+kept), t.ID[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(t.LeaderEpoch))
	b = binary.BigEndian.AppendUint64(b, uint64(t.From))
	return Truncations(binary.BigEndian.AppendUint64(b, uint64(t.End)))
}

func (ts Truncations) entries() string { return string(ts[min(len(ts), len(truncationsVersion)):]) }

// Tags returns the list as the only tagged field of a PartitionRecord, or nil if it is empty.
func (ts Truncations) Tags() *wire.Tags {
	if ts == "" {
		return nil
	}
	return wire.OneTag(tagged.Truncations, []byte(ts))
}

// readTruncations reads the field of a PartitionRecord. A node that skipped a damaged one would keep removed records.
func readTruncations(tags *wire.Tags) (Truncations, error) {
	data, ok := tags.Field(tagged.Truncations)
	if ok && (len(data)%truncationBytes != len(truncationsVersion) || data[0] != truncationsVersion[0]) {
		return "", corrupt("the truncations of a partition are damaged, or a newer release wrote them; start that release")
	}
	return Truncations(data), nil
}

// WithTruncation returns the record that adds a truncation to a partition, and starts its leader epoch.
//
// Nobody knows whether replicas outside the ISR have compacted records that they would need again, so none stays eligible.
func (t *Topic) WithTruncation(partition int32, truncation Truncation) Record {
	p := t.Partitions[partition]
	p.LeaderEpoch = truncation.LeaderEpoch
	p.PartitionEpoch++
	p.Handover = false
	p.Truncations = p.Truncations.With(truncation)

	r := p.record(t.ID, partition)
	r.EligibleLeaderReplicas, r.LastKnownElr = nil, nil
	return r
}

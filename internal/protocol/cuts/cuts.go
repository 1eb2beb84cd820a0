// Package cuts has the format in which brokers tell a standby where all partitions of a cluster ended at one instant.
// docs/reference/format/mirroring.md describes it.
package cuts

import (
	"encoding/binary"
	"errors"
	"maps"
)

// Partition names a partition.
type Partition struct {
	Topic [16]byte
	Index int32
}

// Bounds are those of a partition at the instant.
type Bounds struct {
	// Start is the log start, and End the high watermark or Unknown.
	Start, End  int64
	LeaderEpoch int32
	// Unstable is how far before End the oldest open transaction begins, or 0.
	Unstable int64
}

const (
	// Unknown is the End of a partition whose leader has not taken part.
	Unknown = -1
	// removed is the End of a partition that only the base of a difference has.
	removed = -2
)

// Cut is a cluster at one instant, or the difference between two such cuts.
type Cut struct {
	// ID is random, and never 0. Base is the ID of the cut that a difference applies to, or 0.
	ID, Base   uint64
	Partitions map[Partition]Bounds
}

// Since returns the difference between a whole cut and an earlier one.
func (c *Cut) Since(base *Cut) *Cut {
	difference := &Cut{ID: c.ID, Base: base.ID, Partitions: map[Partition]Bounds{}}
	for p, b := range c.Partitions {
		if old, existed := base.Partitions[p]; !existed || old != b {
			difference.Partitions[p] = b
		}
	}

	for p := range base.Partitions {
		if _, exists := c.Partitions[p]; !exists {
			difference.Partitions[p] = Bounds{End: removed}
		}
	}
	return difference
}

// ErrBase says that a difference belongs to another cut.
var ErrBase = errors.New("the cut is a difference from another cut")

// Whole returns c if it is whole, and otherwise applies it to a copy of base, which may be nil.
func (c *Cut) Whole(base *Cut) (*Cut, error) {
	switch {
	case c.Base == 0:
		return c, nil
	case base == nil || base.ID != c.Base:
		return nil, ErrBase
	}

	whole := &Cut{ID: c.ID, Partitions: maps.Clone(base.Partitions)}
	for p, b := range c.Partitions {
		if b.End == removed {
			delete(whole.Partitions, p)
		} else {
			whole.Partitions[p] = b
		}
	}
	return whole, nil
}

const (
	version    = 1
	headBytes  = 1 + 8 + 8
	entryBytes = 16 + 4 + 8 + 8 + 4 + 8
)

// ErrFormat says that some bytes are no cut of a known version.
var ErrFormat = errors.New("the cut is damaged, or has an unknown version")

// Encode returns the cut's bytes. The partitions are in no particular order.
func (c *Cut) Encode() []byte {
	b := make([]byte, 0, headBytes+len(c.Partitions)*entryBytes)
	b = append(b, version)
	b = binary.BigEndian.AppendUint64(b, c.ID)
	b = binary.BigEndian.AppendUint64(b, c.Base)

	for p, bounds := range c.Partitions {
		b = append(b, p.Topic[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(p.Index))
		b = binary.BigEndian.AppendUint64(b, uint64(bounds.Start))
		b = binary.BigEndian.AppendUint64(b, uint64(bounds.End))
		b = binary.BigEndian.AppendUint32(b, uint32(bounds.LeaderEpoch))
		b = binary.BigEndian.AppendUint64(b, uint64(bounds.Unstable))
	}
	return b
}

// Decode parses what Encode returns.
func Decode(b []byte) (*Cut, error) {
	if len(b) < headBytes || b[0] != version || (len(b)-headBytes)%entryBytes != 0 {
		return nil, ErrFormat
	}

	c := &Cut{
		ID:         binary.BigEndian.Uint64(b[1:]),
		Base:       binary.BigEndian.Uint64(b[9:]),
		Partitions: make(map[Partition]Bounds, len(b)/entryBytes),
	}
	for b = b[headBytes:]; len(b) > 0; b = b[entryBytes:] {
		p := Partition{Topic: [16]byte(b), Index: int32(binary.BigEndian.Uint32(b[16:]))}
		c.Partitions[p] = Bounds{
			Start:       int64(binary.BigEndian.Uint64(b[20:])),
			End:         int64(binary.BigEndian.Uint64(b[28:])),
			LeaderEpoch: int32(binary.BigEndian.Uint32(b[36:])),
			Unstable:    int64(binary.BigEndian.Uint64(b[40:])),
		}
	}
	return c, nil
}

// EncodeQuery returns a request for a cut. base is the ID of the latest one that the client has, or 0.
func EncodeQuery(base uint64) []byte { return binary.BigEndian.AppendUint64([]byte{version}, base) }

// DecodeQuery parses what EncodeQuery returns.
func DecodeQuery(b []byte) (base uint64, err error) {
	if len(b) != 1+8 || b[0] != version {
		return 0, ErrFormat
	}
	return binary.BigEndian.Uint64(b[1:]), nil
}

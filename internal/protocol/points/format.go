package points

import (
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Version is the format of the documents that this release writes.
const Version = 1

// MaxPieceBytes limits a piece. It keeps a foreign object from choosing the size of a buffer.
const MaxPieceBytes = 1 << 30

// Point is the head of a restore point. It is written last, and leads to all other objects.
type Point struct {
	Version int `json:"version"`
	Summary
	// NextProducerID is above all producer ids that had been given out, and LeaderEpoch the greatest leader epoch.
	NextProducerID int64 `json:"next_producer_id"`
	LeaderEpoch    int32 `json:"leader_epoch"`
	// Rewritten is the erasure up to which the ranges lack the records that were named by their offsets, or 0.
	Rewritten int64 `json:"rewritten,omitempty"`
	// Metadata has a [Metadata], and each of Blocks a [Block].
	Metadata Piece   `json:"metadata"`
	Blocks   []Piece `json:"blocks"`
}

// Piece is a part of an object. Later points refer to the same piece for as long as its content is still right.
type Piece struct {
	Object   Object `json:"object"`
	Position int64  `json:"position"`
	Bytes    int64  `json:"bytes"`
	CRC      uint32 `json:"crc"`
}

// Metadata is a cluster's metadata at the instant of a point.
type Metadata struct {
	tiering.ClusterSnapshot
	// Topics are sorted by name. They take the place of the snapshot's.
	Topics []Topic `json:"topics"`
	// FileSettings has KeyScope, KeyRetention and the keys of the schedule if they came from the file of the broker that took
	// the point.
	FileSettings map[string]string `json:"file_settings,omitempty"`
}

// Topic is a topic in a point.
type Topic struct {
	// Topic has the id of its home.
	tiering.Topic
	// KafkaID is the id that clients and coordinators know.
	KafkaID UUID `json:"kafka_id"`
	// Policy is its cleanup.policy, which may come from the brokers' files.
	Policy string `json:"policy"`
	// LeftOut says that the point has only the ends of its partitions.
	LeftOut bool `json:"left_out,omitempty"`
	// Origin is nil unless the topic was deleted and brought back. Offsets and share state may have its earlier ids.
	Origin *Origin `json:"origin,omitempty"`
	// AwaySince and Away are DeletedAt and Away of its metadata.Origin. A topic that came from the store has them without earlier
	// ids, and release 0.7 refuses such an Origin.
	AwaySince int64 `json:"away_since,omitempty"`
	Away      int64 `json:"away,omitempty"`
}

// Origin is a metadata.Origin.
type Origin struct {
	// IDs are the earlier ids, the last one first.
	IDs       []UUID `json:"ids"`
	Epoch     int32  `json:"epoch"`
	DeletedAt int64  `json:"deleted_at"`
	Away      int64  `json:"away"`
}

// Block has some of a point's partitions, so that a point after few changes writes few blocks.
type Block struct {
	Version    int         `json:"version"`
	Partitions []Partition `json:"partitions"`
}

// PartitionID identifies a partition.
type PartitionID struct {
	Topic UUID  `json:"topic"`
	Index int32 `json:"index"`
}

// Span says which offsets a partition has.
type Span struct {
	// Start is the first offset, and End the one after the last. The tier has those before From.
	Start int64 `json:"start"`
	From  int64 `json:"from"`
	End   int64 `json:"end"`
	// Epoch is the leader epoch of the record before End, or -1 if that is before From.
	Epoch int32 `json:"epoch"`
}

// Partition says where the records of a partition are.
type Partition struct {
	PartitionID
	Span
	// Tier has the records from Start up to From. It is nil if there are none.
	Tier *Tier `json:"tier,omitempty"`
	// Pages and then Ranges have the records from From on. The first range may begin earlier.
	Pages  []Page  `json:"pages,omitempty"`
	Ranges []Range `json:"ranges,omitempty"`
	// Since is the last point that has uploaded all of them anew.
	Since ID `json:"since,omitempty"`
}

// Tier is a copy of a tiered partition's manifest.
type Tier struct {
	Piece
	// Manifest is the key that it had.
	Manifest string `json:"manifest"`
	Totals
}

// Totals sums up records. The timestamps are -1 if there are none.
type Totals struct {
	Size           int64 `json:"size"`
	FirstTimestamp int64 `json:"first_timestamp"`
	MaxTimestamp   int64 `json:"max_timestamp"`
}

// Range is a run of whole batches, with the offsets from Base up to End.
type Range struct {
	Piece
	Base           int64 `json:"base"`
	End            int64 `json:"end"`
	FirstTimestamp int64 `json:"first_timestamp"`
	MaxTimestamp   int64 `json:"max_timestamp"`
}

// Page refers to a [RangeList] with older ranges, up to the offset End.
type Page struct {
	Piece
	End int64 `json:"end"`
	Totals
}

// RangeList has ranges that were moved out of a partition, to keep its block small.
type RangeList struct {
	Version int     `json:"version"`
	Ranges  []Range `json:"ranges"`
}

// Trash lists tiered objects that their partition no longer needs. They are deleted when no point is left that is as old
// as the one in the list's name.
type Trash struct {
	Version int `json:"version"`
	// Homes are those that the partition has owned, so that the deletion can look for another owner.
	Homes     []tiering.Home `json:"homes"`
	Partition int32          `json:"partition"`
	Keys      []string       `json:"keys"`
}

// Document is an object or a piece that describes others.
type Document interface{ check() error }

// Encode returns a document in the encoding of tiering.Encode.
func Encode(d Document) []byte { return tiering.Seal(d) }

// EncodeChecked is Encode for a document that goes into the store. It refuses what readers would refuse.
func EncodeChecked(d Document) ([]byte, error) {
	maxBytes := MaxPieceBytes - FrameBytes
	switch d.(type) {
	case *Point, *Trash: // objects of their own
		maxBytes = tiering.MaxDocumentBytes
	}

	data, err := tiering.SealChecked(d, maxBytes, d.check)
	if err != nil {
		return nil, fmt.Errorf("write the index of a restore point: %w", err)
	}
	return data, nil
}

// Decode fills in a document. Unless a newer release wrote it, the error is tiering.ErrDamaged.
func Decode(b []byte, d Document) error { return tiering.Unseal(b, Version, d, d.check) }

// Add includes later records.
func (t *Totals) Add(later Totals) {
	if t.Size == 0 {
		t.FirstTimestamp, t.MaxTimestamp = later.FirstTimestamp, later.MaxTimestamp
	}

	t.Size += later.Size
	t.MaxTimestamp = max(t.MaxTimestamp, later.MaxTimestamp)
}

// Sum returns the totals of consecutive ranges.
func Sum(ranges []Range) Totals {
	sum := Totals{FirstTimestamp: -1, MaxTimestamp: -1}
	for _, r := range ranges {
		sum.Add(Totals{Size: r.Bytes, FirstTimestamp: r.FirstTimestamp, MaxTimestamp: r.MaxTimestamp})
	}
	return sum
}

// Local sums up the records that a restore copies to the disks.
func (p *Partition) Local() Totals {
	sum := Sum(nil)
	for _, page := range p.Pages {
		sum.Add(page.Totals)
	}

	sum.Add(Sum(p.Ranges))
	return sum
}

// Totals sums up all records of the partition.
func (p *Partition) Totals() Totals {
	sum := Sum(nil)
	if p.Tier != nil {
		sum = p.Tier.Totals
	}

	sum.Add(p.Local())
	return sum
}

func (p Piece) check() error {
	if p.Object.Point() == 0 || p.Position < 0 || p.Bytes <= 0 || p.Bytes > MaxPieceBytes {
		return fmt.Errorf("it refers to %d bytes at position %d of %q", p.Bytes, p.Position, p.Object)
	}
	return nil
}

func (p *Point) check() error {
	for _, piece := range append([]Piece{p.Metadata}, p.Blocks...) {
		if err := piece.check(); err != nil {
			return err
		}
	}
	return nil
}

func (m *Metadata) check() error {
	for _, t := range m.Topics {
		if err := t.Check(); err != nil {
			return err
		}
		if t.Origin != nil && len(t.Origin.IDs) == 0 {
			return fmt.Errorf("topic %q has an origin without an id", t.Name)
		}
	}
	return nil
}

func (b *Block) check() error {
	for i := range b.Partitions {
		if err := b.Partitions[i].check(); err != nil {
			return fmt.Errorf("partition %d of topic %s: %w", b.Partitions[i].Index, b.Partitions[i].Topic, err)
		}
	}
	return nil
}

func (p *Partition) check() error {
	if p.Start < 0 || p.Start > p.From || p.From > p.End || (p.Tier != nil) != (p.Start < p.From) {
		return fmt.Errorf("it has the offsets %d, %d and %d", p.Start, p.From, p.End)
	}

	end, errs := p.From, []error{checkRanges(p.Ranges)}
	if p.Tier != nil {
		errs = append(errs, p.Tier.check())
	}
	for _, page := range p.Pages {
		end, errs = page.End, append(errs, page.check())
	}
	if n := len(p.Ranges); n > 0 {
		if p.Ranges[0].Base > end {
			return fmt.Errorf("it lacks the offsets from %d on", end)
		}
		end = p.Ranges[n-1].End
	}

	if end != p.End {
		return fmt.Errorf("its ranges end at offset %d instead of %d", end, p.End)
	}
	return errors.Join(errs...)
}

func (l *RangeList) check() error { return checkRanges(l.Ranges) }

func checkRanges(ranges []Range) error {
	for i, r := range ranges {
		if r.Base >= r.End || i > 0 && r.Base != ranges[i-1].End {
			return fmt.Errorf("the range at offset %d is empty, or does not continue the one before", r.Base)
		}
		if err := r.check(); err != nil {
			return err
		}
	}
	return nil
}

func (t *Trash) check() error {
	for _, key := range t.Keys {
		if !slices.ContainsFunc(t.Homes, func(h tiering.Home) bool { return h.Has(t.Partition, key) }) {
			return fmt.Errorf("%s is in none of its homes", key)
		}
	}
	return nil
}

package journal

import (
	"encoding/binary"
	"errors"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// Unit is what the journal says about one partition, at one moment.
type Unit struct {
	ID layout.ID
	// Start is the first offset that can be read. It is at most Point.
	Start int64
	// HighWatermark may be behind the log's.
	HighWatermark int64
	// Point is the recovery point: the log's end at that moment. In the Journal, everything below it is durable.
	Point int64
	// Void means that the log was being emptied, and no file counts. Only old journals have it.
	Void bool
	// Gen is the generation of new segments.
	Gen uint32
	// Last is the position of the last batch, in the last segment.
	Last int64
	// Segments are sorted by their bases, none of which is after Point.
	Segments []layout.Segment
	// Epochs are the leader epochs up to Point.
	Epochs leaderepoch.History
	// Producers are those in the heap. Of two states of one producer, the later counts.
	Producers []producer.Producer
	// Ended are the transactions whose markers are not below HighWatermark.
	Ended []producer.Ended
	// Damage is what is known to be damaged, by offset.
	Damage []Damage
	// Aborted are the aborted transactions whose markers are from StoredTo on, in the order of their markers.
	Aborted []producer.Aborted

	// Cleaned is the offset before which a cleaner has seen all records, and CleanedAt when it last ran in ms, or 0.
	Cleaned, CleanedAt int64
	// Purged is an offset from which on no tombstone or marker was purged.
	Purged int64

	// Idle are the files with the other producers. Like the next two fields, only an amendment stores it.
	Idle []producer.IdleRef
	// StoredTo is the offset before which summaries have the aborted transactions, or 0. It is not after the base of the last
	// segment. Longest is the greatest distance between the first offset and the marker of those.
	StoredTo, Longest int64

	// Amends is for writing. It means that the unit has only the last segment, and the producers and aborted transactions from
	// the point of its base on.
	Amends bool
	// BasePoint is set by reading. It is the point of the base that the unit was read with, or -1 if that cannot be amended.
	BasePoint int64
}

// Damage is a damaged part of a log.
type Damage struct {
	// File is the name of the segment's file. The damage begins at the position Pos in it, and has so many Bytes.
	File       string
	Pos, Bytes int64
	// From is the first offset that is lost, and To the next one that is not.
	From, To int64
	// Tail means that recovery has found it, so the state of the producers lacks its batches.
	Tail bool
}

// Elements returns how many segments, producers and aborted transactions the unit has, which is a measure of its size.
func (u *Unit) Elements() int { return len(u.Segments) + len(u.Producers) + len(u.Aborted) }

// Incomplete reports whether a part of the log's state is only in its cache files.
func (u *Unit) Incomplete() bool { return len(u.Idle) > 0 || u.StoredTo > 0 }

// ForgetContents leaves of a unit what holds even if the segments have changed since.
func (u *Unit) ForgetContents() {
	u.Segments, u.Epochs, u.Damage = nil, nil, nil
	u.Producers, u.Idle = nil, nil
	u.Ended, u.Aborted = nil, nil
	u.StoredTo, u.Longest = 0, 0
}

// purgedBias is added to Unit.Purged, which shares a field with Unit.Void. The value 1 means Void.
const purgedBias = 2

func appendUnit(b []byte, u *Unit) []byte {
	b = layout.AppendID(b, u.ID)
	b = binary.AppendUvarint(b, uint64(u.Start))
	b = binary.AppendUvarint(b, uint64(u.HighWatermark))
	b = binary.AppendUvarint(b, uint64(u.Point))
	if u.Purged == u.Cleaned && (u.CleanedAt != 0 || u.Purged == 0) {
		b = append(b, 0)
	} else {
		b = binary.AppendUvarint(b, uint64(u.Purged+purgedBias))
	}
	b = binary.AppendUvarint(b, uint64(len(u.Segments)))
	for _, s := range u.Segments {
		b = binary.AppendUvarint(b, uint64(s.Base))
		b = binary.AppendUvarint(b, uint64(s.Size))
		for _, v := range [...]int64{s.MaxTime, s.MaxTimeOffset, s.FirstTime, s.Appended} {
			b = binary.AppendVarint(b, v)
		}
	}
	b = leaderepoch.Append(b, u.Epochs)
	b = producer.AppendList(b, u.Producers)
	b = producer.AppendEnded(b, u.Ended)
	b = binary.AppendUvarint(b, uint64(u.Gen))
	for _, s := range u.Segments {
		b = binary.AppendUvarint(b, uint64(s.Gen))
		b = binary.AppendUvarint(b, uint64(s.Until))
	}
	b = binary.AppendUvarint(b, uint64(len(u.Damage)))
	for _, d := range u.Damage {
		b = binary.AppendUvarint(b, uint64(len(d.File)))
		b = append(b, d.File...)
		tail := int64(0)
		if d.Tail {
			tail = 1
		}
		for _, v := range [...]int64{d.Pos, d.Bytes, d.From, d.To, tail} {
			b = binary.AppendUvarint(b, uint64(v))
		}
	}
	b = binary.AppendUvarint(b, uint64(u.Last))
	if len(u.Aborted) == 0 && u.CleanedAt == 0 {
		return b
	}
	b = producer.AppendAborted(b, u.Aborted)
	if u.CleanedAt == 0 {
		return b
	}
	b = binary.AppendUvarint(b, uint64(u.Cleaned))
	return binary.AppendUvarint(b, uint64(u.CleanedAt))
}

var errUnit = errors.New("the journal's entry is malformed")

func parseUnit(b []byte) (*Unit, error) {
	u := &Unit{}
	var ok bool
	if u.ID, b, ok = layout.ParseID(b); !ok {
		return nil, errUnit
	}
	r := framing.NewReader(b)
	u.Start, u.HighWatermark, u.Point = r.Uint(), r.Uint(), r.Uint()
	purged := r.Uint()
	u.Void = purged == 1
	for range r.Count(6) {
		u.Segments = append(u.Segments, layout.Segment{
			SegmentID:     layout.SegmentID{Base: r.Uint()},
			Size:          r.Uint(),
			MaxTime:       r.Int(),
			MaxTimeOffset: r.Int(),
			FirstTime:     r.Int(),
			Appended:      r.Int(),
		})
	}
	u.Epochs = leaderepoch.Read(r)
	u.Producers = producer.ReadList(r)
	u.Ended = producer.ReadEnded(r)
	if len(r.Rest()) > 0 { // format 1 ends here
		u.Gen = uint32(r.Uint31())
		for i := range u.Segments {
			u.Segments[i].Gen, u.Segments[i].Until = uint32(r.Uint31()), r.Uint()
		}
		for range r.Count(6) {
			u.Damage = append(u.Damage, Damage{string(r.Bytes(r.Uint())), r.Uint(), r.Uint(), r.Uint(), r.Uint(), r.Uint() == 1})
		}
	}
	if len(r.Rest()) > 0 {
		u.Last = r.Uint()
	}
	if len(r.Rest()) > 0 {
		u.Aborted = producer.ReadAborted(r)
	}
	if len(r.Rest()) > 0 {
		u.Cleaned, u.CleanedAt = r.Uint(), r.Uint()
	}
	if u.Purged = purged - purgedBias; purged < purgedBias {
		u.Purged = u.Cleaned
	}
	if r.Bad() || len(r.Rest()) != 0 || u.Start > u.Point {
		return nil, errUnit
	}
	for i, s := range u.Segments {
		if i > 0 && s.Base <= u.Segments[i-1].Base || s.Base > u.Point || s.Size > layout.MaxSegmentBytes {
			return nil, errUnit
		}
	}
	if !u.Epochs.Sorted() {
		return nil, errUnit
	}
	return u, nil
}

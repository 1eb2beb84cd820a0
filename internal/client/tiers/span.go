package tiers

import (
	"fmt"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Extent sums up what the store has of a topic. Timestamps are in ms since 1970, or -1 without records.
type Extent struct {
	// Records is an upper bound: the offsets between start and end.
	Records, Bytes int64
	// First and Last are the oldest and the newest timestamp.
	First, Last int64
	// Behind is the partition whose newest record is the oldest, and BehindAt that record's timestamp.
	Behind   int32
	BehindAt int64
}

// Span returns what the store has of a topic.
func Span(t tiering.StoredTopic) Extent {
	e := Extent{First: -1, Last: -1, BehindAt: -1}
	for _, p := range t.Stored {
		e.Records += p.End - p.Start
		e.Bytes += p.Bytes
		e.Last = max(e.Last, p.MaxTimestamp)

		if p.FirstTimestamp >= 0 && (e.First < 0 || p.FirstTimestamp < e.First) {
			e.First = p.FirstTimestamp
		}
		if p.MaxTimestamp >= 0 && (e.BehindAt < 0 || p.MaxTimestamp < e.BehindAt) {
			e.Behind = p.Partition
			e.BehindAt = p.MaxTimestamp
		}
	}
	return e
}

// UpTo returns the time of the newest record, or nil.
func (e Extent) UpTo() *string {
	if e.Last < 0 {
		return nil
	}
	return new(humanize.Time(e.Last))
}

// String describes the extent for people. It names a partition that ends more than a minute before the others.
func (e Extent) String() string {
	if e.Records == 0 {
		return "no records"
	}

	text := fmt.Sprintf("about %s, %s, up to %s",
		humanize.Count(e.Records, "record"), humanize.Bytes(e.Bytes), humanize.Time(e.Last))
	if e.Last-e.BehindAt > 60_000 {
		text += fmt.Sprintf(" (partition %d up to %s)", e.Behind, humanize.Time(e.BehindAt))
	}
	return text
}

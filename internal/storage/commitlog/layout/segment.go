package layout

import "math"

// MaxSegmentBytes is the greatest size of a segment.
const MaxSegmentBytes = math.MaxInt32

// Segment is what the journal or a summary says about a segment.
type Segment struct {
	SegmentID
	// Size is the bytes of its batches, at most MaxSegmentBytes. The last segment of a log may have grown since.
	Size int64
	// MaxTime is the greatest timestamp in those bytes, and MaxTimeOffset the base offset of its batch. Both are -1 without one.
	MaxTime, MaxTimeOffset int64
	// FirstTime is the greatest timestamp of the first batch, or -1.
	FirstTime int64
	// Appended is the broker's time of the last append, in ms.
	Appended int64
}

// MinIndexInterval is the least distance between two entries of a segment's index, in bytes.
const MinIndexInterval = 16 << 10

// MaxHole is how many offsets may be missing between two batches. Indexes and followers count on less than 2^31.
const MaxHole = math.MaxInt32 / 2

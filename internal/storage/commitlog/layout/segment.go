package layout

import "math"

// MaxSegmentBytes is the greatest size of a segment.
const MaxSegmentBytes = math.MaxInt32

// Segment is what the journal or a summary says about a segment.
type Segment struct {
	// Base, Gen and Until are in the name of its file. Base is the offset where it begins. It replaces what older generations
	// than Gen have from there up to the offset Until, or everything if that is 0.
	Base  int64
	Gen   uint32
	Until int64

	// Size is the bytes of its batches, at most MaxSegmentBytes. The last segment of a log may have grown since.
	Size int64
	// MaxTime is the greatest timestamp in those bytes, and MaxTimeOffset the base offset of its batch. Both are -1 without one.
	MaxTime, MaxTimeOffset int64
	// FirstTime is the greatest timestamp of the first batch, or -1.
	FirstTime int64
	// Appended is the broker's time of the last append, in ms.
	Appended int64
}

package tier

import (
	"time"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

const (
	// smallFraction is the part of a full object from which an extent is large enough to stay as it is.
	smallFraction = 8
	// mergeFactor is how many times larger a merged extent is than each of its parts. It bounds how often a byte is
	// written, and about that many extents of each size wait in a tail.
	mergeFactor = 5
	// maxMergeAge is the age beyond which no extent is merged, whatever the topic's settings.
	maxMergeAge = 7 * 24 * time.Hour
)

// tailLimits say which extents at the end of a slow partition are its tail, which uploads may merge and replace. An
// extent that has left the tail never returns to it.
type tailLimits struct {
	bytes int64 // a tail has fewer
	ageMs int64 // its records were uploaded more recently, so that a merged extent still expires in time
}

// tail returns the extents that make up a partition's tail at the time now, in ms since 1970.
func (t tailLimits) tail(extents []tiering.Extent, now int64) []tiering.Extent {
	var bytes int64
	for i := len(extents) - 1; i >= 0; i-- {
		e := extents[i]
		bytes += e.Bytes
		if bytes >= t.bytes || now-e.FirstUpload >= t.ageMs || e.LastUpload-e.FirstUpload >= t.ageMs/2 {
			return extents[i+1:]
		}
	}
	return extents
}

// toMerge returns the end of a tail that an upload of some new bytes takes into its object.
func (t tailLimits) toMerge(tail []tiering.Extent, newBytes, now int64) (merged []tiering.Extent) {
	total, largest := newBytes, int64(0)
	for i := len(tail) - 1; i >= 0; i-- {
		total += tail[i].Bytes
		largest = max(largest, tail[i].Bytes)

		// An extent that is too large or too long for a tail is never written again, so it need not wait for equals.
		final := total >= t.bytes || now-tail[i].FirstUpload >= t.ageMs/2
		if final || total >= mergeFactor*largest {
			merged = tail[i:]
		}
	}
	return merged
}

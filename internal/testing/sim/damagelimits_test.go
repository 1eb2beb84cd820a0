//go:build synctests

package sim

import (
	"bytes"
	"math"
	"path"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// This file recognizes the damage that Klamm is known not to heal, so that the injector leaves it out.

// unprotectedBytes is the size of a batch's base offset, length and leader epoch, which its CRC leaves out.
const unprotectedBytes = 16

// hidesStart reports whether the removal of a file leaves a log with neither its start mark nor its first segment. Without
// the journal, that looks like the work of retention.
func hidesStart(d disk.FS, file string) bool {
	entries, _ := d.List(path.Dir(file))
	mark, marked := layout.FindStartMark(entries)
	segments := segmentsIn(d, path.Dir(file))

	if marked {
		return path.Base(file) == mark.Name() && (len(segments) == 0 || segments[0].Base > mark.Start)
	}
	return len(segments) > 0 && path.Base(file) == segments[0].LogName()
}

// spoiledSegment is a segment with an injury that has yet to be applied.
type spoiledSegment struct {
	id        layout.SegmentID
	end       int64 // see segmentEnd
	compacted bool
	before    []byte
	change    injury
}

// looksCleaned reports whether a segment that a cleaner or a repair has written is cut between two batches. Without the journal
// and the summary, that looks like the work of compaction.
func (s spoiledSegment) looksCleaned() bool {
	size := len(s.change.content)
	endsThere := func(b storedBatch) bool { return b.position+len(b.Batch) == size }
	return s.id.Until > 0 && s.change.short && (size == 0 || slices.ContainsFunc(intactBatches(s.before), endsThere))
}

// hasForgery reports whether the segment would have a wrong batch that nothing on the machine contradicts. last is the log's
// last batch. forged has the wrong batches of earlier injuries, and gets those of this one.
func (s spoiledSegment) hasForgery(last record.Batch, forged map[string]bool) bool {
	before, after := intactBatches(s.before), intactBatches(s.change.content)

	for i, b := range after {
		inPlace := slices.IndexFunc(before, func(was storedBatch) bool {
			return was.position == b.position && bytes.Equal(was.Batch[unprotectedBytes:], b.Batch[unprotectedBytes:])
		})
		plausible := b.BaseOffset() >= s.id.Base && b.NextOffset() <= s.end

		switch {
		case inPlace < 0: // a misplaced block has brought a whole batch
			if plausible || s.end == math.MaxInt64 {
				return true
			}
			continue
		case !bytes.Equal(before[inPlace].Batch, b.Batch):
			was := before[inPlace]
			if bytes.Equal(was.Batch, last) || s.compacted && b.BaseOffset() != was.BaseOffset() || fitsEpochs(b, was, last) {
				return true
			}
			forged[string(b.Batch)] = true
		case !forged[string(b.Batch)]:
			continue
		}

		// A changed header needs its neighbors. In a segment without gaps, the next batch is enough.
		hasPrevious := b.position == 0 || i > 0 && after[i-1].adjoins(b)
		hasNext := i+1 < len(after) && b.adjoins(after[i+1])
		if !hasNext && (s.end == math.MaxInt64 || !hasPrevious) || !hasPrevious && s.id.Until > 0 {
			return true
		}
	}
	return false
}

// fitsEpochs reports whether a batch has got another one of its log's leader epochs. Without the journal, that looks like an
// election at another offset.
func fitsEpochs(b, was storedBatch, last record.Batch) bool {
	return b.LeaderEpoch() != was.LeaderEpoch() && b.LeaderEpoch() >= 0 && b.LeaderEpoch() <= last.LeaderEpoch()
}

func (b storedBatch) adjoins(next storedBatch) bool { return b.position+len(b.Batch) == next.position }

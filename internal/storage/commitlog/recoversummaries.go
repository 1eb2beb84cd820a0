package commitlog

import (
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/summaryfile"
)

// This file lets recovery take sealed segments from their summaries, and summarize the segments that it has to read.

// adoptSummaries adds segments from the beginning of files to the log without reading them, and returns how many. That takes
// an unbroken run of summaries that ends with a snapshot: the next segment that is read needs the producers' state before it.
func (r *recovery) adoptSummaries(files []segmentFile) (int, error) {
	known := len(r.state.segs) > 0 && r.state.segs.last().SegmentID == files[0].SegmentID
	if known || r.reread || files[0].Base != r.state.end || files[0].Base < r.unadoptable {
		return 0, nil
	}

	var run []*summaryfile.Head
	for i := 0; i+1 < len(files); i++ {
		s, err := r.dir.summaries().ReadHead(files[i].SummaryName(), files[i].SegmentID, files[i+1].Base)
		if err != nil {
			return 0, err
		}
		if s == nil {
			break
		}
		run = append(run, s)
		r.unadoptable = s.End // what this call leaves of the run has no snapshot
	}

	for i, last := range slices.Backward(run) {
		b, err := r.dir.summaries().ReadSnapshot(last.SummaryName(), last)
		if err != nil {
			return 0, err
		}
		snap := summaryfile.ParseSnapshot(b)
		if snap == nil {
			continue
		}

		r.state.txns.update(&r.prod)
		for _, s := range run[:i+1] {
			if err := r.adoptSummary(s); err != nil {
				return 0, err
			}
		}

		r.prod = producer.Table{}
		r.prod.Restore(snap.Producers, snap.Idle)
		r.state.txns.ended, r.state.txns.firstOpen = snap.Ended, r.prod.FirstOpen()
		r.committed = max(r.committed, snap.HighWatermark)
		r.durable = max(r.durable, last.End)
		return i + 1, nil
	}
	return 0, nil
}

// adoptSummary adds one segment to the log, except for its producers.
func (r *recovery) adoptSummary(head *summaryfile.Head) error {
	s := restoredSegment(head.Segment)
	s.summary = summaryPublished
	r.state.segs = append(r.state.segs, s)
	r.state.end = head.End

	for _, e := range head.Epochs {
		r.state.eps = r.state.eps.Note(e.Epoch, e.Start)
	}
	r.state.cleaned.purges.end = max(r.state.cleaned.purges.end, head.Purged)

	txns := &r.state.txns
	if head.AbortedCount == 0 || int64(len(txns.aborted))+head.AbortedCount < int64(r.dir.d.opt.leastStored()) {
		list, intact, err := r.dir.summaries().ReadAborted(s.SummaryName(), head)
		if err != nil {
			return err
		}
		if intact {
			txns.aborted = append(txns.aborted, list...)
			return nil
		}
	}

	txns.moveToSummaries(head.End)
	txns.longest = max(txns.longest, head.Longest)
	return nil
}

// sealScanned writes the cache files of the last segment that was read, which ends at offset end, and closes it.
func (r *recovery) sealScanned(end int64) {
	s := r.state.segs.last()
	r.saveIndex(s, 0)
	if s.h != nil {
		s.h.release()
		s.h = nil
	}

	txns := &r.state.txns
	txns.update(&r.prod)
	txns.ended = coalesced(txns.ended)

	s.summary = summaryMissing
	gap := r.state.end != end && s.Until != end // only a cleaner leaves one
	if gap || !r.state.summarizable(end) || txns.storedTo > s.Base {
		return
	}

	purged := max(r.state.cleaned.purges.end, r.thinned)
	if r.state.end < end {
		purged = end
	}
	head := r.state.summaryOf(s, end, purged)
	snapshot := r.pace.next(&r.prod, txns, min(r.committed, end), s.size)
	if r.dir.summaries().PutPending(s.LogName(), head, producer.EndingIn(txns.aborted, s.Base, end), snapshot) == nil {
		s.summary = summaryPending
	}
}

// saveIndex moves the index of a segment that was read whole to its file, if it has more than least entries.
func (r *recovery) saveIndex(s *segment, least int) {
	if s.h == nil || !s.indexFile.Known || len(s.unsavedIndex()) <= least {
		return
	}

	if file, err := r.dir.indexes().Extend(s.SegmentID, s.h.f, s.indexFile, s.unsavedIndex()); err == nil {
		s.indexFile = file
		s.evict(least > 0)
		s.evicted = false // nobody has read it yet
	}
}

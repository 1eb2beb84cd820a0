package commitlog

import (
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// This file lets recovery take sealed segments from their summaries, and summarize the segments that it has to read.

// adoptSummaries adds segments from the beginning of files to the log without reading them, and returns how many. That takes
// an unbroken run of summaries that ends with a snapshot: the next segment that is read needs the producers' state before it.
func (r *recovery) adoptSummaries(files []segmentFile) (int, error) {
	known := len(r.state.segs) > 0 && r.state.segs.last().segmentID == files[0].segmentID
	if known || r.reread || files[0].base != r.state.end || files[0].base < r.unadoptable {
		return 0, nil
	}

	var run []*summary
	for i := 0; i+1 < len(files); i++ {
		s, err := r.dir.readSummary(files[i].summaryName(), files[i].segmentID, files[i+1].base)
		if err != nil {
			return 0, err
		}
		if s == nil {
			break
		}
		run = append(run, s)
		r.unadoptable = s.end // what this call leaves of the run has no snapshot
	}

	for i, last := range slices.Backward(run) {
		b, err := r.dir.readPart(idOf(last.Segment).summaryName(), last.snapshot)
		if err != nil {
			return 0, err
		}
		snap := parseSnapshot(b)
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
		r.prod.Restore(snap.prod, snap.idle)
		r.state.txns.ended, r.state.txns.firstOpen = snap.ended, r.prod.FirstOpen()
		r.committed = max(r.committed, snap.hw)
		r.durable = max(r.durable, last.end)
		return i + 1, nil
	}
	return 0, nil
}

// adoptSummary adds one segment to the log, except for its producers.
func (r *recovery) adoptSummary(head *summary) error {
	s := restoredSegment(head.Segment)
	s.summary = summaryPublished
	r.state.segs = append(r.state.segs, s)
	r.state.end = head.end

	for _, e := range head.eps {
		r.state.eps = r.state.eps.Note(e.Epoch, e.Start)
	}
	r.state.cleaned.purges.end = max(r.state.cleaned.purges.end, head.purged)

	txns := &r.state.txns
	if head.abortedCount == 0 || int64(len(txns.aborted))+head.abortedCount < int64(r.dir.d.opt.leastStored()) {
		list, intact, err := r.dir.readAborted(s.summaryName(), head)
		if err != nil {
			return err
		}
		if intact {
			txns.aborted = append(txns.aborted, list...)
			return nil
		}
	}

	txns.store(head.end)
	txns.longest = max(txns.longest, head.longest)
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
	gap := r.state.end != end && s.until != end // only a cleaner leaves one
	if gap || !r.state.summarizable(end) || txns.storedTo > s.base {
		return
	}

	purged := r.state.cleaned.purges.end
	if r.state.end < end {
		purged = end
	}
	head := r.state.summaryOf(s, end, purged)
	snapshot := r.pace.next(&r.prod, txns, min(r.committed, end), s.size)
	if r.dir.putPendingSummary(s.logName(), head, producer.EndingIn(txns.aborted, s.base, end), snapshot) == nil {
		s.summary = summaryPending
	}
}

// saveIndex moves the index of a segment that was read whole to its file, if it has more than least entries.
func (r *recovery) saveIndex(s *segment, least int) {
	if s.h == nil || !s.indexFile.known || len(s.unsavedIndex()) <= least {
		return
	}

	if file, err := r.dir.extendIndex(s.segmentID, s.h.f, s.indexFile, s.unsavedIndex()); err == nil {
		s.indexFile = file
		s.evict(least > 0)
		s.evicted = false // nobody has read it yet
	}
}

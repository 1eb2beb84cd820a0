package commitlog

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/summaryfile"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// This file decides when the summaries of segments are written. Errors are ignored, because a checkpoint tries again and a
// recovery can do without.

// logSummarizer writes the summaries of a log's sealed segments, and gives them their names once the segments are durable.
type logSummarizer struct {
	*logBase
	store     *segmentStore
	writer    *segmentWriter
	producers *LogProducers
	txns      *LogTxns
	compactor *LogCompactor
	journal   *logJournal

	change *sync.Mutex // the log's; guards listed
	// listed says that the cache files that belong to nothing were removed since the log was opened.
	listed bool

	mu *sync.Mutex // the log's; guards pace
	// pace decides which summaries get a snapshot of the producers.
	pace snapshotPace
}

// summaryState says what is known about the summary of a sealed segment.
type summaryState uint8

const (
	summaryUnknown   summaryState = iota // nobody has looked for it since the log was opened
	summaryMissing                       // a checkpoint has to write it
	summaryPending                       // it is written, and waits for the segment to be durable
	summaryPublished                     // it has its name, and so says that the segment is durable
	summaryUnwanted                      // the segment has to be read again after a crash; see segmentState.summarizable
)

// summaryFile returns the name that the segment's summary has now. st is held.
func (s *segment) summaryFile() string {
	if s.summary == summaryPending {
		return s.SummaryName() + layout.PendingExtension
	}
	return s.SummaryName()
}

// summarizable reports whether a segment that ends at offset end may have a summary. If the state lacks damaged batches, the log
// has to refuse appends. A summary would hide both from the next recovery, and keep a wrong state beyond the repair.
func (ls *segmentState) summarizable(end int64) bool {
	return !slices.ContainsFunc(ls.damage, func(d *Damage) bool { return d.tail && d.From < end })
}

// summaryOf returns the head of a summary for a segment that ends at offset end.
func (ls *segmentState) summaryOf(s *segment, end, purged int64) summaryfile.Head {
	return summaryfile.Head{Segment: s.unit(), End: end, Purged: min(purged, end), Epochs: ls.eps.Between(s.Base, end)}
}

// snapshotPace spaces snapshots of many producers, so that they add little to small segments. The zero value allows one.
type snapshotPace struct{ owed int64 }

// next returns the producers' snapshot for a segment of that size, or nil.
func (pace *snapshotPace) next(prod *producer.Table, txns *txnIndex, hw, size int64) []byte {
	const few, ratio = 4 << 10, 8

	pace.owed -= size
	if pace.owed > 0 {
		return nil
	}

	b := summaryfile.AppendSnapshot(nil, summaryfile.Snapshot{
		Producers:     prod.Snapshot(),
		Idle:          prod.IdleRefs(),
		HighWatermark: hw,
		Ended:         txns.ended,
	})
	pace.owed = ratio * int64(len(b)-few)
	return b
}

// roll seals the last segment and starts a new one at base. mu is held.
func (ls *logSummarizer) roll(base int64) error {
	s := ls.store.segs.last()
	if err := ls.writer.roll(base); err != nil {
		return err
	}

	ls.summarizeLast(s)
	return nil
}

// summarizeLast writes the pending summary of the segment that has the log's last batch, and was just sealed. mu is held.
func (ls *logSummarizer) summarizeLast(s *segment) {
	ss := ls.store
	ss.st.Lock()
	s.summary = summaryMissing
	if !ss.summarizable(ss.end) || ls.txns.storedTo > s.Base {
		ss.st.Unlock()
		return
	}
	head := ss.summaryOf(s, ss.end, ls.compactor.cleaned.purges.end)
	txns, hw := ls.txns.txnIndex, ss.hw
	txns.ended = coalesced(txns.ended)
	ss.st.Unlock()

	snapshot := ls.pace.next(&ls.producers.table, &txns, hw, head.Size)
	if ls.dir().summaries().PutPending(s.LogName(), head, producer.EndingIn(txns.aborted, s.Base, head.End), snapshot) != nil {
		return
	}

	ss.st.Lock()
	s.summary = summaryPending
	ss.st.Unlock()
	if ls.d.hooks.earlySummary && ls.dir().summaries().Publish(s.SegmentID) == nil {
		s.summary = summaryPublished
	}
}

// summarizeCleaned gives a summary to a durable segment that is about to replace old. It keeps the snapshot of the last one,
// because a cleaner does not change the producers' state. change is held.
func (ls *logSummarizer) summarizeCleaned(old segmentList, with *segment, aborted []producer.Aborted, purged int64) {
	ss := ls.store
	ss.st.Lock()
	head := ss.summaryOf(with, with.Until, max(purged, ls.compactor.cleaned.purges.end))
	wanted := ss.summarizable(with.Until)
	ss.st.Unlock()

	with.summary = summaryMissing
	snapshot, _ := ss.readSnapshotBytes(old.last(), with.Until)
	if wanted && ls.dir().summaries().PutPending(with.LogName()+".tmp", head, aborted, snapshot) == nil &&
		ls.dir().summaries().Publish(with.SegmentID) == nil {
		with.summary = summaryPublished
	}
}

// readSummary returns the summary of a sealed segment that ends at offset end, and the name of its file. It is nil if there is no
// valid one.
func (ss *segmentStore) readSummary(s *segment, end int64) (*summaryfile.Head, string, error) {
	for {
		ss.st.Lock()
		name, size := s.summaryFile(), s.size
		ss.st.Unlock()

		head, err := ss.dir().summaries().ReadHead(name, s.SegmentID, end)
		if head != nil && (head.Size == size || ss.d.hooks.staleSummary) || err != nil {
			return head, name, err
		}

		ss.st.Lock()
		renamed := name != s.summaryFile()
		ss.st.Unlock()
		if !renamed {
			return nil, name, nil
		}
	}
}

// readSnapshot returns the producers' state at offset end, where a sealed segment ends, or nil if its summary lacks it.
func (ss *segmentStore) readSnapshot(s *segment, end int64) (*summaryfile.Snapshot, error) {
	b, err := ss.readSnapshotBytes(s, end)
	return summaryfile.ParseSnapshot(b), err
}

func (ss *segmentStore) readSnapshotBytes(s *segment, end int64) ([]byte, error) {
	head, name, err := ss.readSummary(s, end)
	if head == nil {
		return nil, err
	}
	return ss.dir().summaries().ReadSnapshot(name, head)
}

// needsSummaries reports whether a checkpoint has work to do for the summaries. st is held.
func (ss *segmentStore) needsSummaries() bool {
	return slices.ContainsFunc(ss.sealedIn(), func(s *segment) bool { return s.summary < summaryPublished })
}

// sealedIn returns the sealed segments whose summary is in one of these states, or all of them without a state. st is held.
func (ss *segmentStore) sealedIn(states ...summaryState) segmentList {
	sealed := ss.segs[:max(0, len(ss.segs)-1)]
	if len(states) == 0 {
		return sealed
	}

	var chosen segmentList
	for _, s := range sealed {
		if slices.Contains(states, s.summary) {
			chosen = append(chosen, s)
		}
	}
	return chosen
}

// complete writes the pending summaries that sealed segments lack, such as those that an older release has written. It
// may wait for the device's scheduler.
func (ls *logSummarizer) complete() {
	if ls.Failed() != nil || ls.d.Full() {
		return
	}
	ls.listCacheFiles()
	ls.renewSnapshot()

	ls.store.st.Lock()
	missing := ls.store.sealedIn(summaryMissing)
	ls.store.st.Unlock()

	for _, s := range missing {
		ls.summarizeEarlier(s)
	}
}

// listCacheFiles looks once which sealed segments have summaries, and removes the cache files that belong to nothing. An
// older release leaves those behind, because it does not know them.
func (ls *logSummarizer) listCacheFiles() {
	ls.change.Lock()
	defer ls.change.Unlock()

	ls.store.st.Lock()
	unknown, segs := ls.store.sealedIn(summaryUnknown), ls.store.segs
	ls.store.st.Unlock()
	if len(unknown) == 0 && (ls.listed || len(segs) == 0) {
		return
	}

	list, err := ls.d.fs.List(ls.path(""))
	if err != nil {
		return
	}
	ls.listed = true

	found := map[string]bool{}
	for _, e := range list {
		if name := e.Name(); strings.HasSuffix(name, layout.SummaryExtension) || strings.HasSuffix(name, producer.IdleExtension) {
			info, err := e.Info()
			found[name] = err == nil && info.Size() > 0 // a power failure can leave it empty
		}
	}

	ls.mu.Lock()
	defer ls.mu.Unlock()

	ls.store.st.Lock()
	for _, s := range ls.store.sealedIn(summaryUnknown) {
		s.summary = summaryMissing
		if found[s.SummaryName()] {
			s.summary = summaryPublished
		}
	}
	ls.store.st.Unlock()

	for _, s := range ls.store.sealedIn() {
		delete(found, s.SummaryName())
	}
	for _, f := range ls.producers.table.IdleRefs() {
		delete(found, producer.IdleName(f.ID))
	}
	for name := range found {
		_ = ls.d.fs.Remove(ls.path(name))
	}
}

// renewSnapshot stores the producers' state if the last sealed segments have no summaries. The state at their ends is no longer
// known, so without a new snapshot, a lost journal would cost reading all of them.
func (ls *logSummarizer) renewSnapshot() {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	ls.store.st.Lock()
	sealed, lacking := ls.store.sealedIn(), int64(0)
	for _, s := range slices.Backward(sealed) {
		if s.summary != summaryMissing {
			break
		}
		lacking += s.size
	}
	wanted := lacking > 0 && ls.store.summarizable(ls.store.end) && ls.Failed() == nil
	ls.store.st.Unlock()

	switch {
	case !wanted:
	case ls.store.segs.last().size == 0:
		ls.summarizeLast(sealed.last())
	case lacking >= ls.d.opt.CheckpointBytes/8:
		_ = ls.roll(ls.store.end) // the log has dealt with the error
	}
}

// summarizeEarlier writes a pending summary without a snapshot, from what the log knows.
func (ls *logSummarizer) summarizeEarlier(s *segment) {
	ss := ls.store
	ss.st.Lock()
	truncations := ss.truncations
	end := ss.segs.endOf(ss.segs.search(s.Base), ss.end)
	wanted := ss.summarizable(end)
	ss.st.Unlock()

	var aborted []producer.Aborted
	var err error
	if wanted {
		aborted, err = ls.txns.abortedBetween(s.Base, end, iosched.Bulk)
	}

	ls.change.Lock()
	defer ls.change.Unlock()

	ss.st.Lock()
	same := ss.truncations == truncations && ss.segs.has(s) && s.summary == summaryMissing && !ls.deleted()
	head := ss.summaryOf(s, end, ls.compactor.cleaned.purges.end)
	ss.st.Unlock()
	if !same {
		return
	}

	if wanted && err == nil {
		err = ls.dir().summaries().PutPending(s.LogName(), head, aborted, nil)
	}

	ss.st.Lock()
	defer ss.st.Unlock()
	switch {
	case wanted && err == nil:
		s.summary = summaryPending
	case !wanted || isBad(err) || errors.Is(err, fs.ErrNotExist): // the segment is damaged or missing
		s.summary = summaryUnwanted
	}
}

// publish gives the pending summaries of durable segments their names. Then the aborted transactions in them may leave
// the memory.
//
// Recovery does not read a segment that has a summary, and takes it and all before it for durable. So no summary may have its
// name earlier: after a power failure, it could describe a segment with holes.
func (ls *logSummarizer) publish() {
	ls.change.Lock()
	defer ls.change.Unlock()

	ss := ls.store
	ss.st.Lock()
	var due segmentList
	for _, s := range ss.sealedIn() {
		if s.synced < s.size || !s.dirSynced || ls.deleted() {
			break
		}
		if s.summary == summaryPending {
			due = append(due, s)
		}
	}
	ss.st.Unlock()

	for _, s := range due {
		state := summaryPublished
		if ls.dir().summaries().Publish(s.SegmentID) != nil {
			state = summaryMissing
		}

		ss.st.Lock()
		s.summary = state
		ss.st.Unlock()
	}

	ls.storeAborted()
}

package replica

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// tierPhase is how a partition relates to the store. Only the metadata changes it.
type tierPhase uint8

const (
	tierUnused    tierPhase = iota // all records are local
	tierRestoring                  // its records come from the store, and nobody knows yet where they end
	tierEnabled                    // its records are uploaded; it has no entry before the first upload
	tierDisabled                   // tiering was turned off; it has an entry until that is complete
)

// tierStatus is what the metadata says about a partition's uploaded records.
type tierStatus struct {
	phase tierPhase
	entry *metadata.Tier // nil if the metadata has none that counts
}

// tierStatusOf reads the status of a partition from an image.
func tierStatusOf(image *metadata.Image, topic string, id metadata.PartitionID) tierStatus {
	configs, entry := image.Config(metadata.TopicResource, topic), image.Tier(id)
	enabled := tiering.Enabled(configs)

	switch {
	case enabled && entry == nil && (configs[tiering.KeyRestoreFrom] != "" || image.Backup().Loading(id.Topic)):
		return tierStatus{phase: tierRestoring}
	case enabled:
		return tierStatus{phase: tierEnabled, entry: entry}
	case entry.Disabling():
		return tierStatus{phase: tierDisabled, entry: entry}
	case tiering.IsTrue(configs[tiering.KeyDeleteOnDisable]):
		return tierStatus{phase: tierDisabled}
	}
	return tierStatus{}
}

// tierState is what a replica knows about its uploaded records, and how they join its log. All methods are safe for
// concurrent use.
type tierState struct {
	log   *replicaLog
	store store

	latest   atomic.Pointer[tierStatus] // nil for the zero status
	evicting sync.Mutex                 // held across the fsync of evict; only the end of tiering waits for it
	// trusted says that the replica has led or followed since it was opened, so it is no old copy with old metadata.
	trusted atomic.Bool
}

func (t *tierState) status() tierStatus {
	if s := t.latest.Load(); s != nil {
		return *s
	}
	return tierStatus{}
}

// entry returns the partition's entry in the metadata, or nil if it has none.
func (t *tierState) entry() *metadata.Tier { return t.status().entry }

// set takes over a new status. Calls must not overlap.
func (t *tierState) set(s tierStatus) {
	if s == t.status() {
		return
	}

	if s.phase == tierUnused || s.phase == tierDisabled {
		// The next leader epoch comes after this, so the start that a follower reports in it is final.
		t.evicting.Lock()
		defer t.evicting.Unlock()
	}
	t.latest.Store(new(s))
}

// trustLog notes that the log is no old copy.
func (t *tierState) trustLog() { t.trusted.Store(true) }

// aheadOfLog reports whether the log does not continue the uploaded records, or nobody knows yet.
func (t *tierState) aheadOfLog() bool {
	s := t.status()
	return s.phase == tierRestoring || s.entry != nil && !t.log.current().Continues(s.entry.End, s.entry.EndEpoch)
}

// settled reports whether the replica can lead without using offsets again that the store has.
func (t *tierState) settled() bool { return !t.aheadOfLog() && (t.entry() == nil || t.trusted.Load()) }

// evict implements Partition.Evict.
func (t *tierState) evict(offset int64) error {
	t.evicting.Lock()
	defer t.evicting.Unlock()

	switch entry := t.entry(); {
	case entry == nil:
		return nil
	case entry.Disabling():
		offset = min(offset, entry.Start)
	}
	return t.log.current().AdvanceStart(offset)
}

// requireStart tells a leader's state which records the followers must have. b are the log's bounds.
func (t *tierState) requireStart(state *isr.State, b commitlog.Bounds) {
	state.RequireNothing()
	s := t.status()
	if s.phase != tierDisabled {
		return
	}

	switch o := t.log.current().Options(); {
	case s.entry != nil && s.entry.Phase == metadata.TierCopying && b.Start <= s.entry.Start:
		state.Require(s.entry.Start)
	case s.entry == nil && (!o.Delete || o.RetentionMs < 0 && o.RetentionBytes < 0):
		// No retention explains a later start. The log is an old copy, or its tiering was turned off without the phases.
		state.Require(b.Start)
	}
}

// skipsUploaded reports whether a follower that starts anew copies only the records after the uploaded ones.
func (t *tierState) skipsUploaded(follower int32, entry *metadata.Tier) bool {
	return entry != nil && !entry.Disabling() && t.store.sharedWith(follower)
}

// orderRestart tells a follower whose offset the log l does not have where to start, which saves it a request.
func (t *tierState) orderRestart(
	l *commitlog.Log, q *ReadQuery, b commitlog.Bounds, entry *metadata.Tier, out *ReadResult,
) error {
	if t.skipsUploaded(q.FollowerID, entry) && entry.End >= b.Start { // the follower needs no store for that
		out.restartAt(l, entry.End)
		return code.OffsetMovedToTieredStorage
	}

	out.restartAt(l, b.Start)
	return code.OffsetOutOfRange
}

// read reads uploaded records for a consumer. b are the log's bounds.
func (t *tierState) read(q *ReadQuery, b commitlog.Bounds, entry *metadata.Tier, out *ReadResult) error {
	if q.FetchedEpoch >= 0 {
		if epoch, end, ok := t.endOfEpoch(q.FetchedEpoch); ok && (epoch < q.FetchedEpoch || end < q.Offset) {
			out.Diverging = true
			out.DivergingEpoch, out.DivergingEnd = epoch, end
			out.setOffsets(b, entry)
			return nil
		}
	}

	out.Remote = true
	if err := t.store.read(entry, q, min(q.limit(b), entry.End), out); err != nil {
		return err
	}

	out.setOffsets(b, entry)
	return nil
}

// endOfEpoch is commitlog.Log.EndOffsetFor for an epoch that has ended in the store. ok is false for any other, and
// until the manifest is loaded.
func (t *tierState) endOfEpoch(epoch int32) (found int32, end int64, ok bool) {
	if m := t.store.manifest(); m != nil {
		return m.EndOfEpoch(epoch)
	}
	return -1, -1, false
}

// epochAt returns the leader epoch of an uploaded record, or -1 if the manifest is not loaded or does not have it.
func (t *tierState) epochAt(offset int64) int32 {
	if m := t.store.manifest(); m != nil {
		return m.EpochAt(offset)
	}
	return -1
}

// epochBefore returns the leader epoch of the uploaded record before offset, or -1 if it is unknown. entry may be nil.
func (t *tierState) epochBefore(entry *metadata.Tier, offset int64) int32 {
	switch {
	case entry == nil || offset <= entry.Start:
		return -1
	case offset == entry.End:
		return entry.EndEpoch
	}
	return t.epochAt(offset - 1)
}

var errNoManifest = errors.New("the manifest is not loaded yet")

// estimateTimestamp returns about when an uploaded record was written, without asking the store.
func (t *tierState) estimateTimestamp(offset int64) (ms int64, err error) {
	m := t.store.manifest()
	if m == nil {
		return -1, errNoManifest
	}
	return m.TimestampAt(offset), nil
}

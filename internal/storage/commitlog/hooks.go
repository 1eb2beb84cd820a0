package commitlog

import (
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
)

// hooks are bugs that tests switch on, to check that the crash suite finds them.
type hooks struct {
	// These concern appends and fsyncs.
	ackBeforeSync, noDirSync, retrySync, keepHalf bool
	// These concern changes of the segments.
	noNameSync, noGenerations, noMark, noCleanSync bool
	// These concern erasures.
	noWipe, noCut bool
	// These concern recovery.
	noCRC, cutAll, oldRecent bool
	// These concern the write-ahead log.
	reuseEarly, keepGone, replayNewer bool
	// These concern a separate write-ahead log.
	noWALRecord, noCommitRecord, lostAsEmpty, abandonUnsynced, abandonUnrecorded bool

	cacheHooks
}

// cacheHooks concern the cache files and the journal's amendments.
type cacheHooks struct {
	staleIndex, staleSummary, earlySummary, uncheckedPart, summaryAsEmpty bool
	staleIdle, idleAsEmpty, unmarkedBase, amendAlways                     bool
}

func (h hooks) any() bool { return h != hooks{} }

func (h hooks) binding() walbinding.Bugs {
	return walbinding.Bugs{
		NoRecord:          h.noWALRecord,
		NoCommitRecord:    h.noCommitRecord,
		LostAsEmpty:       h.lostAsEmpty,
		AbandonUnrecorded: h.abandonUnrecorded,
		KeepGone:          h.keepGone,
	}
}

func (h hooks) journal() journal.Bugs {
	return journal.Bugs{UnmarkedBase: h.unmarkedBase, OldRecent: h.oldRecent}
}

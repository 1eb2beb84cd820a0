package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
)

// This file has damage that a start finds without the journal and the summaries, and that a repair then has to remove.

// epochByte is the position of the highest byte of a batch's leader epoch.
const epochByte = 12

func TestAChangedEpochIsRepairedWithoutTheJournal(t *testing.T) {
	for name, spoil := range map[string]func(a *agedLog, first SegmentInfo, batchBytes int64){
		"in the log's first batch": func(a *agedLog, first SegmentInfo, _ int64) {
			change(t, a.mem, first.Path, epochByte, flip(0))
		},
		"to a negative one in the log's first batch": func(a *agedLog, first SegmentInfo, _ int64) {
			change(t, a.mem, first.Path, epochByte, flip(7))
		},
		"in a segment's last batch": func(a *agedLog, first SegmentInfo, batchBytes int64) {
			change(t, a.mem, first.Path, first.Size-batchBytes+epochByte, flip(0))
		},
		"before other damage": func(a *agedLog, first SegmentInfo, batchBytes int64) {
			const magicByte = 16
			change(t, a.mem, first.Path, batchBytes+epochByte, flip(0))
			change(t, a.mem, first.Path, 2*batchBytes+magicByte, flip(2))
		},
	} {
		t.Run(name, func(t *testing.T) {
			all, history := filledReplicas(t)
			a := all[0]
			spoil(a, a.l.Segments()[0], int64(len(history[0])))
			a.restart(".summary", "klamm.journal", "klamm.recent")

			for _, d := range a.l.Damage() {
				must(t, a.l.Repair(t.Context(), d, []Source{sourceOf(all[1])}))
			}
			if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
				t.Errorf("the log differs, and has the damage %v", a.l.Damage())
			}
		})
	}
}

func TestALogWithoutItsFirstSegmentOpensAgain(t *testing.T) {
	all, history := filledReplicas(t)
	a := all[0]
	a.restart(".summary", "klamm.journal", "klamm.recent", missingName(0))
	a.checkpoint()
	a.restart()

	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), []Source{sourceOf(all[1])}))
	if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
		t.Errorf("the log differs, and has the damage %v", a.l.Damage())
	}
}

func TestARaisedOffsetAtTheEndOfARepairedSegmentIsNoGap(t *testing.T) {
	all, history := filledReplicas(t)
	a, sources := all[0], []Source{sourceOf(all[1])}
	spoilBatch(t, a, 0)
	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), sources))

	const offsetByte = 6
	first := a.l.Segments()[0]
	change(t, a.mem, first.Path, first.Size-int64(len(history[0]))+offsetByte, flip(7))
	a.restart(".summary", "klamm.journal", "klamm.recent")

	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), sources))
	if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
		t.Errorf("the log differs, and has the damage %v", a.l.Damage())
	}
}

func TestZerosThatReachIntoABaseOffsetDoNotMoveItsBatch(t *testing.T) {
	for _, restart := range []bool{false, true} {
		all, history := filledReplicas(t)
		a := all[0]

		const offsetBytes = 8
		for pos := range int64(len(history[0]) + offsetBytes) {
			change(t, a.mem, firstSegment, pos, func(byte) byte { return 0 })
		}
		if restart {
			a.restart(".summary", "klamm.journal", "klamm.recent")
		}

		if d := onlyDamage(t, a); d.From != 0 || d.To != 2 {
			t.Errorf("after a restart: %t: the damage is %v, want offsets 0 to 1", restart, d)
		}
	}
}

func TestACompactedLogGetsItsFirstSegmentFromAReplicaThatHasPurgedMore(t *testing.T) {
	for name, behind := range map[string]bool{"within that segment": false, "after the log's end": true} {
		t.Run(name, func(t *testing.T) {
			all := newReplicas(t, rand.New(rand.NewPCG(1, 1)))[:2]
			for _, a := range all {
				a.o.Compact, a.o.DeleteRetentionMs, a.o.MaxMessageBytes = true, 1000, 1<<20
				a.l.SetOptions(a.o)
			}

			deleteAndWrite := func(to []*agedLog) {
				replicate(to, keyed(t, plain(), "deleted", []byte("x")), 1)
				replicate(to, keyed(t, plain(), "deleted", nil), 1)
				for i := range 100 {
					replicate(to, keyed(t, plain(), fmt.Sprint("key", i), []byte("x")), 1)
				}
			}
			a, source := all[0], all[1]
			deleteAndWrite(all)
			if behind {
				deleteAndWrite(all[1:])
			}

			for range 2 { // the second cleaning purges the tombstones
				for range 60 {
					replicate(all[1:], keyed(t, plain(), "other", []byte("x")), 1)
				}
				source.now = source.now.Add(2 * time.Second)
				cleanNow(source)
			}

			a.checkpoint()
			a.restart(missingName(0))
			must(t, a.l.Repair(t.Context(), onlyDamage(t, a), []Source{sourceOf(source)}))

			a.l.SetHighWatermark(a.l.Bounds().End)
			if _, back := latestValues(t, a.l)["deleted"]; back || a.l.Refusal() != nil {
				t.Errorf("the deleted key is back: %t; the damage is %v", back, a.l.Damage())
			}
		})
	}
}

func TestAReplayOverADamagedMarkerLeavesItsTransactionUndecided(t *testing.T) {
	rebuild := func(t *testing.T, a *agedLog) {
		a.l.mu.Lock()
		defer a.l.mu.Unlock()

		rebuilt, err := a.l.producers.rebuild(a.l.store.end) // as after the loss of an idle file
		must(t, err)
		a.l.producers.replace(rebuilt)
	}

	for name, replay := range map[string]func(t *testing.T, a *agedLog, sources []Source, spoilMarker func()){
		"that it finds": func(t *testing.T, a *agedLog, _ []Source, spoilMarker func()) {
			spoilMarker()
			rebuild(t, a)
		},
		"that a scrub has found": func(t *testing.T, a *agedLog, _ []Source, spoilMarker func()) {
			spoilMarker()
			onlyDamage(t, a)
			rebuild(t, a)
		},
		"in the repair of other damage": func(t *testing.T, a *agedLog, sources []Source, spoilMarker func()) {
			spoilBatch(t, a, 0)
			a.restart(".summary", "klamm.journal", "klamm.recent")
			spoilMarker()
			must(t, a.l.Repair(t.Context(), a.l.Damage()[0], sources))
		},
	} {
		t.Run(name, func(t *testing.T) {
			all, _ := filledReplicas(t)
			a, sources := all[0], []Source{sourceOf(all[1])}
			first := replicate(all, keyed(t, inTransaction(1, 0, 0), "committed", []byte("x")), 1).BaseOffset()
			replicate(all, markerOf(t, 1, 0, record.ControlCommit), 1)
			replicate(all, keyed(t, inTransaction(1, 0, 1), "aborted", []byte("x")), 1)

			replay(t, a, sources, func() { spoilBatch(t, a, first+1) })

			// The next marker would end both transactions.
			if u := a.l.Txns().Undecided(0, first+3); u == nil || u.From != first || a.l.Refusal() == nil {
				t.Fatalf("undecided: %v; refusal: %v; damage: %v", u, a.l.Refusal(), a.l.Damage())
			}

			must(t, a.l.Repair(t.Context(), onlyDamage(t, a), sources))
			replicate(all, markerOf(t, 1, 0, record.ControlAbort), 1)

			aborted, err := a.l.Txns().Aborted(first, first+4)
			if want := []AbortedTxn{{Producer: 1, First: first + 2}}; err != nil || !slices.Equal(aborted, want) {
				t.Fatalf("%v are aborted, want %v (%v)", aborted, want, err)
			}
		})
	}
}

func TestALoweredOffsetDoesNotTakeThePlaceOfADamagedBatch(t *testing.T) {
	all, history := filledReplicas(t)
	a := all[0]

	const lastOffsetByte = 7
	spoilBatch(t, a, 0)
	change(t, a.mem, firstSegment, int64(len(history[0])+lastOffsetByte), flip(0))

	if d := onlyDamage(t, a); d.From != 0 || d.To != 2 {
		t.Errorf("the damage is %v, want offsets 0 to 1", d)
	}
}

func TestALogWhoseLostEndWasCompactedElsewhereEndsInTheRightEpoch(t *testing.T) {
	all := newReplicas(t, rand.New(rand.NewPCG(1, 1)))[:2]
	for _, a := range all {
		a.o.Compact, a.o.MaxMessageBytes = true, 1<<20
		a.l.SetOptions(a.o)
	}
	a, source := all[0], all[1]

	replicate(all, keyed(t, plain(), "kept", []byte("x")), 1)
	must(t, a.l.rollBefore(1))
	replicate(all, keyed(t, plain(), "replaced", []byte("x")), 2)
	for range 100 {
		replicate(all[1:], keyed(t, plain(), "replaced", []byte("x")), 2)
	}
	cleanNow(source)

	a.checkpoint()
	a.restart(missingName(1))
	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), []Source{sourceOf(source)}))

	if end := a.l.Bounds().End; end != 2 || a.l.EpochAt(1) != 2 {
		t.Errorf("the log ends at offset %d in epoch %d", end, a.l.EpochAt(end-1))
	}
}

func TestARaisedOffsetBeforeOtherDamageIsNoGap(t *testing.T) {
	const magicByte = 16

	for name, offsetByte := range map[string]int64{"beyond the segment": 5, "within the segment": 7} {
		for _, restart := range []bool{true, false} {
			all, history := filledReplicas(t)
			a := all[0]
			change(t, a.mem, a.l.Segments()[0].Path, offsetByte, flip(0))
			change(t, a.mem, a.l.Segments()[0].Path, int64(len(history[0]))+magicByte, flip(2))
			if restart {
				a.restart(".summary", "klamm.journal", "klamm.recent")
			}

			d := onlyDamage(t, a)
			if d.From != 0 || d.To != 2 {
				t.Fatalf("%s: the damage is %v", name, d)
			}

			must(t, a.l.Repair(t.Context(), d, []Source{sourceOf(all[1])}))
			if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
				t.Errorf("%s: the log differs, and has the damage %v", name, a.l.Damage())
			}
		}
	}
}

func TestAChangedOffsetAtTheEndOfASegmentDoesNotHideOtherDamage(t *testing.T) {
	const offsetByte, lengthByte, recordByte = 7, 8, 70

	for name, spoil := range map[string]func(a *agedLog, first SegmentInfo, batchBytes, batches int64){
		"raised to that of the damaged last batch": func(a *agedLog, first SegmentInfo, batchBytes, batches int64) {
			change(t, a.mem, first.Path, first.Size-2*batchBytes+offsetByte, func(byte) byte { return byte(batches - 1) })
			change(t, a.mem, first.Path, first.Size-batchBytes+lengthByte, flip(1))
		},
		"lowered to that of a damaged batch": func(a *agedLog, first SegmentInfo, batchBytes, batches int64) {
			change(t, a.mem, first.Path, first.Size-3*batchBytes+recordByte, flip(0))
			change(t, a.mem, first.Path, first.Size-batchBytes+offsetByte, func(byte) byte { return byte(batches - 3) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			all, history := filledReplicas(t)
			a, batchBytes := all[0], int64(len(history[0]))
			first := a.l.Segments()[0]
			spoil(a, first, batchBytes, first.Size/batchBytes)

			must(t, a.l.Repair(t.Context(), onlyDamage(t, a), []Source{sourceOf(all[1])}))
			if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
				t.Errorf("the log differs, and has the damage %v", a.l.Damage())
			}
		})
	}
}

func TestARaisedOffsetRightAfterDamageDoesNotMoveTheLogsEnd(t *testing.T) {
	const offsetByte, recordByte = 4, 70

	all, history := filledReplicas(t)
	a, batchBytes := all[0], int64(len(history[0]))
	for _, other := range all {
		must(t, other.l.rollBefore(other.l.Bounds().End))
	}
	for range 4 {
		history = append(history, replicate(all, batch(t, plain(), 1, 1, 10), 1))
	}
	must(t, a.l.Sync())

	segments := a.l.Segments()
	last := segments[len(segments)-1].Path
	change(t, a.mem, last, recordByte, flip(0))
	change(t, a.mem, last, batchBytes+offsetByte, flip(0))
	a.restart(".summary", "klamm.journal", "klamm.recent")

	if end := a.l.Bounds().End; end != int64(len(history)) {
		t.Fatalf("the log ends at offset %d, and has the damage %v", end, a.l.Damage())
	}
	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), []Source{sourceOf(all[1])}))
	if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
		t.Errorf("the log differs, and has the damage %v", a.l.Damage())
	}
}

func TestARepairedSegmentThatIsShortenedBeforeAMissingOneIsRepairedAgain(t *testing.T) {
	all, history := filledReplicas(t)
	a, sources := all[0], []Source{sourceOf(all[1])}
	spoilBatch(t, a, 0)
	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), sources))
	a.checkpoint()

	segments := a.l.Segments()
	f, err := a.mem.Open(segments[0].Path)
	must(t, err)
	must(t, errors.Join(f.Truncate(int64(len(history[0]))), f.Close(), a.mem.Remove(segments[1].Path)))
	a.restart(".summary")

	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), sources))
	if damage := a.l.Damage(); len(damage) > 0 || !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
		t.Errorf("the log differs, and has the damage %v", damage)
	}
}

func TestAScrubFindsThatAnEmptyCleanedSegmentIsMissing(t *testing.T) {
	all := newReplicas(t, rand.New(rand.NewPCG(1, 1)))[:2]
	for _, a := range all {
		a.o.Compact, a.o.MaxMessageBytes = true, 1<<20
		a.l.SetOptions(a.o)
	}
	a, sources := all[0], []Source{sourceOf(all[1])}

	replicate(all, keyed(t, plain(), "replaced", []byte("x")), 1)
	must(t, a.l.rollBefore(1))
	for range 100 {
		replicate(all, keyed(t, plain(), "replaced", []byte("x")), 1)
	}
	cleanNow(all[1])

	spoilBatch(t, a, 0)
	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), sources))
	empty := a.l.Segments()[0]
	if empty.Size != 0 {
		t.Fatalf("the first segment is %+v", empty)
	}

	// The next start would refuse appends until another replica confirms the gap.
	must(t, a.mem.Remove(empty.Path))
	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), sources))
	if a.restart(); len(a.l.Damage()) > 0 {
		t.Errorf("the damage is %v", a.l.Damage())
	}
}

package standby_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/mirroring"
)

func TestCompactionStaysBelowTheFloorOnAllReplicas(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, slices.Concat(compacted, []string{isMirror, isStandby})...)
		w.append(0, plain(0, 6, "k")...)
		w.idle()
		w.expect("[0k 1k 2k 3k 4k 5k] 0/6/6", 1, 2, 3)

		w.raiseFloor(6, 3)
		w.raiseFloor(6, 1)
		w.expect("[2k 3k 4k 5k] 0/6/6", 1, 2, 3)
		w.refuses(at(2), true, "offset 3")

		// The replicas have forgotten the floor, and their files say how far they have compacted.
		w.KillAll()
		w.Start()
		w.idle()
		w.expect("[2k 3k 4k 5k] 0/6/6", 1, 2, 3)
		w.refuses(at(2), true, "compacted its log up to offset 3")

		w.truncate("first", 3)
		w.expect("[2k] 0/3/3", 1, 2, 3)

		w.append(3, plain(3, 6, "k")...)
		w.set(mirroring.KeyStandby)
		w.expect("[5k] 0/6/6", 1, 2, 3) // segment.ms ends the active segment without an append
		w.quiet()
	})
}

func TestATransactionThatEndsAboveTheFloorReplacesNothing(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, slices.Concat(compacted, []string{isMirror, isStandby})...)
		w.append(0, keyed(-1, 0, "k"), keyed(-1, 1, "k"), keyed(7, 2, "k"), keyed(-1, 3, "x"), keyed(-1, 4, "y"))
		w.append(5, marker(7, 5, commit), keyed(-1, 6, "z"))
		w.raiseFloor(7, 4)
		w.expect("[1k 2k 3x 4y 6z] 0/7/7", 1, 2, 3)

		// A replica that has restarted no longer knows that transaction.
		w.Stop(3)
		w.Start(3)
		w.raiseFloor(7, 5)
		w.expect("[1k 2k 3x 4y 6z] 0/7/7", 1, 2, 3)

		w.truncate("first", 5)
		w.append(5, marker(7, 5, abort))
		w.expect("[1k 3x 4y] 0/6/6", 1, 2, 3)
		w.quiet()
	})
}

func TestTheStartStaysBelowTheFloor(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, isMirror, isStandby)
		w.must(w.try(mirroring.Append{Start: 10}, plain(10, 14, "a")...))
		w.expect("[10a 11a 12a 13a] 0/14/14", 1, 2, 3)

		w.must(w.try(mirroring.Append{End: 14, Start: 13, Floor: 11, HasFloor: true}))
		w.expect("[11a 12a 13a] 11/14/14", 1, 2, 3)

		var trim kadm.Offsets
		trim.AddOffset(topic, 0, 12, -1)
		deleted, _ := w.cl.Admin.DeleteRecords(w.t.Context(), trim)
		w.fails(deleted[topic][0].Err, "POLICY_VIOLATION")

		w.truncate("first", 11)
		w.expect("[] 11/11/11", 1, 2, 3)
		w.append(11, keyed(-1, 11, "b"))
		w.expect("[11b] 11/12/12", 1, 2, 3)
	})
}

func TestASourcesGapAfterTheCutIsNoCompactionAfterACrash(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, "cleanup.policy=compact", isMirror, isStandby)
		w.append(0, plain(0, 3, "k")...)
		w.append(3, keyed(-1, 20, "x"), keyed(-1, 21, "y"))
		w.expect("[0k 1k 2k 20x 21y] 0/22/22", 1, 2, 3)

		w.KillAll()
		w.Start()
		w.idle()

		w.truncate("first", 2)
		w.expect("[0k 1k] 0/2/2", 1, 2, 3)
		w.quiet()
	})
}

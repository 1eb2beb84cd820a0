package restorepoint_test

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAMirrorTopicIsRestoredAsAMirrorOnlyUnderItsName(t *testing.T) {
	const far = 5_000_000_000
	mirror := func(w *world, end int64, batches ...[]byte) {
		t.Helper()
		w.must(w.AppendMirrored(t, w.client, "orders", mirroring.Append{Mirror: "west", End: end, Start: far - 3}, batches...))
	}
	finish := func(w *world) {
		t.Helper()
		mirror(w, 2*far+1, testcluster.Marker(4, 2*far+1, record.ControlCommit))
		w.expect("orders", 0, []string{"5000000000=5000000000", "5000000007=5000000007", "10000000000=10000000000"})
	}

	w := start(t, 3)
	w.create("orders", 1, mirroring.KeyName+"=west")
	mirror(w, 0, testcluster.Batch(-1, far, far+7), testcluster.Batch(4, 2*far))
	p := w.point()

	// The copy's leader aborts the open transaction, and producers can write.
	w.beginRestore(points.RestoreQuery{Choice: points.Choice{At: p.TakenAt}, Topic: "orders", As: "copy"})
	w.awaitRestore()
	w.write("copy", 0, "own")
	w.expect("copy", 0, []string{"5000000000=5000000000", "5000000007=5000000007", "10000000002=own"})

	w.delete("orders")
	w.beginRestore(points.RestoreQuery{Choice: points.Choice{At: p.TakenAt}, Topic: "orders"})
	w.awaitRestore()
	finish(w)

	w.Stop(1, 2, 3)
	next := w.restored(p.ID, 3)
	finish(next)
	if id := next.image().NextProducerID(); mirroring.IsMirrored(id) {
		t.Errorf("the next producer id is %d", id)
	}
}

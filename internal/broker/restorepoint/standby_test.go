package restorepoint_test

import (
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAPointAfterAFailoverLacksWhatWasTruncated(t *testing.T) {
	w := start(t, 3)
	w.create("orders", 1, mirroring.KeyName+"=west", mirroring.KeyStandby+"=true")
	mirror := func(end int64, batches ...[]byte) {
		t.Helper()
		w.must(w.AppendMirrored(t, w.client, "orders", mirroring.Append{Mirror: "west", End: end}, batches...))
	}

	mirror(0, testcluster.Batch(-1, 0), testcluster.Batch(-1, 1, 2))
	w.point()

	// The log then ends where the first point does.
	cl, target := &client.Client{Client: w.client}, standby.Target{Topic: "orders", End: 1}
	refused, err := standby.Truncate(w.ctx, cl, "west", "cut", []standby.Target{target})
	w.must(errors.Join(err, refused[target]))
	mirror(1, testcluster.Batch(-1, 2))
	w.must(standby.BeginIncarnation(w.ctx, cl, "cut"))
	p := w.point()

	w.Stop(1, 2, 3)
	next := w.restored(p.ID, 3)
	next.expect("orders", 0, []string{"0=0", "2=2"})

	// Another failover leaves paused what the restore has paused, and only that.
	next.create("later", 1)
	cl = &client.Client{Client: next.client}
	for _, id := range []string{"second", "third"} {
		before := next.image().Backup().Incarnation().ID
		next.must(standby.BeginIncarnation(next.ctx, cl, id))

		// The broker that answers may be more than one incarnation behind, so any other id is not enough.
		var info incarnation.Info
		next.until("the incarnation is known", func() bool {
			info, _ = incarnation.Fetch(next.ctx, cl)
			return info.Replaces(before.String()) && info.ID == next.image().Backup().Incarnation().ID.String()
		})

		image := next.image()
		for topic, want := range map[string]int32{"orders": image.Backup().Restored.LeaderEpoch, "later": 0} {
			if got := info.InheritedBelow(image.Topic(topic).Partitions[0].LeaderEpoch); got != want {
				t.Errorf("after failover %s, %s has inherited the epochs below %d, want %d", id, topic, got, want)
			}
		}
	}
}

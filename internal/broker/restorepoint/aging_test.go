package restorepoint_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/points"
)

func TestRecordsAndOffsetsDoNotAgeInTheStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		quickly := []string{"offsets.retention.minutes=1", "offsets.retention.check.interval.ms=100"}
		old := newWorld(t, newStore(), 1, quickly...).begin()
		old.create("orders", 1, "retention.ms=60000", "segment.ms=1000")
		old.create("tiered", 1, "retention.ms=60000", "remote.storage.enable=true")
		for _, value := range []string{"a", "b"} {
			old.write("orders", 0, value)
			old.write("tiered", 0, value)
			time.Sleep(2 * time.Second)
		}
		old.upload("tiered", 0)

		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		old.must(old.admin.CommitAllOffsets(old.ctx, "billing", offsets))

		// The second restore is of a point that the restored cluster has taken, and goes on from the same age.
		w := old
		for range 2 {
			choice := points.Choice{Cluster: w.id(), Point: w.point().ID}
			w.client.Close()
			w.Stop(1)
			time.Sleep(time.Hour)

			w = w.second(1, quickly...)
			w.beginRestore(points.RestoreQuery{Choice: choice})
			w.awaitRestore()
			w.beginRestore(points.RestoreQuery{Choice: choice, Topic: "orders", As: "copy-" + choice.Point.String()})
			w.awaitRestore()
			time.Sleep(5 * time.Second)

			for _, topic := range []string{"orders", "tiered", "copy-" + choice.Point.String()} {
				if start, end := w.bounds(topic, 0); start != 0 || end != 2 {
					t.Errorf("%s has the offsets from %d to %d", topic, start, end)
				}
			}
			committed, err := w.admin.FetchOffsets(w.ctx, "billing")
			if at, _ := committed.Lookup("orders", 0); err != nil || at.At != 1 {
				t.Errorf("the group is at %+v: %v", at, err)
			}
		}

		time.Sleep(time.Minute)
		if start, _ := w.bounds("orders", 0); start == 0 {
			t.Error("the records no longer age")
		}
	})
}

func TestATopicThatIsRestoredIntoASmallClusterRemembersItsReplicas(t *testing.T) {
	w := start(t, 3)
	w.CreateTopic(t, "orders", 1, 3)
	w.CreateTopic(t, "scratch", 1, 1)

	small := w.restored(w.point().ID, 1)
	again := small.restored(small.point().ID, 1)
	for topic, want := range map[string]uint8{"orders": 3, "scratch": 0} {
		if got := again.image().Topic(topic).Partitions[0].Wanted; got != want {
			t.Errorf("%s wants %d replicas instead of %d", topic, got, want)
		}
	}
}

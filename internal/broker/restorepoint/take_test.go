package restorepoint_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

var compacted = []string{
	"cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=0",
}

func TestTheDefaultScopeIncludesState(t *testing.T) {
	w := start(t, 1, "klamm.backup.scope=state")
	for topic, configs := range map[string][]string{
		"plain": nil, "app-words-repartition": nil, "_service": nil, "jobs": nil, "queue": nil,
		"tiered": tiered, "compacted": compacted, "chosen": {"klamm.backup.include=true"},
		"cache": {"cleanup.policy=compact", "klamm.backup.include=false"},
	} {
		w.create(topic, 1, configs...)
	}
	w.create("later", 1, "klamm.delay.target=jobs")

	worker := w.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("queue"))
	var served bool
	polled := make(chan struct{})
	go func() {
		defer close(polled)
		served = worker.PollFetches(w.ctx).NumRecords() > 0
	}()
	w.until("the worker has a job", func() bool {
		w.write("queue", 0, "job")
		select {
		case <-polled:
			return true
		default:
			return false
		}
	})

	w.point()
	leftOut := w.ask(points.Query{List: &points.Choice{}}).Listing.LeftOut
	if !served || !slices.Equal(leftOut, []string{"cache", "plain"}) {
		t.Errorf("left out are %v", leftOut)
	}

	// The group's state follows a restored topic, also when that is deleted again.
	w.delete("queue")
	w.undelete("queue")
	w.delete("queue")
	w.point()
}

func TestPointsAreIncremental(t *testing.T) {
	w := start(t, 1)
	w.create("large", 1)
	w.create("many", 400)
	w.write("large", 0, numbered("large", 100, 1000)...)
	first := w.point()

	w.write("many", 7, "one")
	if second := w.point(); second.Uploaded > first.Uploaded/20 || second.Bytes <= first.Bytes {
		t.Errorf("the first point has uploaded %d bytes, and one after one record %d", first.Uploaded, second.Uploaded)
	}
	if third := w.point(); third.Uploaded != 0 {
		t.Errorf("a point without changes has uploaded %d bytes", third.Uploaded)
	}
	if full := w.await(&points.CreateQuery{Full: true}); full.Uploaded < first.Uploaded {
		t.Errorf("a full point has uploaded %d bytes, and the first %d", full.Uploaded, first.Uploaded)
	}
}

func TestTheKeeperHasMetricsAndWarnsOfNothing(t *testing.T) {
	w := start(t, 1)
	w.create("events", 1)
	p := w.point()

	families, err := w.Nodes[1].Metrics.Gather()
	w.must(err)
	got := map[string]float64{}
	for _, f := range families {
		if name, ok := strings.CutPrefix(f.GetName(), "klamm_backup_"); ok {
			got[name] = f.Metric[0].GetGauge().GetValue() + f.Metric[0].GetCounter().GetValue()
		}
	}

	taken := float64(p.TakenAt.UnixMilli()) / 1e3
	if len(got) != 6 || got["newest_timestamp_seconds"] != taken || got["uploaded_bytes_total"] == 0 || got["late"] != 0 {
		t.Errorf("the metrics are %v", got)
	}
	if said := w.Nodes[1].Log.String(); strings.Contains(said, "backup_late") || strings.Contains(said, "backup_cleanup_failed") {
		t.Error("the node has warned")
	}
}

func TestEveryPointOfAGrowingTopicComesBack(t *testing.T) {
	w := start(t, 1)
	w.create("events", 1)

	want := map[points.ID][]string{}
	for i := range 40 {
		w.write("events", 0, numbered(fmt.Sprint("r", i), 1+i%3, []int{10, 10, 10, 900, 3000}[i%5])...)
		if i%13 == 12 {
			w.trim("events", 0, int64(i))
		}
		if p := w.point(); i%8 == 7 {
			want[p.ID] = w.read("events", 0)
		}
	}

	for id, records := range want {
		name := fmt.Sprint("events-", int64(id))
		w.beginRestore(points.RestoreQuery{Choice: points.Choice{Point: id}, Topic: "events", As: name})
		w.awaitRestore()
		w.expect(name, 0, records)
	}
}

func TestACutOutlivesTrimsAndCompaction(t *testing.T) {
	w := start(t, 1)
	w.create("events", 1, "segment.ms=1")
	w.create("state", 1, compacted...)
	for i := range 6 { // more partitions than a broker uploads at a time, so that the others wait unread
		name := fmt.Sprint("a", i)
		w.create(name, 1)
		w.write(name, 0, numbered("filler", 3, 1000)...)
	}
	w.write("events", 0, numbered("event", 20, 100)...)
	w.write("state", 0, "a1", "b1")
	events := w.read("events", 0)

	gate, q := w.store.holdUp(true), &points.CreateQuery{}
	q.Ticket = &w.ask(points.Query{Create: q}).Creation.Ticket
	<-gate.reached

	w.trim("events", 0, 20)
	w.write("state", 0, "a2", "b-")
	w.until("the old values are compacted", func() bool {
		w.write("state", 0, "c1")
		return !slices.Contains(w.read("state", 0), "0=a1")
	})
	close(gate.open)

	next := w.restored(w.await(q).ID, 1)
	next.expect("events", 0, events)
	next.expect("state", 0, []string{"0=a1", "1=b1"})
}

func TestAKeyStaysDeletedIfNoPointHasSeenItsTombstone(t *testing.T) {
	w := start(t, 1)
	w.create("state", 1, compacted...)
	w.write("state", 0, "a1", "b1")
	w.point()

	w.write("state", 0, "a-")
	w.until("the tombstone is purged", func() bool {
		w.write("state", 0, "c1")
		return w.read("state", 0)[0] == "1=b1" && !slices.Contains(w.read("state", 0), "2=")
	})

	if got := w.restored(w.point().ID, 1).read("state", 0); got[0] != "1=b1" {
		t.Errorf("the restored topic has %v", got)
	}
}

func TestAPointWithoutAnOfflinePartitionSaysSo(t *testing.T) {
	w := start(t, 3, often)
	w.CreateTopic(t, "single", 3, 1)
	lost := int32(slices.IndexFunc([]int32{0, 1, 2}, func(p int32) bool { return w.Leader(t, "single", p) == 3 }))
	w.write("single", lost, "old")
	complete := w.point()
	w.Stop(3)

	p := w.await(&points.CreateQuery{})
	if p.Lacking != 1 || p.Gaps[0] != (points.Gap{Topic: "single", Partition: lost, Reason: "it has no leader"}) {
		t.Errorf("the point lacks %d partitions: %+v", p.Lacking, p.Gaps)
	}
	if s := w.status(); s.Newest.ID < complete.ID || !s.Newest.Complete() {
		t.Errorf("the newest complete point is %+v", s.Newest)
	}

	next := w.second(1)
	plan := next.ask(points.Query{Restore: &points.RestoreQuery{Choice: points.Choice{Cluster: w.id()}}}).Plan
	if !plan.Point.Complete() {
		t.Errorf("a restore chooses %+v", plan.Point)
	}
	next.beginRestore(points.RestoreQuery{Choice: points.Choice{Cluster: w.id(), Point: p.ID}})
	next.awaitRestore()
	next.expect("single", lost, []string{"0=old"})

	w.Start(3)
	w.until("points are complete again", func() bool { return w.status().Newest.ID > p.ID })
}

func TestNoPointIsCompleteIfTheBrokersHaveDifferentStores(t *testing.T) {
	w := start(t, 2)
	w.Stop(2)

	// An old copy has the other broker's marks, so the brokers do not notice that their stores differ.
	old := newStore()
	for key, data := range w.store.objects() {
		old.set(key, data)
	}
	w.Store = old
	w.Start(2)
	w.CreateTopic(t, "events", 2, 1)
	w.write("events", 0, "one")
	w.write("events", 1, "two")

	q := &points.CreateQuery{}
	w.until("the checkpointer names the cause", func() bool {
		c := w.ask(points.Query{Create: q}).Creation
		q.Ticket = &c.Ticket
		if c.Point != nil && c.Point.Complete() {
			t.Fatalf("the point is %+v", c.Point)
		}
		return strings.Contains(fmt.Sprint(c.Failure, c.Point), "the same store")
	})
}

func TestAnotherKeeperContinuesThePoints(t *testing.T) {
	w := start(t, 3)
	w.create("events", 3)
	w.write("events", 0, numbered("event", 50, 1000)...)
	first := w.point()

	w.Stop(1)
	var second *points.Summary
	w.Until(t, "node 2 has taken a point", func(ctx context.Context) bool {
		a, err := testcluster.AskPoints(ctx, w.client.Broker(3), points.Query{Create: &points.CreateQuery{Ticket: &first.ID}})
		if err == nil {
			second = a.Creation.Point
		}
		return second != nil
	})

	if !second.Complete() || second.Uploaded > first.Uploaded/10 {
		t.Errorf("the first point has uploaded %d bytes, and the next checkpointer's is %+v", first.Uploaded, second)
	}
}

func TestPointsCanBeTurnedOffAgain(t *testing.T) {
	w := start(t, 1, often)
	w.create("events", 1)
	w.write("events", 0, "one")
	w.point()

	w.set("", points.KeyScope, points.ScopeNone)
	_, err := w.try(points.Query{Create: &points.CreateQuery{}})
	if err == nil || !strings.Contains(err.Error(), points.KeyScope) {
		t.Errorf("a point without a scope: %v", err)
	}
	w.set("", points.KeyRetention, "0")
	w.until("the points are gone", func() bool { return !w.image().Backup().Kept })

	if left := w.store.keys("/points/"); len(left) > 0 {
		t.Errorf("the store still has %v", left)
	}
}

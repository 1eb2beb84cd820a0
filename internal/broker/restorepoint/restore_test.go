package restorepoint_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

func TestAClusterComesBackAsItWas(t *testing.T) {
	w := start(t, 3, "log.retention.ms=-1")
	w.create("plain", 2)
	w.create("tiered", 2, tiered...)
	w.create("left", 1, "klamm.backup.include=false")
	w.set("plain", "flush.before.ack", "false")
	w.set("plain", "flush.before.ack", "true") // the controller notes the time among the keys
	w.write("plain", 0, numbered("plain", 30, 200)...)
	w.trim("plain", 0, 7)
	w.write("left", 0, "one", "two")

	w.write("tiered", 0, numbered("old", 60, 500)...)
	w.must(w.transact("aborter", "tiered", "aborted", "aborted").EndTransaction(w.ctx, kgo.TryAbort))
	w.upload("tiered", 0)
	w.write("tiered", 0, "new")
	w.must(w.transact("committer", "tiered", "committed", "committed").EndTransaction(w.ctx, kgo.TryCommit))

	var offsets kadm.Offsets
	offsets.AddOffset("plain", 0, 12, -1)
	w.must(w.admin.CommitAllOffsets(w.ctx, "billing", offsets))
	want := [][]string{w.read("plain", 0), w.read("tiered", 0), w.read("tiered", 1)}

	open := w.transact("open", "tiered", "open", "open")
	p := w.point()
	w.must(open.EndTransaction(w.ctx, kgo.TryCommit))
	w.write("plain", 0, "too late")
	w.Stop(1, 2, 3)
	before := w.store.objects()

	next := w.restored(p.ID, 3, "offsets.topic.num.partitions=5")
	next.expect("plain", 0, want[0])
	next.expect("tiered", 0, want[1])
	next.expect("tiered", 1, want[2])
	if start, end := next.bounds("left", 0); start != 2 || end != 2 {
		t.Errorf("the topic that was left out has the offsets from %d to %d", start, end)
	}

	next.until("the group is back", func() bool {
		fetched, err := next.admin.FetchOffsets(next.ctx, "billing")
		return err == nil && fetched["plain"][0].At == 12
	})
	configs := next.image().Config(metadata.TopicResource, "plain")
	if next.topicID("plain") != w.topicID("plain") || configs["retention.ms"] != "-1" {
		t.Errorf("the topic has another id, or has lost the old default: %v", configs)
	}

	next.write("tiered", 0, "after")
	next.upload("tiered", 0)
	next.InSync(t, "plain")
	after := next.store.objects()
	for key, data := range before {
		if !bytes.Equal(after[key], data) {
			t.Errorf("the drill has changed %s", key)
		}
	}
}

func TestAClusterWithTheOldIdKeepsItsObjectsApart(t *testing.T) {
	w := start(t, 1)
	w.create("tiered", 1, tiered...)
	w.write("tiered", 0, numbered("old", 40, 500)...)
	w.upload("tiered", 0)
	w.write("tiered", 0, "tail")
	p, want := w.point(), w.read("tiered", 0)
	w.Stop(1)
	before := w.store.objects()

	next := newWorld(t, w.store, 1)
	cfg, err := nodeconfig.Read(nodeconfig.Source{Overrides: next.Nodes[1].Config, InsecureListen: true})
	w.must(err)
	cfg.ClusterID = w.id()
	_, err = node.Format(cfg, node.Host{Disk: next.Nodes[1].Disk}, nil)
	w.must(err)

	next.begin().beginRestore(points.RestoreQuery{Choice: points.Choice{Cluster: w.id(), Point: p.ID}})
	next.awaitRestore()
	next.expect("tiered", 0, want)
	next.write("tiered", 0, "new")
	next.upload("tiered", 0)

	later := next.point()
	if next.image().Home(next.topicID("tiered")) == w.image().Home(w.topicID("tiered")) || len(next.verify(later.ID)) > 0 {
		t.Error("the new cluster writes into the old one's home, or its point is damaged")
	}
	after := next.store.objects()
	for key, data := range before {
		if !bytes.Equal(after[key], data) && !strings.Contains(key, "/marks/") {
			t.Errorf("the new cluster has changed %s", key)
		}
	}

	if plan := next.ask(points.Query{Restore: &points.RestoreQuery{Choice: points.Choice{Cluster: w.id()}}}).Plan; !plan.Begun {
		t.Errorf("a repeated restore plans %+v", plan)
	}
}

func TestOneTopicComesBackWithWholeTransactions(t *testing.T) {
	w := start(t, 3)
	w.create("orders", 2, tiered...)
	w.write("orders", 0, numbered("old", 80, 1000)...)
	w.upload("orders", 0)
	w.write("orders", 0, "tail")
	want := w.read("orders", 0)

	open := w.transact("open", "orders", "open", "open")
	p := w.point()
	w.must(open.EndTransaction(w.ctx, kgo.TryCommit))
	w.write("orders", 0, "mistake")
	w.point()

	w.beginRestore(points.RestoreQuery{Choice: points.Choice{At: p.TakenAt}, Topic: "orders", As: "before"})
	w.awaitRestore()
	w.purge("orders")
	w.until("the first topic's objects are deleted", func() bool {
		image := w.image()
		return len(w.store.holding("mistake")) == 0 && !slices.ContainsFunc(slices.Collect(image.Tiers()), image.Abandoned)
	})

	w.expect("before", 0, want)
	w.expect("before", 1, nil)
	w.write("before", 1, "new")
	w.expect("before", 1, []string{"2=new"})
}

func TestDamageIsNamedWithTheNewestWholePoint(t *testing.T) {
	w := start(t, 1)
	w.create("events", 1)
	w.write("events", 0, numbered("first", 3, 1000)...)
	whole, want := w.point(), w.read("events", 0)
	w.write("events", 0, numbered("second", 3, 1000)...)
	w.point()
	w.write("events", 0, "third")
	newest := w.point()

	key := w.store.holding("second")[0]
	intact := w.store.objects()[key]
	w.store.set(key, bytes.Replace(intact, []byte("second"), []byte("sEcond"), 1))
	if damage := w.verify(newest.ID); len(damage) != 1 || damage[0].Object != key || damage[0].Topic != "events" {
		t.Errorf("a verification finds %+v", damage)
	}

	// Only reading finds a wrong checksum.
	next, choice := w.second(1), points.Choice{Cluster: w.id()}
	next.beginRestore(points.RestoreQuery{Choice: choice})
	next.until("the restore names the object", func() bool {
		damage := next.status().Restore.Damage
		return len(damage) == 1 && damage[0].Object == key
	})
	plan := next.ask(points.Query{Restore: &points.RestoreQuery{Choice: choice, Avoid: []string{key}}}).Plan
	if plan.Whole.ID != whole.ID {
		t.Errorf("the newest whole point is %+v", plan.Whole)
	}

	choice.Point = whole.ID
	next.beginRestore(points.RestoreQuery{Choice: choice})
	next.awaitRestore()
	next.expect("events", 0, want)

	w.must(w.store.Delete(w.ctx, key))
	choice.Point = newest.ID
	plan = w.second(1).ask(points.Query{Restore: &points.RestoreQuery{Choice: choice, Begin: true}}).Plan
	if plan.Begun || len(plan.Damage) != 1 || plan.Damage[0].Object != key || plan.Whole.ID != whole.ID {
		t.Errorf("without the object, the plan is %+v", plan)
	}
}

func TestARestoreOutlastsItsBrokers(t *testing.T) {
	w := start(t, 3)
	w.create("events", 3)
	want := map[int32][]string{}
	for p := range int32(3) {
		w.write("events", p, numbered("event", 10, 1000)...)
		want[p] = w.read("events", p)
	}
	p := w.point()

	next := w.second(3)
	gate := w.store.holdUp(false)
	next.beginRestore(points.RestoreQuery{Choice: points.Choice{Cluster: w.id(), Point: p.ID}})
	<-gate.reached
	if _, err := next.try(points.Query{Create: &points.CreateQuery{}}); err == nil || !next.status().Restore.Whole {
		t.Error("a cluster that is being restored takes a point")
	}

	next.PowerOff(2)
	next.Start(2)
	next.Kill(3)
	close(gate.open)
	next.awaitRestore()
	next.Start(3)
	next.InSync(t, "events")

	next.Stop(2)
	for _, partition := range slices.Sorted(maps.Keys(want)) {
		next.expect("events", partition, want[partition])
	}
}

func TestOnlyAnUnusedClusterIsReplaced(t *testing.T) {
	w := start(t, 1)
	w.create("events", 2)
	w.write("events", 1, "old")
	q := points.RestoreQuery{Choice: points.Choice{Cluster: w.id(), Point: w.point().ID}, Begin: true}

	used := w.second(1)
	used.create("other", 1)
	used.write("other", 0, "precious")
	for cluster, want := range map[*world]string{used: "topic other has records", w: "its own"} {
		if plan := cluster.ask(points.Query{Restore: &q}).Plan; plan.Begun || !strings.Contains(plan.InUse, want) {
			t.Errorf("the plan is %+v, want %q", plan, want)
		}
	}

	unused := w.second(1)
	unused.create("events", 1)
	unused.beginRestore(q)
	unused.awaitRestore()
	unused.expect("events", 1, []string{"0=old"})

	unused.write("events", 1, "new")
	unused.beginRestore(q)
	unused.expect("events", 1, []string{"0=old", "1=new"})
}

func TestTakingOverFromAPointLeavesLaterRecordsAlone(t *testing.T) {
	w := start(t, 1, often)
	w.create("tiered", 1, tiered...)
	w.write("tiered", 0, numbered("adopted", 40, 1000)...)
	w.upload("tiered", 0)
	p := w.point()
	w.write("tiered", 0, numbered("later", 40, 1000)...)
	w.upload("tiered", 0)
	w.Stop(1)

	next := w.restored(p.ID, 1, often, "klamm.backup.retention.ms=0")
	next.set("tiered", tiering.KeyTakeOver, "true")
	next.until("it has taken over", func() bool { return len(next.tier("tiered", 0).Inherited) > 0 })

	inTier := func(text string) []string {
		return slices.DeleteFunc(w.store.holding(text), func(key string) bool { return strings.Contains(key, "/points/") })
	}
	later := inTier("later")
	next.trim("tiered", 0, 40)
	next.until("the first records are deleted", func() bool { return len(inTier(numbered("adopted", 1, 1000)[0])) == 0 })
	if got := inTier("later"); len(later) == 0 || !slices.Equal(got, later) {
		t.Errorf("of the objects %v, %v are left", later, got)
	}
}

package restorepoint_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/points"
)

func TestDeletedRecordsLeaveTheStoreWithTheirPoints(t *testing.T) {
	w := start(t, 1, often)
	w.create("events", 2)
	w.create("tiered", 1, tiered...)
	w.create("gone", 1, tiered...)
	w.create("state", 1, compacted...)

	w.write("events", 1, "idle")
	w.write("events", 0, "secret-small")
	w.write("tiered", 0, numbered("secret-tiered", 30, 500)...)
	w.write("gone", 0, "secret-gone")
	w.write("state", 0, "k-secret-value")
	w.upload("tiered", 0)
	w.upload("gone", 0)
	p, records := w.point(), w.read("tiered", 0)

	w.set("", "klamm.delete.retention.ms", "0")
	_, err := w.admin.DeleteTopic(w.ctx, "gone")
	w.must(err)
	w.trim("events", 0, 1)
	w.trim("tiered", 0, 30)
	w.until("the value is compacted", func() bool {
		w.write("state", 0, "k-public")
		return !strings.Contains(w.read("state", 0)[0], "secret")
	})
	w.until("the tier has let go", func() bool {
		count := 0
		for range w.image().Tiers() {
			count++
		}
		return count == 1 && len(w.store.keys(points.TrashExtension)) >= 3
	})

	next := w.restored(p.ID, 1, "klamm.backup.scope=none")
	next.expect("tiered", 0, records)
	next.expect("gone", 0, []string{"0=secret-gone"})
	next.Stop(1)

	w.set("", points.KeyRetention, "0")
	w.until("the records have left the store", func() bool {
		for _, key := range w.store.holding("secret") {
			if strings.HasPrefix(key, w.id()) {
				return false
			}
		}
		return len(w.store.keys(points.TrashExtension)) == 0
	})

	w.set("", points.KeyRetention, "86400000")
	w.restored(w.point().ID, 1).expect("events", 1, []string{"0=idle"})
}

func TestAPurgeRemovesATopicFromAllPoints(t *testing.T) {
	w := start(t, 1)
	w.create("kept", 1)
	w.create("plain", 2)
	w.create("tiered", 1, tiered...)
	w.write("kept", 0, "public")
	w.write("plain", 0, "secret")
	w.write("plain", 1, numbered("secret", 5, 1000)...)
	w.write("tiered", 0, "secret")
	w.upload("tiered", 0)
	p := w.point()

	w.purge("plain")
	w.purge("tiered")
	w.until("the records have left the store", func() bool { return len(w.store.holding("secret")) == 0 })

	if damage := w.verify(p.ID); len(damage) > 0 {
		t.Errorf("the point is damaged: %+v", damage)
	}
	next := w.restored(p.ID, 1)
	next.expect("kept", 0, []string{"0=public"})
	if next.image().Topic("plain") != nil || next.image().Topic("tiered") != nil {
		t.Error("a purged topic has come back")
	}
}

func TestDeletingAPointLeavesTheOthersWhole(t *testing.T) {
	w := start(t, 1)
	w.create("events", 2)
	w.write("events", 1, numbered("shared", 5, 1000)...)
	first := w.point()

	w.write("events", 0, numbered("middle", 5, 1000)...)
	middle := w.point()
	w.trim("events", 0, 5)
	last := w.point()

	w.ask(points.Query{Delete: []points.ID{middle.ID}})
	w.until("the middle point's records are deleted", func() bool { return len(w.store.holding("middle")) == 0 })
	if damage := append(w.verify(first.ID), w.verify(last.ID)...); len(damage) > 0 {
		t.Errorf("the other points are damaged: %+v", damage)
	}

	var all []points.ID
	for _, p := range w.list() {
		all = append(all, p.ID)
	}
	w.ask(points.Query{Delete: all})
	w.until("all objects are deleted", func() bool { return len(w.store.holding("shared")) == 0 })
	w.restored(w.point().ID, 1).expect("events", 1, w.read("events", 1))
}

func TestAnIncompletePointKeepsTheTieredObjectsOfAnEarlierOne(t *testing.T) {
	w := start(t, 3)
	w.CreateTopic(t, "single", 3, 1, tiered...)
	lost := int32(slices.IndexFunc([]int32{0, 1, 2}, func(p int32) bool { return w.Leader(t, "single", p) == 3 }))
	w.write("single", lost, numbered("old", 30, 500)...)
	w.upload("single", lost)
	complete := w.point()

	w.trim("single", lost, 30)
	w.until("the tier has let go", func() bool { return len(w.store.keys(points.TrashExtension)) > 0 })
	w.Stop(3)
	incomplete := w.await(&points.CreateQuery{})

	orphan := w.image().PointsFolder().Data() + string(points.NewObject(complete.ID, points.IndexExtension))
	w.ask(points.Query{Delete: []points.ID{complete.ID}})
	w.store.set(orphan, []byte("orphan"))
	w.ask(points.Query{Delete: []points.ID{1}}) // so that the checkpointer looks at the store
	w.until("the checkpointer collects", func() bool { return len(w.store.holding("orphan")) == 0 })
	w.Start(3)
	w.await(&points.CreateQuery{}) // the checkpointer does one thing at a time

	if damage := w.verify(incomplete.ID); incomplete.Complete() || len(damage) > 0 {
		t.Errorf("the point lacks %+v, and has lost %+v", incomplete.Gaps, damage)
	}
}

func TestALostObjectIsNotInherited(t *testing.T) {
	w := start(t, 1)
	w.create("events", 1)
	w.write("events", 0, numbered("event", 5, 1000)...)
	w.point()

	w.must(w.store.Delete(w.ctx, w.store.holding("event0")[0]))
	w.ask(points.Query{Delete: []points.ID{1}}) // so that the checkpointer looks at the store
	w.until("the loss is noticed", func() bool { return strings.Contains(w.Nodes[1].Log.String(), "backup_object_lost") })

	if damage := w.verify(w.point().ID); len(damage) > 0 {
		t.Errorf("the next point is damaged too: %+v", damage)
	}
}

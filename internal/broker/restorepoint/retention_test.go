package restorepoint_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/points"
)

const day = 24 * time.Hour

// pinned takes a point with a name.
func (w *world) pinned(name string, keep time.Duration) *points.Summary {
	w.t.Helper()
	return w.await(&points.CreateQuery{Pin: &points.PinQuery{Name: name, KeepMs: keep.Milliseconds()}})
}

// setClocks puts the clocks of all nodes ahead.
func (w *world) setClocks(ahead time.Duration) {
	for _, n := range w.Nodes {
		n.SetClock(ahead)
	}
}

// awaitPoints has the checkpointer look at the store until that has exactly some points.
func (w *world) awaitPoints(want ...*points.Summary) {
	w.t.Helper()
	w.until(fmt.Sprintf("%d points are left", len(want)), func() bool {
		w.ask(points.Query{Delete: []points.ID{1}})
		return slices.EqualFunc(w.list(), want, func(got points.Summary, want *points.Summary) bool { return got.ID == want.ID })
	})
}

func TestANamedPointKeepsItsObjectsAndNoOthers(t *testing.T) {
	w := start(t, 1, often, "klamm.backup.retention.ms=0")
	w.create("events", 1)
	w.create("tiered", 1, tiered...)
	w.create("purged", 1, tiered...)
	w.write("events", 0, "wanted")
	w.write("tiered", 0, numbered("wanted", 200, 1000)...)
	w.write("purged", 0, "secret")
	w.upload("tiered", 0)
	w.upload("purged", 0)
	want := w.read("tiered", 0)
	p := w.pinned("before-change", 0)

	w.write("events", 0, "passing")
	w.write("tiered", 0, numbered("passing", 40, 1000)...)
	w.upload("tiered", 0)
	w.point()
	w.trim("events", 0, 2)
	w.trim("tiered", 0, 240)
	w.trim("purged", 0, 1)
	w.until("later records have left the store", func() bool { return len(w.store.holding("passing")) == 0 })

	w.purge("purged")
	w.until("the purged topic has left the store", func() bool { return len(w.store.holding("secret")) == 0 })
	if damage := w.verify(p.ID); len(damage) > 0 {
		t.Fatalf("the named point has lost %+v", damage)
	}
	next := w.restored(p.ID, 1, "klamm.backup.scope=none")
	next.expect("events", 0, []string{"0=wanted"})
	next.expect("tiered", 0, want)
	next.Stop(1)

	w.ask(points.Query{Release: []points.ID{p.ID}})
	w.until("its records have left the store", func() bool {
		isOwn := func(key string) bool { return strings.HasPrefix(key, w.id()) }
		return !slices.ContainsFunc(w.store.holding("wanted"), isOwn) && len(w.store.keys(points.TrashExtension)) == 0
	})
}

func TestANameOutlastsItsCheckpointerAndEndsWithItsTime(t *testing.T) {
	w := start(t, 3)
	w.create("events", 1)
	long, short := w.pinned("long", 90*day), w.pinned("short", 5*day)

	w.Stop(1)
	w.Start(1)
	w.InSync(t, "events")
	w.until("the name is refused", func() bool {
		q := points.CreateQuery{Ticket: &short.ID, Pin: &points.PinQuery{Name: "long"}}
		_, err := w.try(points.Query{Create: &q})
		return strings.Contains(fmt.Sprint(err), "has the name long already")
	})

	w.setClocks(3 * day)
	w.awaitPoints(long, short, w.point())
	w.setClocks(6 * day)
	w.awaitPoints(long, w.point())
	w.until("its pin is gone", func() bool { return len(w.store.keys("/pins/")) == 1 })
}

func TestTheScheduleKeepsTheLastPointOfEachDayAndWeek(t *testing.T) {
	t.Parallel()
	w := newWorld(t, newStore(), 1, "klamm.backup.retention.ms=0", "klamm.backup.keep.daily=2", "klamm.backup.keep.weekly=2",
		"log.retention.ms=-1")

	// The first day is the Saturday of next week, at noon.
	now := time.Now().UTC()
	first := now.Truncate(day).AddDate(0, 0, 13-int(now.Weekday())).Add(day / 2).Sub(now)
	w.setClocks(first)
	w.begin().create("events", 1)

	var last []*points.Summary
	for i := range 12 { // until the second Wednesday
		w.setClocks(first + time.Duration(i)*day)
		w.point()
		last = append(last, w.point())
	}

	w.awaitPoints(last[1], last[8], last[9], last[10], last[11])
	scheduled := w.ask(points.Query{List: &points.Choice{}}).Listing.Scheduled
	if scheduled[last[1].ID] != points.Weekly || scheduled[last[9].ID] != points.Daily || len(scheduled) != 4 {
		t.Errorf("the schedule keeps %v", scheduled)
	}
}

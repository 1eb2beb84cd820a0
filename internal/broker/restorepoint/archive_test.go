package restorepoint_test

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/points"
)

// collect has the checkpointer look at the store.
func (w *world) collect() { w.ask(points.Query{Delete: []points.ID{1}}) }

func TestTheNextPointReplacesArchivedObjects(t *testing.T) {
	for name, archived := range map[string]func(*world) []string{
		"records":               func(w *world) []string { return w.store.holding("ancient") },
		"records and documents": func(w *world) []string { return w.store.keys(w.image().PointsFolder().Data()) },
	} {
		t.Run(name, func(t *testing.T) {
			w := start(t, 1)
			w.create("events", 1)
			w.write("events", 0, numbered("ancient", 5, 1000)...)
			w.point()

			before := w.store.holding("ancient")
			w.store.archive(archived(w))
			w.until("the records are uploaded again", func() bool {
				w.collect()
				w.point()
				return len(w.store.holding("ancient")) > len(before)
			})

			w.restored(w.point().ID, 1).expect("events", 0, w.read("events", 0))
			if after := w.store.holding("ancient"); slices.ContainsFunc(before, func(key string) bool { return !slices.Contains(after, key) }) {
				t.Errorf("the older point has lost objects: it had %v, and there are %v", before, after)
			}
		})
	}
}

func TestTheStatusNamesTieredTopicsWithArchivedRecords(t *testing.T) {
	w := start(t, 1)
	w.create("events", 1, tiered...)
	w.write("events", 0, numbered("ancient", 5, 1000)...)
	w.upload("events", 0)
	w.point()

	await := func(want ...string) {
		w.until("the status follows the store", func() bool {
			w.collect()
			return slices.Equal(w.status().Archived.First, want)
		})
	}

	w.store.archive(w.store.holding("ancient"))
	await("events")

	w.store.archived.Clear()
	await()
}

func TestByDefaultAPointLeavesOutOnlyTopicsThatAskForIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t, newStore(), 1)
	for _, n := range w.Nodes {
		n.Config = slices.DeleteFunc(n.Config, func(line string) bool { return line == points.KeyScope+"=all" })
	}
	w.begin()

	w.create("orders", 1)
	w.create("clicks", 1, points.KeyInclude+"=false")
	w.create("prices", 1, "cleanup.policy=compact")
	if got := w.point().LeftOut; got != 1 {
		t.Errorf("it leaves out %d topics", got)
	}
}

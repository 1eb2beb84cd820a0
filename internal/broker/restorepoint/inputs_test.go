package restorepoint_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/points"
)

// commit gives a group an offset in the first partition of a topic.
func (w *world) commit(group, topic string, offset int64) {
	w.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	w.must(w.admin.CommitAllOffsets(w.ctx, group, offsets))
}

func TestTheDefaultScopeIncludesWhatStateDependsOn(t *testing.T) {
	w := start(t, 3, "klamm.backup.scope=state")
	readers := map[string]string{
		"of-view":      "_klamm-sql-default_query_TOTAL.3",
		"of-team-view": "sales._klamm-sql-default_query_SUMS.4",
		"of-stopped":   "order-counter",
		"of-consumer":  "billing",
		"refused":      "order-counter",
	}
	w.create("order-counter-by-id-changelog", 1, compacted...)
	w.create("jobs", 1, "klamm.queue.enable=true")
	w.write("jobs", 0, "waiting")
	for topic, group := range readers {
		w.create(topic, 1)
		w.write(topic, 0, "read", "unread")
		w.commit(group, topic, 1)
	}
	w.set("refused", points.KeyInclude, "false")

	p := w.point()
	leftOut := w.ask(points.Query{List: &points.Choice{}}).Listing.LeftOut
	if !slices.Equal(leftOut, []string{"of-consumer", "refused"}) {
		t.Errorf("the point leaves out %v", leftOut)
	}

	next := w.restored(p.ID, 1)
	next.expect("of-view", 0, []string{"0=read", "1=unread"})
	next.expect("jobs", 0, []string{"0=waiting"})
}

package standby_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/kafka/incarnation"
)

func (w *world) beginIncarnation(id string) incarnation.Info {
	w.t.Helper()
	w.must(standby.BeginIncarnation(w.t.Context(), w.cl, id))
	w.idle()

	info, err := incarnation.Fetch(w.t.Context(), w.cl)
	w.must(err)
	return info
}

func TestAnIncarnationTellsWhereThePartitionsEndedAndPausesNothing(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, isMirror)
		w.append(0, plain(0, 3, "a")...)

		first := w.beginIncarnation("first")
		w.append(3, keyed(-1, 3, "b"))
		again := w.beginIncarnation("first")
		if again != first || !first.Replaces("") || first.Restoring || first.PointMs == 0 {
			w.t.Fatalf("got %+v, and then %+v", first, again)
		}

		known, err := w.cl.Admin.ListTopics(w.t.Context(), topic)
		w.must(err)
		epoch := known[topic].Partitions[0].LeaderEpoch
		if below := first.InheritedBelow(epoch); below != 0 {
			w.t.Errorf("connectors and mirrors from before epoch %d would be paused", below)
		}

		var q kadm.OffsetForLeaderEpochRequest
		q.Add(topic, 0, first.FirstEpoch(epoch)-1)
		ends, err := w.cl.Admin.OffsetForLeaderEpoch(w.t.Context(), q)
		if w.must(err); ends[topic][0].EndOffset != 3 {
			w.t.Errorf("a sink learns %+v, want the end 3", ends[topic][0])
		}

		second := w.beginIncarnation("second")
		w.KillAll()
		w.Start()
		if again := w.beginIncarnation("first"); again != second || !second.Replaces(first.ID) || second.PointMs <= first.PointMs {
			w.t.Errorf("got %+v, %+v and %+v", first, second, again)
		}
		w.expect("[0a 1a 2a 3b] 0/4/4", 1, 2, 3)
	})
}

package restorepoint_test

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/points"
)

func TestTheReportsOfServicesAreNotRestoredAndDoNotPreventARestore(t *testing.T) {
	w := start(t, 1)
	w.create("orders", 1)
	w.write("orders", 0, "order")
	w.create(copying.ReportsTopic, 1)
	w.write(copying.ReportsTopic, 0, "old report")

	point := w.point()
	if point.Topics != 1 || point.LeftOut != 0 || len(w.store.holding("old report")) > 0 {
		t.Errorf("the point has the reports, or counts them as left out: %+v", point)
	}

	next := w.second(1)
	next.create(copying.ReportsTopic, 1)
	next.write(copying.ReportsTopic, 0, "new report")
	own := next.read(copying.ReportsTopic, 0)

	next.beginRestore(points.RestoreQuery{Choice: points.Choice{Cluster: w.id(), Point: point.ID}})
	next.awaitRestore()
	next.expect("orders", 0, w.read("orders", 0))
	next.expect(copying.ReportsTopic, 0, own)
}

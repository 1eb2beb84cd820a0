package share

import (
	"math"
	"testing"
)

func TestTheCountOfFinishedRecordsDoesNotWrapInALargeGap(t *testing.T) {
	g := newGroup(t)
	const afterGap = 3 << 30
	read := &Read{First: 0, Last: afterGap, Batches: []Span{{}, {First: afterGap, Last: afterGap}}}
	g.Acquire(g.now, &g.o, &Want{Member: "a", Records: 10}, read)
	g.written = -1 // so that there is something to write

	if w, _ := g.Write(Instant{}, &g.o); w.DeliveryCompleteCount != math.MaxInt32 {
		t.Errorf("%d records count as finished", w.DeliveryCompleteCount)
	}
}

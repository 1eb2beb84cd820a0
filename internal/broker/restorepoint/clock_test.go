package restorepoint_test

import (
	"testing"
	"time"
)

func TestUnsavedChangesAreReportedWhenTheClockIsSetBack(t *testing.T) {
	w := start(t, 1)
	w.create("events", 1)
	w.write("events", 0, "saved")
	w.Nodes[1].SetClock(time.Hour)
	w.point()

	gate := w.store.holdUp(true)
	defer close(gate.open)
	w.write("events", 0, "unsaved")

	w.Stop(1)
	w.Nodes[1].SetClock(0)
	w.Start(1)
	w.until("the time since the point counts", func() bool {
		s := w.status()
		return s.Newest != nil && s.UnsavedMs > 0
	})
}

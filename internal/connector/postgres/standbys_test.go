package postgres

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStandbyThatDoesNotMoveIsAStallWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shown string
		var w standbyWatch
		w.stall.Show = func(reason string) func() {
			shown = reason
			return func() { shown = "" }
		}

		for i, look := range []struct {
			behind  laggard
			stalled bool
		}{
			{laggard{}, false},
			{laggard{}, false},
			{laggard{"east", 1}, false},
			{laggard{"east", 2}, false},
			{laggard{"east", 2}, true},
			{laggard{"east", 2}, true},
			{laggard{"east", 3}, false},
			{laggard{"east", 3}, true},
			{laggard{}, false},
		} {
			w.note(look.behind, time.Minute)
			if strings.Contains(shown, "the slot east") != look.stalled {
				t.Errorf("look %d shows %q", i, shown)
			}
			<-time.After(time.Minute)
		}
	})
}

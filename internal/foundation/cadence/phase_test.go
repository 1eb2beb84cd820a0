package cadence

import (
	"testing"
	"testing/synctest"
	"time"
)

// The times are the bubble's.
func TestWaitsEndWholeStepsApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const d, step = 5 * time.Second, time.Second
		first := time.Now().Add(Stagger(d, step))
		for range 20 {
			<-time.After(130 * time.Millisecond)

			wait := Stagger(d, step)
			if apart := time.Now().Add(wait).Sub(first); apart%step != 0 || (wait-d).Abs() > step/2 {
				t.Errorf("a wait of %s ends %s after the first", wait, apart)
			}
		}
	})
}

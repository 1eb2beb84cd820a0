package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// The times are the bubble's.
func TestTicksSlowDownOnlyWhileASessionRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPace()
		defer p.Stop()
		expect := func(interval time.Duration, resting bool) {
			t.Helper()
			began := time.Now()
			<-p.C
			if took := time.Since(began); took != interval {
				t.Fatalf("a tick came after %s, and should after %s", took, interval)
			}
			p.note(resting)
		}

		for _, wake := range []func(){p.hurry, func() { expect(restInterval, false) }} {
			for range restTicks {
				expect(tickInterval, true)
			}
			expect(cadence.Stagger(restInterval, restInterval), true)
			expect(restInterval, true)

			wake()
			expect(tickInterval, false)
		}
	})
}

func TestInstancesShareOneBallast(t *testing.T) {
	var b ballast
	for _, megabytes := range []int{2, 3, 1} {
		b.acquire(megabytes<<20, 0)
	}

	for _, want := range []int{3, 3, 0} {
		if b.release(); len(b.chunks) != want {
			t.Errorf("the ballast has %d chunks, and should have %d", len(b.chunks), want)
		}
	}
}

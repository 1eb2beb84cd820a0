package backoff

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelaysDoubleUpToTheLimit(t *testing.T) {
	for _, c := range []struct {
		first, limit time.Duration
		want         []time.Duration
	}{
		{first: 10, limit: 55, want: []time.Duration{10, 20, 40, 55, 55}},
		{first: 10, limit: 21, want: []time.Duration{10, 20, 21}},
		{first: 10, limit: 3, want: []time.Duration{3, 3}},
		{first: 1 << 62, limit: math.MaxInt64, want: []time.Duration{1 << 62, math.MaxInt64, math.MaxInt64}},
	} {
		delays := New(c.first, c.limit)
		for range 2 {
			var got []time.Duration
			for i := range c.want {
				got = append(got, delays.Next())
				if nth := Nth(i+1, c.first, c.limit); nth != got[i] || delays.Last() != got[i] {
					t.Errorf("delay %d is %d, but Nth is %d and Last is %d", i+1, got[i], nth, delays.Last())
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %d, want %d", got, c.want)
			}

			delays.Reset()
		}
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()

		began := time.Now()
		delays := New(time.Second, time.Minute)
		waits := 0
		for delays.Wait(ctx) {
			waits++
		}

		if waits != 2 || time.Since(began) != 5*time.Second {
			t.Errorf("%d waits took %s", waits, time.Since(began))
		}
	})
}

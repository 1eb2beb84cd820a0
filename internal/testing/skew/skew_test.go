package skew

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/wall"
)

func TestAJumpChangesWhatAClockShowsButNotTheTimeBetweenReadings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clock
		for _, ahead := range []time.Duration{1500 * time.Millisecond, -72 * time.Hour, 72 * time.Hour, 0} {
			before, plain := c.Now(), time.Now()
			c.Set(ahead)
			time.Sleep(time.Second)

			after := c.Now()
			if got, want := after.UnixNano(), time.Now().Add(ahead).UnixNano(); got != want {
				t.Errorf("%s ahead: the clock shows %d, want %d", ahead, got, want)
			}
			if got := after.Sub(before); got != time.Second {
				t.Errorf("%s ahead: %s have passed, want 1s", ahead, got)
			}
			if got := wall.Clock(c.Now).At(plain); !got.Equal(before) {
				t.Errorf("%s ahead: At returns %s, which is not the instant %s", ahead, got, before)
			}
		}
	})
}

func TestShiftKeepsTheSystemsMonotonicReading(t *testing.T) {
	now := time.Now()
	shifted := Shift(now, time.Hour)
	if shifted.Sub(now) != 0 || shifted.UnixNano()-now.UnixNano() != int64(time.Hour) {
		t.Errorf("%s shifted by an hour is %s", now, shifted)
	}
}

package cadence

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTimersThatStartAtDifferentTimesFireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := time.Now().Add(Idle) // a bubble begins at midnight
		for range 4 {
			if got := time.Now().Add(Until(Idle)); !got.Equal(want) {
				t.Errorf("a timer that starts at %v fires at %v, want %v", time.Now(), got, want)
			}
			time.Sleep(499 * time.Millisecond)
		}
	})
}

func TestRoundNeverLengthensAPeriod(t *testing.T) {
	for period, want := range map[time.Duration]time.Duration{
		time.Millisecond: time.Millisecond, Idle: Idle, 7500 * time.Millisecond: 6 * time.Second,
	} {
		if got := Round(period); got != want {
			t.Errorf("Round(%v) = %v, want %v", period, got, want)
		}
	}
}

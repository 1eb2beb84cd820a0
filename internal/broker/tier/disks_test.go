package tier

import (
	"testing"
	"time"
)

func TestTheTimeUntilADiskIsFullIsSteadyWhileItsRoomJitters(t *testing.T) {
	const rate, jitter = 1 << 20, 8 << 20

	var d disk
	began, previous := time.Now(), int64(-1)
	for second := range int64(600) {
		d.add(sample{began.Add(time.Duration(second) * time.Second), 1<<40 - second*rate + second%3*jitter})

		got := d.fullInMs()
		jumps := got < previous*3/4 || got > previous*4/3
		if second < 20 && got != -1 || second > 120 && jumps || second%20 != 0 && previous > 0 && jumps {
			t.Fatalf("after %d s, the estimate goes from %d to %d ms", second, previous, got)
		}
		previous = got
	}
}

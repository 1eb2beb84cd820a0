package replica

import (
	"math"
	"testing"
	"time"
)

func TestThrottleKeepsTheRateOnAverage(t *testing.T) {
	var th throttle
	th.rate.Store(math.MaxInt64)
	th.add(1<<40, now)
	equal(t, th.wait(now, sendBurst), 0)
	th.rate.Store(1000)
	at, sent := now, 0
	for at.Before(now.Add(time.Minute)) {
		if d := th.wait(at, sendBurst); d > 0 {
			at = at.Add(d)
			continue
		}
		th.add(300, at)
		sent += 300
	}
	if sent < 60_000 || sent > 62_000 {
		t.Fatalf("%d bytes in a minute at 1000 bytes per second", sent)
	}
}

func TestThrottledReplicasAreListedByPartitionAndBroker(t *testing.T) {
	for list, want := range map[string]bool{"": false, "none": false, "*": true, "3:1": true, "1:3": false, "0:1,3:1,3:2": true, "13:1,3:11": false} {
		equal(t, listed(list, 3, 1), want)
	}
}

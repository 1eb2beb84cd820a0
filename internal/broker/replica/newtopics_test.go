package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// burstOf100 runs a test in a cluster of 100 brokers that has spent its budget for new topics. add creates a topic with one
// partition on this broker, and assigned counts those that have their fetchers.
func burstOf100(t *testing.T, inTouch bool, test func(t *testing.T, add func(), assigned *atomic.Int32)) {
	synctest.Test(t, func(t *testing.T) {
		var assigned atomic.Int32
		n := &newTopics{
			assign:  func(partitions ...*Partition) { assigned.Add(int32(len(partitions))) },
			inTouch: func(time.Time) bool { return inTouch },
		}
		add := func() { n.add([]*Partition{{}}, 1, 100, time.Now()) }

		for range 3 {
			add()
		}
		if got := assigned.Swap(0); got != 3 {
			t.Fatalf("%d of the first 3 topics are followed at once", got)
		}
		test(t, add, &assigned)
	})
}

func TestTheTopicsOfABurstAreFollowedTogether(t *testing.T) {
	for inTouch, wait := range map[bool]time.Duration{true: 2 * time.Second, false: 7 * time.Second} {
		burstOf100(t, inTouch, func(t *testing.T, add func(), assigned *atomic.Int32) {
			add()
			time.Sleep(time.Second)
			add()

			time.Sleep(wait - time.Millisecond)
			if got := assigned.Load(); got != 0 {
				t.Errorf("in touch %v: %d topics are followed early", inTouch, got)
			}
			time.Sleep(2 * time.Millisecond)
			if got := assigned.Load(); got != 2 {
				t.Errorf("in touch %v: %d topics are followed after %s, want 2", inTouch, got, wait)
			}
		})
	}
}

// They would leave the in-sync replicas otherwise.
func TestAnEndlessBurstDelaysNoFollowerForLong(t *testing.T) {
	burstOf100(t, true, func(t *testing.T, add func(), assigned *atomic.Int32) {
		for added := int32(1); added <= 600; added++ {
			add()
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
			if waiting := added - assigned.Load(); waiting > 80 {
				t.Fatalf("%d topics wait, which is more than eight seconds' worth", waiting)
			}
		}
	})
}

package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
)

// holding runs a test when broker 1 has just begun to hold the fetches of its two followers for two seconds.
func holding(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.brokers[1].set.HeardController(time.Now().Add(time.Hour))
		time.Sleep(4*time.Second + time.Millisecond)
		test(t, c)
	})
}

// A follower that knows an old high watermark would let an old copy erase committed records.
func TestAFollowerWhoseFetchIsHeldLearnsTheHighWatermarkAtOnce(t *testing.T) {
	holding(t, func(t *testing.T, c *cluster) {
		c.sever(1, true, 3)
		answer := c.brokers[1].send(1, "a", time.Minute)
		time.Sleep(2 * time.Second)

		c.shrink(1, 1, 2)
		if e := <-answer; e != code.None {
			t.Fatal(e)
		}
		synctest.Wait()
		if got := c.brokers[2].partition("t").HighWatermark(); got != 1 {
			t.Errorf("the follower's high watermark is %d, want 1", got)
		}
	})
}

func TestAFollowerThatCannotEndAHeldFetchConnectsAgain(t *testing.T) {
	holding(t, func(t *testing.T, c *cluster) {
		c.sever(1, true, 2, 3)
		c.topic("new", 2, 1, all)
		synctest.Wait()
		c.sever(1, false, 2, 3)

		if e := <-c.brokers[1].send(2, "a", 100*time.Millisecond); e != code.None {
			t.Errorf("a write to the new topic is answered with %v", e)
		}
	})
}

// withoutController runs a test when broker 1 leads an idle topic with five followers, and nobody will hear the controller again.
func withoutController(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 6)
		c.topic("t", 1, 1, []int32{1, 2, 3, 4, 5, 6})
		for _, b := range c.brokers {
			b.set.HeardController(time.Now())
		}
		time.Sleep(sessionTimeout)
		test(t, c)
	})
}

func TestALeaderWithoutAControllerHoldsAllFollowersExceptOne(t *testing.T) {
	withoutController(t, func(t *testing.T, c *cluster) {
		c.brokers[1].calls.Store(0)
		for range 200 {
			time.Sleep(100 * time.Millisecond)
			for id, b := range c.brokers {
				if b.partition("t").Outdated(time.Now()) {
					t.Fatalf("broker %d takes its replica for outdated", id)
				}
			}
		}

		// Without holds, each follower sends 40.
		if got := c.brokers[1].calls.Load(); got > 120 {
			t.Errorf("five idle followers have sent %d requests in 20 seconds", got)
		}
	})
}

func TestALeaderWithoutAControllerFindsItsLastFollower(t *testing.T) {
	for last := int32(2); last <= 6; last++ {
		withoutController(t, func(t *testing.T, c *cluster) {
			c.sever(1, true, 2, 3, 4, 5, 6)
			c.sever(1, false, last)
			for range 200 {
				time.Sleep(100 * time.Millisecond)
				if c.brokers[1].set.CutOff(time.Now()) {
					t.Fatalf("the leader is cut off although follower %d reaches it", last)
				}
			}

			c.sever(1, true, last)
			time.Sleep(sessionTimeout + time.Millisecond)
			if !c.brokers[1].set.CutOff(time.Now()) {
				t.Error("the leader is not cut off after the session timeout")
			}
		})
	}
}

package replica_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestAReplicaThatIsFarBehindHasAFetcherOfItsOwnUntilItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.topic("quick", 2, 1, all)
		leader, follower := c.brokers[1], c.brokers[3]
		leader.produce("t", "first")
		c.converge("t", 1, "[first]")

		// The replica of a fenced broker fetches, but stays out of the ISR.
		c.sever(1, true, 3)
		c.apply(&wire.BrokerRegistrationChangeRecord{BrokerId: 3, BrokerEpoch: follower.epoch, Fenced: 1, LogDirs: []wire.UUID{}})
		c.shrink(1, 1, 2)

		end := int64(0)
		for range 5 {
			end = leader.produce("t", strings.Repeat("v", 700_000)) + 1
		}
		led := leader.partition("t")
		until(t, led, "the high watermark", func() bool { return led.HighWatermark() == end })
		synctest.Wait() // until a response that was on its way has met the cut link

		behind, quick := follower.partition("t"), follower.partition("quick")
		follower.slow.Stall.Lock()
		c.sever(1, false, 3)
		until(t, behind, "the first response", func() bool { return behind.Log().Bounds().End > 1 })
		synctest.Wait()
		apart := !replica.ShareFetcher(follower.set, behind, quick)
		follower.slow.Stall.Unlock()

		until(t, behind, "the whole log", func() bool { return behind.Log().Bounds().End == end })
		synctest.Wait()
		if together := replica.ShareFetcher(follower.set, behind, quick); !apart || !together {
			t.Errorf("a fetcher of its own: %t; the common one in the end: %t", apart, together)
		}
		if !bytes.Equal(follower.raw("t", end), leader.raw("t", end)) {
			t.Error("the follower has other bytes than the leader")
		}
	})
}

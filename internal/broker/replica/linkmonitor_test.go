package replica_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/disk"
)

func (c *cluster) setLink(from, to int32, down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut[[2]int32{from, to}] = down
}

// The leader can still connect to the follower, and its fetch is being held when the link fails.
func TestAFollowerThatCannotConnectLeavesEveryISRAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2")
		c.topic("idle", 2, 1, all, "min.insync.replicas=2")
		leader := c.brokers[1]
		leader.set.HeardController(time.Now())
		time.Sleep(2 * time.Second)

		c.setLink(3, 1, true)
		if e := <-leader.send(1, "v", 5*time.Second); e != code.None {
			t.Fatalf("the write fails: %v", e)
		}

		synctest.Wait()
		before := c.Image().Topic("idle").Partitions[0]
		time.Sleep(time.Minute)
		if after := c.Image().Topic("idle").Partitions[0]; len(after.ISR) != 2 || after.PartitionEpoch != before.PartitionEpoch {
			t.Fatalf("the idle partition went from %+v to %+v", before, after)
		}

		c.setLink(3, 1, false)
		time.Sleep(5 * time.Second)
		for _, topic := range []string{"t", "idle"} {
			if isr := leader.partition(topic).ISR(); len(isr) != 3 {
				t.Errorf("the ISR of %s is %v", topic, isr)
			}
		}
	})
}

func TestAFollowerThatIsIdleOrWaitsForItsDiskIsNotUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2", "flush.before.ack=true")
		leader := c.brokers[1]
		<-leader.send(1, "first", time.Minute)
		time.Sleep(time.Minute)

		synced := make(chan struct{})
		c.brokers[3].disk.DelaySyncs(func(disk.SyncKind) { <-synced })
		answer := leader.send(1, "slow", time.Minute)
		time.Sleep(6 * time.Second)
		if len(answer) > 0 {
			t.Error("the write has not waited for the slow follower")
		}
		close(synced)

		e, p := <-answer, c.Image().Topic("t").Partitions[0]
		if e != code.None || p.PartitionEpoch != 0 || strings.Contains(leader.log.String(), "follower_unreachable") {
			t.Errorf("the write ends with %v, and the partition is %+v", e, p)
		}
	})
}

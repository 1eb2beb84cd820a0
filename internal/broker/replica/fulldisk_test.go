package replica_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// fillDisk leaves a broker's disk room for small files, but not for records.
func (b *broker) fillDisk() {
	b.disk.Fail(func(op disk.Op, path string) error {
		if op == disk.OpWrite && strings.HasSuffix(path, ".log") {
			return disk.ErrFull
		}
		return nil
	})
}

// reportFull tells the controller that the broker's disk is full.
func (b *broker) reportFull() {
	q := &wire.BrokerHeartbeatRequest{BrokerId: b.id, BrokerEpoch: b.epoch, CurrentMetadataOffset: math.MaxInt64}
	controller.Unwritable(q, []wire.UUID{replica.Dirs(b.set)[0].Meta().DirectoryID})
	_, err := b.c.ask(b.id, q)
	must(b.c.t, err)
}

var twoInSync = []string{"min.insync.replicas=2", "flush.before.ack=false"}

func TestALeaderWhoseFollowersAreFullKnowsTheEndOfTheCommittedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, twoInSync...)
		c.brokers[1].put(plain, "committed", "v")
		c.brokers[1].put(plain, "committed", "last")
		time.Sleep(time.Second)

		// Broker 2 is elected again, alone, with a record that broker 3 has no room for.
		c.brokers[3].fillDisk()
		c.brokers[1].reportFull()
		c.brokers[2].put(plain, "uncommitted", "v")
		synctest.Wait()
		c.brokers[3].reportFull()
		c.elect(1, 2, 2)
		time.Sleep(time.Minute)

		leader := c.brokers[2].partition("t")
		if !leader.UnderMinISR() || !leader.CaughtUp() || leader.HighWatermark() != 2 {
			t.Errorf("the ISR is %v, and the high watermark %d; caught up: %t", leader.ISR(), leader.HighWatermark(), leader.CaughtUp())
		}
	})
}

func TestAFullFollowerDeletesWhatItsLeaderHasTrimmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, twoInSync...)
		leader := c.brokers[1]
		for range 3 {
			leader.put(plain, "committed", "v")
		}
		time.Sleep(time.Second)
		c.brokers[3].fillDisk()
		leader.put(plain, "refused", "v")
		synctest.Wait()

		leader.trim(2)
		time.Sleep(3 * time.Second)
		if b := c.brokers[3].partition("t").Log().Bounds(); b.Start != 2 || b.End != 3 {
			t.Errorf("the full follower has the offsets from %d to %d", b.Start, b.End)
		}
	})
}

func TestTheCoordinatorsTopicsKeepEnoughReplicasOnFullDisks(t *testing.T) {
	const offsets = "__consumer_offsets"
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic(offsets, 1, 1, all, "min.insync.replicas=2")
		expect := func(leader int32, isr ...int32) {
			t.Helper()
			time.Sleep(time.Minute)
			if p := c.Image().Topic(offsets).Partitions[0]; p.Leader != leader || !slices.Equal(p.ISR, isr) {
				t.Fatalf("broker %d leads with the ISR %v", p.Leader, p.ISR)
			}
		}

		c.brokers[1].reportFull()
		expect(2, 2, 3)
		c.brokers[2].reportFull()
		expect(3, 2, 3)
		c.brokers[2].crash(1, false)
		expect(3, 1, 3)
	})
}

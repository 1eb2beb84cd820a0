package quorum

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

const slowSync = 500 * time.Millisecond

// Each fsync takes half a second on all nodes, and there is something to decide all the time.
func TestSlowDisksFenceNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.latency = func() time.Duration { return rand.N(200 * time.Millisecond) } // the processors are busy, too
		for _, n := range c.nodes {
			tweak := n.tweak
			n.tweak = func(o *Options) {
				tweak(o)
				o.ElectionTimeout, o.Defaults = time.Second, controller.DefaultDefaults()
			}
			n.fs.(*disk.Mem).DelaySyncs(func(disk.SyncKind) { <-time.After(slowSync) })
		}
		begin := time.Now()
		var started sync.WaitGroup
		for id := range c.nodes {
			started.Go(func() { c.start(id) })
		}
		started.Wait()
		opened := time.Now()
		c.ask(register(1))
		if took := time.Since(opened); took > time.Minute {
			t.Errorf("it took %s until a leader had decided something", took)
		}
		ctx, stop := context.WithCancel(t.Context())
		var beats sync.WaitGroup
		for id := range c.nodes {
			epoch := c.ask(register(id)).(*wire.BrokerRegistrationResponse).BrokerEpoch
			beats.Go(func() {
				for ctx.Err() == nil {
					for _, n := range c.nodes {
						if n.q.Leading() {
							try, cancel := context.WithTimeout(ctx, 2*time.Second)
							_, _, _ = n.q.Ask(try, controller.Asker{Version: 2, Broker: id}, &wire.BrokerHeartbeatRequest{BrokerId: id, BrokerEpoch: epoch, CurrentMetadataOffset: epoch})
							cancel()
						}
					}
					time.Sleep(2 * time.Second)
				}
			})
		}
		old := c.leader()
		epoch := old.q.leader.status.Load().epoch
		for i := 0; time.Since(begin) < 10*time.Minute; i++ {
			created(t, c.ask(create(fmt.Sprint("t", i), 1)), nil)
			for _, b := range old.feed.Image().Brokers() {
				if b.Fenced {
					t.Fatalf("broker %d is fenced after %s", b.ID, time.Since(begin))
				}
			}
		}
		if now := c.leader().q.leader.status.Load().epoch; now != epoch {
			t.Errorf("there were elections: epoch %d after %d", now, epoch)
		}
		stop()
		beats.Wait()
		c.stop(1, 2, 3)
	})
}

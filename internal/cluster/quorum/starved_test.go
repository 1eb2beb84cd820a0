package quorum

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// starvable runs a test with some voters and one observer after them, which have the default timeouts. starve makes the timers of
// some nodes seem late until the test ends.
func starvable(t *testing.T, voters int32, test func(t *testing.T, c *cluster, starve func(ids ...int32))) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, voters)
		c.add(voters + 1).watch = true
		all := slices.Sorted(maps.Keys(c.nodes))
		for _, n := range c.nodes {
			tweak := n.tweak
			n.tweak = func(o *Options) {
				tweak(o)
				o.ElectionTimeout, o.Defaults = time.Second, controller.DefaultDefaults()
				o.Starvation = new(starvation.Meter)
			}
		}
		c.start(all...)
		c.same(all...)

		ctx, cancel := context.WithCancel(t.Context())
		var starving sync.WaitGroup
		test(t, c, func(ids ...int32) {
			for _, id := range ids {
				m := c.nodes[id].q.opt.Starvation
				starving.Go(func() {
					for ctx.Err() == nil {
						m.Woke(time.Now().Add(-time.Second), time.Now())
						time.Sleep(100 * time.Millisecond)
					}
				})
			}
			synctest.Wait()
		})

		cancel()
		starving.Wait()
		c.stop(all...)
	})
}

// loseRaft decides which messages between the voters are lost from now on; nil loses none.
func (c *cluster) loseRaft(lose func(from, to int32, m *raftpb.Message) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lose = lose
}

func everyMessage(int32, int32, *raftpb.Message) bool { return true }

func (c *cluster) epoch() int32 { return c.leader().q.leader.status.Load().epoch }

func TestStarvedVotersKeepTheirLeaderThroughASilence(t *testing.T) {
	starvable(t, 3, func(t *testing.T, c *cluster, starve func(...int32)) {
		before := c.epoch()
		starve(1, 2, 3)

		for range 5 {
			c.loseRaft(everyMessage)
			time.Sleep(5 * time.Second)
			c.loseRaft(nil)
			time.Sleep(time.Second)
		}
		if now := c.epoch(); now != before {
			t.Errorf("there were elections: epoch %d after %d", now, before)
		}
	})
}

func TestStarvedVotersReplaceAHungLeaderInTheEnd(t *testing.T) {
	starvable(t, 3, func(t *testing.T, c *cluster, starve func(...int32)) {
		old := c.leader()
		starve(1, 2, 3)

		c.loseRaft(func(from, to int32, _ *raftpb.Message) bool { return from == old.id || to == old.id })
		time.Sleep(18 * time.Second)
		if old.q.Leading() || !c.nodes[old.id%3+1].q.Leading() && !c.nodes[(old.id+1)%3+1].q.Leading() {
			t.Error("no other voter has taken over")
		}
		c.loseRaft(nil)
	})
}

func TestAStarvedLeaderSendsHeartbeatsAtTheUsualPace(t *testing.T) {
	starvable(t, 3, func(t *testing.T, c *cluster, starve func(...int32)) {
		leader := c.leader()
		starve(leader.id)

		last, longest := time.Now(), time.Duration(0)
		c.loseRaft(func(_, to int32, m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgHeartbeat && to == leader.id%3+1 {
				longest = max(longest, time.Since(last))
				last = time.Now()
			}
			return false
		})
		time.Sleep(time.Minute)
		c.loseRaft(nil)

		if longest = max(longest, time.Since(last)); longest > 500*time.Millisecond {
			t.Errorf("there was no heartbeat for %s", longest)
		}
	})
}

// The other voters may not be starved, and elect another leader in the usual time.
func TestTheLeaseOfAStarvedLeaderEndsOnTime(t *testing.T) {
	starvable(t, 3, func(t *testing.T, c *cluster, starve func(...int32)) {
		epoch := c.ask(register(4)).(*wire.BrokerRegistrationResponse).BrokerEpoch
		leader := c.leader()
		heartbeat := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			q := &wire.BrokerHeartbeatRequest{BrokerId: 4, BrokerEpoch: epoch, CurrentMetadataOffset: epoch}
			_, _, err := leader.q.Ask(ctx, controller.Asker{Version: 2, Broker: 4}, q)
			return err
		}
		starve(1, 2, 3)

		c.loseRaft(everyMessage)
		time.Sleep(2500 * time.Millisecond)
		if heartbeat() == nil {
			t.Error("a leader without a majority answers a heartbeat")
		}
		if leader.q.InTouch(time.Now()) || c.nodes[4].q.InTouch(time.Now()) {
			t.Error("the leader or its observer is in touch")
		}

		c.loseRaft(nil)
		if err := heartbeat(); err != nil {
			t.Errorf("after the majority has answered: %v", err)
		}
	})
}

func TestTheMinorityOfAStarvedLeaderLosesTouchOnTime(t *testing.T) {
	starvable(t, 5, func(t *testing.T, c *cluster, starve func(...int32)) {
		leader, before := c.leader(), c.epoch()
		companion := c.nodes[leader.id%5+1]
		starve(1, 2, 3, 4, 5)

		inMinority := func(id int32) bool { return id == leader.id || id == companion.id }
		c.loseRaft(func(from, to int32, _ *raftpb.Message) bool { return inMinority(from) != inMinority(to) })
		time.Sleep(3 * time.Second)
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			if companion.q.InTouch(time.Now()) || c.nodes[6].q.InTouch(time.Now()) {
				t.Fatal("a voter of the minority, or the observer, is in touch")
			}
		}

		c.loseRaft(nil)
		time.Sleep(2 * time.Second)
		if c.epoch() != before || !companion.q.InTouch(time.Now()) {
			t.Error("the leader does not go on once the majority answers")
		}
	})
}

func TestAStarvedControllerEndsSessionsLater(t *testing.T) {
	starvable(t, 3, func(t *testing.T, c *cluster, starve func(...int32)) {
		c.ask(register(4))
		leader := c.leader()
		starve(leader.id)

		time.Sleep(time.Minute)
		if leader.feed.Image().Broker(4).Fenced {
			t.Error("the broker is fenced after a minute")
		}
		time.Sleep(15 * time.Second)
		if !leader.feed.Image().Broker(4).Fenced {
			t.Error("the broker is not fenced after eight session timeouts")
		}
	})
}

func TestHeartbeatsDoNotWaitBehindAQueueOfDecisions(t *testing.T) {
	starvable(t, 3, func(t *testing.T, c *cluster, _ func(...int32)) {
		leader, before := c.leader(), c.epoch()
		slow := func(*metadata.Image, *controller.Env) ([]metadata.Record, wire.Message, error) {
			time.Sleep(50 * time.Millisecond)
			return nil, nil, nil
		}

		var asking sync.WaitGroup
		for range 3000 {
			asking.Go(func() { _ = leader.q.Decide(t.Context(), slow) }) // an error means an election
		}
		asking.Wait()

		time.Sleep(time.Second)
		if now := c.epoch(); now != before {
			t.Errorf("there were elections: epoch %d after %d", now, before)
		}
	})
}

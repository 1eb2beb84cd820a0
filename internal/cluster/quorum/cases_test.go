package quorum

import (
	"context"
	"errors"
	"fmt"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Tests in this file repeat failures of Kafka and other systems. Each names the report, and most the number of its case. Case 13 is in
// watchdog_test.go.

// isolate cuts what a node hears, what it says, or both, or joins its links again.
func (c *cluster) isolate(id int32, deaf, mute bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for other := range c.nodes {
		c.cut[[2]int32{other, id}], c.cut[[2]int32{id, other}] = deaf, mute
	}
}

// KAFKA-15489: an active controller without a majority has to step down, or two of them serve metadata. If it is only
// deaf, its heartbeats even keep the others from electing.
func TestCase11ControllerWithoutAMajorityStepsDown(t *testing.T) {
	for _, mute := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.short()
			c.start(1, 2, 3)
			c.ask(register(1))
			old := c.leader()
			c.isolate(old.id, true, mute)
			begin := time.Now()
			c.until("the old controller steps down", func() bool { return !old.q.Leading() })
			if took := time.Since(begin); took > 2200*time.Millisecond { // two election timeouts, and how often it is looked at
				t.Errorf("it led for %s without a majority", took)
			}
			c.until("another one leads", func() bool {
				for id, n := range c.nodes {
					if id != old.id && n.q.Leading() {
						return true
					}
				}
				return false
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, _, err := old.q.Ask(ctx, controller.Asker{Version: 7, Broker: 1}, create("lost", 1)); err == nil {
				t.Error("the old controller has decided")
			}
			c.isolate(old.id, false, false)
			created(t, c.ask(create("t", 1)), nil)
			c.same(1, 2, 3)
			c.stop(1, 2, 3)
		})
	}
}

// hashicorp/raft 612: a follower gets heartbeats and no entries. It has to get everything as soon as the network lets
// entries pass, without new ones, and every node must be able to stop meanwhile.
func TestCase12FollowerWithoutEntriesCatchesUp(t *testing.T) {
	for _, probes := range []bool{true, false} { // whether appends without entries pass
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.short()
			c.start(1, 2, 3)
			c.ask(register(1))
			behind := c.leader().id%3 + 1
			lose := func(_, to int32, m *raftpb.Message) bool {
				return to == behind && m.GetType() == raftpb.MsgApp && (!probes || len(m.GetEntries()) > 0)
			}
			set := func(f func(_, to int32, m *raftpb.Message) bool) {
				c.mu.Lock()
				c.lose = f
				c.mu.Unlock()
			}
			set(lose)
			for i := range 1000 { // more than may be in flight
				created(t, c.ask(create(fmt.Sprint("t", i), 1)), nil)
			}
			if n := c.nodes[behind].feed.Image().NumTopics(); n != 0 {
				t.Fatalf("the follower has %d topics although no entry reaches it", n)
			}
			set(nil)
			begin := time.Now()
			c.same(behind)
			if took := time.Since(begin); took > time.Second {
				t.Errorf("it took %s", took)
			}
			set(lose)
			created(t, c.ask(create("last", 1)), nil)
			c.stop(1, 2, 3)
		})
	}
}

// hashicorp/raft 614: a node that cannot write wins one election after another.
func TestCase14ControllerThatCannotWriteEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.ask(register(1))
		old := c.leader()
		old.fs.(*disk.Mem).Fail(func(op disk.Op, _ string) error {
			if op == disk.OpSync {
				return disk.ErrIO
			}
			return nil
		})
		if _, err := old.ask(create("lost", 1)); err == nil {
			t.Error("it acknowledged what it could not write")
		}
		<-old.ended
		if !errors.Is(old.err, disk.ErrIO) || old.q.Leading() {
			t.Errorf("it ended with %v, and leads: %t", old.err, old.q.Leading())
		}
		c.mu.Lock()
		c.up[old.id] = false
		c.mu.Unlock()
		created(t, c.ask(create("t", 1)), nil)
		for id := range c.nodes {
			if id != old.id {
				c.stop(id)
			}
		}
	})
}

// hashicorp/raft 696: a handover whose successor never answers must not last, nor keep the next controller from deciding.
func TestCase15HandoverThatFailsIsOverSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.mu.Lock()
		c.lose = func(_, _ int32, m *raftpb.Message) bool { return m.GetType() == raftpb.MsgTimeoutNow }
		c.mu.Unlock()
		c.start(1, 2, 3)
		c.ask(register(1))
		for i := range 4 {
			time.Sleep(time.Second << (2 * i)) // everybody has been heard
			old, begin := c.leader(), time.Now()
			c.stop(old.id)
			if took := time.Since(begin); took > time.Second {
				t.Errorf("it took %s to stop", took)
			}
			created(t, c.ask(create(fmt.Sprint("t", i), 1)), nil)
			c.start(old.id)
		}
		c.same(1, 2, 3)
		c.stop(1, 2, 3)
	})
}

// etcd 8501: of two voters, one has a later term and the other one more entries. They need each other's votes.
func TestCase16VotersWithDifferentTermsElect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.ask(register(1))
		c.stop(3)
		created(t, c.ask(create("t", 1)), nil)
		c.stop(1, 2)
		dir := path.Join(c.nodes[3].dir, "__cluster_metadata-0")
		h, err := readState(c.nodes[3].fs, dir)
		if err != nil {
			t.Fatal(err)
		}
		term, vote := h.GetTerm()+5, uint64(0)
		h.Term, h.Vote = &term, &vote
		if err := writeState(c.nodes[3].fs, dir, h); err != nil {
			t.Fatal(err)
		}
		c.start(2, 3)
		if l := c.leader(); l.id != 2 {
			t.Errorf("node %d leads, and lacks an entry", l.id)
		}
		created(t, c.ask(create("u", 1)), nil)
		c.same(2, 3)
		c.stop(2, 3)
	})
}

// etcd 7280: the controller dies while it adds a voter. Whoever comes next must not count votes by another list of voters
// than the others.
func TestCase17VotersAgreeWhoVotesAfterAFailedChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4).watch = true
		c.short()
		c.start(1, 2, 3, 4)
		c.ask(register(1))
		c.same(4)
		e := endpoints(4)[0]
		add := &wire.AddRaftVoterRequest{TimeoutMs: 10_000, VoterId: 4, VoterDirectoryId: directory(4), AckWhenCommitted: true,
			Listeners: []wire.AddRaftVoterRequestListener{{Name: e.Listener, Host: e.Host, Port: e.Port}}}
		old := c.leader()
		entries := 0
		c.mu.Lock()
		c.lose = func(from, to int32, m *raftpb.Message) bool { // the entry arrives, and nobody learns that
			if from == old.id && m.GetType() == raftpb.MsgApp {
				entries += len(m.GetEntries())
			}
			return to == old.id && m.GetType() == raftpb.MsgAppResp
		}
		c.mu.Unlock()
		go func() { _, _ = old.ask(add) }()
		c.until("the change is on its way", func() bool { c.mu.Lock(); defer c.mu.Unlock(); return entries > 0 })
		c.kill(old.id)
		c.mu.Lock()
		c.lose = nil
		c.mu.Unlock()
		created(t, c.ask(create("t", 1)), nil)
		c.start(old.id)
		c.same(1, 2, 3, 4)
		if code := c.ask(add).(*wire.AddRaftVoterResponse).ErrorCode; code != 0 && code != 126 { // it may have been added
			t.Errorf("add again: %d", code)
		}
		c.same(1, 2, 3, 4)
		for id, n := range c.nodes {
			if got := votersString(n.q.Voters()); len(got) != 4 {
				t.Errorf("node %d knows the voters %v", id, got)
			}
		}
		c.stop(1, 2, 3, 4)
	})
}

// etcd 8243 and 8501, TiKV 3270: voters with different terms blocked or disturbed each other.
func TestAVoterThatReturnsDisturbsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		c.start(1, 2, 3)
		c.ask(register(1))
		leader := c.leader()
		epoch := leader.q.leader.status.Load().epoch
		away := leader.id%3 + 1
		for range 5 {
			c.isolate(away, true, true)
			time.Sleep(30 * time.Second)
			c.isolate(away, false, false)
			created(t, c.ask(create(fmt.Sprint("t", time.Now().Unix()), 1)), nil)
			c.same(away)
		}
		if now := leader.q.leader.status.Load(); !now.leading || now.epoch != epoch {
			t.Errorf("there were elections: %+v after epoch %d", now, epoch)
		}
		c.stop(1, 2, 3)
	})
}

// etcd 7280: a voter stood for election before it had applied a change of the voters.
func TestAVoterAppliesChangesOfTheVotersBeforeItStands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grownCluster(t, 2)
		c.start(2, 3)
		c.until("three voters", func() bool { return len(c.leader().q.Voters()) == 3 })
		c.same(1, 2, 3)
		c.kill(2)
		n := c.nodes[2]
		if err := n.open(); err != nil {
			t.Fatal(err)
		}
		if n.q.voter.store.applied >= n.q.voter.store.raft.hard.GetCommit() {
			t.Fatalf("everything up to %d is applied already", n.q.voter.store.applied)
		}
		if err := n.q.voter.rn.Campaign(); err != nil || n.q.voter.rn.BasicStatus().RaftState != raft.StateFollower {
			t.Errorf("%v, and it is %v", err, n.q.voter.rn.BasicStatus().RaftState)
		}
		if err := n.d.Close(); err != nil {
			t.Fatal(err)
		}
		c.start(2)
		c.same(2)
		c.stop(1, 2, 3)
	})
}

package quorum

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// hanging is a log whose fsyncs wait while there is a channel.
type hanging struct {
	Log
	until atomic.Pointer[chan struct{}]
}

func (h *hanging) Sync() error {
	if c := h.until.Load(); c != nil {
		<-*c
	}
	return h.Log.Sync()
}

// hashicorp/raft 503: the disk of the leader hangs, and its heartbeats must not keep the others from electing.
func TestCase13LeaderWhoseDiskHangsIsReplacedAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		logs := map[int32]*hanging{}
		for id, n := range c.nodes {
			n.wrap = func(l Log) Log { logs[id] = &hanging{Log: l}; return logs[id] }
		}
		c.start(1, 2, 3)
		c.ask(register(1))
		old := c.leader()
		release := make(chan struct{})
		logs[old.id].until.Store(&release)
		begin := time.Now()
		go func() { _, _ = old.ask(create("lost", 1)) }()
		c.until("another one leads", func() bool {
			for id, n := range c.nodes {
				if id != old.id && n.q.Leading() {
					return true
				}
			}
			return false
		})
		if took := time.Since(begin); took > 4200*time.Millisecond { // two attempts of up to two election timeouts, and how often it is looked at
			t.Errorf("another one led after %s", took)
		}
		if id, _, _ := old.q.Leader(); old.q.Leading() || id == old.id {
			t.Error("the node with the hung disk still takes itself for the leader")
		}
		<-old.ended
		if took := time.Since(begin); !errors.Is(old.err, ErrHung) || took < 5*time.Second || took > 6*time.Second {
			t.Errorf("%v after %s", old.err, took)
		}
		c.mu.Lock()
		c.up[old.id] = false
		c.mu.Unlock()
		close(release)
		synctest.Wait()
		for id := range c.nodes {
			if id != old.id {
				c.stop(id)
			}
		}
	})
}

// A leader that knows that its disk hangs hands over before it has to write.
func TestALeaderWhoseDiskHangsHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		logs := map[int32]*hanging{}
		for id, n := range c.nodes {
			n.wrap = func(l Log) Log { logs[id] = &hanging{Log: l}; return logs[id] }
		}
		c.start(1, 2, 3)
		c.ask(register(1))
		old := c.leader()
		time.Sleep(time.Second) // it has nothing to write any more
		release := make(chan struct{})
		logs[old.id].until.Store(&release)
		begin := time.Now()
		old.q.HandOver()
		created(t, c.ask(create("t", 1)), nil)
		if took := time.Since(begin); took > 100*time.Millisecond || old.q.Leading() {
			t.Errorf("another one leads after %s", took)
		}
		logs[old.id].until.Store(nil)
		close(release)
		c.same(1, 2, 3)
		c.stop(1, 2, 3)
	})
}

func TestASoleVoterWaitsForItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		var log *hanging
		c.nodes[1].wrap = func(l Log) Log { log = &hanging{Log: l}; return log }
		c.start(1)
		c.ask(register(1))
		release := make(chan struct{})
		log.until.Store(&release)
		time.AfterFunc(time.Minute, func() { log.until.Store(nil); close(release) })
		created(t, c.ask(create("t", 1)), nil)
		c.stop(1)
	})
}

// A leader whose disk hangs does not know that another one has been elected. A voter that has lost touch with that one must not
// believe that what it has was never committed.
func TestAHungLeaderTakesNothingFromOtherVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.short()
		logs := map[int32]*hanging{}
		for id, n := range c.nodes {
			tweak := n.tweak
			n.tweak = func(o *Options) { tweak(o); o.WriteTimeout = time.Hour }
			n.wrap = func(l Log) Log { logs[id] = &hanging{Log: l}; return logs[id] }
		}
		c.start(1, 2, 3)
		c.ask(register(1))
		created(t, c.ask(create("before", 1)), nil)
		old := c.leader()
		release := make(chan struct{})
		logs[old.id].until.Store(&release)
		go func() { _, _ = old.ask(create("never", 1)) }()
		var leader, other *node
		c.until("another one leads", func() bool {
			for id, n := range c.nodes {
				if id != old.id && n.q.Leading() {
					leader, other = n, c.nodes[6-old.id-id]
				}
			}
			return leader != nil
		})
		for i := range 5 {
			a, err := leader.ask(create(fmt.Sprint("t", i), 1))
			created(t, a, err)
		}
		c.until("the other one has it", func() bool { return other.feed.Image().NumTopics() == 6 })
		c.mu.Lock()
		for _, link := range [][2]int32{{leader.id, other.id}, {other.id, leader.id}} {
			c.cut[link] = true
		}
		c.mu.Unlock()
		time.Sleep(20 * time.Second)
		if n := other.feed.Image().NumTopics(); n != 6 {
			t.Errorf("%d topics are left of 6", n)
		}
		c.mu.Lock()
		clear(c.cut)
		c.mu.Unlock()
		logs[old.id].until.Store(nil)
		close(release)
		c.same(1, 2, 3)
		if n := c.leader().feed.Image().NumTopics(); n != 6 {
			t.Errorf("%d topics are left of 6", n)
		}
		c.stop(1, 2, 3)
	})
}

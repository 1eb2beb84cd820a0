package quorum

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// cluster is some nodes in a bubble, with a network between them whose links have a latency and can be cut.
type cluster struct {
	t       testing.TB
	nodes   map[int32]*node
	latency func() time.Duration

	mu  sync.Mutex // guards what follows
	up  map[int32]bool
	cut map[[2]int32]bool // from, to
	// lose decides about each message; nil loses none.
	lose func(from, to int32, m *raftpb.Message) bool
}

// newCluster makes a cluster whose voters are the nodes 1 to n. An election timeout is an hour, so whatever
// happens in less did not wait for it.
func newCluster(t testing.TB, n int32) *cluster {
	c := &cluster{t: t, nodes: map[int32]*node{}, up: map[int32]bool{}, cut: map[[2]int32]bool{}, latency: func() time.Duration { return time.Millisecond }}
	var voters []Voter
	for id := int32(1); id <= n; id++ {
		voters = append(voters, Voter{ID: id, Directory: directory(id), Endpoints: endpoints(id)})
	}
	for _, v := range voters {
		c.add(v.ID).voters = voters
	}
	return c
}

func endpoints(id int32) []metadata.Endpoint {
	return []metadata.Endpoint{{Listener: "CONTROLLER", Host: fmt.Sprint("n", id), Port: 9093}}
}

func (c *cluster) add(id int32) *node {
	n := newNode(c.t, disk.NewMem(uint64(id)), "data", id)
	n.tweak = func(o *Options) {
		o.Transport, o.Call, o.Endpoints, o.Servers = wires{c, id}, wires{c, id}.call, endpoints(id), []string{"n1:9093"}
		o.ElectionTimeout = time.Hour
		o.Defaults = controller.DefaultDefaults()
		o.Defaults.SessionTimeout = 1000 * time.Hour
	}
	c.nodes[id] = n
	return n
}

// wires are the links that lead away from a node.
type wires struct {
	c    *cluster
	from int32
}

func (w wires) Send(to Voter, m *raftpb.Message) {
	c := w.c
	c.mu.Lock()
	lost := !c.up[w.from] || c.cut[[2]int32{w.from, to.ID}] || c.lose != nil && c.lose(w.from, to.ID, m)
	c.mu.Unlock()
	if lost {
		return
	}
	time.AfterFunc(c.latency(), func() {
		c.mu.Lock()
		var q *Quorum
		if c.up[to.ID] {
			q = c.nodes[to.ID].q
		}
		c.mu.Unlock()
		if q != nil && q.opt.Directory == to.Directory { // as the real transport checks
			q.Step(m)
		}
	})
}

// call is what peer.Client does.
func (w wires) call(ctx context.Context, addr string, m wire.Message) (wire.Message, error) {
	c := w.c
	var id int32
	if _, err := fmt.Sscanf(addr, "n%d:9093", &id); err != nil {
		return nil, err
	}
	pass := func(from, to int32) (*Quorum, error) {
		time.Sleep(c.latency())
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.up[to] || !c.up[from] || c.cut[[2]int32{from, to}] {
			return nil, fmt.Errorf("%d to %d: %w", from, to, syscall.ECONNREFUSED)
		}
		return c.nodes[to].q, nil // the next life has another one
	}
	peer, err := pass(w.from, id)
	if err != nil {
		return nil, err
	}
	_, version := m.Versions()
	q := wire.NewRequest(m.Key())
	d := wire.NewDecoder(m.Append(nil, version))
	if q.Decode(&d, version); d.Done() != nil {
		return nil, d.Done()
	}
	var a wire.Message
	switch q := q.(type) {
	case *wire.FetchRequest:
		wake := make(waker, 1)
		peer.Watch(wake)
		defer peer.Unwatch(wake)
		over := time.After(time.Duration(q.MaxWaitMs) * time.Millisecond)
		for r := peer.Fetch(q, false); ; r = peer.Fetch(q, false) {
			if r != nil {
				a = r
				break
			}
			select {
			case <-wake:
				continue
			case <-over:
				a = peer.Fetch(q, true)
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			break
		}
	case *wire.FetchSnapshotRequest:
		a = peer.FetchSnapshot(q)
	case *wire.ApiVersionsRequest:
		a = wire.NewApiVersionsResponse()
	default:
		if a, _, err = peer.Ask(ctx, controller.Asker{Version: version, Broker: w.from}, q); err != nil {
			return nil, err
		}
	}
	if _, err := pass(id, w.from); err != nil {
		return nil, err
	}
	back := wire.NewResponse(m.Key())
	d = wire.NewDecoder(a.Append(nil, version))
	back.Decode(&d, version)
	return back, d.Done()
}

type waker chan struct{}

func (w waker) Wake() {
	select {
	case w <- struct{}{}:
	default:
	}
}

func (c *cluster) start(ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		c.nodes[id].mustStart()
		c.mu.Lock()
		c.up[id] = true
		c.mu.Unlock()
	}
}

// stop stops nodes cleanly.
func (c *cluster) stop(ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		n := c.nodes[id]
		n.stop()
		c.mu.Lock()
		c.up[id] = false
		c.mu.Unlock()
		if n.err != nil {
			c.t.Fatalf("node %d: %v", id, n.err)
		}
	}
}

// kill ends a node's process between two writes. What it has written stays.
func (c *cluster) kill(id int32) {
	n := c.nodes[id]
	c.mu.Lock()
	c.up[id] = false
	c.mu.Unlock()
	mem := n.fs.(*disk.Mem)
	after := mem.Clone(1)
	mem.PowerOffAfter(1)
	n.stop()
	n.fs = after
}

// until waits for a condition, which is looked at whenever a little time has passed.
func (c *cluster) until(what string, ok func() bool) {
	c.t.Helper()
	for begin := time.Now(); time.Since(begin) < 300*c.nodes[1].q.opt.ElectionTimeout; {
		if synctest.Wait(); ok() {
			return
		}
		time.Sleep(max(time.Millisecond, time.Since(begin)/20))
	}
	for id, n := range c.nodes {
		if c.up[id] {
			at, _ := n.feed.Image().Offset()
			ended := error(nil)
			select {
			case <-n.ended:
				ended = n.err
			default:
			}
			c.t.Logf("node %d: %+v, voters %v, applied %d, ended with %v", id, *n.q.leader.status.Load(), votersString(n.q.Voters()), at, ended)
		}
	}
	c.t.Fatalf("never: %s", what)
}

// leader waits for a node that is the active controller, and that the nodes that are up agree on.
func (c *cluster) leader() *node {
	c.t.Helper()
	var leader *node
	c.until("a leader", func() bool {
		leader = nil
		c.mu.Lock()
		defer c.mu.Unlock()
		agreed := true
		for id, up := range c.up {
			if n := c.nodes[id]; up && n.q.Leading() {
				leader = n
			}
		}
		for id, up := range c.up {
			if up && leader != nil {
				who, _, _ := c.nodes[id].q.Leader()
				agreed = agreed && who == leader.id
			}
		}
		return leader != nil && agreed
	})
	return leader
}

// ask asks whoever leads, again and again until it certainly has an answer.
func (c *cluster) ask(m wire.Message) wire.Message {
	c.t.Helper()
	for range 1000 {
		_, version := m.Versions()
		a, _, err := c.leader().q.Ask(c.t.Context(), controller.Asker{Version: version}, m)
		if err == nil {
			return a
		}
		if code.Of(err) != code.NotController && code.Of(err) != code.RequestTimedOut {
			c.t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
	c.t.Fatal("no answer")
	return nil
}

func TestVotersThatStartTogetherElectAtOnce(t *testing.T) {
	for _, n := range []int32{3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, n)
			begin := time.Now()
			var ids []int32
			for id := n; id > 0; id-- {
				ids = append(ids, id)
			}
			c.start(ids...)
			c.leader()
			c.ask(register(1))
			if took := time.Since(begin); took > c.leader().q.opt.ElectionTimeout/8 {
				t.Errorf("%d voters took %s", n, took)
			}
			c.stop(ids...)
		})
	}
}

func TestTheVotersForgetADeadLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(1, 2, 3)
		for range 5 {
			old := c.leader()
			epoch := old.q.leader.status.Load().epoch
			c.kill(old.id)
			begin := time.Now()
			var rest []int32
			for id, n := range c.nodes {
				if id != old.id {
					rest = append(rest, id)
					time.Sleep(time.Millisecond)
					n.q.ForgetLeader(old.id)
				}
			}
			now := c.leader()
			if took := time.Since(begin); took > now.q.opt.ElectionTimeout/8 {
				t.Errorf("an election took %s", took)
			}
			if now.q.leader.status.Load().epoch <= epoch {
				t.Error("no new epoch")
			}
			now.q.ForgetLeader(rest[0])
			now.q.ForgetLeader(rest[1])
			c.start(old.id)
			c.ask(register(1))
			if c.leader() != now {
				t.Error("a returning voter disturbed the leader, or a follower's death did")
			}
		}
		c.stop(1, 2, 3)
	})
}

func TestAStoppingLeaderHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(1, 2, 3)
		c.ask(register(1))
		for range 4 {
			time.Sleep(time.Hour) // everybody has been heard
			old := c.leader()
			begin := time.Now()
			c.stop(old.id)
			c.leader()
			if took := time.Since(begin); took > 20*time.Millisecond {
				t.Errorf("the leadership took %s to move", took)
			}
			c.start(old.id)
			c.leader()
		}
		c.stop(1, 2, 3)
	})
}

func TestFollowersLearnWhatIsCommittedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(1, 2, 3)
		c.ask(register(1))
		for i := range 10 {
			begin := time.Now()
			created(t, c.ask(create(fmt.Sprint("t", i), 1)), nil)
			for _, n := range c.nodes {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				at, _ := c.leader().feed.Image().Offset()
				if err := n.feed.Reached(ctx, at); err != nil {
					t.Fatalf("node %d: %v", n.id, err)
				}
				cancel()
			}
			if took := time.Since(begin); took > 10*time.Millisecond { // append, answer, commit: three ways of 1 ms
				t.Errorf("took %s", took)
			}
		}
		c.stop(1, 2, 3)
	})
}

func TestALostSnapshotIsSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for _, n := range c.nodes {
			tweak := n.tweak
			n.tweak = func(o *Options) { tweak(o); o.SnapshotBytes = 2000; o.ElectionTimeout = time.Second }
		}
		c.start(1, 2, 3)
		c.ask(register(1))
		behind := c.nodes[3]
		if c.leader() == behind {
			behind = c.nodes[2]
		}
		c.stop(behind.id)
		for i := range 100 {
			created(t, c.ask(create(fmt.Sprint("t", i), 1)), nil)
			time.Sleep(100 * time.Millisecond)
		}
		lost := 0
		c.mu.Lock()
		c.lose = func(_, _ int32, m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgSnap && lost < 2 {
				lost++
				return true
			}
			return false
		}
		c.mu.Unlock()
		c.start(behind.id)
		c.until("all topics", func() bool { return behind.feed.Image().NumTopics() == 100 })
		if lost != 2 {
			t.Errorf("%d snapshots were lost", lost)
		}
		c.stop(1, 2, 3)
	})
}

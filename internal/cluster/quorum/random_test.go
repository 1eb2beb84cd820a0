package quorum

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// history has the image of every offset that any node has published.
type history struct {
	t      testing.TB
	mu     sync.Mutex // guards images
	images map[int64]*metadata.Image
}

func (h *history) Observe(_ *metadata.Delta, image *metadata.Image) {
	at, _ := image.Offset()
	h.mu.Lock()
	defer h.mu.Unlock()
	other := h.images[at]
	if other == nil {
		h.images[at] = image
	} else if d := metadata.Diff(other, image); !d.Empty() {
		h.t.Errorf("two images at offset %d: %+v", at, d)
	}
}

// TestNothingAcknowledgedIsLost lets voters and observers crash, lose power, lose messages and links, and change
// their roles. KLAMM_SEED repeats the faults of one seed, and KLAMM_SEEDS says how many seeds run.
func TestNothingAcknowledgedIsLost(t *testing.T) {
	first, count := uint64(1), uint64(25)
	if testing.Short() {
		count = 4
	}
	if s := os.Getenv("KLAMM_SEEDS"); s != "" {
		count, _ = strconv.ParseUint(s, 10, 64)
	}
	if s := os.Getenv("KLAMM_SEED"); s != "" {
		first, _ = strconv.ParseUint(s, 10, 64)
		count = 1
	}
	for seed := first; seed < first+count && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { randomFaults(t, seed) })
		})
	}
}

func randomFaults(t *testing.T, seed uint64) {
	const nodes = 6
	rng := rand.New(rand.NewPCG(seed, 3))
	c := newCluster(t, []int32{1, 3, 3, 5}[rng.IntN(4)])
	h := &history{t: t, images: map[int64]*metadata.Image{}}
	for id := int32(len(c.nodes) + 1); id <= nodes; id++ {
		if id%2 == 0 {
			c.joining(id)
		} else {
			c.add(id).watch = true
		}
	}
	c.short()
	size := int64(1000 + rng.IntN(6000))
	for _, n := range c.nodes {
		n.observers = []feed.Observer{h}
		tweak := n.tweak
		n.tweak = func(o *Options) { tweak(o); o.SnapshotBytes = size }
	}
	var network sync.Mutex // guards what follows
	noise := rand.New(rand.NewPCG(seed, 4))
	slow, loss := time.Millisecond, 0.0
	c.latency = func() time.Duration {
		network.Lock()
		defer network.Unlock()
		return time.Duration(noise.Int64N(int64(slow))) + 1
	}
	c.lose = func(int32, int32, *raftpb.Message) bool {
		network.Lock()
		defer network.Unlock()
		return noise.Float64() < loss
	}
	disturb := func(most time.Duration, lost float64) {
		network.Lock()
		defer network.Unlock()
		slow, loss = most, lost
	}
	for id := int32(1); id <= nodes; id++ {
		c.start(id)
	}
	c.ask(register(1))

	ctx, stop := context.WithCancel(t.Context())
	var mu sync.Mutex // guards done and refused
	done, refused := map[string]int32{}, map[string]bool{}
	var clients sync.WaitGroup
	for client := range 3 {
		clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				time.Sleep(time.Duration(40+client*50) * time.Millisecond)
				id := int32(1 + (i+client)%nodes)
				c.mu.Lock()
				n, up := c.nodes[id], c.up[id]
				var q *Quorum
				if up {
					q = n.q
				}
				c.mu.Unlock()
				if q == nil || !q.Leading() && i%20 != 0 {
					continue
				}
				name, parts := fmt.Sprintf("t-%d-%d", client, i), int32(1+i%3)
				m := create(name, parts)
				_, version := m.Versions()
				asking, cancel := context.WithTimeout(ctx, 5*time.Second)
				a, _, err := q.Ask(asking, controller.Asker{Version: version}, m)
				cancel()
				mu.Lock()
				switch {
				case err == nil && a.(*wire.CreateTopicsResponse).Topics[0].ErrorCode == 0:
					done[name] = parts
				case code.Of(err) == code.NotController:
					refused[name] = true
				}
				mu.Unlock()
			}
		})
	}

	down := map[int32]func(){} // what brings a node back
	revive := func(id int32) {
		if back := down[id]; back != nil {
			back()
			delete(down, id)
			c.start(id)
		}
	}
	begin := time.Now()
	for time.Since(begin) < time.Minute {
		time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
		id := int32(1 + rng.IntN(nodes))
		n := c.nodes[id]
		switch what := rng.IntN(12); {
		case down[id] != nil:
			revive(id)
		case what < 2 && len(down) < 2: // the process dies, or the power fails at some write
			mem := n.fs.(*disk.Mem)
			if what == 0 {
				c.kill(id)
				down[id] = func() {}
				break
			}
			mem.PowerOffAfter(int64(1 + rng.IntN(30)))
			time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
			mem.PowerOffAfter(1)
			c.mu.Lock()
			c.up[id] = false
			c.mu.Unlock()
			n.stop()
			down[id] = mem.Crash
			for other, o := range c.nodes {
				if c.up[other] && rng.IntN(2) == 0 {
					o.q.ForgetLeader(id)
				}
			}
		case what == 2 && len(down) < 2:
			c.stop(id)
			down[id] = func() {}
		case what < 6:
			other := int32(1 + rng.IntN(nodes))
			c.mu.Lock()
			c.cut[[2]int32{id, other}] = true
			if what == 3 {
				c.cut[[2]int32{other, id}] = true
			}
			c.mu.Unlock()
		case what < 8:
			c.mu.Lock()
			clear(c.cut)
			c.mu.Unlock()
		case what == 8:
			disturb(time.Duration(1+rng.IntN(200))*time.Millisecond, float64(rng.IntN(3))/10)
		case what == 9:
			disturb(time.Millisecond, 0)
		default: // whoever leads adds or removes a voter
			for _, l := range c.nodes {
				if !c.up[l.id] || !l.q.Leading() {
					continue
				}
				var m wire.Message = &wire.RemoveRaftVoterRequest{VoterId: id, VoterDirectoryId: n.directory}
				if what == 10 {
					e := endpoints(id)[0]
					m = &wire.AddRaftVoterRequest{TimeoutMs: 1000, VoterId: id, VoterDirectoryId: n.directory, AckWhenCommitted: true,
						Listeners: []wire.AddRaftVoterRequestListener{{Name: e.Listener, Host: e.Host, Port: e.Port}}}
				} else if len(l.q.Voters()) < 4 {
					break // the faults would leave no majority
				}
				asking, cancel := context.WithTimeout(ctx, time.Second)
				_, version := m.Versions()
				_, _, _ = l.q.Ask(asking, controller.Asker{Version: version}, m)
				cancel()
				break
			}
		}
	}
	stop()
	clients.Wait()
	disturb(time.Millisecond, 0)
	c.mu.Lock()
	clear(c.cut)
	c.mu.Unlock()
	for id := int32(1); id <= nodes; id++ {
		revive(id)
		if !c.up[id] {
			t.Errorf("node %d is down", id)
		}
	}

	// ask repeats a request whose leader stepped down, and the first attempt may have created the topic.
	last := c.ask(create("last", 1)).(*wire.CreateTopicsResponse)
	if code.Error(last.Topics[0].ErrorCode) != code.TopicAlreadyExists {
		created(t, last, nil)
	}
	done["last"] = 1

	c.same(1, 2, 3, 4, 5, 6)
	image := c.leader().feed.Image()
	for name, parts := range done {
		if topic := image.Topic(name); topic == nil || len(topic.Partitions) != int(parts) {
			t.Errorf("topic %s was acknowledged, and is %+v", name, topic)
		}
	}
	for name := range refused {
		if image.Topic(name) != nil {
			t.Errorf("topic %s was refused, and exists", name)
		}
	}
	if len(done) < 100 {
		t.Errorf("only %d topics were created", len(done))
	}
	_, epoch := image.Offset()
	t.Logf("%d topics, %d refused, %d offsets compared, epoch %d, %d voters", len(done), len(refused), len(h.images), epoch, len(c.leader().q.Voters()))
	c.stop(1, 2, 3, 4, 5, 6)
}

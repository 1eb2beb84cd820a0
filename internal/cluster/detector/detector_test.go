package detector

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// world is a cluster of processes as node 1 sees it. It implements Peers and Quorum.
type world struct {
	t     *testing.T
	begin time.Time
	wake  func()           // tells the detector of a change
	meter starvation.Meter // of node 1

	mu     sync.Mutex
	nodes  map[int32]*process
	image  *metadata.Image
	voters []int32
	probes map[int32]int // how many each node has got
	leader int32
	epoch  int32
	street map[int32]int // by node, if it has moved: the number in front of its id in its address, as the cluster knows it
	log    []string      // what the detector said, with the time since the beginning
}

type process struct {
	incarnation byte
	up          bool
	street      int           // where it really is
	resumed     chan struct{} // closed unless the process is paused or cut off
	died        chan struct{}
	meter       starvation.Meter
}

func newWorld(t *testing.T, brokers ...int32) *world {
	w := &world{
		t: t, voters: []int32{1, 2, 3}, begin: time.Now(), wake: func() {}, probes: map[int32]int{},
		nodes: map[int32]*process{}, street: map[int32]int{}, image: metadata.New("cluster"), leader: 1, epoch: 1,
	}
	for _, id := range brokers {
		w.start(id)
	}
	return w
}

// start starts a process, whose broker registers.
func (w *world) start(id int32) {
	w.boot(id)
	w.register(id)
}

func (w *world) boot(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &process{incarnation: 1, up: true, resumed: make(chan struct{}), died: make(chan struct{})}
	if old := w.nodes[id]; old != nil {
		p.incarnation = old.incarnation + 1
	}
	close(p.resumed)
	w.nodes[id] = p
}

func (w *world) register(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	offset, _ := w.image.Offset()
	r := wire.NewRegisterBrokerRecord()
	r.BrokerId, r.BrokerEpoch, r.IncarnationId = id, offset+1, wire.UUID{w.nodes[id].incarnation}
	w.apply(r)
}

func (w *world) apply(r metadata.Record) {
	offset, _ := w.image.Offset()
	image, _, err := w.image.Apply([]metadata.Record{r}, offset+1, 1)
	if err != nil {
		w.t.Fatal(err)
	}
	w.image = image
	w.wake()
}

func (w *world) kill(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[id].up = false
	close(w.nodes[id].died)
}

func (w *world) pause(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[id].resumed = make(chan struct{})
}

func (w *world) resume(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.nodes[id].resumed)
}

func (w *world) lead(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leader, w.epoch = id, w.epoch+1
	w.wake()
}

// takeProbes returns how many probes each node has got since the last call.
func (w *world) takeProbes() map[int32]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	probes := w.probes
	w.probes = map[int32]int{}
	return probes
}

func (w *world) say(format string, args ...any) {
	w.log = append(w.log, fmt.Sprintf("%.1fs ", time.Since(w.begin).Seconds())+fmt.Sprintf(format, args...))
}

// expect compares what the detector has said since the last call.
func (w *world) expect(want ...string) {
	w.t.Helper()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.log, want) {
		w.t.Errorf("the detector said %q, want %q", w.log, want)
	}
	w.log, w.begin = nil, time.Now()
}

// expectSoon is expect for nodes that were paused. Their last answer came up to a second before, so that they can be
// given up after 1.5 s to 2.6 s.
func (w *world) expectSoon(want ...string) {
	w.t.Helper()
	synctest.Wait()
	w.mu.Lock()
	for i, s := range w.log {
		at, what, _ := strings.Cut(s, " ")
		if after, err := time.ParseDuration(at); err != nil || after < 1500*time.Millisecond || after > 2600*time.Millisecond {
			w.t.Errorf("the detector said %q", s)
		}
		w.log[i] = what
	}
	w.mu.Unlock()
	w.expect(want...)
}

func (w *world) Call(ctx context.Context, addr string, q wire.Message) (wire.Message, error) {
	at, _ := strconv.Atoi(addr)
	id := at % 10
	w.mu.Lock()
	p := w.nodes[int32(id)]
	w.probes[int32(id)]++
	up, resumed, died := p.up && p.street == at/10, p.resumed, p.died
	w.mu.Unlock()
	if !up {
		return nil, fmt.Errorf("dial %s: %w", addr, syscall.ECONNREFUSED)
	}
	select {
	case <-resumed:
		return &wire.MeetResponse{NodeId: int32(id), IncarnationId: wire.UUID{p.incarnation}, Tags: p.meter.Tags(time.Now())}, nil
	case <-died:
		return nil, syscall.ECONNRESET
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (w *world) Lost(addr string) <-chan struct{} {
	at, _ := strconv.Atoi(addr)
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[int32(at%10)].died
}

func (w *world) Leader() (id, epoch int32, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leader, w.epoch, w.leader >= 0
}

func (w *world) Leading() bool {
	id, _, _ := w.Leader()
	return id == 1
}

func (w *world) ForgetLeader(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.say("forget %d", id)
	w.leader = -1
	w.wake()
}

func (w *world) Observe(_ context.Context, found []controller.Health) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range found {
		b := w.image.Broker(h.Broker)
		if b.Epoch != h.Epoch {
			continue
		}
		if h.Alive {
			w.say("found %d", b.ID)
			continue
		}
		w.say("fence %d", b.ID)
		w.apply(&wire.BrokerRegistrationChangeRecord{BrokerId: b.ID, BrokerEpoch: b.Epoch, Fenced: 1, LogDirs: []wire.UUID{}})
	}
}

// watched runs a test with a detector on node 1 of a cluster of three voters and a broker that does not vote.
func watched(t *testing.T, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2, 3, 4)
		d := New(Options{
			NodeID: 1, Peers: w, Quorum: w, Starvation: &w.meter, Logger: slog.New(slog.DiscardHandler),
			Voters: func() []int32 { w.mu.Lock(); defer w.mu.Unlock(); return w.voters },
			Image:  func() *metadata.Image { w.mu.Lock(); defer w.mu.Unlock(); return w.image },
			Address: func(id int32) (string, bool) {
				w.mu.Lock()
				defer w.mu.Unlock()
				return strconv.Itoa(10*w.street[id] + int(id)), true
			},
			Self: func() *wire.MeetRequest { return &wire.MeetRequest{NodeId: 1} },
		})
		w.wake = d.Wake
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- d.Run(ctx) }()
		time.Sleep(5 * time.Second)
		w.expect()
		test(t, w)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestARefusedConnectionFencesAtOnce(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.kill(4)
		w.expect("0.0s fence 4")
		time.Sleep(time.Minute)
		w.expect()
		w.start(4)
		time.Sleep(time.Minute)
		w.expect()
	})
}

// The cluster learns of a voter's new address only after its broker has registered.
func TestABrokerThatWasMissedAtItsOldAddressIsFoundAtTheNewOne(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.kill(3)
		w.expect("0.0s fence 3")
		w.boot(3)
		w.mu.Lock()
		w.nodes[3].street = 1
		w.mu.Unlock()
		w.register(3)
		time.Sleep(tick)
		w.expect("0.1s fence 3")
		w.mu.Lock()
		w.street[3] = 1
		w.mu.Unlock()
		w.wake()
		time.Sleep(tick)
		w.expect("0.1s found 3")
		time.Sleep(time.Minute)
		w.expect()
	})
}

func TestAProcessThatWasReplacedIsFencedAtOnce(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.kill(4)
		w.boot(4)
		w.expect("0.0s fence 4")
	})
}

func TestASilentBrokerIsFencedAfterTwoAndAHalfSeconds(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.pause(4)
		time.Sleep(10 * time.Second)
		w.expectSoon("fence 4")
		w.resume(4)
		w.expect("0.0s found 4")
	})
}

func TestAShortSilenceFencesNobody(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		for range 20 {
			w.pause(2)
			w.pause(4)
			time.Sleep(1400 * time.Millisecond)
			w.resume(2)
			w.resume(4)
			time.Sleep(time.Second)
		}
		w.expect()
	})
}

func TestOtherVotersForgetALeaderThatDied(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.lead(2)
		time.Sleep(time.Minute)
		w.expect()
		w.kill(4) // no business of this node
		w.kill(3)
		time.Sleep(time.Minute)
		w.expect()
		w.kill(2)
		w.expect("0.0s forget 2")
	})
}

func TestANewControllerProbesEveryBroker(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.lead(2)
		time.Sleep(time.Minute)
		w.kill(3)
		w.kill(4)
		w.expect()
		w.lead(1)
		synctest.Wait()
		slices.Sort(w.log)
		w.expect("0.0s fence 3", "0.0s fence 4")
	})
}

func TestTheSilenceOfAnOldLeaderCounts(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.lead(2)
		time.Sleep(time.Minute + probeAfter - tick) // just before a probe
		w.expect()
		w.pause(2)
		time.Sleep(1900 * time.Millisecond) // raft has elected another one meanwhile
		w.lead(1)
		time.Sleep(700 * time.Millisecond)
		w.expectSoon("forget 2", "fence 2")
	})
}

func TestANodeThatWakesUpWithItsNewControllerIsNotFenced(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.lead(2)
		time.Sleep(time.Second)
		w.pause(2)
		w.pause(3)
		w.expect()
		time.Sleep(time.Minute)
		w.expectSoon("forget 2")
		w.lead(1) // with the vote of 3, which runs again
		w.resume(3)
		w.resume(2)
		time.Sleep(time.Minute)
		w.expect()
	})
}

// The network works again. The leader's heartbeats arrive before new connections do.
func TestANodeThatWasCutOffGivesALeaderItsFullTime(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.lead(2)
		time.Sleep(time.Minute)
		w.pause(2)
		w.pause(3)
		w.expect()
		time.Sleep(time.Minute)
		w.expectSoon("forget 2")
		w.lead(2)
		time.Sleep(2 * time.Second)
		w.resume(2)
		w.resume(3)
		time.Sleep(time.Minute)
		w.expect()
	})
}

// Otherwise each voter would answer a probe of every node in every second.
func TestOnlyTheControllerProbesMoreThanOneNode(t *testing.T) {
	for role, c := range map[string]struct {
		leader int32
		voters []int32
		want   map[int32]int
	}{
		"controller": {1, []int32{1, 2, 3}, map[int32]int{2: 10, 3: 10, 4: 10}},
		"voter":      {2, []int32{1, 2, 3}, map[int32]int{2: 10}},
		"non-voter":  {2, []int32{2, 3, 4}, map[int32]int{}},
	} {
		watched(t, func(t *testing.T, w *world) {
			w.mu.Lock()
			w.voters = c.voters
			w.mu.Unlock()
			w.lead(c.leader)
			time.Sleep(5 * time.Second)
			w.expect()

			w.takeProbes()
			time.Sleep(10 * time.Second)
			w.expect()
			if got := w.takeProbes(); !maps.Equal(got, c.want) {
				t.Errorf("in ten seconds, a %s has sent the probes %v, want %v", role, got, c.want)
			}
		})
	}
}

// Two processes are paused and go on together: nobody listened, so nobody was silent.
func TestTheDetectorsOwnPauseDoesNotCount(t *testing.T) {
	w := &watch{overdue: true}
	now := time.Unix(1000, 0)
	d := &Detector{watches: map[int32]*watch{2: w}, last: now}
	for _, pause := range []time.Duration{tick, time.Hour, tick, time.Hour, time.Hour} {
		now = now.Add(pause)
		d.listened(now)
	}
	if h := w.health(wire.UUID{}); h != unknown {
		t.Errorf("the node is given up: %v", h)
	}
	for range 20 {
		now = now.Add(tick)
		d.listened(now)
	}
	if h := w.health(wire.UUID{}); h != silent {
		t.Errorf("the node is not given up: %v", h)
	}
}

// starve lets some time pass in which the timers of a process are late.
func starve(m *starvation.Meter, d time.Duration) {
	for range d / tick {
		m.Woke(time.Now().Add(-time.Second), time.Now())
		time.Sleep(tick)
	}
}

func TestAStarvedControllerWaitsLongerForASilentBroker(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.pause(4)
		starve(&w.meter, 15*time.Second)
		w.expect()

		starve(&w.meter, 7*time.Second)
		synctest.Wait()
		if len(w.log) != 1 || !strings.HasSuffix(w.log[0], "fence 4") {
			t.Errorf("after eight times the usual time, the detector said %q", w.log)
		}
	})
}

func TestAStarvedControllerFencesAKilledBrokerAtOnce(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		starve(&w.meter, 5*time.Second)
		w.expect()
		w.kill(4)
		w.expect("0.0s fence 4")
	})
}

func TestAVoterWaitsLongerForALeaderThatSaysItIsStarved(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		w.lead(2)
		for range 5 {
			starve(&w.nodes[2].meter, 2*time.Second)
			w.pause(2)
			time.Sleep(5 * time.Second)
			w.resume(2)
		}
		time.Sleep(10 * time.Second)
		w.expect()

		w.pause(2)
		time.Sleep(10 * time.Second)
		w.expectSoon("forget 2")
	})
}

func TestOneStarvedBrokerDoesNotDelayTheFencingOfAnother(t *testing.T) {
	watched(t, func(t *testing.T, w *world) {
		starve(&w.nodes[3].meter, 5*time.Second)
		w.expect()
		w.pause(4)
		starve(&w.nodes[3].meter, 5*time.Second)
		w.expectSoon("fence 4")
	})
}

package membership

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/node/memnet"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// voting is a quorum without logs: whoever is set leads. Its voters are 1, 2 and 3.
type voting struct {
	leader, epoch atomic.Int32
	decided       atomic.Int32 // requests that were executed
	by            controller.Asker
	dies          atomic.Bool // the leader ends after it has executed a request
	frozen        atomic.Int32
	thaw          chan struct{}
	listeners     map[string]*memnet.Listener
	stops         map[int32]context.CancelFunc
}

// Lookup implements rpc.Table for the node whose listener is named.
func (v *voting) Lookup(listener string, key int16) *rpc.API {
	self := int32(listener[0] - '0')
	serve := func(highest int16, answer func(d *wire.Decoder, version int16) wire.Message) *rpc.API {
		return &rpc.API{Key: key, Name: "API", Max: highest, Handle: func(_ context.Context, c *rpc.Call, r *rpc.Reply) {
			if v.frozen.Load() == self {
				<-v.thaw
			}
			d := wire.NewDecoder(c.Body)
			if a := answer(&d, c.Header.Version); a != nil {
				r.Buf = a.Append(r.Buf, c.Header.Version)
			} else {
				r.Close, r.Silent = true, true
			}
		}}
	}
	switch key {
	case 18:
		return serve(3, func(*wire.Decoder, int16) wire.Message {
			return &wire.ApiVersionsResponse{ApiKeys: []wire.ApiVersionsResponseApiVersion{{ApiKey: 58}, {ApiKey: 63, MaxVersion: 2}}}
		})
	case 58:
		return serve(0, func(d *wire.Decoder, version int16) wire.Message {
			e := new(wire.EnvelopeRequest)
			e.Decode(d, version)
			q, by, err := controller.Unseal("cluster", e)
			if err != nil {
				return controller.SealResponse(0, 0, nil, 0, err)
			}
			if v.leader.Load() != self {
				return controller.SealResponse(0, 0, nil, 0, code.NotController)
			}
			v.decided.Add(1)
			v.by = by
			if v.dies.Load() {
				return nil
			}
			return controller.SealResponse(q.Key(), by.Version, wire.NewResponse(q.Key()), int64(self), nil)
		})
	case 63:
		return serve(2, func(*wire.Decoder, int16) wire.Message {
			if v.leader.Load() != self {
				return &wire.BrokerHeartbeatResponse{ErrorCode: int16(code.NotController)}
			}
			return &wire.BrokerHeartbeatResponse{}
		})
	case 1000:
		return serve(0, func(*wire.Decoder, int16) wire.Message {
			a := &wire.MeetResponse{ClusterId: "cluster", NodeId: self, LeaderId: v.leader.Load(), LeaderEpoch: v.epoch.Load()}
			for n := byte(1); n <= 3; n++ {
				voter := voterAt(n)
				a.Voters = append(a.Voters, wire.MeetResponseVoter{VoterId: voter.ID, Endpoints: []wire.MeetResponseEndpoint{{Name: "CONTROLLER", Host: voter.Endpoints[0].Host, Port: 1}}})
			}
			return a
		})
	}
	return nil
}

// elect makes a node the leader of the next epoch; 0 means that nobody leads.
func (v *voting) elect(id int32) {
	v.leader.Store(id - map[bool]int32{true: 1}[id == 0])
	v.epoch.Add(1)
}

// linked runs a test in virtual time, with a link of broker 7, which does not vote and knows the address of node 1 only.
func linked(t *testing.T, test func(t *testing.T, v *voting, l *Link)) {
	synctest.Test(t, func(t *testing.T) {
		v := &voting{thaw: make(chan struct{}), listeners: map[string]*memnet.Listener{}, stops: map[int32]context.CancelFunc{}}
		v.elect(0)
		peers := peer.New(peer.Options{Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return v.listeners[addr].Dial(ctx) }})
		var all sync.WaitGroup
		ctx, cancel := context.WithCancel(t.Context())
		run := func(ctx context.Context, run func(context.Context) error) {
			all.Go(func() {
				if err := run(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		run(ctx, peers.Run)
		for _, id := range []string{"1", "2", "3"} {
			addr := id + ":1"
			v.listeners[addr] = memnet.Listen(addr)
			s := server.New(server.Config{Listeners: []server.Listener{{Name: id, Addrs: []string{addr}, Internal: true}},
				Listen: func(_, addr string) (net.Listener, error) { return v.listeners[addr], nil }}, v, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
			if err := s.Listen(); err != nil {
				t.Fatal(err)
			}
			alive, kill := context.WithCancel(ctx)
			v.stops[int32(id[0]-'0')] = kill
			run(alive, s.Run)
		}
		l := NewLink(LinkOptions{
			ClusterID: "cluster",
			Leader:    func() (int32, int32, bool) { return -1, -1, false }, Voters: func() []quorum.Voter { return nil },
			Servers: []string{"1:1"}, Listeners: []string{"CONTROLLER"}, Peers: peers, Meet: func() *wire.MeetRequest { return &wire.MeetRequest{NodeId: 7} },
		})
		test(t, v, l)
		cancel()
		all.Wait()
	})
}

var unregister = &wire.UnregisterBrokerRequest{BrokerId: 9}

func TestTheControllerIsFoundWhereverItLeads(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		by := controller.Asker{Broker: 7, Principal: "User:alice", ClientID: "app", Address: "10.1.2.3"}
		go func() { time.Sleep(time.Second); v.elect(2) }()
		began := time.Now()
		response, at, err := l.Ask(t.Context(), by, unregister)
		if _, ok := response.(*wire.UnregisterBrokerResponse); !ok || at != 2 || err != nil || v.by != by {
			t.Fatalf("%+v, %d, %v; asked by %+v", response, at, err, v.by)
		}
		if took := time.Since(began); took > time.Second+2*lastRetry {
			t.Errorf("the leader was found after %v", took)
		}
		if id, _, ok := l.Leader(); id != 2 || !ok {
			t.Errorf("the leader is %d, %v", id, ok)
		}
		for range 3 {
			v.elect(3)
			v.elect(1)
			if _, at, err := l.Ask(t.Context(), by, unregister); at != 1 || err != nil {
				t.Errorf("%d, %v", at, err)
			}
			v.elect(3)
			if response, _, err := l.Ask(t.Context(), by, wire.NewBrokerHeartbeatRequest()); err != nil || response.(*wire.BrokerHeartbeatResponse).ErrorCode != 0 {
				t.Errorf("a heartbeat: %+v, %v", response, err)
			}
		}
	})
}

// A broker that stops has to wait until it has applied the move of its leaderships.
func TestTheAnswerToABrokerThatStopsNamesItsMetadata(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		v.elect(2)
		stop := wire.NewBrokerHeartbeatRequest()
		stop.WantShutDown = true
		if _, at, err := l.Ask(t.Context(), controller.Asker{Broker: 7}, stop); at != 2 || err != nil {
			t.Errorf("based on offset %d, %v; want 2", at, err)
		}
	})
}

func TestADeadControllerIsReplacedAtOnce(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		v.elect(3)
		if _, _, err := l.Ask(t.Context(), controller.Asker{}, unregister); err != nil {
			t.Fatal(err)
		}
		v.stops[3]()
		synctest.Wait()
		go func() { time.Sleep(300 * time.Millisecond); v.elect(2) }()
		began := time.Now()
		if _, at, err := l.Ask(t.Context(), controller.Asker{}, unregister); err != nil || at != 2 {
			t.Errorf("%d, %v", at, err)
		}
		if took := time.Since(began); took > 300*time.Millisecond+2*lastRetry {
			t.Errorf("the new leader was found after %v", took)
		}
	})
}

func TestARequestThatMayHaveBeenExecutedIsNotRepeated(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		v.elect(1)
		v.dies.Store(true)
		if _, _, err := l.Ask(t.Context(), controller.Asker{}, unregister); code.Of(err) != code.RequestTimedOut {
			t.Errorf("%v, want %v", err, code.RequestTimedOut)
		}
		if n := v.decided.Load(); n != 1 {
			t.Errorf("the request was executed %d times", n)
		}
	})
}

func TestARequestEndsWhenNobodyLeads(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		began := time.Now()
		if _, _, err := l.Ask(t.Context(), controller.Asker{}, unregister); code.Of(err) != code.RequestTimedOut || time.Since(began) != askTimeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		v.elect(3)
		if _, _, err := l.Ask(t.Context(), controller.Asker{}, unregister); err != nil {
			t.Error(err)
		}
		v.stops[3]()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := l.Ask(ctx, controller.Asker{}, unregister); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("%v, want the reason", err)
		}
	})
}

// Whoever looks at a cluster without a majority is told soon, and a change waits for the next leader.
func TestItIsSaidSoonThatNobodyLeads(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		began := time.Now()
		_, _, err := l.Ask(t.Context(), controller.Asker{}, &wire.DescribeQuorumRequest{})
		if took := time.Since(began); !errors.Is(err, code.RequestTimedOut) || took > time.Second {
			t.Errorf("%v after %s", err, took)
		}
		time.AfterFunc(5*time.Second, func() { v.elect(2) })
		if _, _, err := l.Ask(t.Context(), controller.Asker{}, unregister); err != nil {
			t.Error(err)
		}
	})
}

// The address of a controller may now be that of another cluster's, which must not execute the request.
func TestTheControllerOfAnotherClusterIsNotAsked(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		v.elect(2)
		other := NewLink(l.o)
		other.o.ClusterID = "other"
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := other.Ask(ctx, controller.Asker{}, unregister); !errors.Is(err, errNoController) {
			t.Errorf("%v, want %v", err, errNoController)
		}
		other.heard.Store(&leadership{id: 2, epoch: 9, addr: "2:1"}) // as it was known before
		if _, _, err := other.Ask(t.Context(), controller.Asker{}, unregister); code.Of(err) != code.InconsistentClusterId {
			t.Errorf("%v, want %v", err, code.InconsistentClusterId)
		}
		if n := v.decided.Load(); n > 0 {
			t.Errorf("%d requests were executed", n)
		}
	})
}

// A frozen controller keeps its connections and answers nothing. Once another one leads, nobody waits for it any longer.
func TestAFrozenControllerHoldsUpNobody(t *testing.T) {
	linked(t, func(t *testing.T, v *voting, l *Link) {
		l.o.Leader = func() (int32, int32, bool) { return v.leader.Load(), v.epoch.Load(), true }
		l.o.Voters = func() []quorum.Voter { return []quorum.Voter{voterAt(1), voterAt(2), voterAt(3)} }
		v.elect(3)
		if _, _, err := l.Ask(t.Context(), controller.Asker{}, unregister); err != nil {
			t.Fatal(err)
		}
		v.frozen.Store(3)
		go func() { time.Sleep(2500 * time.Millisecond); v.elect(2); l.Wake() }()
		began := time.Now()
		var both sync.WaitGroup
		both.Go(func() {
			if _, _, err := l.Ask(t.Context(), controller.Asker{}, wire.NewBrokerHeartbeatRequest()); err != nil {
				t.Errorf("a heartbeat: %v", err)
			}
		})
		both.Go(func() {
			if _, _, err := l.Ask(t.Context(), controller.Asker{}, unregister); code.Of(err) != code.RequestTimedOut {
				t.Errorf("%v, want %v", err, code.RequestTimedOut)
			}
		})
		both.Wait()
		if took := time.Since(began); took > 2500*time.Millisecond+lastRetry {
			t.Errorf("it took %v", took)
		}
		if _, at, err := l.Ask(t.Context(), controller.Asker{}, unregister); at != 2 || err != nil {
			t.Errorf("%d, %v", at, err)
		}
		close(v.thaw)
	})
}

// yielding is a controller that leads, and decides nothing for a second.
type yielding struct {
	until time.Time
	asked int
}

func (y *yielding) Leading() bool { return true }

func (y *yielding) Ask(context.Context, controller.Asker, wire.Message) (wire.Message, int64, error) {
	if y.asked++; time.Now().Before(y.until) && y.asked < 1000 {
		return nil, 0, code.NotController
	}
	return &wire.BrokerHeartbeatResponse{}, 0, nil
}

func TestAControllerThatHandsOverIsNotAskedAllTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		y := &yielding{until: time.Now().Add(time.Second)}
		l := NewLink(LinkOptions{NodeID: 1, Local: y, Leader: func() (id, epoch int32, ok bool) { return 1, 3, true },
			Voters: func() []quorum.Voter { return []quorum.Voter{{ID: 1}, {ID: 2}, {ID: 3}} }})
		if _, _, err := l.Ask(t.Context(), controller.Asker{}, &wire.BrokerHeartbeatRequest{}); err != nil || y.asked > 30 {
			t.Errorf("asked %d times: %v", y.asked, err)
		}
	})
}

package membership

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/node/memnet"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// voterAt returns voter n, which is reached at the address n:1.
func voterAt(n byte) quorum.Voter {
	return quorum.Voter{ID: int32(n), Directory: wire.UUID{15: n}, Endpoints: []metadata.Endpoint{{Listener: "CONTROLLER", Host: string('0' + n), Port: 1}}}
}

// receiver is a table that has only Raft, and the versions of a release that is too old.
type receiver struct {
	t    *Transport
	step func(*raftpb.Message)
}

func (r receiver) Lookup(_ string, key int16) *rpc.API {
	if key == (*wire.ApiVersionsRequest)(nil).Key() {
		return &rpc.API{Key: key, Name: "ApiVersions", Max: 3, Handle: func(_ context.Context, c *rpc.Call, p *rpc.Reply) {
			a := wire.NewApiVersionsResponse()
			a.ApiKeys = []wire.ApiVersionsResponseApiVersion{{ApiKey: key, MaxVersion: 3}}
			p.Buf = a.Append(p.Buf, c.Header.Version)
		}}
	}
	if key != (*wire.RaftRequest)(nil).Key() {
		return nil
	}
	return &rpc.API{Key: key, Name: "Raft", Handle: func(_ context.Context, c *rpc.Call, p *rpc.Reply) {
		q, d := new(wire.RaftRequest), wire.NewDecoder(c.Body)
		if q.Decode(&d, 0); d.Err() != nil {
			panic(d.Err())
		}
		a := r.t.Receive(q, r.step)
		clear(c.Body) // as the server reuses it
		p.Buf = a.Append(p.Buf, 0)
	}}
}

// couple runs a sender, voter 1, and a receiver, voter 2, in virtual time. Messages go to step.
func couple(t *testing.T, cluster string, step func(*raftpb.Message), test func(t *testing.T, from *Transport, said *bytes.Buffer)) {
	synctest.Test(t, func(t *testing.T) {
		l := memnet.Listen("2:1")
		peers := peer.New(peer.Options{Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			if addr != "2:1" {
				t.Errorf("dialed %s", addr)
			}
			return l.Dial(ctx)
		}})
		var said bytes.Buffer
		from := NewTransport(peers, "cluster", voterAt(1), []string{"CONTROLLER"}, slog.New(slog.NewTextHandler(&said, nil)))
		to := NewTransport(peers, cluster, voterAt(2), []string{"CONTROLLER"}, slog.New(slog.DiscardHandler))
		s := server.New(server.Config{Listeners: []server.Listener{{Name: "CONTROLLER", Addrs: []string{"2:1"}, Internal: true}},
			SocketRequestMaxBytes: 4 << 20,
			Listen:                func(string, string) (net.Listener, error) { return l, nil }}, receiver{to, step}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		if err := s.Listen(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		for _, run := range []func(context.Context) error{peers.Run, from.Run, to.Run, s.Run} {
			all.Go(func() {
				if err := run(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		test(t, from, &said)
		cancel()
		all.Wait()
		from.Send(voterAt(2), &raftpb.Message{}) // does nothing, and starts nothing
	})
}

func message(kind raftpb.MessageType, index uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, From: new(uint64(1)), To: new(uint64(2)), Index: &index}
}

func TestRaftMessagesArriveInOrder(t *testing.T) {
	var got []uint64
	couple(t, "cluster", func(m *raftpb.Message) { got = append(got, m.GetIndex()) }, func(t *testing.T, from *Transport, _ *bytes.Buffer) {
		for i := range uint64(500) {
			from.Send(voterAt(2), message(raftpb.MsgHeartbeat, i))
			if i%100 == 0 {
				synctest.Wait()
			}
		}
		synctest.Wait()
		for i, index := range got {
			if index != uint64(i) {
				t.Fatalf("message %d arrived in place %d", index, i)
			}
		}
		if len(got) != 500 {
			t.Errorf("%d messages arrived, want 500", len(got))
		}
	})
}

func TestALargeSnapshotArrivesWhileOtherMessagesGoOn(t *testing.T) {
	data := bytes.Repeat([]byte("metadata"), 5<<20)
	var mu sync.Mutex
	var beats, whole int
	step := func(m *raftpb.Message) {
		mu.Lock()
		defer mu.Unlock()
		if m.GetType() != raftpb.MsgSnap {
			beats++
		} else if bytes.Equal(m.GetSnapshot().GetData(), data) {
			whole++
		}
	}
	couple(t, "cluster", step, func(t *testing.T, from *Transport, said *bytes.Buffer) {
		m := message(raftpb.MsgSnap, 0)
		m.Snapshot = &raftpb.Snapshot{Data: data}
		from.Send(voterAt(2), m)
		for range 10 {
			from.Send(voterAt(2), message(raftpb.MsgHeartbeat, 0))
			time.Sleep(100 * time.Millisecond)
		}
		synctest.Wait()
		if beats != 10 || whole != 1 || said.Len() > 0 {
			t.Errorf("%d heartbeats and %d snapshots arrived, want 10 and 1; the log says %q", beats, whole, said)
		}
	})
}

// The loop that sends is raft's, and must never wait.
func TestAVoterThatDoesNotAnswerHoldsUpNobody(t *testing.T) {
	var stuck chan struct{}
	n := 0
	couple(t, "cluster", func(*raftpb.Message) { n++; <-stuck }, func(t *testing.T, from *Transport, said *bytes.Buffer) {
		stuck = make(chan struct{})
		from.Send(voterAt(2), message(raftpb.MsgHeartbeat, 0))
		synctest.Wait() // until the voter is stuck, messages leave as quickly as they come
		began := time.Now()
		for i := range uint64(10 * queuedMessages) {
			from.Send(voterAt(2), message(raftpb.MsgHeartbeat, i))
		}
		if d := time.Since(began); d > 0 {
			t.Errorf("sending took %v", d)
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		close(stuck)
		synctest.Wait()
		if n == 0 || n > 1+queuedMessages {
			t.Errorf("%d messages of %d arrived, want at most the first one and what fits into the queue", n, 1+10*queuedMessages)
		}
		if text := said.String(); strings.Count(text, "voter_unreachable") != 1 {
			t.Errorf("the log says %q, want one warning", text)
		}
		from.Send(voterAt(2), message(raftpb.MsgHeartbeat, 0))
		synctest.Wait()
		if text := said.String(); !strings.Contains(text, "voter_reached") {
			t.Errorf("the log says %q, want that the voter is back", text)
		}
	})
}

func TestAVoterOfAnotherClusterIsRefusedByName(t *testing.T) {
	couple(t, "other", func(*raftpb.Message) { t.Error("a message of another cluster was accepted") }, func(t *testing.T, from *Transport, said *bytes.Buffer) {
		from.Send(voterAt(2), message(raftpb.MsgHeartbeat, 0))
		synctest.Wait()
		if want := "Node 1 belongs to cluster cluster, and node 2 to cluster other"; !strings.Contains(said.String(), want) {
			t.Errorf("the log says %q, want %q", said, want)
		}
		copied := voterAt(2)
		copied.Directory = wire.UUID{1}
		from.clusterID = "other"
		from.Send(copied, message(raftpb.MsgHeartbeat, 0))
		synctest.Wait()
		if want := "Node 2 has the metadata directory"; !strings.Contains(said.String(), want) {
			t.Errorf("the log says %q, want %q", said, want)
		}
	})
}

func TestASnapshotOfAnySizeArrivesOnce(t *testing.T) {
	for _, size := range []int{partBytes, partBytes + 1, 2 * partBytes} {
		m := message(raftpb.MsgSnap, 0)
		m.Snapshot = &raftpb.Snapshot{Data: bytes.Repeat([]byte("7 bytes"), size/7)}
		for proto.Size(m) > size {
			m.Snapshot.Data = m.Snapshot.Data[1:]
		}

		var got []*raftpb.Message
		step := func(m *raftpb.Message) { got = append(got, m) }
		couple(t, "cluster", step, func(t *testing.T, from *Transport, said *bytes.Buffer) {
			from.Send(voterAt(2), m)
			synctest.Wait()
			if len(got) != 1 || !proto.Equal(got[0], m) {
				t.Errorf("%d bytes: %d messages arrived; the log says %q", size, len(got), said)
			}
		})
	}
}

func TestThePartsOfTwoSnapshotsAreNotMixed(t *testing.T) {
	var s snapshotAssembler
	add := func(transfer, position uint64, part string) string {
		field, _ := binary.Append(nil, binary.BigEndian, partHeader{Transfer: transfer, Position: position, Total: 2})
		switch complete, err := s.add(append(field, part...)); {
		case err != nil:
			return "refused"
		case complete != nil:
			return string(complete[0].Data)
		}
		return ""
	}

	got := []string{add(1, 0, "a"), add(2, 0, "x"), add(1, 1, "b"), add(2, 1, "y"), add(2, 1, "y")}
	if want := []string{"", "", "refused", "xy", "refused"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAVoterThatIsTooOldIsNotAskedForItsVote(t *testing.T) {
	var got []raftpb.MessageType
	step := func(m *raftpb.Message) { got = append(got, m.GetType()) }

	couple(t, "cluster", step, func(t *testing.T, from *Transport, said *bytes.Buffer) {
		for _, kind := range []raftpb.MessageType{raftpb.MsgPreVote, raftpb.MsgVote, raftpb.MsgHeartbeatResp} {
			from.Send(voterAt(2), &raftpb.Message{Type: &kind})
			synctest.Wait()
		}

		if !slices.Equal(got, []raftpb.MessageType{raftpb.MsgHeartbeatResp}) || !strings.Contains(said.String(), releases.Remedy) {
			t.Errorf("it got %v, and the log says %s", got, said)
		}
	})
}

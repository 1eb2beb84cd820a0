package membership

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// queuedMessages is how many messages may wait for a voter. Further ones are lost, as on a network.
	queuedMessages = 1024
	// batchBytes is the size at which no more messages are added to a request.
	batchBytes = 1 << 20
	// raftTimeout is how long a voter may take to answer a small request. A larger one has more time, so that it also gets
	// through a network with only slowestNetwork bytes a second.
	raftTimeout = time.Second
	// seekPause is the time between two attempts to find a voter that is not at its address.
	seekPause      = time.Second
	slowestNetwork = 100 << 10
)

// Transport carries raft's messages between the voters. It implements quorum.Transport. Each voter has a queue and a
// goroutine that sends what is queued as one request. Snapshots have a connection of their own, so that they do not delay
// other messages.
type Transport struct {
	peers     *peer.Client
	log       *slog.Logger
	clusterID string
	self      quorum.Voter
	listeners []string // names of the controllers' listeners, the preferred one first
	// Find returns where a voter is that is not at its address; ok is false if that is not known. May be nil.
	Find func(ctx context.Context, directory wire.UUID) (addr string, ok bool)
	// Starvation stretches the time that a voter has to answer. May be nil.
	Starvation *starvation.Meter

	ctx    context.Context // ends with Run
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu       sync.Mutex // guards couriers
	couriers map[wire.UUID]*courier

	incoming snapshotAssembler
}

// courier brings messages to one voter.
type courier struct {
	t         *Transport
	to        atomic.Pointer[quorum.Voter]
	found     atomic.Pointer[string] // its address according to Find; nil for the one in the list of voters
	messages  chan *raftpb.Message
	snapshots chan *raftpb.Message
	// supported says that the voter's release may vote for this one. It belongs to the goroutine of messages.
	supported bool
}

// NewTransport returns the transport of a voter. listeners are the names under which voters may register the endpoint for
// raft.
func NewTransport(peers *peer.Client, clusterID string, self quorum.Voter, listeners []string, log *slog.Logger) *Transport {
	t := &Transport{peers: peers, log: log, clusterID: clusterID, self: self, listeners: listeners, couriers: map[wire.UUID]*courier{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Run waits until ctx ends, and then stops sending.
func (t *Transport) Run(ctx context.Context) error {
	<-ctx.Done()
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.wg.Wait()
	return nil
}

// Send implements quorum.Transport. It queues the message, or drops it if the queue is full.
func (t *Transport) Send(to quorum.Voter, m *raftpb.Message) {
	c := t.courier(to)
	if c == nil {
		return
	}
	queue := c.messages
	if m.GetType() == raftpb.MsgSnap {
		queue = c.snapshots
	}
	select {
	case queue <- m:
	default:
	}
}

// courier returns the courier of a voter, or nil if the transport has stopped.
func (t *Transport) courier(to quorum.Voter) *courier {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.couriers[to.Directory]
	if c == nil {
		if t.ctx.Err() != nil {
			return nil
		}
		c = &courier{t: t, messages: make(chan *raftpb.Message, queuedMessages), snapshots: make(chan *raftpb.Message, 1)}
		t.couriers[to.Directory] = c
		t.wg.Go(func() { c.run(c.messages, c.send) })
		t.wg.Go(func() { c.run(c.snapshots, c.sendSnapshot) })
	}
	c.to.Store(&to)
	return c
}

// run sends what is in a queue, together if possible. It logs when the voter can no longer be reached for another reason
// than before, and when it can be reached again.
func (c *courier) run(queue chan *raftpb.Message, send func(context.Context, string, *wire.RaftRequest) error) {
	told, sought := "", time.Time{}
	for {
		var m *raftpb.Message
		select {
		case m = <-queue:
		case <-c.t.ctx.Done():
			return
		}
		to := c.to.Load()
		batch, forVotes := gather(m, queue)
		way := send
		if forVotes {
			way = c.sendIfSupported
		}

		err := c.deliver(to, batch, way)
		if c.t.ctx.Err() != nil {
			return
		}
		if err == nil {
			if told != "" {
				c.t.log.Info("reached a controller again", "event", "voter_reached", "voter", to.ID)
				told = ""
			}
			continue
		}
		if c.t.Find != nil && time.Since(sought) >= seekPause {
			c.found.Store(nil)
			if addr, ok := c.t.Find(c.t.ctx, to.Directory); ok {
				c.found.Store(&addr)
			}
			sought = time.Now()
		}
		if err.Error() != told {
			told = err.Error()
			c.t.log.Warn("could not reach another controller; trying again", "event", "voter_unreachable", "voter", to.ID, "error", err)
		}
	}
}

// gather returns a message and those that wait behind it, up to about batchBytes, and whether one asks for a vote.
func gather(m *raftpb.Message, queue chan *raftpb.Message) (batch []wire.RaftRequestMessage, forVotes bool) {
	for size := 0; ; {
		forVotes = forVotes || asksForVote(m)
		if data, err := proto.Marshal(m); err == nil { // it always can be marshaled
			batch = append(batch, wire.RaftRequestMessage{Data: data})
			size += len(data)
		}
		if size >= batchBytes {
			return batch, forVotes
		}
		select {
		case m = <-queue:
		default:
			return batch, forVotes
		}
	}
}

// deliver sends messages to a voter.
func (c *courier) deliver(to *quorum.Voter, messages []wire.RaftRequestMessage, send func(context.Context, string, *wire.RaftRequest) error) error {
	addr, ok := endpointOf(to.Endpoints, c.t.listeners)
	if found := c.found.Load(); found != nil {
		addr, ok = *found, true
	}
	if !ok {
		return fmt.Errorf("controller %d has no address yet", to.ID)
	}
	size := 0
	for _, m := range messages {
		size += len(m.Data)
	}
	timeout := c.t.Starvation.Stretch(raftTimeout, time.Now())
	ctx, cancel := context.WithTimeout(c.t.ctx, timeout+time.Duration(size)*time.Second/slowestNetwork)
	defer cancel()
	return send(ctx, addr, &wire.RaftRequest{ClusterId: c.t.clusterID, SenderId: c.t.self.ID, SenderDirectoryId: c.t.self.Directory, ReceiverDirectoryId: to.Directory, Messages: messages})
}

// send sends a request over the shared connection.
func (c *courier) send(ctx context.Context, addr string, q *wire.RaftRequest) error {
	a, err := c.t.peers.Call(ctx, addr, q)
	if err != nil {
		return err
	}
	return refusal(a.(*wire.RaftResponse))
}

// refusal returns why a voter has refused messages, or nil.
func refusal(a *wire.RaftResponse) error {
	switch {
	case a.ErrorCode == 0:
		return nil
	case a.ErrorMessage != nil:
		return code.Errorf(code.Error(a.ErrorCode), "%s", *a.ErrorMessage)
	}
	return code.Error(a.ErrorCode)
}

// Receive hands messages from another voter to step. Messages for another cluster or another disk are refused by name.
func (t *Transport) Receive(q *wire.RaftRequest, step func(*raftpb.Message)) *wire.RaftResponse {
	refuse := func(err error) *wire.RaftResponse {
		return &wire.RaftResponse{ErrorCode: int16(code.Of(err)), ErrorMessage: code.Message(err)}
	}
	switch {
	case q.ClusterId != t.clusterID:
		return refuse(code.Errorf(code.InconsistentClusterId, "Node %d belongs to cluster %s, and node %d to cluster %s. Correct the addresses in controller.quorum.bootstrap.servers.", q.SenderId, q.ClusterId, t.self.ID, t.clusterID))
	case q.ReceiverDirectoryId != t.self.Directory:
		return refuse(code.Errorf(code.InvalidVoterKey, "Node %d has the metadata directory %s, not %s. If it lost its disk, it joins as a new voter.", t.self.ID, t.self.Directory, q.ReceiverDirectoryId))
	}

	a, encoded := new(wire.RaftResponse), q.Messages
	if part, ok := q.Tags.Field(tagged.SnapshotPart); ok {
		var err error
		if encoded, err = t.incoming.add(part); err != nil {
			return refuse(err)
		}
		a.Tags = wire.OneTag(tagged.SnapshotPart, nil) // a leader of releases.Oldest expects this confirmation
	}

	messages := make([]*raftpb.Message, len(encoded))
	for i := range encoded {
		messages[i] = new(raftpb.Message)
		if err := proto.Unmarshal(encoded[i].Data, messages[i]); err != nil {
			return refuse(code.Errorf(code.InvalidRequest, "Node %d sent a message that cannot be read: %v.", q.SenderId, err))
		}
	}
	for _, m := range messages {
		step(m)
	}
	return a
}

// endpointOf returns the address (host:port) of the first of the listeners that is among the endpoints, or of the only
// endpoint.
func endpointOf(endpoints []metadata.Endpoint, listeners []string) (addr string, ok bool) {
	for _, name := range listeners {
		if i := slices.IndexFunc(endpoints, func(e metadata.Endpoint) bool { return e.Listener == name }); i >= 0 {
			return hostPort(endpoints[i]), true
		}
	}
	if len(endpoints) == 1 {
		return hostPort(endpoints[0]), true
	}
	return "", false
}

func hostPort(e metadata.Endpoint) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

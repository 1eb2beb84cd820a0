package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// askTimeout is how long a request for the controller may take if its context has no deadline. Clients give up after the
	// same time by default.
	askTimeout = 30 * time.Second
	// firstRetry and lastRetry are the pauses before a request is sent to a controller again. A new leader ends the pause.
	firstRetry, lastRetry = 5 * time.Millisecond, 100 * time.Millisecond
	// questionTimeout is how long the question who leads the quorum waits for a leader. Elections take less, so there is no majority.
	questionTimeout = 500 * time.Millisecond
	// heartbeatTimeout is how long a controller may take to answer a heartbeat, which waits for nothing.
	heartbeatTimeout = 2 * time.Second
	// meetTimeout is how long a controller may take to say who leads.
	meetTimeout = time.Second
)

// localController is the controller on this node, which may lead or not. It is implemented by quorum.Quorum.
type localController interface {
	Ask(ctx context.Context, by controller.Asker, q wire.Message) (response wire.Message, at int64, err error)
	Leading() bool
}

// LinkOptions configure a link.
type LinkOptions struct {
	// ClusterID is the id of this node's cluster. Controllers of another one are ignored.
	ClusterID string
	// NodeID is this node's id, and Local its controller, or nil if there is none.
	NodeID int32
	Local  localController
	// Leader returns the leader of the quorum as this node knows it; ok is false when none is known.
	Leader func() (id, epoch int32, ok bool)
	// Voters returns the voters that this node knows, with their endpoints.
	Voters func() []quorum.Voter
	// Servers are the addresses (host:port) of controllers in the configuration. They are asked for the leader while none is
	// known.
	Servers []string
	// Listeners are the names under which voters may register the endpoint for controllers.
	Listeners []string
	// Peers calls other nodes, and Meet is what this node says about itself.
	Peers *peer.Client
	Meet  func() *wire.MeetRequest
	// Feed is the metadata as this node has it.
	Feed *feed.Feed
}

// Link is the way to the active controller, wherever it runs. It implements api.Controller. It finds a new leader by itself,
// and repeats requests only if they were certainly not executed.
type Link struct {
	o       LinkOptions
	heard   atomic.Pointer[leadership] // the latest leader that other controllers have named; nil for none
	looking atomic.Bool                // one of the requests asks the other controllers

	mu         sync.Mutex // guards conditions
	conditions map[*condition]struct{}
}

// leadership says who leads the quorum in an epoch.
type leadership struct {
	id, epoch int32
	addr      string // host:port, or "" if it is not known
}

// NewLink returns a Link. Call its Wake whenever the leader or the voters have changed.
func NewLink(o LinkOptions) *Link { return &Link{o: o, conditions: map[*condition]struct{}{}} }

// Wake lets the requests that wait for a controller look who leads. It does not wait.
func (l *Link) Wake() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conditions {
		c.check()
	}
}

// Leader implements api.Controller.
func (l *Link) Leader() (id, epoch int32, ok bool) {
	to, ok := l.leader()
	return to.id, to.epoch, ok
}

// leader returns the latest leader that this node has heard of.
func (l *Link) leader() (leadership, bool) {
	heard := l.heard.Load()
	if id, epoch, ok := l.o.Leader(); ok && (heard == nil || epoch >= heard.epoch) {
		to := leadership{id: id, epoch: epoch}
		if i := slices.IndexFunc(l.o.Voters(), func(v quorum.Voter) bool { return v.ID == id }); i >= 0 {
			to.addr, _ = endpointOf(l.o.Voters()[i].Endpoints, l.o.Listeners)
		}
		if to.addr == "" && heard != nil && heard.id == id {
			to.addr = heard.addr
		}
		return to, true
	}
	if heard == nil {
		return leadership{id: -1, epoch: -1}, false
	}
	return *heard, true
}

// Ask implements api.Controller.
func (l *Link) Ask(ctx context.Context, by controller.Asker, q wire.Message) (response wire.Message, at int64, err error) {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, askTimeout, errNoController)
		defer cancel()
	}
	_, question := q.(*wire.DescribeQuorumRequest)
	began := time.Now()
	var last leadership // that was asked
	reason := errNoController
	delays := backoff.New(firstRetry, lastRetry)
	for {
		local := l.here()
		if local {
			last, _ = l.leader()
			here, stop := l.while(ctx, l.here)
			response, at, err = l.o.Local.Ask(here, by, q)
			if err != nil && context.Cause(here) == errSuperseded {
				err = errSuperseded
			}
			stop()
			if !l.alone() && errors.Is(err, code.NotController) {
				err = errors.Join(peer.ErrNotSent, err)
			}
		} else if to, ok := l.leader(); !ok {
			err = fmt.Errorf("%w: %w", peer.ErrNotSent, errNoController)
		} else {
			last = to
			response, at, err = l.forward(ctx, to, by, q)
		}
		if err == nil {
			if e, ok := q.(*wire.ElectLeadersRequest); ok && e.ElectionType == controller.ElectPreferred {
				at = awaitHandovers(ctx, l.o.Feed, response.(*wire.ElectLeadersResponse), at)
			}
			return response, at, nil
		}
		again := errors.Is(err, peer.ErrNotSent) && !errors.Is(err, code.UnsupportedVersion) || repeatable(q) && code.Of(err) == code.UnknownServerError && ctx.Err() == nil
		if !again {
			return nil, 0, l.uncertain(ctx, err)
		}
		if ctx.Err() == nil {
			reason = err
		}
		if _, _, led := l.o.Leader(); question && !led && time.Since(began) >= questionTimeout {
			return nil, 0, code.Errorf(code.RequestTimedOut, "No controller leads at present: %v. Check that most controllers run and reach each other.", reason)
		}
		if !l.awaitLeader(ctx, last, local, delays.Next()) {
			return nil, 0, l.unsent(ctx, reason)
		}
	}
}

var (
	errNoController = errors.New("no controller leads at present")
	errSuperseded   = errors.New("another controller has taken over")
)

// repeatable reports whether a request does no harm if it is executed twice.
func repeatable(q wire.Message) bool {
	switch q.(type) {
	case *wire.BrokerHeartbeatRequest, *wire.BrokerRegistrationRequest, *wire.ControllerRegistrationRequest, *wire.AssignReplicasToDirsRequest,
		*wire.AllocateProducerIdsRequest, *wire.DescribeQuorumRequest, *wire.DescribeBalancerRequest:
		return true
	}
	return false
}

// here reports whether the controller on this node is to be asked: it leads, or there is no other.
func (l *Link) here() bool {
	return l.o.Local != nil && (l.o.Local.Leading() || l.alone())
}

// alone reports whether this node is the only voter.
func (l *Link) alone() bool {
	voters := l.o.Voters()
	return len(voters) == 1 && voters[0].ID == l.o.NodeID
}

// forward sends a request to the controller on another node. Errors wrap peer.ErrNotSent if the controller has not decided
// on it.
func (l *Link) forward(ctx context.Context, to leadership, by controller.Asker, q wire.Message) (response wire.Message, at int64, err error) {
	if to.addr == "" {
		return nil, 0, fmt.Errorf("%w: the address of controller %d is not known yet", peer.ErrNotSent, to.id)
	}
	ctx, stop := l.while(ctx, func() bool {
		newest, ok := l.leader()
		return !l.here() && (!ok || newest.epoch <= to.epoch)
	})
	defer func() {
		if err != nil && context.Cause(ctx) == errSuperseded && !errors.Is(err, peer.ErrNotSent) {
			err = errSuperseded
		}
		stop()
	}()
	if beat, ok := q.(*wire.BrokerHeartbeatRequest); ok && !beat.WantShutDown {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, heartbeatTimeout)
		defer cancel()
		// It must not wait behind other requests, and its response is based on no new metadata.
		response, err = l.o.Peers.Call(ctx, to.addr, q)
		if a, ok := response.(*wire.BrokerHeartbeatResponse); ok && err == nil && a.ErrorCode == int16(code.NotController) {
			err = fmt.Errorf("%w: %w", peer.ErrNotSent, code.NotController)
		}
		return response, 0, err
	}
	e, err := l.o.Peers.Call(ctx, to.addr, controller.Seal(l.o.ClusterID, q, by))
	if err != nil {
		return nil, 0, err
	}
	response, at, err = controller.UnsealResponse(q.Key(), by.Version, e.(*wire.EnvelopeResponse))
	if errors.Is(err, code.NotController) {
		err = errors.Join(peer.ErrNotSent, err)
	}
	return response, at, err
}

// while returns a context that ends with errSuperseded once a condition about the leader no longer holds, as far as this node has
// heard: a controller may be frozen, and would not say anything for long. stop releases it.
func (l *Link) while(ctx context.Context, holds func() bool) (limited context.Context, stop func()) {
	limited, cancel := context.WithCancelCause(ctx)
	c := &condition{holds: holds, cancel: cancel}

	l.mu.Lock()
	l.conditions[c] = struct{}{}
	l.mu.Unlock()
	c.check()

	return limited, func() {
		cancel(nil)
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.conditions, c)
	}
}

// condition is a call of while.
type condition struct {
	holds  func() bool
	cancel context.CancelCauseFunc
}

func (c *condition) check() {
	if !c.holds() {
		c.cancel(errSuperseded)
	}
}

// uncertain returns the error of a request that may have been executed.
func (l *Link) uncertain(ctx context.Context, err error) error {
	if ctx.Err() != nil && context.Cause(ctx) != errNoController {
		return err // the caller has given up
	}
	if code.Of(err) != code.UnknownServerError {
		return err // the controller's own answer
	}
	return code.Errorf(code.RequestTimedOut, "The active controller was asked and did not answer: %v. The change may still take effect; look before you repeat it.", err)
}

// unsent returns the error of a request that nobody has executed.
func (l *Link) unsent(ctx context.Context, reason error) error {
	if context.Cause(ctx) != errNoController {
		return fmt.Errorf("%w: %w", ctx.Err(), reason)
	}
	return code.Errorf(code.RequestTimedOut, "No active controller was found within %s, so nothing was changed: %v. Check that most controllers run and reach each other.", askTimeout, reason)
}

// awaitLeader waits for a pause, or until there is a newer leader than last. It asks the other controllers if nobody else
// does. It returns false when ctx ends. local says that last is on this node: it may still lead, but decide nothing because it
// hands over.
func (l *Link) awaitLeader(ctx context.Context, last leadership, local bool, pause time.Duration) bool {
	newer := func() bool {
		to, ok := l.leader()
		return !local && l.here() || ok && to.epoch > last.epoch && to.addr != ""
	}
	waiting, stop := l.while(ctx, func() bool { return !newer() })
	defer stop()

	if waiting.Err() == nil && l.looking.CompareAndSwap(false, true) {
		l.ask(waiting)
		l.looking.Store(false)
	}

	t := time.NewTimer(pause)
	defer t.Stop()
	select {
	case <-t.C:
	case <-waiting.Done():
	}
	return ctx.Err() == nil
}

// ask asks the other controllers who leads, until all have answered or ctx ends.
func (l *Link) ask(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, meetTimeout)
	defer cancel()
	addrs := slices.Clone(l.o.Servers)
	for _, v := range l.o.Voters() {
		if addr, ok := endpointOf(v.Endpoints, l.o.Listeners); ok && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	answers := make(chan *wire.MeetResponse, len(addrs))
	for _, addr := range addrs {
		go func() {
			a, err := l.o.Peers.Call(ctx, addr, l.o.Meet())
			if err != nil {
				a = nil
			}
			m, _ := a.(*wire.MeetResponse)
			answers <- m
		}()
	}
	for range addrs {
		if a := <-answers; a != nil {
			l.hear(a)
			l.Wake()
		}
	}
}

// hear notes the leader that a controller names, if it is the latest.
func (l *Link) hear(a *wire.MeetResponse) {
	if a.ErrorCode != 0 || a.LeaderId < 0 || a.ClusterId != l.o.ClusterID {
		return
	}
	to := &leadership{id: a.LeaderId, epoch: a.LeaderEpoch}
	for _, v := range a.Voters {
		if v.VoterId != a.LeaderId {
			continue
		}
		var endpoints []metadata.Endpoint
		for _, e := range v.Endpoints {
			endpoints = append(endpoints, metadata.Endpoint{Listener: e.Name, Host: e.Host, Port: e.Port})
		}
		to.addr, _ = endpointOf(endpoints, l.o.Listeners)
	}
	for {
		old := l.heard.Load()
		if old != nil && (old.epoch > to.epoch || old.epoch == to.epoch && old.addr != "") || l.heard.CompareAndSwap(old, to) {
			return
		}
	}
}

// Package detector finds out within moments which nodes of the cluster have failed. The active controller watches all
// brokers, and tells it which ones to fence. The other voters watch each other, and give up the lease of a leader that
// has died, so that they can elect another one at once.
//
// A node is dead as soon as it refuses a connection, or another process answers in its place. A node that is silent
// for a second is probed, and given up after 2.5 s. Only round trips count, because a node that can only speak, or
// only hear, is of no use. The probe is the private request Meet, which is answered from memory and waits for no disk.
//
// The silence is measured in the time during which the detector itself was able to listen. If its process was paused
// or starved, that time does not count against the others.
//
// A node makes a Detector with [New] once it has a cluster, and runs it next to the quorum until its broker has stopped:
//
//	d := detector.New(detector.Options{NodeID: id, Peers: peer.New(...), Quorum: quorum, Image: feed.Image, Address: ...})
//	stages.start("failure detector", d.Run)
//
// It needs a peer.Client of its own, so that probes do not queue behind larger requests. Only voters need one.
package detector

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// tick is how often the detector looks at what it knows.
	tick = 100 * time.Millisecond
	// probeAfter is how long a node may be silent before it is probed.
	probeAfter = time.Second
	// retryAfter is the time between two probes of a node that does not answer.
	retryAfter = 250 * time.Millisecond
	// giveUpAfter is how long a node may be silent before it is given up.
	giveUpAfter = 2500 * time.Millisecond
	// grace is the time that a new controller gives each node to answer, however silent it was before: it may have been
	// paused together with the old controller.
	grace = 500 * time.Millisecond
	// repeatAfter is how long the detector waits for an effect before it repeats what it has said.
	repeatAfter = time.Second
)

// Options configure a Detector. All fields but Logger must be set.
type Options struct {
	// NodeID is the node that watches the others.
	NodeID int32
	// Peers sends the probes.
	Peers Peers
	// Quorum is this node's part in the quorum.
	Quorum Quorum
	// Image returns the latest metadata.
	Image func() *metadata.Image
	// Voters returns the ids of the voters.
	Voters func() []int32
	// Address returns where a broker or a voter answers Meet (host:port); ok is false if that is not known yet.
	Address func(id int32) (addr string, ok bool)
	// Self describes this node to the others.
	Self func() *wire.MeetRequest
	// Logger is slog.Default if nil.
	Logger *slog.Logger
}

// Peers calls other nodes. It is a *peer.Client.
type Peers interface {
	// Call sends a request to an address and returns the response. Many calls can be under way at a time. The error of
	// a closed port wraps ECONNREFUSED.
	Call(ctx context.Context, addr string, q wire.Message) (wire.Message, error)
	// Lost returns a channel that is closed when the present connection to the address ends, or nil if there is none.
	Lost(addr string) <-chan struct{}
}

// Quorum is the quorum as this package uses it. It is a *quorum.Quorum.
type Quorum interface {
	// Leader returns the node id and the epoch of the leader.
	Leader() (id, epoch int32, ok bool)
	// Leading reports whether this node leads.
	Leading() bool
	// Observe tells the active controller, on this node, which brokers were given up, and which answer again. The
	// controller skips what it has not decided on when ctx ends.
	Observe(ctx context.Context, found []controller.Health)
	// ForgetLeader gives up the lease of a leader.
	ForgetLeader(id int32)
}

// Detector watches other nodes. Make it with New, and Run it.
type Detector struct {
	opt  Options
	log  *slog.Logger
	news chan struct{} // holds one token while a watch has something to tell
	work sync.WaitGroup

	// What follows belongs to Run.

	watches map[int32]*watch
	clock   time.Duration // how long this detector has listened
	last    time.Time     // when the clock was moved
	reign   reign
	forgot  time.Duration // when the leader was last forgotten
}

// reign is one node's time as the leader.
type reign struct {
	leader, epoch int32
	known         bool
	leading       bool
}

// New returns a Detector. It starts nothing.
func New(o Options) *Detector {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return &Detector{opt: o, log: o.Logger, news: make(chan struct{}, 1), watches: map[int32]*watch{}}
}

// Run watches the other nodes until ctx ends, and returns nil.
func (d *Detector) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer d.work.Wait()
	defer cancel()
	t := time.NewTicker(tick)
	defer t.Stop()
	d.last = time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			d.listened(time.Now())
		case <-d.news:
		}
		d.look(ctx)
	}
}

// listened moves the clock. Of the time since the last call, what is beyond two ticks does not count, because this
// process was paused or starved then, and heard nobody.
func (d *Detector) listened(now time.Time) {
	passed := min(now.Sub(d.last), 2*tick)
	d.last = now
	d.clock += passed
	for _, w := range d.watches {
		w.listened(passed)
	}
}

// look compares what the watches know with what the cluster believes.
func (d *Detector) look(ctx context.Context) {
	image := d.opt.Image()
	r := reign{leading: d.opt.Quorum.Leading()}
	r.leader, r.epoch, r.known = d.opt.Quorum.Leader()
	crowned := r != d.reign
	d.reign = r
	d.settle(ctx, image)
	if crowned {
		answer := grace
		if d.cutOff() { // it hears a leader again, and connections take a little longer
			answer = giveUpAfter
		}
		for _, w := range d.watches {
			w.crowned(answer)
		}
		d.forgot = -repeatAfter
	}
	switch {
	case r.leading:
		d.judge(ctx, image)
	case r.known && d.watches[r.leader] != nil && d.clock-d.forgot >= repeatAfter:
		if h := d.watches[r.leader].health(wire.UUID{}); h.dead() {
			d.forgot = d.clock
			d.log.Warn("the leader of the quorum has failed; electing another one", "event", "leader_failed", "node", r.leader, "epoch", r.epoch, "reason", h.String())
			d.opt.Quorum.ForgetLeader(r.leader)
		}
	}
}

// cutOff reports whether all others are silent, so that this node is probably the one in trouble.
func (d *Detector) cutOff() bool {
	for _, w := range d.watches {
		if w.health(wire.UUID{}) != silent {
			return false
		}
	}
	return len(d.watches) > 1
}

// settle starts to watch the nodes that have to be watched, and ends the other watches.
func (d *Detector) settle(ctx context.Context, image *metadata.Image) {
	wanted := map[int32]int64{} // the epoch of the broker, if it is one
	for _, id := range d.opt.Voters() {
		wanted[id] = -1
		if b := image.Broker(id); b != nil {
			wanted[id] = b.Epoch
		}
	}
	if d.reign.leading {
		for _, b := range image.Brokers() {
			wanted[b.ID] = b.Epoch
		}
	}
	delete(wanted, d.opt.NodeID)
	for id, epoch := range wanted {
		addr, ok := d.opt.Address(id)
		if !ok {
			delete(wanted, id)
			continue
		}
		old := d.watches[id]
		w := old
		if old != nil && old.addr != addr {
			old.stop()
			w = nil
		}
		if w == nil {
			w = &watch{id: id, addr: addr, epoch: epoch, hurry: make(chan struct{}, 1)}
			if old != nil && old.epoch == epoch { // the controller has to hear if the node answers at its new address
				w.condemned, w.told = old.condemned, old.told
			}
			d.watches[id] = w
			var own context.Context
			own, w.stop = context.WithCancel(ctx)
			d.work.Go(func() { d.run(own, w) })
		}
		if w.epoch != epoch { // it has registered anew, so that what was known is about its previous process
			w.epoch = epoch
			w.renew()
		}
	}
	for id, w := range d.watches {
		if _, ok := wanted[id]; !ok {
			w.stop()
			delete(d.watches, id)
		}
	}
}

// judge tells the controller on this node which brokers have died, and which ones live again.
func (d *Detector) judge(ctx context.Context, image *metadata.Image) {
	var dead, alive []controller.Health
	var died []*watch
	for _, b := range image.Brokers() {
		w := d.watches[b.ID]
		if w == nil {
			continue
		}
		switch h := w.health(b.Incarnation); {
		case h.dead() && (!w.condemned || !b.Fenced && d.clock-w.told >= repeatAfter):
			if !w.condemned {
				d.log.Warn("a broker has failed", "event", "broker_failed", "broker", b.ID, "reason", h.String(), "address", w.addr)
			}
			w.condemned, w.told = true, d.clock
			dead, died = append(dead, controller.Health{Broker: b.ID, Epoch: b.Epoch}), append(died, w)
		case h == healthy && w.condemned:
			w.condemned = false
			d.log.Info("a broker that had failed answers again", "event", "broker_returned", "broker", b.ID)
			alive = append(alive, controller.Health{Broker: b.ID, Epoch: b.Epoch, Alive: true})
		}
	}
	if len(alive) > 0 {
		d.opt.Quorum.Observe(ctx, alive)
	}
	if len(dead) > 0 {
		// The controller may come to it only after a slow write. If a broker has answered until then, all are judged anew.
		until, cancel := context.WithCancel(ctx)
		died[0].pardon(cancel)
		for _, w := range died[1:] {
			w.pardon(cancel)
		}
		d.opt.Quorum.Observe(until, dead)
	}
}

// run probes a node until ctx ends.
func (d *Detector) run(ctx context.Context, w *watch) {
	var probes sync.WaitGroup
	defer probes.Wait()
	answers := make(chan bool, 1)
	next := time.NewTimer(0)
	defer next.Stop()
	var lost <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.hurry:
			next.Reset(0)
		case <-lost:
			lost = nil
			next.Reset(0)
		case answered := <-answers:
			if answered {
				lost = d.opt.Peers.Lost(w.addr)
				next.Reset(probeAfter)
			}
		case <-next.C:
			// A new probe does not wait for the answer to the one before: on a bad line, one of them gets through.
			probes.Go(func() {
				answered := d.probe(ctx, w)
				select {
				case answers <- answered:
				case <-ctx.Done():
				}
			})
			if next.Reset(retryAfter); w.health(wire.UUID{}).dead() {
				next.Reset(probeAfter)
			}
		}
	}
}

// probe asks a node who it is, and reports whether it answered.
func (d *Detector) probe(ctx context.Context, w *watch) bool {
	limit, cancel := context.WithTimeout(ctx, giveUpAfter)
	defer cancel()
	registration := w.registration()
	response, err := d.opt.Peers.Call(limit, w.addr, d.opt.Self())
	changed := false
	r, ok := response.(*wire.MeetResponse)
	switch {
	case err == nil && ok && r.NodeId == w.id:
		changed = w.answered(registration, r.IncarnationId)
	case err == nil, errors.Is(err, syscall.ECONNREFUSED):
		changed = w.refuse(registration)
	default:
		return false
	}
	if changed {
		select {
		case d.news <- struct{}{}:
		default:
		}
	}
	return err == nil
}

// Package detector finds out within moments which nodes of the cluster have failed. The active controller watches all
// brokers, and tells it which ones to fence. The other voters watch the leader, and give up its lease when it
// has died, so that they can elect another one at once. While it is in doubt, they also watch each other.
//
// A node is dead as soon as it refuses a connection, or another process answers in its place. A node that is silent
// for a second is probed, and given up after 2.5 s. Only round trips count, because a node that can only speak, or
// only hear, is of no use. The probe is the private request Meet, which is answered from memory and waits for no disk.
//
// The silence is measured in the time during which the detector itself was able to listen. If its process was paused
// or starved, that time does not count against the others, and for some seconds afterwards silence counts less (see package
// starvation). A refused connection always counts at once.
//
// A node makes a Detector with [New] once it has a cluster, and runs it next to the quorum until its broker has stopped:
//
//	d := detector.New(detector.Options{NodeID: id, Peers: peer.New(...), Quorum: quorum, Image: feed.Image, Address: ...})
//	stages.start("failure detector", d.Run)
//
// It needs a peer.Client of its own, so that probes do not queue behind larger requests. On a node without a vote it watches
// nobody. Call [Detector.Wake] when the leader, the voters or the metadata have changed.
package detector

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// tick is how often the detector looks at what it knows while an answer is overdue, or the metadata changes.
	tick = 100 * time.Millisecond
	// probeAfter is how long a node may be silent before it is probed.
	probeAfter = time.Second
	// overdueAfter is how long a probe may take before others follow.
	overdueAfter = 500 * time.Millisecond
	// firstRetry is the pause after a probe that has failed. A process that is dying may reset a connection, and
	// refuses the next.
	firstRetry = 10 * time.Millisecond
	// retryAfter is the time between two further probes of a node that does not answer.
	retryAfter = 250 * time.Millisecond
	// giveUpAfter is how long a node may be silent before it is given up.
	giveUpAfter = 2500 * time.Millisecond
	// grace is the time that a new controller gives each node to answer, however silent it was before: it may have been
	// paused together with the old controller.
	grace = 500 * time.Millisecond
	// repeatAfter is how long the detector waits for an effect before it repeats what it has said.
	repeatAfter = time.Second
)

// Options configure a Detector. All fields except Starvation and Logger must be set.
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
	// Starvation is told how late the detector's timers are, and slows its clock.
	Starvation *starvation.Meter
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
	opt     Options
	log     *slog.Logger
	news    chan struct{} // holds one token while a watch has something to tell
	changed chan struct{} // holds one token after Wake
	work    sync.WaitGroup

	// What follows belongs to Run.

	watches map[int32]*watch
	clock   time.Duration // how long this detector has listened
	last    time.Time     // when the clock was moved
	reign   reign
	forgot  time.Duration // when the leader was last forgotten
	pending bool          // it has said something that it may have to repeat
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
	return &Detector{
		opt: o, log: o.Logger, news: make(chan struct{}, 1), changed: make(chan struct{}, 1), watches: map[int32]*watch{},
	}
}

// Wake tells the detector that the leader, the voters or the metadata may have changed. It does not wait.
func (d *Detector) Wake() { cadence.Wake(d.changed) }

// Run watches the other nodes until ctx ends, and returns nil.
func (d *Detector) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer d.work.Wait()
	defer cancel()
	t := d.opt.Starvation.NewTimer(0)
	defer t.Stop()
	ticking := false
	d.last = time.Now()
	for {
		busy := false
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			d.listened(t.Fired())
			d.look(ctx)
			ticking = false
			t.Reset(cadence.Until(cadence.Idle))
		case <-d.news:
			d.look(ctx)
		case <-d.changed:
			// The metadata can change thousands of times in a second, so it waits for the next tick.
			busy = len(d.watches) > 0 || d.watchedVoters() != nil
			if d.currentReign() != d.reign {
				d.look(ctx)
			}
		}

		if !ticking && (busy || d.waits()) {
			ticking, d.last = true, time.Now()
			t.Reset(tick)
		}
	}
}

// waits reports whether the mere passing of time can give the detector something to say.
func (d *Detector) waits() bool {
	for _, w := range d.watches {
		if w.isOverdue() && !w.health(wire.UUID{}).dead() {
			return true
		}
	}
	return d.pending || len(d.watches) > 0 && d.opt.Starvation.Starved(time.Now()) // the ticks show whether that goes on
}

func (d *Detector) currentReign() reign {
	r := reign{leading: d.opt.Quorum.Leading()}
	r.leader, r.epoch, r.known = d.opt.Quorum.Leader()
	return r
}

// listened moves the clock. Of the time since the last call, what is beyond two ticks does not count, because this
// process was paused or starved then, and heard nobody.
func (d *Detector) listened(now time.Time) {
	passed := min(now.Sub(d.last), 2*tick)
	d.last = now
	d.clock += passed

	passed = d.opt.Starvation.Discount(passed, now)
	for _, w := range d.watches {
		w.listened(now, passed)
	}
}

// look compares what the watches know with what the cluster believes.
func (d *Detector) look(ctx context.Context) {
	image := d.opt.Image()
	r := d.currentReign()
	crowned, cutOff := r != d.reign, d.cutOff()
	d.reign, d.pending = r, false
	d.settle(ctx, image)
	if crowned {
		answer := grace
		if cutOff { // it hears a leader again, and connections take a little longer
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
	case r.known && d.watches[r.leader] != nil:
		h := d.watches[r.leader].health(wire.UUID{})
		d.pending = h.dead()
		if h.dead() && d.clock-d.forgot >= repeatAfter {
			d.forgot = d.clock
			d.log.Warn("the leader of the quorum has failed; electing another one", "event", "leader_failed", "node", r.leader, "epoch", r.epoch, "reason", h.String())
			d.opt.Quorum.ForgetLeader(r.leader)
		}
	}
}

// cutOff reports whether all others are silent, so that this node is probably the one in trouble.
func (d *Detector) cutOff() bool {
	for _, w := range d.watches {
		if !w.isOverdue() || w.health(wire.UUID{}) == refused {
			return false
		}
	}
	return len(d.watches) > 1
}

// settle starts to watch the nodes that have to be watched, and ends the other watches.
func (d *Detector) settle(ctx context.Context, image *metadata.Image) {
	wanted := map[int32]int64{} // the epoch of the broker, if it is one
	for _, id := range d.watchedVoters() {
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

// watchedVoters returns the voters that this node has to watch. It may soon lead if the leader does not answer, and should
// then know how long the others have been silent.
func (d *Detector) watchedVoters() []int32 {
	voters := d.opt.Voters()
	if !d.reign.leading && !slices.Contains(voters, d.opt.NodeID) {
		return nil
	}

	w := d.watches[d.reign.leader]
	if !d.reign.leading && d.reign.known && w != nil && !w.isOverdue() && !w.health(wire.UUID{}).dead() {
		return []int32{w.id}
	}
	return voters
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
		h := w.health(b.Incarnation)
		d.pending = d.pending || h.dead() && !b.Fenced
		switch {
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
	next := d.opt.Starvation.NewTimer(0)
	defer next.Stop()
	var lost <-chan struct{}
	registration := w.registration()
	asking, heard := false, time.Now() // whether a probe is unanswered, and since when the node is silent
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.hurry:
			if latest := w.registration(); latest != registration { // another process, whose silence begins now
				registration = latest
				asking = false
				heard = time.Now()
			}
		case <-lost:
			lost = nil
		case answered := <-answers:
			if answered {
				asking, heard = false, time.Now()
				lost = d.opt.Peers.Lost(w.addr)
				next.Reset(cadence.Until(probeAfter))
			} else if !w.isOverdue() && !w.health(wire.UUID{}).dead() {
				next.Reset(firstRetry)
			}
			continue
		case <-next.C:
			// If more time has passed than was planned, this process was paused.
			now := next.Fired()
			silence := min(now.Sub(heard), probeAfter+overdueAfter)
			if asking && w.miss(d.opt.Starvation.Discount(silence, now)) {
				cadence.Wake(d.news)
			}
		}

		// A new probe does not wait for the answer to the one before: on a bad line, one of them gets through.
		probes.Go(func() {
			answered := d.probe(ctx, w)
			select {
			case answers <- answered:
			case <-ctx.Done():
			}
		})

		switch {
		case w.health(wire.UUID{}).dead():
			next.Reset(cadence.Until(probeAfter))
		case asking:
			next.Reset(d.opt.Starvation.Stretch(retryAfter, time.Now()))
		default:
			next.Reset(overdueAfter)
		}
		asking = true
	}
}

// probe asks a node who it is, and reports whether it answered.
func (d *Detector) probe(ctx context.Context, w *watch) bool {
	limit, cancel := context.WithTimeout(ctx, d.opt.Starvation.Stretch(giveUpAfter, time.Now()))
	defer cancel()
	registration := w.registration()
	response, err := d.opt.Peers.Call(limit, w.addr, d.opt.Self())
	changed := false
	r, ok := response.(*wire.MeetResponse)
	switch {
	case err == nil && ok && r.NodeId == w.id:
		changed = w.answered(registration, r.IncarnationId)
		if leader, _, known := d.opt.Quorum.Leader(); known && leader == w.id {
			d.opt.Starvation.Adopt(r.Tags, time.Now())
		}
	case err == nil, errors.Is(err, syscall.ECONNREFUSED):
		changed = w.refuse(registration)
	default:
		return false
	}
	if changed {
		cadence.Wake(d.news)
	}
	return err == nil
}

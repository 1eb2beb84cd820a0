package quorum

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Quorum is this node's part of the metadata log. It votes or observes, and hosts the controller while it leads.
// Make it with New, and Run it. DESIGN.md describes its parts.
type Quorum struct {
	opt *Options

	// Shared between the loop and other goroutines.
	inbox      *inbox
	leader     *leadership
	activity   *activity
	membership *membership

	voter    *voter
	observer *observer
	server   *server
}

// New opens the metadata log and its newest snapshot. In a directory that has neither it begins a new
// cluster with Options.Voters. It starts nothing. If the metadata is damaged, Run first restores it from the other nodes.
// If there are none, the error says what is wrong with the directory; nothing was changed then.
func New(o Options) (*Quorum, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	q := &Quorum{opt: &o, inbox: newInbox(), leader: new(leadership), activity: newActivity(), membership: newMembership(&o)}
	metrics := newMetrics()
	st := newStore(q.opt, q.membership, q.activity, metrics)
	err := st.open()
	damage, damaged := errors.AsType[*refusal](err)
	if err != nil && !damaged {
		return nil, err
	}
	q.server = &server{opt: q.opt, log: o.Logger, inbox: q.inbox, activity: q.activity, snaps: &snapshots{fs: o.FS, dir: o.Path}}
	q.leader.changed = q.server.watchers.wake
	q.observer = newObserver(q.opt, q.membership, st)
	q.voter = &voter{
		opt: q.opt, log: o.Logger, metrics: metrics, inbox: q.inbox, leader: q.leader, activity: q.activity,
		membership: q.membership, store: st, server: q.server, observer: q.observer,
	}
	if err := q.voter.init(); err != nil {
		return nil, err
	}
	if damaged {
		err = q.voter.suspend(damage)
	} else {
		err = q.voter.start()
	}
	if err != nil {
		return nil, err
	}
	if err := metrics.register(q, o.Registerer); err != nil { // last: from here on it may be asked
		return nil, err
	}
	return q, nil
}

// NewObserver is New for a node that does not vote, or not yet. It may begin with an empty directory, and gets
// the metadata from the voters, which Options.Servers or an older copy of the log name. It follows them until
// it gets a vote itself, and then takes part in elections without a restart, with the log that it has.
func NewObserver(o ObserverOptions) (*Quorum, error) {
	o.observe = true
	return New(o)
}

// ObserverOptions configure an observer. Voters and Partition are not used; Call, Transport and Servers must be set.
type ObserverOptions = Options

// Run follows the log until ctx ends, and returns nil then. A leader first hands over to another voter, which
// takes a few milliseconds. It returns an error when the log's storage has failed, after which this voter must
// not go on. After an error that wraps ErrHung, the process must end, because a goroutine still waits for the disk.
func (q *Quorum) Run(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	hung := make(chan error, 1)
	work.Go(func() { q.activity.watchdog(watching, q.opt, hung) })
	if q.opt.Call != nil {
		fetching, cancel := context.WithCancel(ctx)
		defer cancel()
		work.Go(func() { q.observer.fetcher(q.inbox).run(fetching) })
	}
	ended := make(chan error, 1)
	go func() { ended <- q.voter.run(ctx, &work) }()
	select {
	case err := <-ended:
		return err
	case err := <-hung:
		return err // nothing can end the goroutine above, except the end of the process
	}
}

// StartingUntil says that the node is starting until ready is closed. If it becomes the active controller before then, the
// whole cluster has probably been down. Call it before Run.
func (q *Quorum) StartingUntil(ready <-chan struct{}) { q.voter.decider.ready = ready }

// Leader returns the node id and the epoch of the leader; ok is false when none is known.
func (q *Quorum) Leader() (id, epoch int32, ok bool) {
	s := q.leader.latest()
	return s.leader, s.epoch, s.known
}

// Leading reports whether this voter is the leader, and so the active controller.
func (q *Quorum) Leading() bool { return q.leader.latest().leading }

// InTouch reports whether this node would know by now of what was decided an election timeout ago: it has heard from the
// leader since, or it leads and has heard a majority.
func (q *Quorum) InTouch(now time.Time) bool {
	s, last := q.leader.latest(), q.activity.heardAt.Load()
	if s.leading {
		if len(q.Voters()) == 1 {
			return true
		}
		last = q.activity.followedAt.Load()
	}
	return s.known && last > 0 && now.Sub(q.activity.born)-time.Duration(last) <= q.opt.ElectionTimeout
}

// Voters returns the members of the quorum, ordered by node id. The caller must not change them.
func (q *Quorum) Voters() []Voter { return q.membership.current.Load().voters }

// AwaitsVote reports whether this node has replaced the disk of a voter and does not fully vote in its place yet. Until then,
// the quorum counts it as a voter that is down.
func (q *Quorum) AwaitsVote() bool { return q.membership.awaitsVote() }

// Restoring returns what this node waits for to restore its damaged metadata, or nil.
func (q *Quorum) Restoring() *string { return q.voter.restoring.Load() }

// Ask asks the controller, which this node must be. While nobody leads it waits. It returns the response once
// everything that the response is based on is committed, with the offset of the last such record; the
// metadata feed of the broker that asked may still be behind it. The error is NOT_CONTROLLER when another
// node leads, and nothing was changed then; REQUEST_TIMED_OUT when this node ceased to lead before the change
// was committed, and it may still take effect, as after an error of the context; or the decision's own.
func (q *Quorum) Ask(ctx context.Context, by controller.Asker, m wire.Message) (response wire.Message, at int64, err error) {
	var slowDisks *wire.Tags
	if beat, ok := m.(*wire.BrokerHeartbeatRequest); ok {
		slowDisks = q.compareDisks(beat)
		a := q.voter.decider.pulse.answer(beat, q.opt.Clock.Now())
		if err := q.awaitConfirmation(ctx); err != nil {
			return nil, 0, err
		}
		if a != nil {
			a.Tags = slowDisks
			return a, 0, nil
		}
	}
	ask := &question{ctx: ctx, api: m.Key(), by: by, done: make(chan answer, 1)}
	about, isDescribe := m.(*wire.DescribeQuorumRequest)
	ask.member = newMemberRequest(m, by.Version, time.Now())
	if r := ask.member; r != nil && r.kind == addVoter && q.Leading() {
		r.unreached = q.reach(ctx, r.voter)
	}
	if !isDescribe && ask.member == nil {
		if ask.decide, err = controller.Decide(m, by); err != nil {
			return nil, 0, err
		}
	}

	a := q.submit(ask)
	if beat, ok := a.response.(*wire.BrokerHeartbeatResponse); ok {
		beat.Tags = slowDisks
	}
	if isDescribe && a.err == nil {
		a.response = describe(a.response.(*wire.DescribeQuorumResponse), about)
	}
	return a.response, a.at, a.err
}

// submit hands a question to the voter, and waits for its answer.
func (q *Quorum) submit(ask *question) answer {
	if !q.inbox.put(func(i *inbox) { i.questions = append(i.questions, ask) }) {
		return answer{err: errStopped}
	}

	select {
	case a := <-ask.done:
		return a
	case <-ask.ctx.Done():
		return answer{err: ask.ctx.Err()}
	}
}

// reach tries to connect to a node that wants to vote, as in KIP-853. With a vote, a node that follows the leader but cannot be reached from
// there would cost it the majority.
func (q *Quorum) reach(ctx context.Context, v Voter) error {
	if q.opt.Call == nil || len(v.Endpoints) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.opt.ElectionTimeout)
	defer cancel()
	hello := wire.NewApiVersionsRequest()
	hello.ClientSoftwareName, hello.ClientSoftwareVersion = wire.NodeSoftware, "1"
	if _, err := q.opt.Call(ctx, address(v), hello); err != nil {
		return code.Errorf(code.RequestTimedOut, "The active controller cannot connect to node %d at %s: %v. Correct that node's advertised.listeners, or the network.", v.ID, address(v), err)
	}
	return nil
}

// Observe tells the active controller what the failure detector has found out about brokers. It does not wait for
// the controller, which skips what it has not decided on when ctx ends. Other nodes ignore it.
func (q *Quorum) Observe(ctx context.Context, found []controller.Health) {
	ask := &question{ctx: ctx, decide: controller.Observe(found), done: make(chan answer, 1)}
	q.inbox.put(func(i *inbox) { i.questions = append(i.questions, ask) })
}

// Decide has the controller, which this node must be, make a decision of the caller's. It returns once that is committed. The
// errors are the same as Ask's.
func (q *Quorum) Decide(ctx context.Context, decide controller.Decision) error {
	ask := &question{ctx: ctx, api: -1, decide: decide, done: make(chan answer, 1)}
	return q.submit(ask).err
}

// Step hands over a message that another voter sent. The message is the quorum's afterwards.
func (q *Quorum) Step(m *raftpb.Message) {
	if t := m.GetType(); t == raftpb.MsgHeartbeat || t == raftpb.MsgApp || t == raftpb.MsgSnap {
		q.activity.ledAt.Store(q.activity.now())
		q.leader.noteLeader(m, q.Voters())
	}
	q.inbox.put(func(i *inbox) { i.messages = append(i.messages, m) })
}

// HandOver gives the leadership to another voter, if this one leads and another one is ready. It does not wait for that. A leader
// whose disk hangs can still do it, as long as it has nothing to write.
func (q *Quorum) HandOver() {
	q.inbox.put(func(i *inbox) { i.handOver = true })
}

// ForgetLeader says that the process of a node is dead. If that node leads, this voter stops waiting for it,
// votes for others at once, and stands for election itself. Raft keeps this safe when the node is alive after all.
func (q *Quorum) ForgetLeader(id int32) {
	q.inbox.put(func(i *inbox) { i.dead = append(i.dead, id) })
}

// Watch wakes w whenever Fetch, Leader or Voters may have another answer, until Unwatch.
func (q *Quorum) Watch(w Waker) { q.server.watch(w) }

// Unwatch ends a Watch.
func (q *Quorum) Unwatch(w Waker) { q.server.unwatch(w) }

// Fetch answers a Fetch of __cluster_metadata-0 with committed records (KIP-595). It returns nil if there is
// nothing new yet, except when last is set. New topics may count as new a little later (see pacer). Every voter answers
// that is in touch with the leader; others, and nodes without a vote, answer NOT_LEADER_OR_FOLLOWER. A follower that knows
// an older high watermark or leader is answered at once (KIP-1166). The caller must not change the records.
func (q *Quorum) Fetch(r *wire.FetchRequest, last bool) *wire.FetchResponse {
	return q.server.fetch(r, last)
}

// FetchSnapshot answers a FetchSnapshot of __cluster_metadata-0 with a piece of a snapshot (KIP-630). It reads the disk.
func (q *Quorum) FetchSnapshot(r *wire.FetchSnapshotRequest) *wire.FetchSnapshotResponse {
	return q.server.fetchSnapshot(r)
}

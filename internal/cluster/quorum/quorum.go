package quorum

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// heartbeatsPerElection is how many heartbeats fit into an election timeout.
const heartbeatsPerElection = 10

// Quorum is this voter of the metadata log: a loop around raft, which hosts the controller while it leads.
// Make it with New, and Run it.
type Quorum struct {
	opt     Options
	log     *slog.Logger
	metrics *metrics
	inbox   inbox
	status  atomic.Pointer[status]
	current atomic.Pointer[members] // for callers of Voters and AwaitsVote

	// What other nodes follow, and what the goroutine that follows them knows.
	served    atomic.Pointer[served]
	watchers  watchers
	observers observers
	born      time.Time
	heardAt   atomic.Int64           // when the leader was last heard, in nanoseconds since born
	ledAt     atomic.Int64           // when another voter last acted as the leader, in the same unit; also while the loop waits
	newer     atomic.Pointer[status] // the latest leader that was heard, perhaps while the loop waits; nil for none
	storingAt atomic.Int64           // when the write that is under way began, in the same unit; 0 without one
	position  atomic.Pointer[position]
	turned    chan struct{} // holds one token when the position may need another kind of work

	// What follows belongs to the loop.

	members members
	voters  map[uint64]Voter // members.voters by raft id
	peers   map[uint64]Voter // everybody who has voted since the start
	self    uint64
	seen    map[uint64]time.Time // when a voter was last heard of
	rn      *raft.RawNode
	raft    *raftLog
	snaps   *snapshots
	encode  encoder
	decider decider

	coldStart coldStart

	changes  changes
	election election
	told     status               // of a node that does not vote: what a voter says about the leader
	muted    bool                 // raft's messages are not sent
	removed  bool                 // had a vote and lost it, so it asks for another one only if a lost disk of its own has it
	alien    time.Time            // since when no known voter leads; zero if one does
	lost     bool                 // it has to ask what has become of the voters, because they may have changed while it was down
	readAt   uint64               // everything that was committed when this process started is before this index, or at it; 0 if unknown
	reads    uint64               // how often it has asked for that
	readTime time.Time            // when it last asked
	leaving  time.Time            // until when a stopping leader waits for its successor
	yielding time.Time            // until when a leader decides nothing, because it hands over
	sending  map[uint64]time.Time // until when a voter has to have installed the snapshot that it was sent

	term        uint64
	lead        uint64 // raft id, 0 when unknown
	leading     bool
	commit      uint64            // last index known to be committed
	applied     uint64            // last index applied
	appliedTerm uint64            // its term
	image       *metadata.Image   // after the entry at applied, without the held records
	held        []metadata.Record // of a transaction that has not ended yet
	live        bool              // the replay is over, and the feed is told about changes
	lastTick    time.Time
	ticker      *time.Ticker
	keepCommit  bool // quorum-state has to say how much is committed

	work sync.WaitGroup
}

// inbox is what others leave for the loop.
type inbox struct {
	wake chan struct{} // holds one token while there may be something

	mu      sync.Mutex // guards what follows
	stopped bool
	leftovers
}

// leftovers are what the inbox holds.
type leftovers struct {
	questions []*question
	messages  []*raftpb.Message
	dead      []int32 // node ids that ForgetLeader was called with
	fetched   *fetched
	clash     error // see Options.Clash
	handOver  bool  // see HandOver
	damage    []damage
}

// status is what callers may know at any time.
type status struct {
	leader  int32
	epoch   int32
	leading bool
	known   bool
}

// New opens the metadata log and its newest snapshot. In a directory that has neither it begins a new
// cluster with Options.Voters. It starts nothing. The error says what is wrong with the directory when the
// metadata is incomplete; nothing was changed then.
func New(o Options) (*Quorum, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	q := &Quorum{opt: o, log: o.Logger, inbox: inbox{wake: make(chan struct{}, 1)}, turned: make(chan struct{}, 1), born: time.Now(), voters: map[uint64]Voter{}, peers: map[uint64]Voter{}, seen: map[uint64]time.Time{}, sending: map[uint64]time.Time{}}
	if err := q.open(); err != nil {
		return nil, err
	}
	seed := o.Seed
	if seed == 0 {
		var b [8]byte
		if _, err := crand.Read(b[:]); err != nil {
			return nil, fmt.Errorf("quorum: random bytes: %w", err)
		}
		seed = binary.BigEndian.Uint64(b[:])
	}
	q.election = newElection(q.opt.ElectionTimeout, seed^q.self)
	q.decider = decider{log: q.log, env: controller.Env{Rand: rand.New(rand.NewPCG(seed, 0)), Keys: o.Keys, Static: o.Static, Defaults: o.Defaults, FirstUsers: o.FirstUsers, Sessions: new(controller.Sessions)}}
	q.setStatus()
	q.publish()
	var err error
	if q.metrics, err = newMetrics(q, o.Registerer); err != nil { // last: from here on it may be asked
		return nil, err
	}
	return q, nil
}

func (q *Quorum) open() error {
	o := &q.opt
	if err := o.FS.MkdirAll(o.Path); err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	var err error
	if q.snaps, err = openSnapshots(o.FS, o.Path); err != nil {
		return err
	}
	state, damage := readState(o.FS, o.Path)
	image, m, err := q.load(state != nil || damage != nil)
	if err != nil {
		return err
	}
	q.self = Voter{Directory: o.Directory}.raftID()
	q.setMembers(m)
	me, votes := q.voters[q.self]
	only := len(m.voters) == 1 && m.voters[0].ID == o.NodeID // and so nobody else has the metadata
	if votes && me.ID != o.NodeID || !votes && (o.Call == nil || only) {
		return q.refuse(fmt.Errorf("its voters (node id and directory id) are %v, and this is %d@%s: meta.properties was replaced", votersString(m.voters), o.NodeID, o.Directory))
	}
	if !q.alone() && o.Transport == nil {
		return errors.New("quorum: there are several voters, and Options has no Transport")
	}
	hard, err := q.hardState(state, damage)
	if err != nil {
		return err
	}
	if q.raft, err = openLog(o, q.snaps, hard, m.confState(), votes); err != nil {
		return q.refuse(err)
	}
	newest := q.snaps.newest()
	q.term, q.applied, q.appliedTerm, q.commit, q.image = hard.GetTerm(), newest.index, newest.term, hard.GetCommit(), image
	if err := q.readLog(); err != nil {
		return err
	}
	return q.join()
}

// join makes raft's node of what is on the disk.
func (q *Quorum) join() (err error) {
	q.rn, err = raft.NewRawNode(&raft.Config{
		ID: q.self, ElectionTick: heartbeatsPerElection, HeartbeatTick: 1, Storage: q.raft, Applied: q.applied,
		MaxSizePerMsg: 1 << 20, MaxCommittedSizePerReady: 64 << 20, MaxInflightMsgs: 256,
		PreVote: true, CheckQuorum: true, StepDownOnRemoval: true, DisableProposalForwarding: true, Logger: raftLogger{q.log},
	})
	if err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	return nil
}

// bootstrap writes the first snapshot of a new cluster, which is the same on every voter. It has index 1,
// because raft has no index 0.
func (q *Quorum) bootstrap() error {
	first := snapshot{index: 1, term: 1}
	image, _, err := metadata.New(q.opt.ClusterID).Apply(controller.Bootstrap(), int64(first.index), int32(first.term))
	if err != nil {
		return err
	}
	if err := q.snaps.write(first, encodeSnapshot(image, members{voters: q.opt.Voters}, time.UnixMilli(0))); err != nil {
		return err
	}
	q.log.Info("created the metadata log of a new cluster", "event", "metadata_log_created", "cluster", q.opt.ClusterID, "voters", votersString(q.opt.Voters))
	return q.snaps.add(first)
}

func votersString(voters []Voter) (s []string) {
	for _, v := range voters {
		s = append(s, fmt.Sprintf("%d@%s", v.ID, v.Directory))
	}
	return s
}

// Leader returns the node id and the epoch of the leader; ok is false when none is known.
func (q *Quorum) Leader() (id, epoch int32, ok bool) {
	s := q.latest()
	return s.leader, s.epoch, s.known
}

// Leading reports whether this voter is the leader, and so the active controller.
func (q *Quorum) Leading() bool { return q.latest().leading }

// latest returns who leads. A leader whose loop waits for the disk does not know that another one was elected, but its
// transport has heard it.
func (q *Quorum) latest() *status {
	s := q.status.Load()
	if n := q.newer.Load(); n != nil && (n.epoch > s.epoch || n.epoch == s.epoch && !s.known) {
		return n
	}
	return s
}

// Voters returns the members of the quorum, ordered by node id. The caller must not change them.
func (q *Quorum) Voters() []Voter { return q.current.Load().voters }

// AwaitsVote reports whether this node has replaced the disk of a voter and does not fully vote in its place yet. Until then,
// the quorum counts it as a voter that is down.
func (q *Quorum) AwaitsVote() bool {
	return slices.ContainsFunc(q.current.Load().all(), func(v Voter) bool {
		return v.ID == q.opt.NodeID && v.Directory != q.opt.Directory
	})
}

func (q *Quorum) setMembers(m members) {
	q.members = m
	clear(q.voters)
	for _, v := range m.voters {
		q.voters[v.raftID()] = v
	}
	for _, v := range m.all() {
		q.peers[v.raftID()] = v
	}
	q.current.Store(&m)
	if q.ticker != nil {
		q.ticker.Reset(q.tick())
	}
}

// Ask asks the controller, which this node must be. While nobody leads it waits. It returns the response once
// everything that the response is based on is committed, with the offset of the last such record; the
// metadata feed of the broker that asked may still be behind it. The error is NOT_CONTROLLER when another
// node leads, and nothing was changed then; REQUEST_TIMED_OUT when this node ceased to lead before the change
// was committed, and it may still take effect, as after an error of the context; or the decision's own.
func (q *Quorum) Ask(ctx context.Context, by controller.Asker, m wire.Message) (response wire.Message, at int64, err error) {
	if beat, ok := m.(*wire.BrokerHeartbeatRequest); ok {
		if a := q.decider.pulse.answer(beat, time.Now()); a != nil {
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
	if !q.inbox.put(func(i *inbox) { i.questions = append(i.questions, ask) }) {
		return nil, 0, errStopped
	}
	select {
	case a := <-ask.done:
		if isDescribe && a.err == nil {
			a.response = describe(a.response.(*wire.DescribeQuorumResponse), about)
		}
		return a.response, a.at, a.err
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
}

// Step hands over a message that another voter sent. The message is the quorum's afterwards.
func (q *Quorum) Step(m *raftpb.Message) {
	if t := m.GetType(); t == raftpb.MsgHeartbeat || t == raftpb.MsgApp || t == raftpb.MsgSnap {
		q.ledAt.Store(int64(time.Since(q.born)))
		q.noteLeader(m)
	}
	q.inbox.put(func(i *inbox) { i.messages = append(i.messages, m) })
}

// HandOver gives the leadership to another voter, if this one leads and another one is ready. It does not wait for that. A leader
// whose disk hangs can still do it, as long as it has nothing to write.
func (q *Quorum) HandOver() {
	q.inbox.put(func(i *inbox) { i.handOver = true })
}

// yields reports whether this leader is handing over, and must not begin to write.
func (q *Quorum) yields(now time.Time) bool { return q.leading && now.Before(q.yielding) }

// noteLeader notes who sent a message that only a leader sends, if it is newer than what the loop knows.
func (q *Quorum) noteLeader(m *raftpb.Message) {
	known := q.latest()
	if m.GetTerm() < uint64(known.epoch) || m.GetTerm() == uint64(known.epoch) && known.known || m.GetTerm() > math.MaxInt32 {
		return
	}
	for _, v := range q.Voters() {
		if v.raftID() == m.GetFrom() {
			q.newer.Store(&status{leader: v.ID, epoch: int32(m.GetTerm()), known: true})
		}
	}
}

// ForgetLeader says that the process of a node is dead. If that node leads, this voter stops waiting for it,
// votes for others at once, and stands for election itself. Raft keeps this safe when the node is alive after all.
func (q *Quorum) ForgetLeader(id int32) {
	q.inbox.put(func(i *inbox) { i.dead = append(i.dead, id) })
}

// put leaves something for the loop; false when the loop has ended.
func (i *inbox) put(leave func(*inbox)) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.stopped {
		return false
	}
	leave(i)
	select {
	case i.wake <- struct{}{}:
	default:
	}
	return true
}

// take empties the inbox.
func (i *inbox) take() (left leftovers) {
	i.mu.Lock()
	defer i.mu.Unlock()
	left, i.leftovers = i.leftovers, leftovers{}
	return left
}

// Run follows the log until ctx ends, and returns nil then. A leader first hands over to another voter, which
// takes a few milliseconds. It returns an error when the log's storage has failed, after which this voter must
// not go on. After an error that wraps ErrHung, the process must end, because a goroutine still waits for the disk.
func (q *Quorum) Run(ctx context.Context) error {
	defer q.work.Wait()
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	hung := make(chan error, 1)
	q.work.Go(func() { q.watchdog(watching, hung) })
	if q.opt.Call != nil {
		fetching, cancel := context.WithCancel(ctx)
		defer cancel()
		q.work.Go(func() { (&fetcher{q: q}).run(fetching) })
	}
	ended := make(chan error, 1)
	go func() {
		err := q.loop(ctx)
		q.stop()
		if err == nil {
			err = q.finish()
		}
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case err := <-hung:
		return err // nothing can end the goroutine above, except the end of the process
	}
}

func (q *Quorum) loop(ctx context.Context) (err error) {
	defer func() {
		if q.raft.failed != nil { // raft panics when its storage fails
			_ = recover()
			err = q.raft.failed
		}
	}()
	q.lastTick = time.Now()
	q.alien = q.lastTick
	if q.alone() {
		if err := q.rn.Campaign(); err != nil {
			return fmt.Errorf("quorum: campaign: %w", err)
		}
	}
	q.ticker = time.NewTicker(q.tick())
	defer q.ticker.Stop()
	defer q.election.settled()
	stopping := ctx.Done()
	var left leftovers
	defer func() { q.decider.parked = append(q.decider.parked, left.questions...) }() // for stop to answer
	for {
		if err := q.settle(); err != nil {
			return err
		}
		if !q.leaving.IsZero() && !q.leading && q.lead != 0 {
			return nil // the successor leads
		}
		var ticked, stand bool
		select {
		case <-stopping:
			now := time.Now()
			if !q.leading || q.alone() || !q.leave(now) {
				return nil
			}
			stopping, q.leaving = nil, now.Add(q.opt.ElectionTimeout/2)
		case <-q.ticker.C:
			ticked = true
		case <-q.election.timer.C:
			stand = true
		case r := <-q.snaps.done:
			if err := q.snapshotWritten(r); err != nil {
				return err
			}
		case <-q.inbox.wake:
		}
		now := time.Now()
		if left = q.inbox.take(); left.clash != nil {
			return left.clash
		}
		// Messages come first: after a slow write, a heartbeat may have been waiting longer than the tick.
		for _, m := range left.messages {
			if err := q.step(m, now); err != nil {
				return err
			}
		}
		for _, d := range left.damage {
			q.raft.report(d)
		}
		if len(left.dead) > 0 {
			if err := q.forget(left.dead, now); err != nil {
				return fmt.Errorf("quorum: forget the leader: %w", err)
			}
		}
		if left.handOver && q.leading && !q.alone() && q.leave(now) {
			q.yielding = now.Add(q.opt.ElectionTimeout)
		}
		if left.fetched != nil {
			if err := q.advance(); err != nil {
				return err
			}
			if err := q.adopt(left.fetched); err != nil {
				return err
			}
		}
		if stand {
			if err := q.campaign(now); err != nil {
				return fmt.Errorf("quorum: campaign: %w", err)
			}
		}
		if ticked {
			if !q.leaving.IsZero() && now.After(q.leaving) {
				return nil // nobody took over
			}
			if !q.alone() {
				q.rn.Tick()
				q.resendSnapshots(now)
			}
			if !q.yields(now) {
				if err := q.expire(now); err != nil {
					return err
				}
			}
			if err := q.raft.skipDamage(); err != nil {
				return err
			}
			q.maybeSnapshot(now)
			if err := q.retryMembers(now); err != nil {
				return err
			}
			if _, known := q.peers[q.lead]; known {
				q.alien = time.Time{}
			}
			// It waits in vain if the leader sends to an old address of this voter, or if it cannot answer a leader that it does not know.
			q.lost = !q.alien.IsZero() && (q.moved() || q.lead != 0 || now.Sub(q.alien) > 2*q.opt.ElectionTimeout)
		}
		questions := left.questions
		left.questions = nil
		if err := q.consider(questions); err != nil {
			return err
		}
	}
}

// settle does everything that raft asks for, and goes on with what this node wants of raft.
func (q *Quorum) settle() error {
	for {
		if err := q.advance(); err != nil {
			return err
		}
		now := time.Now()
		if !q.live && q.lead != 0 && !q.leading && q.readAt == 0 && now.Sub(q.readTime) >= q.tick() {
			// What is committed now has to be applied before the broker starts. Only the leader knows it.
			q.reads, q.readTime = q.reads+1, now
			q.rn.ReadIndex(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, q.self), q.reads))
			continue
		}
		if q.leaderLeft() {
			if err := q.rn.ForgetLeader(); err != nil {
				return fmt.Errorf("quorum: forget the leader: %w", err)
			}
			continue
		}
		if wrote, err := q.reshape(now); err != nil {
			return err
		} else if !wrote {
			q.publish()
			return nil
		}
	}
}

// votes reports whether this node votes. One that is about to lose its vote still does.
func (q *Quorum) votes() bool {
	_, stays := q.voters[q.self]
	_, goes := members{voters: q.members.old}.find(q.self)
	return stays || goes
}

// alone reports whether this is the only voter.
func (q *Quorum) alone() bool {
	_, votes := q.voters[q.self]
	return votes && len(q.voters) == 1 && q.members.old == nil
}

// tick returns the time between two ticks. Raft's clock goes slower where disks do: otherwise a new leader would resign
// while the others are still writing down their votes for it, again and again. The failure detector keeps its pace.
func (q *Quorum) tick() time.Duration {
	if q.alone() {
		return q.opt.ElectionTimeout / 2 // nobody needs a heartbeat; the ticks are for sessions and snapshots
	}
	return max(q.opt.ElectionTimeout, min(4*q.election.took, slowestClock*q.opt.ElectionTimeout)) / heartbeatsPerElection
}

// slowestClock limits how much slower raft's clock can go.
const slowestClock = 10

// voted notes how long it has taken to make votes durable, on this voter or on most.
func (q *Quorum) voted(took time.Duration) {
	before := q.tick()
	q.election.took = took
	if now := q.tick(); now != before && q.ticker != nil {
		q.ticker.Reset(now)
	}
}

// step hands a message of another voter to raft. The error says that this voter's log contradicts the leader's.
func (q *Quorum) step(m *raftpb.Message, now time.Time) error {
	if q.late(m, now) {
		return nil
	}
	refused := func(err error) {
		q.log.Warn("refused a message of raft", "event", "raft_message_refused", "from", m.GetFrom(), "type", m.GetType().String(), "err", err)
	}
	if err := q.validate(m); err != nil {
		refused(err)
		return nil
	}
	if err := q.checkHistory(m); err != nil {
		return err
	}
	q.seen[m.GetFrom()] = now
	if m.GetFrom() == q.lead {
		q.heardAt.Store(int64(now.Sub(q.born)))
	}
	q.heard(m, now)
	for _, m := range q.admit(m, now) {
		if err := q.rn.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) && !errors.Is(err, raft.ErrProposalDropped) {
			refused(err)
		}
	}
	return nil
}

// snapshotRate is how many bytes of a snapshot a voter gets and installs in a second, at least.
const snapshotRate = 10 << 20

// resendSnapshots tells raft about snapshots that must have been lost, because it waits for their installation
// forever.
func (q *Quorum) resendSnapshots(now time.Time) {
	for id, until := range q.sending {
		if !q.leading {
			delete(q.sending, id)
		} else if now.After(until) {
			delete(q.sending, id)
			q.rn.ReportSnapshot(id, raft.SnapshotFailure) // which does nothing once it is installed
		}
	}
}

// consider decides on questions, or parks them until this voter leads. The error is the storage's; what
// is left then is parked, for stop to answer.
func (q *Quorum) consider(questions []*question) error {
	for i, ask := range questions {
		switch {
		case ask.decide == nil && ask.member == nil:
			ask.done <- answer{response: q.state()}
		case !q.leading && (q.lead != 0 || !q.votes()), q.yields(time.Now()):
			ask.done <- answer{err: errNotLeader}
		case ask.ctx.Err() != nil:
			ask.done <- answer{err: ask.ctx.Err()}
		case q.decider.image == nil:
			q.decider.parked = append(q.decider.parked, ask)
		case ask.member != nil:
			if err := q.member(ask, time.Now()); err != nil {
				q.decider.parked = append(q.decider.parked, questions[i+1:]...)
				return err
			}
		default:
			if err := q.propose(q.decider.decide(ask, q.raft.written, q.term)); err != nil {
				q.decider.parked = append(q.decider.parked, questions[i+1:]...)
				return err
			}
		}
	}
	return nil
}

// propose writes the records of the decider's latest decision, if it has any. The error is the storage's.
func (q *Quorum) propose(recs []metadata.Record) error {
	if len(recs) > 0 {
		refused, err := q.write(recs)
		if err != nil {
			return err
		}
		q.decider.written(refused)
	}
	q.decider.committed(q.applied) // what is based on nothing new
	return nil
}

// write appends records to the log and hands them to raft. refused says why it did not, and leaves the log
// as it was; err means that the storage has failed.
func (q *Quorum) write(recs []metadata.Record) (refused, err error) {
	entries := make([]*raftpb.Entry, len(recs))
	now := time.Now().UnixMilli()
	arena := make([]byte, 0, len(recs)*192)
	for i, r := range recs {
		from := len(arena)
		arena = q.encode.entry(arena, r, now)
		if entries[i], err = newEntry(q.raft.written+1+uint64(i), q.term, arena[from:len(arena):len(arena)]); err != nil {
			return nil, err
		}
	}
	return q.append(entries)
}

// append does what write says with entries that continue the log.
func (q *Quorum) append(entries []*raftpb.Entry) (refused, err error) {
	defer q.storing()()
	// Write first: a full disk then refuses one decision. What raft has accepted can no longer be refused.
	before := q.raft.written
	if err := q.raft.write(entries); err != nil {
		if errors.Is(err, disk.ErrFull) {
			q.log.Warn("the metadata log's disk is full; refused a decision", "event", "metadata_disk_full", "records", len(entries), "err", err)
			return code.Errorf(code.KafkaStorageError, "The disk of the metadata log is full, so nothing was changed. Make room and try again."), nil
		}
		return nil, err
	}
	proposed := make([]*raftpb.Entry, len(entries))
	for i, e := range entries {
		proposed[i] = &raftpb.Entry{Type: e.Type, Data: e.Data}
	}
	kind := raftpb.MsgProp
	if err := q.rn.Step(&raftpb.Message{Type: &kind, From: &q.self, To: &q.self, Entries: proposed}); err != nil {
		return errNotLeader, q.raft.truncate(before + 1)
	}
	for i, e := range proposed {
		if e.GetType() != entries[i].GetType() { // raft appends an empty entry instead of a change that it does not allow now
			return errChanging, q.raft.truncate(before + 1)
		}
	}
	q.metrics.proposed.Add(float64(len(entries)))
	return nil, nil
}

// advance does everything that raft asks for.
func (q *Quorum) advance() error {
	for q.rn.HasReady() {
		rd := q.rn.Ready()
		if rd.SoftState != nil {
			q.role(rd.SoftState)
		}
		for _, r := range rd.ReadStates {
			q.readAt = max(r.Index, 1)
		}
		if err := q.persist(rd); err != nil {
			return err
		}
		if q.opt.Transport != nil {
			for _, m := range rd.Messages {
				q.sent(m)
				if m.GetType() == raftpb.MsgSnap {
					size := time.Duration(len(m.GetSnapshot().GetData()))
					q.sending[m.GetTo()] = time.Now().Add(3*q.opt.ElectionTimeout + size*time.Second/snapshotRate)
				}
				if to, ok := q.peers[m.GetTo()]; ok && !q.muted {
					q.opt.Transport.Send(to, m)
				}
			}
		}
		if h := rd.HardState; h != nil {
			q.commit = max(q.commit, h.GetCommit())
		}
		if err := q.apply(rd.CommittedEntries); err != nil {
			return err
		}
		if err := q.saveCommit(); err != nil {
			return err
		}
		q.changed()
		q.rn.Advance(rd)
		if err := q.settleRole(); err != nil {
			return err
		}
	}
	q.watchLeader(time.Now())
	return nil
}

// persist makes durable what has to be before any message is sent.
func (q *Quorum) persist(rd raft.Ready) error {
	defer q.storing()()
	begin := time.Now()
	if h := rd.HardState; h != nil && (h.GetTerm() != q.raft.hard.GetTerm() || h.GetVote() != q.raft.hard.GetVote()) {
		// The term comes before the entries, because a start refuses a log that is ahead of it. The new commit index may
		// cover entries that are not stored yet, so the file gets the previous one.
		h = &raftpb.HardState{Term: h.Term, Vote: h.Vote, Commit: new(q.commit)}
		if err := q.raft.sync(); err != nil {
			return err
		}
		if err := writeState(q.opt.FS, q.opt.Path, h); err != nil {
			return err
		}
		q.raft.hard = h
		q.election.vote = time.Since(begin)
		q.voted(q.election.vote)
		if h.GetVote() != 0 {
			q.election.gave = time.Now()
		}
	}
	if h := rd.HardState; h != nil {
		q.term = h.GetTerm()
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		if err := q.install(rd.Snapshot); err != nil {
			return err
		}
	}
	if err := q.raft.append(rd.Entries); err != nil {
		return err
	}
	if len(rd.Entries) > 0 || rd.MustSync {
		if err := q.raft.sync(); err != nil {
			return err
		}
	}
	took := time.Since(begin)
	if len(rd.Entries) > 0 {
		q.metrics.append.Observe(took.Seconds())
	}
	return nil
}

// role notes who leads.
func (q *Quorum) role(s *raft.SoftState) {
	q.lead = s.Lead
	q.coldStart.over = q.coldStart.over || s.Lead != 0
	if n := q.newer.Load(); q.lead == 0 && n != nil && uint64(n.epoch) <= q.term {
		q.newer.CompareAndSwap(n, nil) // that leader was given up
	}
	if s.RaftState == raft.StateCandidate {
		q.election.stood = time.Now()
	}
	leading := s.RaftState == raft.StateLeader
	if leading && !q.leading && !q.alone() {
		q.voted(time.Since(q.election.stood))
	}
	if q.leading && !leading {
		q.log.Info("resigned as the active controller", "event", "controller_resigned", "epoch", q.term)
	}
	if !leading && (q.leading || q.lead != 0) {
		q.decider.resign(errNotLeader)
		q.changes.resign(errNotLeader)
	}
	q.leading = leading
	_, known := q.peers[q.lead]
	switch {
	case known:
		q.alien, q.lost = time.Time{}, false
		q.heardAt.Store(int64(time.Since(q.born)))
	case q.alien.IsZero():
		q.alien = time.Now()
	}
}

// settleRole ends the replay once an entry of the leader's term is applied, and with it everything that
// leaders before it committed. A leader becomes the active controller then.
func (q *Quorum) settleRole() error {
	q.setStatus()
	settled := q.leading && q.appliedTerm == q.term
	if !q.live && (settled || q.readAt != 0 && q.applied >= q.readAt) {
		q.live = true
		q.opt.Feed.Publish(nil, q.image)
	}
	if !settled || q.decider.image != nil {
		return nil
	}
	q.decider.activate(q.image, time.Now())
	q.log.Info("became the active controller", "event", "controller_elected", "epoch", q.term, "offset", q.applied)
	if len(q.held) > 0 {
		// The previous leader stopped inside a decision, which nobody got an answer to.
		q.held = nil
		if refused, err := q.write([]metadata.Record{wire.NewAbortTransactionRecord()}); err != nil || refused != nil {
			return errors.Join(err, refused)
		}
	}
	if err := q.propose(q.decider.begin(q.raft.written, q.term)); err != nil {
		return err
	}
	parked := q.decider.parked
	q.decider.parked = nil
	return q.consider(parked)
}

func (q *Quorum) setStatus() {
	s := status{leader: -1, epoch: int32(q.term), leading: q.leading}
	if v, ok := q.peers[q.lead]; ok {
		s.leader, s.known = v.ID, true
	}
	if !q.votes() {
		s = q.told
	}
	if old := q.status.Load(); old == nil || *old != s {
		q.status.Store(&s)
	}
}

// apply takes committed entries into the image.
func (q *Quorum) apply(entries []*raftpb.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	for len(entries) > 0 {
		n := len(entries)
		own := q.decider.next()
		if own == nil || own.first > entries[0].GetIndex() {
			if own != nil {
				n = min(n, int(own.first-entries[0].GetIndex()))
			}
			if err := q.replay(entries[:n]); err != nil {
				return err
			}
		} else { // the image was made when this leader decided
			n = min(n, int(own.last+1-entries[0].GetIndex()))
			q.advanced(entries[:n])
			if q.applied == own.last {
				q.image = own.image
				q.opt.Feed.Publish(own.delta, own.image)
			}
		}
		entries = entries[n:]
		q.decider.committed(q.applied)
	}
	q.raft.applied(q.applied)
	q.opt.Log.SetHighWatermark(int64(q.commit) + 1)
	q.metrics.applied.Set(float64(q.applied))
	return nil
}

// advanced notes that entries, at least one, are applied.
func (q *Quorum) advanced(entries []*raftpb.Entry) {
	last := entries[len(entries)-1]
	q.applied, q.appliedTerm = last.GetIndex(), last.GetTerm()
	for _, e := range entries {
		q.snaps.grown += int64(len(e.GetData()))
	}
}

// replay applies entries that this leader did not decide itself.
func (q *Quorum) replay(entries []*raftpb.Entry) error {
	recs := q.held
	q.held = nil
	open := -1 // where a transaction begins that does not end here
	if len(recs) > 0 {
		open = 0
	}
	q.advanced(entries)
	for _, e := range entries {
		batch, err := batchOf(e)
		if err != nil {
			return err
		}
		if len(batch) == 0 {
			continue
		}
		if batch.IsControl() {
			if err := q.reconfigure(e, batch); err != nil {
				return err
			}
			continue
		}
		rec, err := decode(batch)
		if err != nil {
			return fmt.Errorf("quorum: the metadata log at offset %d: %w", e.GetIndex(), err)
		}
		switch rec.(type) {
		case *wire.BeginTransactionRecord:
			open = len(recs)
		case *wire.EndTransactionRecord:
			open = -1
		case *wire.AbortTransactionRecord:
			if open < 0 {
				continue // this voter dropped the transaction when it became leader
			}
			open = -1
		}
		recs = append(recs, rec)
	}
	if open >= 0 {
		q.held = slices.Clone(recs[open:])
		recs = recs[:open]
	}
	image, delta, err := q.image.Apply(recs, int64(q.applied), int32(q.appliedTerm))
	if err != nil {
		return fmt.Errorf("quorum: metadata log up to offset %d: %w", q.applied, err)
	}
	q.image = image
	if q.live {
		q.opt.Feed.Publish(delta, image)
	}
	return nil
}

// reconfigure applies a KRaftVoters record. Other control records change nothing.
func (q *Quorum) reconfigure(e *raftpb.Entry, batch record.Batch) error {
	m, c, ok, err := membersOf(batch)
	if err != nil || !ok {
		return err
	}
	if c == endChange {
		m.old = nil
	}
	conf, err := confChange(e)
	if err != nil {
		return err
	}
	voted := q.votes()
	q.setMembers(m)
	if conf != nil && q.rn != nil {
		q.rn.ApplyConfChange(conf)
	}
	if voted && !q.votes() {
		q.removed = true
		if q.told = *q.status.Load(); q.leading {
			q.told = status{leader: -1, epoch: q.told.epoch}
		}
	}
	q.raft.voters, q.raft.changed = m.confState(), e.GetIndex()
	q.keepCommit = true
	q.log.Info("the voters changed", "event", "voters_changed", "voters", votersString(m.voters), "old", votersString(m.old), "offset", e.GetIndex())
	return nil
}

// saveCommit makes durable that a change of the voters is committed. Otherwise this voter would begin with the
// old ones after a restart, and could need votes of nodes that are gone.
func (q *Quorum) saveCommit() error {
	if !q.keepCommit {
		return nil
	}
	q.keepCommit = false
	defer q.storing()()
	if err := q.raft.sync(); err != nil {
		return err
	}
	h := &raftpb.HardState{Term: q.raft.hard.Term, Vote: q.raft.hard.Vote, Commit: new(q.applied)}
	if err := writeState(q.opt.FS, q.opt.Path, h); err != nil {
		return err
	}
	q.raft.hard = h
	return nil
}

// expire fences the brokers whose sessions have ended.
func (q *Quorum) expire(now time.Time) error {
	paused := now.Sub(q.lastTick) > q.opt.Defaults.SessionTimeout/2
	q.lastTick = now
	if q.decider.image == nil {
		return nil
	}
	if paused {
		// No heartbeat was heard because nobody listened: this process was stopped, or its disk hung.
		q.decider.env.Sessions.Reset(q.decider.image, now)
	}
	return q.propose(q.decider.expire(q.raft.written, q.term))
}

// maybeSnapshot begins a snapshot when enough is new.
func (q *Quorum) maybeSnapshot(now time.Time) {
	if !q.live || len(q.held) > 0 || !q.snaps.due(&q.opt, now) {
		return
	}
	q.snaps.begin(now)
	image, m, bytes := q.image, q.members, q.snaps.grown
	q.work.Go(func() { q.snaps.done <- q.snaps.take(image, m, bytes, now) })
}

func (q *Quorum) snapshotWritten(w written) error {
	q.snaps.writing = false
	if errors.Is(w.err, disk.ErrFull) {
		q.log.Warn("the disk has no room for a snapshot of the metadata; trying again later", "event", "metadata_snapshot_failed", "err", w.err)
		return nil
	}
	if w.err != nil {
		return w.err
	}
	if w.snap == q.snaps.damaged {
		q.snaps.damaged = snapshot{}
	}
	if w.snap.index <= q.snaps.newest().index {
		return nil // it replaced a damaged one, or the leader sent a newer one meanwhile
	}
	q.snaps.grown -= w.bytes
	q.metrics.snapshots.Inc()
	q.log.Info("wrote a snapshot of the metadata", "event", "metadata_snapshot", "offset", w.snap.index+1, "epoch", w.snap.term)
	if err := q.snaps.add(w.snap); err != nil {
		return err
	}
	return q.raft.compact(q.snaps.list[0])
}

// install replaces the image and the log by a snapshot that the leader sent.
func (q *Quorum) install(s *raftpb.Snapshot) error {
	snap := snapshot{s.GetMetadata().GetIndex(), s.GetMetadata().GetTerm()}
	image, m, err := parseSnapshot(s.GetData(), snap, q.opt.ClusterID)
	if err != nil {
		return fmt.Errorf("quorum: snapshot %s that the leader sent: %w", snap.name(), err)
	}
	if err := q.snaps.write(snap, s.GetData()); err != nil {
		return err
	}
	if err := q.snaps.add(snap); err != nil {
		return err
	}
	if err := q.raft.install(snap); err != nil {
		return err
	}
	q.setMembers(m)
	q.raft.voters, q.raft.changed = m.confState(), snap.index
	delta := metadata.Diff(q.image, image)
	q.image, q.applied, q.appliedTerm, q.held, q.snaps.grown = image, snap.index, snap.term, nil, 0
	q.commit = max(q.commit, snap.index)
	if q.live {
		q.opt.Feed.Publish(delta, image)
	}
	q.log.Info("loaded a snapshot of the metadata from the leader", "event", "metadata_snapshot_loaded", "offset", snap.index+1, "epoch", snap.term)
	return nil
}

// stop gives up the leadership, and answers everybody who still waits.
func (q *Quorum) stop() {
	q.leading = false
	if s := q.status.Load(); s.leading {
		q.status.Store(&status{leader: -1, epoch: s.epoch})
	}
	q.inbox.mu.Lock()
	q.inbox.stopped = true
	q.inbox.mu.Unlock()
	q.decider.parked = append(q.decider.parked, q.inbox.take().questions...)
	q.decider.resign(errStopped)
	q.changes.resign(errStopped)
}

// finish ends a clean stop. What is new since the last snapshot goes into another one, so that the next
// start has little to replay.
func (q *Quorum) finish() error {
	if q.snaps.writing {
		if err := q.snapshotWritten(<-q.snaps.done); err != nil {
			return err
		}
	}
	if q.snaps.grown >= q.opt.StopSnapshotBytes && q.live && len(q.held) == 0 {
		if err := q.snapshotWritten(q.snaps.take(q.image, q.members, q.snaps.grown, time.Now())); err != nil {
			return err
		}
	}
	if q.raft.hard.GetCommit() < q.applied && !q.alone() {
		q.keepCommit = true // so that the next start has it without asking
	}
	return errors.Join(q.raft.sync(), q.saveCommit())
}

package quorum

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
)

// heartbeatsPerElection is how many heartbeats fit into an election timeout.
const heartbeatsPerElection = 10

// voter is the loop around raft. It runs elections, replicates the log, and hosts the controller while this node leads. On a node
// without a vote it only applies what the observer fetches. Everything in it belongs to the loop's goroutine, except for what
// is marked as shared.
type voter struct {
	opt     *Options
	log     *slog.Logger
	metrics *metrics

	inbox      *inbox      // shared
	leader     *leadership // shared
	activity   *activity   // shared
	server     *server     // shared
	membership *membership
	store      *store
	observer   *observer

	damage    *refusal               // why the store is not open; nil if it is
	restoring atomic.Pointer[string] // shared; see Quorum.Restoring

	rn       *raft.RawNode // replaced when the observer fetches a snapshot
	clock    clock
	lastTick time.Time // when the periodic work was last done
	lead     uint64    // raft id of the leader; 0 when unknown
	leading  bool
	muted    bool                 // raft's messages are not sent
	sending  map[uint64]time.Time // until when a voter has to have installed the snapshot that it was sent

	election  election
	coldStart coldStart
	leaving   time.Time // until when a stopping leader waits for its successor
	yielding  time.Time // until when a leader decides nothing, because it hands over

	readAt   uint64    // everything that was committed when this process started is at or before this index; 0 if unknown
	reads    uint64    // how often it has asked the leader for readAt
	readTime time.Time // when it last asked

	decider decider // has an image only on the active controller; ready and pulse are shared
	encode  encoder
	changes changes
	pacer   pacer
	release *time.Timer // wakes the loop when the pacer is due
}

// init makes the parts that do not depend on the store's content.
func (v *voter) init() error {
	v.sending = map[uint64]time.Time{}
	v.changes = changes{
		opt: v.opt, membership: v.membership, store: v.store, leader: v.leader, observers: &v.server.observers, propose: v.writeMembers,
	}
	seed := v.opt.Seed
	if seed == 0 {
		var b [8]byte
		if _, err := crand.Read(b[:]); err != nil {
			return fmt.Errorf("quorum: random bytes: %w", err)
		}
		seed = binary.BigEndian.Uint64(b[:])
	}
	v.clock = newClock()
	v.release = time.NewTimer(time.Hour)
	v.release.Stop()
	v.election = newElection(v.opt.ElectionTimeout, seed^v.membership.self)
	v.decider = decider{log: v.log, clock: v.opt.Clock, env: controller.Env{
		Rand: rand.New(rand.NewPCG(seed, 0)), Sessions: new(controller.Sessions),
		Keys: v.opt.Keys, Static: v.opt.Static, Defaults: v.opt.Defaults, FirstUsers: v.opt.FirstUsers,
		FirstACLs: v.opt.FirstACLs,
	}}
	return nil
}

// start starts raft on the open store, and publishes the first state.
func (v *voter) start() error {
	if err := v.join(); err != nil {
		return err
	}
	v.damage = nil
	v.store.onVoters = v.votersChanged
	v.setStatus()
	v.publish()
	return nil
}

// join makes raft's node of what is on the disk.
func (v *voter) join() (err error) {
	v.rn, err = raft.NewRawNode(&raft.Config{
		ID: v.membership.self, ElectionTick: heartbeatsPerElection, HeartbeatTick: 1, Storage: v.store.raft, Applied: v.store.applied,
		MaxSizePerMsg: 1 << 20, MaxCommittedSizePerReady: 64 << 20, MaxInflightMsgs: 256,
		PreVote: true, CheckQuorum: true, StepDownOnRemoval: true, DisableProposalForwarding: true, Logger: raftLogger{v.log},
	})
	if err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	return nil
}

// run runs the loop, answers everybody who still waits, and syncs the store after a clean stop. Snapshots are written in work.
func (v *voter) run(ctx context.Context, work *sync.WaitGroup) error {
	err := v.restoreAndLoop(ctx, work)
	v.stop()
	if err != nil || v.damage != nil {
		return err
	}
	return v.store.finish()
}

// restoreAndLoop runs the loop whenever the store is intact, and restores it whenever it is not.
func (v *voter) restoreAndLoop(ctx context.Context, work *sync.WaitGroup) error {
	for {
		if v.damage != nil {
			if err := v.restore(ctx, v.damage); err != nil {
				if errors.Is(err, ctx.Err()) {
					return nil
				}
				return err
			}
		}

		// A log that was cut between two entries looks intact, until the leader says what this node had confirmed. That is
		// the leader's first message. Once the feed has had an image, the store cannot return to an older one.
		err := v.loop(ctx, work)
		damage, damaged := errors.AsType[*refusal](err)
		if !damaged || v.store.live {
			return err
		}
		if err := v.suspend(damage); err != nil {
			return err
		}
	}
}

// loop drives raft until ctx ends or the storage fails.
func (v *voter) loop(ctx context.Context, work *sync.WaitGroup) (err error) {
	defer func() {
		if v.store.raft.failed != nil { // raft panics when its storage fails
			_ = recover()
			err = v.store.raft.failed
		}
	}()
	v.lastTick = time.Now()
	v.observer.start(v.lastTick)
	if v.membership.alone() {
		if err := v.rn.Campaign(); err != nil {
			return fmt.Errorf("quorum: campaign: %w", err)
		}
	}
	v.clock.from = v.lastTick
	defer v.clock.timer.Stop()
	defer v.release.Stop()
	defer v.election.settled()
	stopping := ctx.Done()
	var left leftovers
	defer func() { v.decider.parked = append(v.decider.parked, left.questions...) }() // for stop to answer
	for {
		if err := v.settle(); err != nil {
			return err
		}
		if !v.leaving.IsZero() && !v.leading && v.lead != 0 {
			return nil // the successor leads
		}
		idle := time.Now()
		v.schedule(idle)
		var ticked, stand bool
		select {
		case <-stopping:
			now := time.Now()
			if !v.leading || v.membership.alone() || !v.leave(now) {
				return nil
			}
			stopping, v.leaving = nil, now.Add(v.opt.ElectionTimeout/2)
		case <-v.clock.timer.C:
			ticked, v.clock.fired = true, true
		case <-v.election.timer.C:
			stand = true
		case r := <-v.store.snaps.done:
			if err := v.store.snapshotWritten(r); err != nil {
				return err
			}
		case <-v.release.C:
		case <-v.inbox.wake:
		}
		ticked = ticked || v.clock.poll() // select chooses at random, so a busy inbox could put the heartbeats off
		now := time.Now()
		v.noteLateness(idle, now)
		if left = v.inbox.take(); left.clash != nil {
			return left.clash
		}
		for _, done := range left.inventories { // before anything changes, so all that raft has promised is in the store
			inv := v.store.inventory()
			inv.Leading = v.leading
			done <- inv
		}
		// Messages come first: after a slow write, a heartbeat may have been waiting longer than the tick.
		for _, m := range left.messages {
			if err := v.step(m, now); err != nil {
				if left.fetched != nil {
					close(left.fetched.done) // the fetcher is needed again after a restore
				}
				return err
			}
		}
		for _, d := range left.damage {
			v.store.raft.report(d)
			v.stir(now)
		}
		if len(left.dead) > 0 {
			if err := v.forget(left.dead, now); err != nil {
				return fmt.Errorf("quorum: forget the leader: %w", err)
			}
		}
		if left.handOver && v.leading && !v.membership.alone() && v.leave(now) {
			v.yielding = now.Add(v.opt.ElectionTimeout)
		}
		if left.fetched != nil {
			if err := v.advance(); err != nil {
				return err
			}
			if err := v.adopt(left.fetched); err != nil {
				return err
			}
		}
		if stand {
			if err := v.campaign(now); err != nil {
				return fmt.Errorf("quorum: campaign: %w", err)
			}
		}
		if ticked {
			if !v.leaving.IsZero() && now.After(v.leaving) {
				return nil // nobody took over
			}
			if err := v.tickRaft(now); err != nil {
				return err
			}
		}
		if ticked || v.clock.heardAt.Sub(v.lastTick) >= v.tick() {
			if err := v.onTick(now, work); err != nil {
				return err
			}
		}
		questions := left.questions
		left.questions = nil
		if err := v.considerSome(questions); err != nil {
			return err
		}
	}
}

// onTick does the periodic work.
func (v *voter) onTick(now time.Time, work *sync.WaitGroup) error {
	v.resendSnapshots(now)
	if !v.yields(now) {
		if err := v.expire(now); err != nil {
			return err
		}
	}
	if err := v.store.raft.skipDamage(); err != nil {
		return err
	}
	v.store.maybeSnapshot(now, work)
	if err := v.changes.retryMembers(now); err != nil {
		return err
	}
	v.observer.checkLeader(v.lead, now)
	return nil
}

// settle does everything that raft asks for, and goes on with what this node wants of raft.
func (v *voter) settle() error {
	for {
		if err := v.advance(); err != nil {
			return err
		}
		now := time.Now()
		if !v.store.live && v.lead != 0 && !v.leading && v.readAt == 0 && now.Sub(v.readTime) >= v.tick() {
			// What is committed now has to be applied before the broker starts. Only the leader knows it.
			v.reads, v.readTime = v.reads+1, now
			v.rn.ReadIndex(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, v.membership.self), v.reads))
			continue
		}
		if v.membership.leaderLeft(v.lead) {
			if err := v.rn.ForgetLeader(); err != nil {
				return fmt.Errorf("quorum: forget the leader: %w", err)
			}
			continue
		}
		if v.leading && v.decider.image != nil && v.leaving.IsZero() {
			wrote, err := v.changes.reshape(now)
			if err != nil {
				return err
			}
			if wrote {
				continue
			}
		}
		v.publish()
		return nil
	}
}

// tick returns the time between two ticks. Raft's clock goes slower where disks do: otherwise a new leader would resign
// while the others are still writing down their votes for it, again and again. The failure detector keeps its pace.
func (v *voter) tick() time.Duration {
	if v.membership.alone() {
		return v.opt.ElectionTimeout / 2 // nobody needs a heartbeat; the ticks are for sessions and snapshots
	}
	return max(v.opt.ElectionTimeout, min(4*v.election.took, slowestClock*v.opt.ElectionTimeout)) / heartbeatsPerElection
}

// slowestClock limits how much slower raft's clock can go.
const slowestClock = 10

// step hands a message of another voter to raft. The error says that this voter's log contradicts the leader's.
func (v *voter) step(m *raftpb.Message, now time.Time) error {
	if v.election.late(m, v.store.term, now) {
		return nil
	}
	refused := func(err error) {
		v.log.Warn("refused a message of raft", "event", "raft_message_refused", "from", m.GetFrom(), "type", m.GetType().String(), "err", err)
	}
	if err := v.store.validate(m, v.leading); err != nil {
		refused(err)
		return nil
	}
	if err := v.store.checkHistory(m); err != nil {
		return err
	}
	v.membership.seen[m.GetFrom()] = now
	if m.GetFrom() == v.lead {
		v.activity.heardAt.Store(int64(now.Sub(v.activity.born)))
	}
	if v.leading {
		v.followed(now)
	}
	v.noteMessage(m, now)
	v.election.heard(m, now)
	for _, m := range v.admit(m, now) {
		if err := v.rn.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) && !errors.Is(err, raft.ErrProposalDropped) {
			refused(err)
		}
	}
	return nil
}

// stop gives up the leadership, and answers everybody who still waits.
func (v *voter) stop() {
	v.leading = false
	defer v.server.watchers.wake() // heartbeats may wait for a confirmation
	if s := v.leader.status.Load(); s.leading {
		v.leader.status.Store(&status{leader: -1, epoch: s.epoch})
	}
	v.inbox.close()
	v.decider.parked = append(v.decider.parked, v.inbox.take().questions...)
	v.decider.resign(errStopped)
	v.changes.resign(errStopped)
}

package quorum

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// advance does everything that raft asks for.
func (v *voter) advance() error {
	for v.rn.HasReady() {
		rd := v.rn.Ready()
		if rd.SoftState != nil {
			v.role(rd.SoftState)
		}
		for _, r := range rd.ReadStates {
			v.readAt = max(r.Index, 1)
		}
		if err := v.persist(rd); err != nil {
			return err
		}
		if v.opt.Transport != nil {
			for _, m := range rd.Messages {
				v.election.sent(m)
				if m.GetType() == raftpb.MsgSnap {
					size := time.Duration(len(m.GetSnapshot().GetData()))
					v.sending[m.GetTo()] = time.Now().Add(3*v.opt.ElectionTimeout + size*time.Second/snapshotRate)
				}
				if to, ok := v.membership.peers[m.GetTo()]; ok && !v.muted && !v.withholds(m.GetTo()) {
					v.opt.Transport.Send(to, m)
				}
			}
		}
		if err := v.store.apply(rd.HardState.GetCommit(), rd.CommittedEntries, &v.decider); err != nil {
			return err
		}
		if err := v.store.saveCommit(); err != nil {
			return err
		}
		v.changes.changed()
		v.rn.Advance(rd)
		if err := v.settleRole(); err != nil {
			return err
		}
	}
	v.watchLeader(time.Now())
	return nil
}

// persist makes durable what has to be before any message is sent.
func (v *voter) persist(rd raft.Ready) error {
	if rd.HardState == nil && len(rd.Entries) == 0 && raft.IsEmptySnap(rd.Snapshot) && !rd.MustSync {
		return nil
	}

	defer v.activity.storing()()
	begin := time.Now()
	if h := rd.HardState; h != nil {
		saved, err := v.store.saveVote(h)
		if err != nil {
			return err
		}
		if saved {
			v.election.vote = time.Since(begin)
			v.election.took = v.election.vote
			if h.GetVote() != 0 {
				v.election.gave = time.Now()
			}
		}
	}
	if err := v.store.saveEntries(rd); err != nil {
		return err
	}
	took := time.Since(begin)
	if len(rd.Entries) > 0 {
		v.metrics.append.Observe(took.Seconds())
	}
	return nil
}

// role notes who leads.
func (v *voter) role(s *raft.SoftState) {
	v.lead = s.Lead
	v.restartClock(time.Now())
	v.coldStart.over = v.coldStart.over || s.Lead != 0
	if v.lead == 0 {
		v.leader.forget(v.store.term)
	}
	if s.RaftState == raft.StateCandidate {
		v.election.stood = time.Now()
	}
	leading := s.RaftState == raft.StateLeader
	if leading && !v.leading && !v.membership.alone() {
		v.election.took = time.Since(v.election.stood)
	}
	if v.leading && !leading {
		v.log.Info("resigned as the active controller", "event", "controller_resigned", "epoch", v.store.term)
	}
	if !leading && (v.leading || v.lead != 0) {
		v.decider.resign(errNotLeader)
		v.changes.resign(errNotLeader)
	}
	v.leading = leading
	if leading {
		v.activity.unconfirmed.Store(false) // a majority has just elected it
	}
	_, known := v.membership.peers[v.lead]
	if known {
		v.activity.heardAt.Store(v.activity.now())
	}
	v.observer.leaderChanged(known)
}

// settleRole ends the replay once an entry of the leader's term is applied, and with it everything that
// leaders before it committed. A leader becomes the active controller then.
func (v *voter) settleRole() error {
	v.setStatus()
	settled := v.leading && v.store.appliedTerm == v.store.term
	if !v.store.live && (settled || v.readAt != 0 && v.store.applied >= v.readAt) {
		v.store.goLive()
	}
	if !settled || v.decider.image != nil {
		return nil
	}
	v.decider.activate(v.store.image, time.Now())
	v.log.Info("became the active controller", "event", "controller_elected", "epoch", v.store.term, "offset", v.store.applied)
	if v.store.dropHeld() {
		// The previous leader stopped inside a decision, which nobody got an answer to.
		if refused, err := v.write([]metadata.Record{wire.NewAbortTransactionRecord()}); err != nil || refused != nil {
			return errors.Join(err, refused)
		}
	}
	if err := v.propose(v.decider.begin); err != nil {
		return err
	}
	parked := v.decider.parked
	v.decider.parked = nil
	return v.consider(parked)
}

// votersChanged is called by the store after it has applied a new list of voters. conf is nil if raft need not be told.
func (v *voter) votersChanged(conf *raftpb.ConfChangeV2, lostVote bool) {
	if conf != nil {
		v.rn.ApplyConfChange(conf)
	}
	if lostVote {
		v.observer.lostVote(*v.leader.status.Load(), v.leading)
	}
}

// setStatus publishes who leads.
func (v *voter) setStatus() {
	s := status{leader: -1, epoch: int32(v.store.term), leading: v.leading}
	if peer, ok := v.membership.peers[v.lead]; ok {
		s.leader, s.known = peer.ID, true
	}
	if !v.membership.votes() {
		s = v.observer.told
	}
	v.leader.set(s)
}

// publish tells the observer and the server where this node is.
func (v *voter) publish() {
	st, s := v.store, v.leader.status.Load()
	v.pace()
	v.server.publish(served{
		start: int64(st.raft.first), startEpoch: int32(st.raft.firstTerm), high: int64(st.applied) + 1, snap: st.snaps.newest(),
		leader: s.leader, epoch: s.epoch, leading: v.leading, settled: st.appliedTerm == st.term,
		votes: v.membership.votes(), voters: v.membership.members.voters,
		released: v.pacer.released, askers: v.pacer.askers,
	})
	v.observer.update(s, v.leading)
}

// pace tells the pacer what has been applied, and which observers wait for it.
func (v *voter) pace() {
	now := time.Now()
	v.pacer.advance(int64(v.store.applied)+1, int64(v.store.urgent)+1, v.server.observers.count(), now)
	if due := v.pacer.due; !due.IsZero() {
		v.release.Reset(due.Sub(now))
	}

	for _, id := range v.decider.askers {
		votes := slices.ContainsFunc(v.membership.members.voters, func(o Voter) bool { return o.ID == id })
		if id != controller.AnyReceiver && !votes {
			v.pacer.answered(id)
		}
	}
	v.decider.askers = v.decider.askers[:0]
}

// adopt applies what was fetched. Everything in it is committed, so raft can take it as if the leader had sent it.
func (v *voter) adopt(f *fetched) error {
	defer close(f.done)
	if !v.observer.accept(f) {
		return nil // a leader has taken care of this node meanwhile
	}
	defer func() { v.setStatus(); v.publish() }()
	if f.leader >= 0 && f.high > 0 && !v.membership.votes() {
		v.activity.heardAt.Store(v.activity.now())
	}
	leader := uint64(1)
	for id, peer := range v.membership.voters {
		if peer.ID == f.leader {
			leader = id
		}
	}
	if f.leader < 0 || f.epoch < 0 || leader == v.membership.self { // a voter may not have heard yet that this one has resigned
		return nil
	}
	if f.data != nil {
		replaced, err := v.store.replace(f.snap, f.data)
		if replaced {
			v.lead = 0
			err = v.join()
		}
		if err != nil {
			return err
		}
		v.store.caughtUp(f.high)
		return nil
	}
	m := &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: &leader, To: &v.membership.self, Term: new(max(uint64(f.epoch), v.store.term)),
		Index: new(v.store.applied), LogTerm: new(v.store.appliedTerm), Entries: f.entries,
		Commit: new(max(uint64(max(f.high, 1)-1), v.store.applied)),
	}
	if len(f.entries) > 0 && f.entries[0].GetIndex() != v.store.applied+1 {
		return nil // the leader itself sent more meanwhile
	}
	v.muted = true // nobody expects raft's answer
	defer func() { v.muted = false }()
	if err := v.rn.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {
		return fmt.Errorf("quorum: apply what was fetched: %w", err)
	}
	if err := v.advance(); err != nil {
		return err
	}
	v.store.caughtUp(f.high)
	return nil
}

// snapshotRate is how many bytes of a snapshot a voter gets and installs in a second, at least.
const snapshotRate = 10 << 20

// resendSnapshots tells raft about snapshots that must have been lost, because it waits for their installation
// forever.
func (v *voter) resendSnapshots(now time.Time) {
	for id, until := range v.sending {
		if !v.leading {
			delete(v.sending, id)
		} else if now.After(until) {
			delete(v.sending, id)
			v.rn.ReportSnapshot(id, raft.SnapshotFailure) // which does nothing once it is installed
		}
	}
}

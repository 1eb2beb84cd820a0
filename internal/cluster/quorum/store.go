package quorum

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/disk"
)

// store is this node's copy of the metadata: the log, the snapshots and quorum-state on disk, and the image that results from
// applying them. A node keeps it when it gains or loses its vote. It belongs to the loop, and knows nothing of elections.
type store struct {
	opt        *Options
	log        *slog.Logger
	metrics    *metrics
	activity   *activity
	membership *membership // changed only by the store
	// onVoters is called after the voters have changed. conf is the change for raft, or nil.
	onVoters func(conf *raftpb.ConfChangeV2, lostVote bool)

	raft  *raftLog
	snaps *snapshots

	term       uint64 // raft's current term
	commit     uint64 // last index known to be committed
	keepCommit bool   // quorum-state has to say how much is committed
	endStored  bool   // quorum-state says where the log ends

	applied     uint64            // last index applied; at most commit, once the store is open
	appliedTerm uint64            // its term
	image       *metadata.Image   // after the entry at applied, without the held records
	held        []metadata.Record // of a transaction that has not ended yet; no snapshot is taken while there are any
	urgent      uint64            // the last index applied that observers must get at once; see pacer
	live        bool              // the replay is over, and the feed is told about changes
}

func newStore(o *Options, ms *membership, a *activity, m *metrics) *store {
	return &store{opt: o, log: o.Logger, metrics: m, activity: a, membership: ms, onVoters: func(*raftpb.ConfChangeV2, bool) {}}
}

// saveVote makes a new term or vote durable, and reports whether there was one.
func (st *store) saveVote(h *raftpb.HardState) (saved bool, err error) {
	if saved = h.GetTerm() != st.raft.hard.GetTerm() || h.GetVote() != st.raft.hard.GetVote(); saved {
		// The term comes before the entries, because a start refuses a log that is ahead of it. The new commit index may
		// cover entries that are not stored yet, so the file gets the previous one.
		h = &raftpb.HardState{Term: h.Term, Vote: h.Vote, Commit: new(st.commit)}
		if err := st.raft.sync(); err != nil {
			return false, err
		}
		if err := st.saveState(h); err != nil {
			return false, err
		}
	}
	st.term = h.GetTerm()
	return saved, nil
}

// saveState replaces quorum-state.
func (st *store) saveState(h *raftpb.HardState) error {
	if err := writeState(st.opt.FS, st.opt.Path, h); err != nil {
		return err
	}
	st.raft.hard, st.endStored = h, false
	return nil
}

// saveEntries makes raft's new snapshot and entries durable. Call it after saveVote.
func (st *store) saveEntries(rd raft.Ready) error {
	// A leader writes entries before it gets here, but it has saved its vote since the start.
	if st.endStored && (len(rd.Entries) > 0 || !raft.IsEmptySnap(rd.Snapshot)) {
		if err := st.saveState(st.raft.hard); err != nil {
			return err
		}
	}

	if !raft.IsEmptySnap(rd.Snapshot) {
		if err := st.install(rd.Snapshot); err != nil {
			return err
		}
	}
	if err := st.raft.append(rd.Entries); err != nil {
		return err
	}
	if len(rd.Entries) > 0 || rd.MustSync {
		if err := st.raft.sync(); err != nil {
			return err
		}
	}
	return nil
}

// saveCommit makes durable that a change of the voters is committed. Otherwise this voter would begin with the
// old ones after a restart, and could need votes of nodes that are gone.
func (st *store) saveCommit() error {
	if !st.keepCommit {
		return nil
	}
	st.keepCommit = false
	defer st.activity.storing()()
	if err := st.raft.sync(); err != nil {
		return err
	}
	return st.saveState(&raftpb.HardState{Term: st.raft.hard.Term, Vote: st.raft.hard.Vote, Commit: new(st.applied)})
}

// maybeSnapshot begins a snapshot when enough is new.
func (st *store) maybeSnapshot(now time.Time, work *sync.WaitGroup) {
	if !st.live || len(st.held) > 0 || !st.snaps.due(st.opt, now) {
		return
	}
	st.snaps.begin(now)
	image, m, bytes := st.image, st.membership.members, st.snaps.grown
	work.Go(func() { st.snaps.done <- st.snaps.take(image, m, bytes, now) })
}

// snapshotWritten adds a snapshot that is on the disk now, and drops the part of the log that is no longer needed.
func (st *store) snapshotWritten(w written) error {
	st.snaps.writing = false
	if errors.Is(w.err, disk.ErrFull) {
		st.log.Warn("the disk has no room for a snapshot of the metadata; trying again later", "event", "metadata_snapshot_failed", "err", w.err)
		return nil
	}
	if w.err != nil {
		return w.err
	}
	if w.snap == st.snaps.damaged {
		st.snaps.damaged = snapshot{}
	}
	if w.snap.index <= st.snaps.newest().index {
		return nil // it replaced a damaged one, or the leader sent a newer one meanwhile
	}
	st.snaps.grown -= w.bytes
	st.metrics.snapshots.Inc()
	st.log.Info("wrote a snapshot of the metadata", "event", "metadata_snapshot", "offset", w.snap.index+1, "epoch", w.snap.term)
	if err := st.snaps.add(w.snap); err != nil {
		return err
	}
	return st.raft.compact(st.snaps.list[0])
}

// install replaces the image and the log by a snapshot that the leader sent.
func (st *store) install(s *raftpb.Snapshot) error {
	snap := snapshot{s.GetMetadata().GetIndex(), s.GetMetadata().GetTerm()}
	image, m, err := parseSnapshot(s.GetData(), snap, st.opt.ClusterID)
	if err != nil {
		return fmt.Errorf("quorum: snapshot %s that the leader sent: %w", snap.name(), err)
	}
	if err := st.snaps.write(snap, s.GetData()); err != nil {
		return err
	}
	if err := st.snaps.add(snap); err != nil {
		return err
	}
	if err := st.raft.install(snap); err != nil {
		return err
	}
	st.membership.setMembers(m)
	st.onVoters(nil, false)
	st.raft.voters, st.raft.changed = m.confState(), snap.index
	delta := metadata.Diff(st.image, image)
	st.image, st.applied, st.appliedTerm, st.held, st.snaps.grown = image, snap.index, snap.term, nil, 0
	st.urgent = snap.index
	st.commit = max(st.commit, snap.index)
	if st.live {
		st.opt.Feed.Publish(delta, image)
	}
	st.log.Info("loaded a snapshot of the metadata from the leader", "event", "metadata_snapshot_loaded", "offset", snap.index+1, "epoch", snap.term)
	return nil
}

// replace takes a snapshot from a voter. It can be older than what this node has, if the cluster was recovered
// from a voter that was behind. Raft has to be restarted if replaced is true; a damaged snapshot is ignored.
func (st *store) replace(s snapshot, data []byte) (replaced bool, err error) {
	if _, _, err := parseSnapshot(data, s, st.opt.ClusterID); err != nil {
		st.log.Error("a voter sent a damaged snapshot of the metadata", "event", "metadata_snapshot_refused", "snapshot", s.name(), "err", err)
		return false, nil
	}
	if st.snaps.writing {
		if err := st.snapshotWritten(<-st.snaps.done); err != nil {
			return false, err
		}
	}
	// The term comes first, as in saveVote. The commit index must not cover entries that are about to go.
	hard := &raftpb.HardState{Term: new(max(st.raft.hard.GetTerm(), s.term)), Commit: new(min(st.commit, s.index))}
	if hard.GetTerm() == st.raft.hard.GetTerm() {
		hard.Vote = st.raft.hard.Vote
	}
	if err := st.saveState(hard); err != nil {
		return false, err
	}
	if s.index <= st.applied {
		err := st.opt.Log.ResetTo(int64(s.index) + 1)
		if err == nil {
			err = st.snaps.removeFrom(s.index)
		}
		if err != nil {
			return false, fmt.Errorf("quorum: drop what the voters do not have: %w", err)
		}
	}
	if err := st.install(&raftpb.Snapshot{Data: data, Metadata: &raftpb.SnapshotMetadata{Index: &s.index, Term: &s.term}}); err != nil {
		return false, err
	}
	st.commit = s.index
	hard.Commit = &s.index // a start takes it from the snapshot
	st.raft.hard = hard
	st.term = st.raft.hard.GetTerm()
	return true, nil
}

// finish ends a clean stop. What is new since the last snapshot goes into another one, so that the next
// start has little to replay.
func (st *store) finish() error {
	if st.snaps.writing {
		if err := st.snapshotWritten(<-st.snaps.done); err != nil {
			return err
		}
	}
	if st.snaps.grown >= st.opt.StopSnapshotBytes && st.live && len(st.held) == 0 {
		if err := st.snapshotWritten(st.snaps.take(st.image, st.membership.members, st.snaps.grown, time.Now())); err != nil {
			return err
		}
	}
	if err := errors.Join(st.raft.sync(), st.saveCommit()); err != nil {
		return err
	}
	if st.membership.alone() || st.applied == 0 || st.endStored && st.raft.hard.GetCommit() >= st.applied {
		return nil
	}

	// The next start has the commit index without asking, and knows what it has lost if the end of the log is damaged.
	state := newHardState(st.raft.hard)
	state.Commit = max(state.Commit, st.applied)
	state.End = st.raft.end()
	err := replaceFile(st.opt.FS, st.opt.Path, stateFile, state.append(nil))
	if errors.Is(err, disk.ErrFull) {
		return nil // as after a crash
	}
	return err
}

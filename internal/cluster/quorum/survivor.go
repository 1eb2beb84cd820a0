package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
)

// Survivor is a voter of a cluster that has lost the majority of its voters for good. It can become the sole
// voter. What only the others had is lost then.
type Survivor struct {
	// Voters are the members of the quorum as this one knows them.
	Voters []Voter
	// Offset and Epoch are those of the last record that this voter has, and Written is when it was written. Later
	// changes of the metadata are missing.
	Offset  int64
	Epoch   int32
	Written time.Time
	// Topics and Brokers are how many of them this voter knows.
	Topics, Brokers int

	store *store
	self  Voter
}

// recoveryEpochs is how far a recovered cluster's epoch is above what the survivor knows, because the others may
// have had further elections.
const recoveryEpochs = 1000

// OpenSurvivor reads the metadata log of a node that does not run, and changes nothing, except that it finishes an
// interrupted restore. Of o it needs NodeID, Directory, ClusterID, FS, Path, Log, Keys and Static.
func OpenSurvivor(o Options) (*Survivor, error) {
	s := &Survivor{}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Partition = func() string { return "" }
	o.Voters = make([]Voter, 2) // there were several, so nothing can be made anew
	st := newStore(&o, newMembership(&o), newActivity(), newMetrics())
	err := st.finishRestore()
	if err != nil {
		return nil, err
	}
	if st.snaps, err = openSnapshots(o.FS, o.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil || len(st.snaps.list) == 0 {
		return nil, fmt.Errorf("quorum: %s has no metadata. Choose a node that was a controller", o.Path)
	}
	state, damage := readState(o.FS, o.Path)
	image, m, err := st.load(true)
	if err != nil {
		return nil, err
	}
	s.self = Voter{ID: o.NodeID, Directory: o.Directory}
	st.membership.setMembers(m)
	newest := st.snaps.newest()
	st.image, st.applied, st.appliedTerm = image, newest.index, newest.term
	st.raft = &raftLog{log: o.Log, snaps: st.snaps, voters: m.confState()}
	written := int64(0)
	if _, err := st.walk(func(entries []*raftpb.Entry) error {
		for _, e := range entries {
			b, err := batchOf(e)
			if err != nil {
				return err
			}
			written = max(written, b.MaxTimestamp())
		}
		return st.replay(entries)
	}); err != nil {
		return nil, err
	}
	st.term = max(st.appliedTerm, state.GetTerm())
	if damage != nil {
		st.log.Warn("quorum-state is damaged and is made anew", "event", "quorum_state_rebuilt", "path", o.Path, "err", damage)
	}
	s.store, s.Voters = st, st.membership.members.voters
	s.Offset, s.Epoch = int64(st.applied), int32(st.appliedTerm)
	s.Topics, s.Brokers = st.image.NumTopics(), len(st.image.Brokers())
	if written > 0 {
		s.Written = time.UnixMilli(written)
	}
	if me, ok := st.membership.voters[st.membership.self]; ok {
		s.self.Endpoints = me.Endpoints
	}
	return s, nil
}

// Recover makes this voter the only one. The other voters must never start again with their old metadata log, because
// together they would go on as the old cluster: their __cluster_metadata-0 has to be removed first.
func (s *Survivor) Recover(now time.Time) error {
	st := s.store
	m := members{voters: []Voter{s.self}}
	env := controller.Env{Now: now, Rand: rand.New(rand.NewPCG(0, 0)), Keys: st.opt.Keys, Static: st.opt.Static, Sessions: new(controller.Sessions)}
	term := st.term + recoveryEpochs
	w := st.snaps.take(controller.Survive(st.image, &env, s.self.ID, int32(term)), m, 0, now)
	if w.err != nil {
		return w.err
	}
	if err := st.snaps.add(w.snap); err != nil {
		return err
	}
	if err := st.raft.install(w.snap); err != nil {
		return err
	}
	if err := st.raft.log.Sync(); err != nil {
		return fmt.Errorf("quorum: sync the metadata log: %w", err)
	}
	return writeState(st.opt.FS, st.opt.Path, &raftpb.HardState{Term: &term, Commit: &w.snap.index})
}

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

	q    *Quorum
	self Voter
}

// recoveryEpochs is how far a recovered cluster's epoch is above what the survivor knows, because the others may
// have had further elections.
const recoveryEpochs = 1000

// OpenSurvivor reads the metadata log of a node that does not run, and changes nothing. Of o it needs NodeID, Directory,
// ClusterID, FS, Path, Log, Keys and Static.
func OpenSurvivor(o Options) (*Survivor, error) {
	s := &Survivor{}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Partition = func() string { return "" }
	o.Voters = make([]Voter, 2) // there were several, so nothing can be made anew
	q := &Quorum{opt: o, log: o.Logger, voters: map[uint64]Voter{}, peers: map[uint64]Voter{}}
	var err error
	if q.snaps, err = openSnapshots(o.FS, o.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil || len(q.snaps.list) == 0 {
		return nil, fmt.Errorf("quorum: %s has no metadata. Choose a node that was a controller", o.Path)
	}
	state, damage := readState(o.FS, o.Path)
	image, m, err := q.load(true)
	if err != nil {
		return nil, err
	}
	s.self = Voter{ID: o.NodeID, Directory: o.Directory}
	q.self = s.self.raftID()
	q.setMembers(m)
	newest := q.snaps.newest()
	q.image, q.applied, q.appliedTerm = image, newest.index, newest.term
	q.raft = &raftLog{log: o.Log, snaps: q.snaps, voters: m.confState()}
	written := int64(0)
	if _, err := q.walk(func(entries []*raftpb.Entry) error {
		for _, e := range entries {
			b, err := batchOf(e)
			if err != nil {
				return err
			}
			written = max(written, b.MaxTimestamp())
		}
		return q.replay(entries)
	}); err != nil {
		return nil, err
	}
	q.term = max(q.appliedTerm, state.GetTerm())
	if damage != nil {
		q.log.Warn("quorum-state is damaged and is made anew", "event", "quorum_state_rebuilt", "path", o.Path, "err", damage)
	}
	s.q, s.Voters = q, q.members.voters
	s.Offset, s.Epoch = int64(q.applied), int32(q.appliedTerm)
	s.Topics, s.Brokers = q.image.NumTopics(), len(q.image.Brokers())
	if written > 0 {
		s.Written = time.UnixMilli(written)
	}
	if me, ok := q.voters[q.self]; ok {
		s.self.Endpoints = me.Endpoints
	}
	return s, nil
}

// Recover makes this voter the only one. The other voters must never start again with their old metadata log, because
// together they would go on as the old cluster: their __cluster_metadata-0 has to be removed first.
func (s *Survivor) Recover(now time.Time) error {
	q := s.q
	m := members{voters: []Voter{s.self}}
	env := controller.Env{Now: now, Rand: rand.New(rand.NewPCG(0, 0)), Keys: q.opt.Keys, Static: q.opt.Static, Sessions: new(controller.Sessions)}
	term := q.term + recoveryEpochs
	w := q.snaps.take(controller.Survive(q.image, &env, s.self.ID, int32(term)), m, 0, now)
	if w.err != nil {
		return w.err
	}
	if err := q.snaps.add(w.snap); err != nil {
		return err
	}
	if err := q.raft.install(w.snap); err != nil {
		return err
	}
	if err := q.raft.log.Sync(); err != nil {
		return fmt.Errorf("quorum: sync the metadata log: %w", err)
	}
	return writeState(q.opt.FS, q.opt.Path, &raftpb.HardState{Term: &term, Commit: &w.snap.index})
}

package quorum

import (
	"errors"
	"fmt"
	"path"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// firstOffset is the offset of the first record behind the snapshot that a cluster begins with.
const firstOffset = 2

// open reads the directory, and leaves the store at the newest snapshot or, for a sole voter, at the end of the log. The
// error is a *refusal if files are damaged or missing.
func (st *store) open() error {
	o := st.opt
	if err := o.FS.MkdirAll(o.Path); err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	if err := st.finishRestore(); err != nil {
		return err
	}
	var err error
	if st.snaps, err = openSnapshots(o.FS, o.Path); err != nil {
		return err
	}
	state, damage := readState(o.FS, o.Path)
	image, m, err := st.load(state != nil || damage != nil)
	if err != nil {
		return err
	}
	st.membership.setMembers(m)
	me, votes := st.membership.voters[st.membership.self]
	only := len(m.voters) == 1 && m.voters[0].ID == o.NodeID // and so nobody else has the metadata
	if votes && me.ID != o.NodeID || !votes && (o.Call == nil || only) {
		reason := fmt.Errorf("its voters (node id and directory id) are %v, and this is %d@%s: meta.properties was replaced",
			votersString(m.voters), o.NodeID, o.Directory)
		return errors.New(st.refuse(reason).Error()) // no refusal, because the metadata of other nodes would not help
	}
	if !st.membership.alone() && o.Transport == nil {
		return errors.New("quorum: there are several voters, and Options has no Transport")
	}

	// openLog may empty the log, so damage has to be noticed first.
	hard, damage := st.hardState(state, damage)
	if err := st.checkFiles(damage); err != nil {
		return err
	}
	if st.raft, err = openLog(o, st.snaps, hard, m.confState(), votes); err != nil {
		return st.refuse(err)
	}

	newest := st.snaps.newest()
	st.term, st.commit = hard.GetTerm(), hard.GetCommit()
	st.applied, st.appliedTerm, st.image, st.held = newest.index, newest.term, image, nil
	if err := st.readLog(); err != nil {
		return err
	}

	// Only the replay has shown whether others have joined a sole voter since its snapshot.
	if err := st.checkFiles(damage); err != nil {
		return err
	}
	end, stored := readEnd(o.FS, o.Path)
	st.endStored = stored
	if stored && st.raft.last <= end.Index && st.raft.end() != end {
		return st.refuse(fmt.Errorf("the metadata log has lost its end: it had offset %d of epoch %d at the last stop",
			end.Index, end.Term))
	}
	if damage != nil {
		st.log.Warn("quorum-state was lost or damaged, and was made anew from the metadata log",
			"event", "quorum_state_rebuilt", "path", path.Join(o.Path, stateFile), "err", damage)
	}
	return nil
}

// checkFiles refuses the known damage of a node that is not the sole voter. That includes observers, which may have got a vote
// in the entries that they have lost. stateDamage is what is wrong with quorum-state, or nil.
func (st *store) checkFiles(stateDamage error) error {
	if st.membership.alone() {
		return nil
	}
	if stateDamage != nil {
		return st.refuse(fmt.Errorf("%w, so this node no longer knows whom it voted for", stateDamage))
	}
	if known := st.opt.Log.Damage(); len(known) > 0 {
		return st.refuse(damageAt(known[0], known[0].From))
	}
	return nil
}

// load returns the image of the newest snapshot that can be read, and the voters. A damaged snapshot loses
// nothing: the log has everything behind the older of the two that are kept, and everything from the first
// record on until there are two. used says that this voter has run before. A new observer begins with nothing.
func (st *store) load(used bool) (*metadata.Image, members, error) {
	start, end := st.opt.Log.Bounds()
	if end <= firstOffset && (len(st.snaps.list) == 0 || st.snaps.newest().index < firstOffset) {
		if p := st.opt.Partition(); p != "" {
			return nil, members{}, st.refuse(fmt.Errorf("it has no records, although this node has %s", p))
		}
	}
	all := st.snaps.list
	var damage error // of the newest
	for len(st.snaps.list) > 0 {
		newest := st.snaps.newest()
		image, m, err := st.snaps.load(newest, st.opt.ClusterID)
		if err != nil && newest.index < firstOffset && st.mendFirstSnapshot(newest, err) {
			image, m, err = st.snaps.load(newest, st.opt.ClusterID)
		}
		if err == nil && (damage == nil || start <= int64(newest.index)+1) {
			return image, m, st.setAside(all[len(st.snaps.list):], damage)
		}
		if damage == nil {
			damage = err
		}
		st.snaps.list = st.snaps.list[:len(st.snaps.list)-1]
	}
	if damage == nil {
		damage = fmt.Errorf("the snapshots (*%s) are missing", checkpointSuffix)
	}
	if st.opt.observe && !used && len(all) == 0 && end <= firstOffset {
		return metadata.New(st.opt.ClusterID), members{}, nil
	}
	if st.opt.observe || used && len(st.opt.Voters) > 1 || end > firstOffset && start != firstOffset {
		return nil, members{}, st.refuse(damage)
	}
	if (used || end > firstOffset) && len(st.opt.Servers) > 0 {
		// Only the snapshot knew the voters. If this node took itself for the only one, there could be two clusters.
		return nil, members{}, st.refuse(damage)
	}
	if end > firstOffset {
		if _, err := st.opt.Log.Read(nil, start, end, 1); err != nil && code.Of(err) != code.CorruptMessage {
			return nil, members{}, fmt.Errorf("quorum: the cluster's metadata cannot be read: %w", err)
		}
		st.log.Warn("the first snapshot of the metadata was lost or damaged, and is written again", "event", "metadata_snapshot_rebuilt", "path", st.opt.Path, "err", damage)
	}
	if err := st.bootstrap(); err != nil {
		return nil, members{}, err
	}
	return st.snaps.load(st.snaps.newest(), st.opt.ClusterID)
}

// bootstrap writes the first snapshot of a new cluster, which is the same on every voter. It has index 1,
// because raft has no index 0.
func (st *store) bootstrap() error {
	first := snapshot{index: 1, term: 1}
	image, _, err := metadata.New(st.opt.ClusterID).Apply(controller.Bootstrap(), int64(first.index), int32(first.term))
	if err != nil {
		return err
	}
	if err := st.snaps.write(first, encodeSnapshot(image, members{voters: st.opt.Voters}, time.UnixMilli(0))); err != nil {
		return err
	}
	st.log.Info("created the metadata log of a new cluster", "event", "metadata_log_created", "cluster", st.opt.ClusterID, "voters", votersString(st.opt.Voters))
	return st.snaps.add(first)
}

// refusal is the error of a node that cannot go on with what its directory holds, unless other nodes restore it.
type refusal struct {
	path     string
	reason   error
	remedy   string
	outdated bool // the files that look intact may be older than what the node has promised
}

func (r *refusal) Error() string {
	return fmt.Sprintf("quorum: the cluster's metadata in %s cannot be used: %v. Nothing was changed; %s",
		r.path, r.reason, r.remedy)
}

func (r *refusal) Unwrap() error { return r.reason }

// refuse returns a refusal with the remedy for the case that no other node helps.
func (st *store) refuse(reason error) *refusal {
	remedy := "restore what is missing or damaged from a backup that is no older than your newest topic"
	if len(st.membership.voters) > 1 || len(st.opt.Voters) > 1 {
		remedy = "remove that directory and start this node while the other controllers run; it gets the metadata from them, " +
			"and keeps its partitions"
	} else if len(st.membership.voters) == 0 {
		remedy = "if other controllers have the metadata, name them in controller.quorum.bootstrap.servers; otherwise, " + remedy
	}
	return &refusal{path: st.opt.Path, reason: reason, remedy: remedy}
}

// refuseOutdated is refuse for a node that cannot trust its intact files either.
func (st *store) refuseOutdated(reason error) *refusal {
	r := st.refuse(reason)
	r.outdated = true
	return r
}

// setAside renames damaged snapshots that are not needed.
func (st *store) setAside(damaged []snapshot, reason error) error {
	for _, s := range damaged {
		name := path.Join(st.opt.Path, s.name())
		if err := st.opt.FS.Rename(name, name+".damaged"); err != nil {
			return fmt.Errorf("quorum: %w", err)
		}
		st.log.Warn("a snapshot of the metadata is damaged; the metadata log has everything that is in it", "event", "metadata_snapshot_rebuilt", "kept_as", name+".damaged", "err", reason)
	}
	return nil
}

// hardState returns raft's term, vote and commit, and what is wrong with quorum-state. read is what the file says, nil when it is
// missing or damaged. A sole voter does without: nobody else counts votes, and the log has the terms. One of several
// would not know whom it voted for, and could elect a second leader in the same term.
func (st *store) hardState(read *raftpb.HardState, damage error) (*raftpb.HardState, error) {
	newest := st.snaps.newest()
	_, end := st.opt.Log.Bounds()
	term, name := newest.term, path.Join(st.opt.Path, stateFile)
	if last := end - 1; last > int64(newest.index) {
		term = uint64(max(0, st.opt.Log.EpochAt(last))) // -1 if the records were lost
	}
	if read == nil && damage == nil && (end > firstOffset || newest.index >= firstOffset) {
		damage = fmt.Errorf("%s is missing", name)
	}
	if read != nil && read.GetTerm() < term {
		damage = fmt.Errorf("%s is of epoch %d and the metadata log of epoch %d: an old file was put in its place", name, read.GetTerm(), term)
		read = nil
	}
	if read == nil {
		read = &raftpb.HardState{Term: &term}
	}
	if read.GetCommit() < newest.index {
		read.Commit = &newest.index
	}
	return read, damage
}

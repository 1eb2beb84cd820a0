package quorum

import (
	"fmt"
	"path"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// firstOffset is the offset of the first record behind the snapshot that a cluster begins with.
const firstOffset = 2

// load returns the image of the newest snapshot that can be read, and the voters. A damaged snapshot loses
// nothing: the log has everything behind the older of the two that are kept, and everything from the first
// record on until there are two. used says that this voter has run before. An observer can get
// everything again, and begins with nothing when there is no good snapshot.
func (q *Quorum) load(used bool) (*metadata.Image, members, error) {
	start, end := q.opt.Log.Bounds()
	if !q.opt.observe && end <= firstOffset && (len(q.snaps.list) == 0 || q.snaps.newest().index < firstOffset) {
		if p := q.opt.Partition(); p != "" {
			return nil, members{}, q.refuse(fmt.Errorf("it has no records, although this node has %s", p))
		}
	}
	all := q.snaps.list
	var damage error // of the newest
	for len(q.snaps.list) > 0 {
		newest := q.snaps.newest()
		image, m, err := q.snaps.load(newest, q.opt.ClusterID)
		if err != nil && newest.index < firstOffset && q.mendFirstSnapshot(newest, err) {
			image, m, err = q.snaps.load(newest, q.opt.ClusterID)
		}
		if err == nil && (damage == nil || start <= int64(newest.index)+1) {
			return image, m, q.setAside(all[len(q.snaps.list):], damage)
		}
		if damage == nil {
			damage = err
		}
		q.snaps.list = q.snaps.list[:len(q.snaps.list)-1]
	}
	if damage == nil {
		damage = fmt.Errorf("the snapshots (*%s) are missing", checkpointSuffix)
	}
	if q.opt.observe {
		return metadata.New(q.opt.ClusterID), members{}, q.setAside(all, damage)
	}
	if used && len(q.opt.Voters) > 1 || end > firstOffset && start != firstOffset {
		return nil, members{}, q.refuse(damage)
	}
	if (used || end > firstOffset) && len(q.opt.Servers) > 0 {
		// Only the snapshot knew the voters. If this node took itself for the only one, there could be two clusters.
		return nil, members{}, q.refuse(damage)
	}
	if end > firstOffset {
		if _, err := q.opt.Log.Read(nil, start, end, 1); err != nil && code.Of(err) != code.CorruptMessage {
			return nil, members{}, fmt.Errorf("quorum: the cluster's metadata cannot be read: %w", err)
		}
		q.log.Warn("the first snapshot of the metadata was lost or damaged, and is written again", "event", "metadata_snapshot_rebuilt", "path", q.opt.Path, "err", damage)
	}
	if err := q.bootstrap(); err != nil {
		return nil, members{}, err
	}
	return q.snaps.load(q.snaps.newest(), q.opt.ClusterID)
}

// refuse returns the error of a voter that cannot go on with what its directory holds.
func (q *Quorum) refuse(reason error) error {
	remedy := "restore what is missing or damaged from a backup that is no older than your newest topic"
	if len(q.voters) > 1 || len(q.opt.Voters) > 1 {
		remedy = "start this node with empty log directories, and it copies everything from the others, except partitions whose only replica is here"
	} else if len(q.voters) == 0 && len(q.opt.Servers) > 0 {
		remedy = "if other controllers have the metadata, start this node with empty log directories; otherwise, " + remedy
	}
	return fmt.Errorf("quorum: the cluster's metadata in %s cannot be used: %w. Nothing was changed; %s", q.opt.Path, reason, remedy)
}

// setAside renames damaged snapshots that are not needed.
func (q *Quorum) setAside(damaged []snapshot, reason error) error {
	for _, s := range damaged {
		name := path.Join(q.opt.Path, s.name())
		if err := q.opt.FS.Rename(name, name+".damaged"); err != nil {
			return fmt.Errorf("quorum: %w", err)
		}
		q.log.Warn("a snapshot of the metadata is damaged; the metadata log has everything that is in it", "event", "metadata_snapshot_rebuilt", "kept_as", name+".damaged", "err", reason)
	}
	return nil
}

// hardState returns raft's term, vote and commit. read is what quorum-state says, nil when it is missing or
// damaged. A sole voter does without: nobody else counts votes, and the log has the terms. One of several
// would not know whom it voted for, and could elect a second leader in the same term.
func (q *Quorum) hardState(read *raftpb.HardState, damage error) (*raftpb.HardState, error) {
	newest := q.snaps.newest()
	_, end := q.opt.Log.Bounds()
	_, votes := q.voters[q.self]
	term, name := newest.term, path.Join(q.opt.Path, stateFile)
	if last := end - 1; last > int64(newest.index) {
		term = uint64(max(0, q.opt.Log.EpochAt(last))) // -1 if the records were lost
		if read == nil && damage == nil {
			damage = fmt.Errorf("%s is missing", name)
		}
	}
	if read != nil && read.GetTerm() < term {
		damage = fmt.Errorf("%s is of epoch %d and the metadata log of epoch %d: an old file was put in its place", name, read.GetTerm(), term)
		read = nil
	}
	switch {
	case damage != nil && votes && !q.alone():
		return nil, q.refuse(fmt.Errorf("%w, so this voter no longer knows whom it voted for", damage))
	case damage != nil:
		q.log.Warn("quorum-state was lost or damaged, and was made anew from the metadata log", "event", "quorum_state_rebuilt", "path", name, "err", damage)
	}
	if read == nil {
		read = &raftpb.HardState{Term: &term}
	}
	if read.GetCommit() < newest.index {
		read.Commit = &newest.index
	}
	return read, nil
}

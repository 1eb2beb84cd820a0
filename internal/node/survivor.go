package node

import (
	"errors"
	"log/slog"
	"path"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Survivor is a stopped controller of a cluster that has lost the majority of its voters for good. It can become the
// only voter.
type Survivor struct {
	ClusterID string  `json:"cluster_id"`
	NodeID    int32   `json:"node_id"`
	Voters    []int32 `json:"voters"` // as this node knows them
	// Offset is that of the last metadata record on this node, and Written is when the record was written. Everything
	// that was decided later is lost.
	Offset  int64     `json:"offset"`
	Written time.Time `json:"written"`
	Topics  int       `json:"topics"`
	Brokers int       `json:"brokers"`

	dir *commitlog.Dir
	log *quorum.Survivor
}

// OpenSurvivor reads the metadata of a node that does not run. Close it afterwards.
func OpenSurvivor(cfg nodeconfig.Config, h Host) (*Survivor, error) {
	log := slog.New(slog.DiscardHandler)
	walDir, _ := cfg.WALDir(cfg.MetadataDir)
	d, err := commitlog.OpenDir(h.Disk, cfg.MetadataDir, commitlog.DirOptions{
		Logger: log, NodeID: cfg.NodeID, WALDir: walDir, WALReplayOnly: true, WithoutWAL: cfg.AcceptsLoss,
	})
	if wal, ok := errors.AsType[*commitlog.LostWALError](err); ok {
		return nil, lostWALs([]*commitlog.LostWALError{wal}, true)
	}
	if err != nil {
		return nil, err
	}
	l, err := quorum.OpenLog(d, 0)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	m := d.Meta()
	s, err := quorum.OpenSurvivor(quorum.Options{NodeID: m.NodeID, Directory: m.DirectoryID, ClusterID: m.ClusterID, Logger: log,
		FS: h.Disk, Path: path.Join(d.Path(), controller.ClusterMetadataTopic+"-0"), Log: l, Keys: cfg.Keys, Static: cfg.Static})
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	r := &Survivor{ClusterID: m.ClusterID, NodeID: m.NodeID, Voters: []int32{}, Offset: s.Offset, Written: s.Written, Topics: s.Topics, Brokers: s.Brokers, dir: d, log: s}
	for _, v := range s.Voters {
		r.Voters = append(r.Voters, v.ID)
	}
	return r, nil
}

// Recover makes this node the only voter. Before the others start again, their copies of the metadata log must be
// removed, because together they would go on as the old cluster.
func (s *Survivor) Recover() error { return s.log.Recover(time.Now()) }

// Close closes the log directory.
func (s *Survivor) Close() error { return s.dir.Close() }

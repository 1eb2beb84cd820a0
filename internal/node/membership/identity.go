package membership

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Identity says which process this is and which cluster it belongs to. It changes only while the node starts.
type Identity struct {
	// ClusterID is empty if the node has not found its cluster yet.
	ClusterID string
	// Incarnation distinguishes this process from earlier ones with the same node id.
	Incarnation wire.UUID
	// NewCluster is set if this start creates the cluster.
	NewCluster bool
	// Alone is set while the node knows of no other node that it must reach to start.
	Alone bool
	// Newcomer is set if the node started without metadata, so that it must call Discovery.Join.
	Newcomer bool
	// Observer is set if the node has joined without a vote.
	Observer bool
	// InitialVoters are the voters that a newcomer has learned of.
	InitialVoters []quorum.Voter

	cfg       *nodeconfig.Config
	fs        disk.FS
	directory wire.UUID // of the metadata log
}

// Identify finds out which cluster the node belongs to. It gives an id to each directory that has none. A node that has
// neither data nor addresses of others creates a new cluster. After a crash at any point, the next start can continue.
func Identify(cfg *nodeconfig.Config, fs disk.FS) (*Identity, error) {
	id := &Identity{Incarnation: commitlog.NewDirectoryID(), cfg: cfg, fs: fs}
	if err := id.load(); err != nil {
		return nil, err
	}
	return id, nil
}

// load reads the directories, and initializes those that are new.
func (id *Identity) load() error {
	all := id.cfg.Dirs()
	joined := map[string]bool{}
	for _, dir := range all {
		m, err := commitlog.ReadMeta(id.fs, dir)
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && m.ClusterID == "":
			continue
		case err != nil:
			return err
		case id.ClusterID != "" && m.ClusterID != id.ClusterID:
			return fmt.Errorf("%w: %s belongs to cluster %s, but %s belongs to cluster %s; remove one of them from log.dirs", commitlog.ErrForeign, all[0], id.ClusterID, dir, m.ClusterID)
		}
		id.ClusterID, joined[dir] = m.ClusterID, true
	}
	switch {
	case id.ClusterID == "":
	case id.cfg.ClusterID != "" && id.cfg.ClusterID != id.ClusterID:
		return fmt.Errorf("%w: %s belongs to cluster %s, not to cluster %s", commitlog.ErrForeign, all[0], id.ClusterID, id.cfg.ClusterID)
	case !joined[id.cfg.MetadataDir]:
		return fmt.Errorf("%s is empty, but it must hold the metadata log of cluster %s, whose data is in the other directories; restore it, or mount its disk", id.cfg.MetadataDir, id.ClusterID)
	}
	for _, dir := range all {
		if _, err := commitlog.ReadMeta(id.fs, dir); errors.Is(err, fs.ErrNotExist) {
			if err := commitlog.InitDir(id.fs, dir, commitlog.Meta{NodeID: id.cfg.NodeID}); err != nil {
				return err
			}
		}
	}
	meta, err := commitlog.ReadMeta(id.fs, id.cfg.MetadataDir)
	if err != nil {
		return err
	}
	if id.ClusterID == "" {
		id.ClusterID = id.cfg.ClusterID
	}
	id.directory = meta.DirectoryID
	if id.Alone = len(id.cfg.Voters) == 0; !id.Alone && !id.hasMetadata() {
		id.Newcomer = true
		return nil
	}
	if id.NewCluster = meta.ClusterID == ""; id.ClusterID == "" {
		id.ClusterID = id.newClusterID()
	}
	return id.joinDirs()
}

// newClusterID returns the id for a cluster that this node creates.
func (id *Identity) newClusterID() string {
	return cmp.Or(id.cfg.NewClusterID, wire.UUID(commitlog.NewDirectoryID()).String())
}

// joinDirs makes all directories part of the node's cluster.
func (id *Identity) joinDirs() error {
	// The directory of the metadata log comes first. If only others had joined, the next start would miss it.
	for _, dir := range append([]string{id.cfg.MetadataDir}, id.cfg.Dirs()...) {
		m, err := commitlog.ReadMeta(id.fs, dir)
		if err == nil && m.ClusterID != id.ClusterID {
			err = commitlog.JoinCluster(id.fs, dir, id.ClusterID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasMetadata reports whether the directory of the metadata log has any of the cluster's metadata.
func (id *Identity) hasMetadata() bool {
	files, err := id.fs.List(path.Join(id.cfg.MetadataDir, controller.ClusterMetadataTopic+"-0"))
	if err != nil {
		return false // quorum.New reports it if it is not just missing
	}
	for _, f := range files {
		if ext := path.Ext(f.Name()); ext == ".checkpoint" || ext == ".log" {
			return true
		}
	}
	return false
}

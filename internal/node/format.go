package node

import (
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Formatted describes a directory that Format has prepared.
type Formatted struct {
	Dir         string `json:"directory"`
	ClusterID   string `json:"cluster_id"`
	NodeID      int32  `json:"node_id"`
	DirectoryID string `json:"directory_id"`
}

// Format prepares the directories of cfg with given ids. This is optional, as the first start does the same with
// random ids. directoryIDs are the ids of cfg's log directories, in order; missing ones are random. Without an id in cfg, the
// cluster's id is random too, or unknown until the node has met the others. Format refuses directories that already hold data.
func Format(cfg nodeconfig.Config, h Host, directoryIDs []string) ([]Formatted, error) {
	if err := CheckDirs(cfg, h); err != nil {
		return nil, err
	}

	dirs := slices.Clone(cfg.LogDirs)
	if !slices.Contains(dirs, cfg.MetadataDir) {
		dirs = append(dirs, cfg.MetadataDir)
	}
	if len(directoryIDs) > len(dirs) {
		return nil, fmt.Errorf("%d directory ids were given for %d directories; give at most one for each", len(directoryIDs), len(dirs))
	}
	cluster := cfg.ClusterID
	if cluster == "" && len(cfg.Voters) == 0 { // else the node gets it from the others
		cluster = idText(commitlog.NewDirectoryID())
	}
	ids := make([][16]byte, len(dirs))
	for i := range ids {
		if i >= len(directoryIDs) {
			ids[i] = commitlog.NewDirectoryID()
			continue
		}
		b, err := base64.RawURLEncoding.DecodeString(directoryIDs[i])
		if err != nil || len(b) != 16 {
			return nil, fmt.Errorf("directory id %q is not 16 bytes in URL-safe base64 (22 characters); leave it out for a random one", directoryIDs[i])
		}
		ids[i] = [16]byte(b)
	}
	var done []Formatted
	for i, d := range dirs {
		m := commitlog.Meta{ClusterID: cluster, NodeID: cfg.NodeID, DirectoryID: ids[i]}
		if err := commitlog.InitDir(h.Disk, d, m); err != nil {
			return done, err
		}
		done = append(done, Formatted{d, cluster, cfg.NodeID, idText(m.DirectoryID)})
	}
	if len(cfg.FirstUsers) > 0 {
		if err := writeFirstUsers(h.Disk, cfg.MetadataDir, cfg.FirstUsers); err != nil {
			return done, err
		}
	}
	return done, nil
}

// idText formats an id like Kafka.
func idText(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

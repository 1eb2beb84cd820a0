package node

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// openStore returns the store of tiered storage, or nil if the node has none. It does not contact the store.
func openStore(cfg *nodeconfig.Config, h Host) (objectstore.Store, error) {
	if h.Store != nil && cfg.Value(objectstore.KeyEnable) == "true" {
		return h.Store, nil
	}
	if cfg.Store == nil {
		return nil, nil
	}

	store, err := objectstore.Open(*cfg.Store)
	if err != nil {
		return nil, fmt.Errorf("open the store of tiered storage: %w; check the keys under rsm.config.storage", err)
	}
	return store, nil
}

// newBackup returns the engine that checks the store and uploads snapshots, or nil if the node needs none.
func newBackup(e environment, data *dataPlane) *backup.Engine {
	if e.store == nil || !e.cfg.Broker {
		return nil
	}
	return backup.New(backup.Config{
		NodeID:       e.cfg.NodeID,
		ClusterID:    e.identity.ClusterID,
		Store:        e.store,
		Interval:     e.cfg.Duration(tiering.KeySnapshotInterval),
		Image:        e.cluster.Image,
		InTouch:      e.cluster.InTouch,
		Keys:         e.cfg.Keys,
		Layers:       data.dynamic.Layers,
		Coordinators: []backup.Coordinator{backup.Groups(data.groups), backup.ShareGroups(data.shares)},
		Status:       data.tiers.Status,
		Markers:      data.tiers.Markers,
		Activity:     data.tiers.Activity,
		Logger:       e.log,
	})
}

// storeAPI returns what answers clients' questions about the store, or nil.
func (p *dataPlane) storeAPI() api.Store {
	if p.backup == nil {
		return nil
	}
	return p.backup
}

// startBackup does not wait for the check of the store, because local records do not need it.
func (n *instance) startBackup(context.Context) error {
	if n.data.backup != nil {
		n.stages.Start("snapshots in the store", n.data.backup.Run)
	}
	return nil
}

// StoredUsers returns what the store of a configuration says about a cluster's users, with their salted keys. It needs
// no running node.
func StoredUsers(ctx context.Context, o objectstore.Options, cluster string) (*tiering.Catalog, error) {
	store, err := objectstore.Open(o)
	if err != nil {
		return nil, err
	}
	return backup.Users(ctx, store, cluster)
}

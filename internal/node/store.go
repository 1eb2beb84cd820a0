package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/broker/restorepoint"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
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
		Clock:        e.host.Now,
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

// newRestorePoints returns the engine of restore points, or nil if the node needs none.
func newRestorePoints(e environment, data *dataPlane, epoch func() int64) *restorepoint.Engine {
	if data.backup == nil {
		return nil
	}
	return restorepoint.New(restorepoint.Config{
		NodeID:     e.cfg.NodeID,
		Epoch:      epoch,
		Store:      e.store,
		Replicas:   data.replicas,
		Tiers:      data.tiers,
		Snapshots:  data.backup,
		Groups:     data.groups,
		Shares:     data.shares,
		Router:     data.router,
		Codecs:     data.codecs,
		InTouch:    e.cluster.InTouch,
		Keys:       e.cfg.Keys,
		Layers:     data.dynamic.Layers,
		Ask:        e.cluster.Ask,
		Send:       data.brokers.send,
		Clock:      e.host.Now,
		Logger:     e.loggers.Logger("tier"),
		Registerer: e.reg,
	})
}

func (p *dataPlane) observePoints(delta *metadata.Delta, image *metadata.Image) {
	if p.points != nil {
		p.points.Observe(delta, image)
	}
}

// restoredPartition connects the tier to the engine of restore points, which is created after it.
func (p *dataPlane) restoredPartition(ctx context.Context, id points.PartitionID) (points.Span, *tiering.Manifest, error) {
	if p.points == nil {
		return points.Span{}, nil, errors.New("this broker has no store")
	}
	return p.points.Point(ctx, id)
}

// pointsAPI returns what answers questions about restore points, or nil.
func (p *dataPlane) pointsAPI() api.RestorePoints {
	if p.points == nil {
		return nil
	}
	return p.points
}

// startBackup does not wait for the check of the store, because local records do not need it.
func (n *instance) startBackup(context.Context) error {
	if n.data.backup != nil {
		n.stages.Start("snapshots in the store", n.data.backup.Run)
		n.stages.Start("restore points", n.data.points.Run)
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

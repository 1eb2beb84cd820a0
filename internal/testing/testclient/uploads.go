package testclient

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// IsUploaded reports whether the store has all that a broker has, and the disk has no records of tiered topics.
// It takes an error for a no. It expects all topics to be tiered.
func IsUploaded(ctx context.Context, cl *client.Client) bool {
	cluster, err := cl.Admin.Metadata(ctx)
	cluster.Topics.FilterInternal()
	if err != nil || len(cluster.Topics) == 0 {
		return err == nil
	}

	catalog, err := tiers.Catalog(ctx, cl, tiering.CatalogQuery{Cluster: cluster.Cluster})
	if err != nil || !slices.Equal(catalog.Contents.Cluster.Tiered, cluster.Topics.Names()) {
		return false
	}

	status, _ := tiers.Describe(ctx, cl, tiers.Options{})
	for _, name := range cluster.Topics.Names() {
		isOnDisk := func(p tiers.Partition) bool { return p.LocalStart < p.End || p.LocalBytes > 0 }
		if topic := status.Topic(name); topic == nil || slices.ContainsFunc(topic.Partitions, isOnDisk) {
			return false
		}
	}
	return hasAllGroups(ctx, cl, catalog.Contents)
}

// hasAllGroups reports whether the store has offsets of every group.
func hasAllGroups(ctx context.Context, cl *client.Client, stored *tiering.Contents) bool {
	missing, err := cl.Admin.ListGroups(ctx)
	if err != nil {
		return false
	}

	for _, shard := range stored.Shards {
		catalog, err := tiers.Catalog(ctx, cl, tiering.CatalogQuery{Cluster: stored.Cluster.ID, Shard: shard})
		if err != nil || catalog.Offsets == nil {
			continue
		}
		for _, p := range catalog.Offsets.Positions {
			delete(missing, p.Group)
		}
	}
	return len(missing) == 0
}

//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const partitions = 3 // of each topic

// cluster is three nodes that have a store.
type cluster struct {
	id        string
	bootstrap string
	nodes     []*launcher.Process
	client    *client.Client
}

// startCluster starts a new cluster. The caller must kill it, also after an error.
func startCluster(ctx context.Context, dir string, port int, s *store) (c *cluster, err error) {
	c = new(cluster)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return c, err
	}
	c.nodes, c.bootstrap, err = launcher.StartThree(ctx, os.Getenv("KLAMM"), dir, port, append(s.properties(),
		"remote.log.manager.task.interval.ms=300",
		tiering.KeySnapshotInterval+"=300",
		"klamm.remote.object.bytes=1048576",
		"rsm.config.fetch.chunk.cache.size=8388608",
		"log.retention.check.interval.ms=300",
		"offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3",
		"group.initial.rebalance.delay.ms=0",
	)...)
	if err != nil {
		return c, err
	}

	config, err := client.NewConfig(map[string]string{"bootstrap.servers": c.bootstrap}, nil)
	if err != nil {
		return c, err
	}
	config.Timeout = time.Minute
	if c.client, err = config.Connect(ctx); err != nil {
		return c, err
	}
	described, err := c.client.Admin.BrokerMetadata(ctx)
	c.id = described.Cluster
	return c, err
}

func (c *cluster) kill() {
	for _, node := range c.nodes {
		node.Kill()
	}
	if c.client != nil {
		c.client.Close()
		c.client = nil
	}
}

// klamm runs a command, and returns all that it prints.
func (c *cluster) klamm(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, os.Getenv("KLAMM"), append(args, "-b", c.bootstrap)...).CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("klamm %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// createTopic creates a topic whose records soon leave the disks.
func (c *cluster) createTopic(ctx context.Context, name string) error {
	_, err := c.klamm(ctx, "topic", "create", name, "-p", strconv.Itoa(partitions), "-r", "3",
		"-c", "min.insync.replicas=2",
		"-c", "segment.bytes=1048576",
		"-c", "local.retention.ms=500",
		"-c", tiering.KeyEnable+"=true",
		"-c", tiering.KeyUploadInterval+"=1000")
	return err
}

// awaitTiers waits until a condition holds for all partitions of some topics.
func (c *cluster) awaitTiers(
	ctx context.Context, topics []string, what string, holds func(tiers.Partition) bool,
) error {
	return launcher.Retry(ctx, func() error {
		status, err := tiers.Describe(ctx, c.client, tiers.Options{})
		if err != nil {
			return err
		}
		for _, name := range topics {
			topic := status.Topic(name)
			if topic == nil || len(topic.Partitions) < partitions {
				return fmt.Errorf("not all leaders of %s report", name)
			}
			if i := slices.IndexFunc(topic.Partitions, func(p tiers.Partition) bool { return !holds(p) }); i >= 0 {
				return fmt.Errorf("a partition does not %s: %+v", what, topic.Partitions[i])
			}
		}
		return nil
	})
}

// offsets returns the committed offsets of groups, by GROUP TOPIC:PARTITION.
func (c *cluster) offsets(ctx context.Context, groups []string) (map[string]int64, error) {
	all := map[string]int64{}
	for _, group := range groups {
		fetched, err := c.client.Admin.FetchOffsets(ctx, group)
		if err := errors.Join(err, fetched.Error()); err != nil {
			return nil, err
		}
		fetched.Each(func(o kadm.OffsetResponse) { all[fmt.Sprintf("%s %s:%d", group, o.Topic, o.Partition)] = o.At })
	}
	return all, nil
}

// awaitSnapshots waits until the store has these offsets.
func (c *cluster) awaitSnapshots(ctx context.Context, want map[string]int64) error {
	return launcher.Retry(ctx, func() error {
		catalog, err := tiers.Catalog(ctx, c.client, tiering.CatalogQuery{Cluster: c.id})
		if err != nil {
			return err
		}

		stored := map[string]int64{}
		for _, shard := range catalog.Contents.Shards {
			found, err := tiers.Catalog(ctx, c.client, tiering.CatalogQuery{Cluster: c.id, Shard: shard})
			if err != nil || found.Offsets == nil {
				return errors.Join(err, fmt.Errorf("shard %s has no snapshot", shard))
			}
			for _, p := range found.Offsets.Positions {
				for _, o := range p.Offsets {
					stored[fmt.Sprintf("%s %s:%d", p.Group, p.Topic, o.Partition)] = o.Offset
				}
			}
		}

		if !maps.Equal(stored, want) {
			return fmt.Errorf("the store has the offsets %v instead of %v", stored, want)
		}
		return nil
	})
}

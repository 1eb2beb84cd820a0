//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/klamm/klamm/interop/internal/rig"
)

// rollBack installs the earlier release on one node after another, without the files that it would not have written. It reads
// their logs once, and so the upgrade finds a cluster as that release leaves it.
func (r *run) rollBack(ctx context.Context) error {
	c := r.production
	c.Release = r.earlier

	for _, id := range c.IDs() {
		if err := c.stop(ctx, id); err != nil {
			return err
		}
		if err := errors.Join(removeJournal(c.DataDir(id)), c.removeCacheFiles(id, r.model)); err != nil {
			return err
		}
		if err := c.start(ctx, id); err != nil {
			return err
		}
	}

	return nil
}

// upgrade installs the release under test on the nodes of an earlier one, and raises the feature levels. Without an earlier
// release, it still restarts the nodes. Their checkpoints then cover all that was planted, and fall into no later step.
func (r *run) upgrade(ctx context.Context) error {
	c := r.production
	c.Release = r.klamm

	for _, id := range c.IDs() {
		if err := c.restart(ctx, id); err != nil {
			return err
		}
	}

	err := c.Do(ctx, rig.From("upgrade.md", "cluster upgrade", "--dry-run"), rig.From("upgrade.md", "cluster upgrade"))
	if err != nil {
		return err
	}

	// Nodes summarize old segments in the background. That belongs to this step's counts.
	return await(ctx, func() error { return c.checkSummarized(r.model) })
}

// kill kills the leader of a busy topic while it has a transaction that no follower has. The next leader writes another record
// at that offset, so the node has to truncate a marker when it returns.
func (r *run) kill(ctx context.Context) error {
	c := r.production
	t := r.model.busy()[0]

	placed, err := c.describeTopics(ctx)
	if err != nil {
		return err
	}
	partition := placed[t.name].Partitions[0]
	leader := int(partition.Leader)

	if err := c.kill(ctx, leader); err != nil {
		return err
	}
	if err := errors.Join(c.plantUnreplicated(t, leader, partition.LeaderEpoch), r.produce(ctx)); err != nil {
		return err
	}

	if err := c.start(ctx, leader); err != nil {
		return err
	}

	return checkTruncated(c.Nodes[leader].Log, t)
}

// checkTruncated returns an error unless a node's log says that it has truncated a topic. Otherwise the step would prove less
// than it seems to.
func checkTruncated(logFile string, t *topic) error {
	log, err := os.ReadFile(logFile)
	if err != nil {
		return err
	}

	if !bytes.Contains(linesWith(log, `"event":"replica_truncated"`), []byte(strconv.Quote(t.name))) {
		return fmt.Errorf("%s has no truncation of %s", logFile, t.name)
	}

	return nil
}

// restart is a rolling restart. The busy topics get a record before each stop, so their checkpoints have to be written.
func (r *run) restart(ctx context.Context) error {
	c := r.production
	for _, id := range c.IDs() {
		if err := r.produce(ctx); err != nil {
			return err
		}
		if err := c.restart(ctx, id); err != nil {
			return err
		}
	}

	return nil
}

// drain moves all replicas off the last node, and removes it.
func (r *run) drain(ctx context.Context) error {
	c := r.production
	node := strconv.Itoa(nodes)

	if err := c.Do(ctx, patiently(rig.From("clusters.md", "node drain", node, "--wait"))); err != nil {
		return err
	}
	if err := c.stop(ctx, nodes); err != nil {
		return err
	}
	delete(c.Nodes, nodes)

	if err := c.Do(ctx, rig.From("clusters.md", "node remove", node)); err != nil {
		return err
	}

	placed, err := c.describeTopics(ctx)
	if err != nil {
		return err
	}
	for _, t := range r.model.all {
		replicas := placed[t.name].Partitions[0].Replicas
		if len(replicas) != replicationFactor || slices.Contains(replicas, nodes) {
			return fmt.Errorf("topic %s has the replicas %v", t.name, replicas)
		}
	}

	return c.awaitHealth(ctx)
}

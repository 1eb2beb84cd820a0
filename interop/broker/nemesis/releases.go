//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/balancing"
)

// skewed is a topic that the old release creates with all its partitions on node 1.
const skewed = "skewed"

// releases are an upgrade from a release without a balancer, node by node, the raising of the feature levels, and the way back.
func releases(from, to string) []fault {
	r := release{old: from, next: to}
	return []fault{
		{name: "upgrade", begin: r.upgrade, end: revive, alone: true},
		{name: "raise-levels", begin: r.raiseLevels, end: revive, alone: true},
		{name: "rollback", begin: r.rollBack, end: revive, alone: true},
	}
}

// release has the paths of two binaries.
type release struct{ old, next string }

// upgrade installs the next release. Nothing may move, although the cluster is uneven.
func (r release) upgrade(ctx context.Context, c *cluster, _ *node) error {
	if err := c.createSkewed(ctx); err != nil {
		return err
	}
	before, err := c.assignments(ctx)
	if err != nil {
		return err
	}

	for i, n := range c.nodes {
		if err := c.install(ctx, n, r.next); err != nil {
			return err
		}
		if i == 0 && len(c.nodes) > 1 {
			if _, err := c.klamm(ctx, r.next, "cluster", "upgrade"); err == nil || !strings.Contains(err.Error(), "too old") {
				return errors.Join(errors.New("the levels must be refused while nodes are too old"), err)
			}
		}
	}

	interval := fmt.Sprintf("%s=%d", balancing.KeyInterval, balancerInterval.Milliseconds())
	if _, err := c.klamm(ctx, r.next, "cluster", "config", "--set", interval); err != nil {
		return err
	}
	if err := pause(ctx, 10*balancerInterval); err != nil {
		return err
	}
	return errors.Join(c.checkBalancerOff(ctx, r.next), c.checkUnmoved(ctx, before))
}

// raiseLevels turns the balancer on, and waits until it has given each node a part of the skewed topic.
func (r release) raiseLevels(ctx context.Context, c *cluster, _ *node) error {
	if _, err := c.klamm(ctx, r.next, "cluster", "upgrade"); err != nil {
		return err
	}

	return retry(ctx, 2*time.Minute, func(ctx context.Context) error {
		metadata, err := c.nodes[0].metadata(ctx, skewed)
		if err != nil {
			return err
		}

		led := map[int32]int{}
		for _, p := range metadata.Topics[0].Partitions {
			led[p.Leader]++
		}
		if len(led) < len(c.nodes) || led[1] > len(metadata.Topics[0].Partitions)/2 && len(c.nodes) > 2 {
			return fmt.Errorf("the partitions of %s by node are %v", skewed, led)
		}
		return nil
	})
}

// rollBack lowers the levels and installs the old release, which must accept the balancer's keys and what it has moved.
func (r release) rollBack(ctx context.Context, c *cluster, _ *node) error {
	if _, err := c.klamm(ctx, r.next, "cluster", "downgrade"); err != nil {
		return err
	}
	if err := c.awaitInSync(ctx, time.Minute); err != nil {
		return err
	}
	before, err := c.assignments(ctx)
	if err != nil {
		return err
	}

	for _, n := range c.nodes {
		if err := c.install(ctx, n, r.old); err != nil {
			return err
		}
	}
	return c.checkUnmoved(ctx, before)
}

// install restarts a node with another binary, and waits until its replicas are in sync.
func (c *cluster) install(ctx context.Context, n *node, binary string) error {
	n.args[0] = binary
	if err := restart(ctx, c, n); err != nil {
		return err
	}
	return c.awaitInSync(ctx, time.Minute)
}

func (c *cluster) createSkewed(ctx context.Context) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: skewed, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(120) {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1}}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}

	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.Topics[0].ErrorCode); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", skewed, err)
	}
	return c.awaitInSync(ctx, time.Minute, skewed)
}

// assignments returns the replicas of each partition, by its name.
func (c *cluster) assignments(ctx context.Context) (map[string][]int32, error) {
	metadata, err := c.nodes[0].metadata(ctx)
	if err != nil {
		return nil, err
	}

	all := map[string][]int32{}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			all[fmt.Sprintf("%s-%d", *t.Topic, p.Partition)] = p.Replicas
		}
	}
	return all, nil
}

func (c *cluster) checkUnmoved(ctx context.Context, before map[string][]int32) error {
	after, err := c.assignments(ctx)
	if err != nil {
		return err
	}

	for _, name := range slices.Sorted(maps.Keys(before)) {
		if !slices.Equal(before[name], after[name]) {
			return fmt.Errorf("%s has moved from %v to %v", name, before[name], after[name])
		}
	}
	return nil
}

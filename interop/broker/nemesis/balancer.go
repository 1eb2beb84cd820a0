//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/balancing"
)

// balancerInterval is the time between two rounds of a balancer that the nemesis has sped up.
const balancerInterval = 300 * time.Millisecond

// eagerBalancer returns properties with which the balancer rebuilds a node during most faults, so slowly that its moves meet the
// next fault.
func eagerBalancer() []string {
	return []string{
		fmt.Sprintf("%s=%d", balancing.KeyInterval, balancerInterval.Milliseconds()),
		balancing.KeyFailureThreshold + "=1000",
		balancing.KeyThrottle + "=1000000",
	}
}

// balancerFaults need a node more than a partition has replicas.
func balancerFaults() []fault {
	drain := func(flags ...string) func(context.Context, *cluster, *node) error {
		return func(ctx context.Context, c *cluster, n *node) error {
			_, err := c.klamm(ctx, c.o.klamm, slices.Concat([]string{"node", "drain", strconv.Itoa(n.id)}, flags)...)
			return err
		}
	}

	return []fault{
		{name: "drain", begin: drain("--wait", "--timeout", "3m"), end: undrain, alone: true},
		{name: "drain-controller", on: controller, begin: drain("--wait", "--timeout", "3m"), end: undrain, alone: true},
		{name: "half-drain", begin: drain(), end: undrain, hold: time.Second, first: true},
		{name: "lose", begin: lose, end: revive, alone: true},
		{name: "lose-controller", on: controller, begin: lose, end: revive, alone: true},
	}
}

// undrain retries, because the other fault of a pair may just have ended.
func undrain(ctx context.Context, c *cluster, n *node) error {
	var err error
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); {
		if _, err = c.klamm(ctx, c.o.klamm, "node", "undrain", strconv.Itoa(n.id)); err == nil {
			return nil
		}
	}
	return err
}

// lose kills a node, and waits until all its replicas have been rebuilt elsewhere.
func lose(ctx context.Context, c *cluster, n *node) error {
	n.Kill()
	return retry(ctx, 3*time.Minute, func(ctx context.Context) error {
		metadata, err := c.nodes[n.id%len(c.nodes)].metadata(ctx)
		if err != nil {
			return err
		}

		for _, t := range metadata.Topics {
			for _, p := range t.Partitions {
				if slices.Contains(p.Replicas, int32(n.id)) {
					return fmt.Errorf("%s-%d still has the replicas %v", *t.Topic, p.Partition, p.Replicas)
				}
			}
		}
		return nil
	})
}

// klamm runs a command of a binary against the cluster, and returns its output.
func (c *cluster) klamm(ctx context.Context, binary string, args ...string) ([]byte, error) {
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, binary, append(args, "-b", strings.Join(c.addrs(), ","))...)
	cmd.Stderr = &messages

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("klamm %s: %w: %s", strings.Join(args, " "), err, &messages)
	}
	return out, nil
}

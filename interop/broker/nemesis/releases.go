//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// skewed is a topic that the old release creates with all its partitions on node 1.
const skewed = "skewed"

// upgradeFaults are an upgrade from the oldest supported release, node by node, the way back, and the raising of the feature
// level, which ends it. With lower-levels before them, they begin as a cluster that has never raised the old release's levels.
func upgradeFaults(from, to string) []fault {
	r := &release{old: from, next: to}
	return []fault{
		{name: "lower-levels", begin: r.lowerLevels, end: revive, alone: true},
		{name: "upgrade", begin: r.upgrade, end: revive, alone: true},
		{name: "rollback", begin: r.rollBack, end: revive, alone: true},
		{name: "upgrade-again", begin: r.upgrade, end: revive, alone: true},
		{name: "raise-levels", begin: r.raiseLevels, end: revive, alone: true},
	}
}

// release is an upgrade between two binaries.
type release struct {
	old, next string // their paths

	// levels are those that the cluster must have until raiseLevels. They are nil before the first upgrade.
	levels map[string]int16
	// wasLow says that lowerLevels has run, so that the upgrade has to turn the balancer and the restore points off.
	wasLow bool
}

// lowerLevels turns all of the old release's own features off.
func (r *release) lowerLevels(ctx context.Context, c *cluster, _ *node) error {
	r.wasLow = true
	_, err := c.klamm(ctx, r.old, "cluster", "downgrade")
	return err
}

// upgrade installs the next release. Only the old release's levels may rise, and nothing may move although the cluster is
// uneven.
func (r *release) upgrade(ctx context.Context, c *cluster, _ *node) (err error) {
	if r.levels, err = c.levels(ctx); err != nil {
		return err
	}
	for _, l := range releases.OldestLevels {
		r.levels[l.Feature] = l.Level
	}

	if !r.wasLow {
		if _, err := c.klamm(ctx, r.old, "cluster", "balancer", "pause"); err != nil {
			return err
		}
	}
	if err := r.createSkewed(ctx, c); err != nil {
		return err
	}
	before, err := c.assignments(ctx)
	if err != nil {
		return err
	}

	if err := r.installNext(ctx, c); err != nil {
		return err
	}

	interval := fmt.Sprintf("%s=%d", balancing.KeyInterval, balancerInterval.Milliseconds())
	if _, err := c.klamm(ctx, r.next, "cluster", "config", "--set", interval); err != nil {
		return err
	}
	if err := pause(ctx, 10*balancerInterval); err != nil {
		return err
	}
	return errors.Join(checkNothingStarted(ctx, c, r.next, r.wasLow), r.checkLevels(ctx, c), c.checkUnmoved(ctx, before))
}

// installNext upgrades the active controller last, as the manual says, so that new brokers run under an old controller.
func (r *release) installNext(ctx context.Context, c *cluster) error {
	active, err := c.controller(ctx)
	if err != nil {
		return err
	}

	for _, n := range c.nodes {
		if n == active {
			continue
		}
		if err := c.install(ctx, n, r.next); err != nil {
			return err
		}

		_, err := c.klamm(ctx, r.next, "cluster", "upgrade", "--dry-run")
		if err == nil || !strings.Contains(err.Error(), "too old") {
			return errors.Join(errors.New("the level must be refused while nodes are too old"), err)
		}
	}
	return c.install(ctx, active, r.next)
}

// raiseLevels also resumes the balancer, and waits until it has given each node a part of the skewed topic.
func (r *release) raiseLevels(ctx context.Context, c *cluster, _ *node) error {
	if _, err := c.klamm(ctx, r.next, "cluster", "upgrade"); err != nil {
		return err
	}
	if err := checkNothingStarted(ctx, c, r.next, r.wasLow); err != nil {
		return err
	}

	_, err := c.klamm(ctx, r.old, "cluster", "downgrade")
	if err == nil || !strings.Contains(err.Error(), "cannot go back") {
		return errors.Join(errors.New("the raised level must end the way back"), err)
	}
	if _, err := c.klamm(ctx, r.next, "cluster", "balancer", "resume"); err != nil {
		return err
	}

	return retry(ctx, 2*time.Minute, func(ctx context.Context) error {
		levels, err := c.levels(ctx)
		if err != nil {
			return err
		}
		if levels[releases.Feature] <= r.levels[releases.Feature] {
			return fmt.Errorf("%s has not risen", releases.Feature)
		}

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

// rollBack installs the old release, which must accept what the next one has stored.
func (r *release) rollBack(ctx context.Context, c *cluster, _ *node) error {
	if r.levels == nil {
		return errors.New("a rollback needs an upgrade before it; add upgrade to -faults")
	}

	if err := c.awaitInSync(ctx, time.Minute); err != nil {
		return err
	}
	before, err := c.assignments(ctx)
	if err != nil {
		return err
	}

	for _, n := range c.nodes {
		if err := c.stopWithEnd(ctx, n); err != nil {
			return err
		}

		n.args[0] = r.old
		if err := n.start(); err != nil {
			return err
		}
		if err := c.awaitInSync(ctx, time.Minute); err != nil {
			return err
		}
	}
	return errors.Join(checkNothingStarted(ctx, c, r.old, r.wasLow), r.checkLevels(ctx, c), c.checkUnmoved(ctx, before))
}

// stopWithEnd stops a node of the next release, and fails unless it has noted the end of its metadata log in quorum-state. The old
// release does not know that field, and a voter does not start if it takes the file for damaged.
func (c *cluster) stopWithEnd(ctx context.Context, n *node) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := n.stop(ctx); err != nil || len(c.nodes) == 1 { // a sole voter notes no end
		return err
	}

	state, err := os.ReadFile(filepath.Join(n.disk.path, "data", "__cluster_metadata-0", "quorum-state"))
	if err == nil && !bytes.Contains(state, []byte(`"end":`)) {
		return fmt.Errorf("node %d has noted no end in %s", n.id, state)
	}
	return err
}

// checkNothingStarted returns an error unless the balancer is paused, and restore points are off exactly if they were before.
func checkNothingStarted(ctx context.Context, c *cluster, binary string, hadNoPoints bool) error {
	out, err := c.klamm(ctx, binary, "cluster", "balancer", "-o", "json")
	if err != nil {
		return err
	}

	var status balancing.Status
	if err := json.Unmarshal(out, &status); err != nil {
		return err
	}
	if status.State != balancing.Off || !status.Paused {
		return errors.New("the balancer should be paused: " + string(out))
	}

	settings, err := c.klamm(ctx, binary, "cluster", "config")
	if err == nil && noPoints.Match(settings) != hadNoPoints {
		return errors.New("the upgrade has turned restore points on or off: " + string(settings))
	}
	return err
}

var noPoints = regexp.MustCompile(regexp.QuoteMeta(points.KeyScope) + `\s+` + points.ScopeNone)

func (r *release) checkLevels(ctx context.Context, c *cluster) error {
	levels, err := c.levels(ctx)
	if err == nil && !maps.Equal(levels, r.levels) {
		return fmt.Errorf("the feature levels are %v, and should be %v", levels, r.levels)
	}
	return err
}

// levels returns the levels of the features that are on.
func (c *cluster) levels(ctx context.Context) (map[string]int16, error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "nemesis", "1"
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}

	levels := map[string]int16{}
	for _, feature := range response.FinalizedFeatures {
		if feature.MaxVersionLevel > 0 {
			levels[feature.Name] = feature.MaxVersionLevel
		}
	}
	return levels, kerr.ErrorForCode(response.ErrorCode)
}

// install restarts a node with another binary, and waits until its replicas are in sync.
func (c *cluster) install(ctx context.Context, n *node, binary string) error {
	n.args[0] = binary
	if err := restart(ctx, c, n); err != nil {
		return err
	}
	return c.awaitInSync(ctx, time.Minute)
}

func (r *release) createSkewed(ctx context.Context, c *cluster) error {
	const partitions = 120

	// A balancer leaves partitions alone for a day if a client has placed them, so the controller has to choose node 1.
	topic := kmsg.CreateTopicsRequestTopic{Topic: skewed, NumPartitions: partitions, ReplicationFactor: 1}
	return errors.Join(
		r.configureOthers(ctx, c, "--set", balancing.KeyDrain+"=true"),
		c.createOnFirstNode(ctx, topic),
		r.configureOthers(ctx, c, "--unset", balancing.KeyDrain))
}

// configureOthers changes a setting of all nodes except the first.
func (r *release) configureOthers(ctx context.Context, c *cluster, flag, setting string) error {
	for _, n := range c.nodes[1:] {
		if _, err := c.klamm(ctx, r.old, "cluster", "config", "--broker", fmt.Sprint(n.id), flag, setting); err != nil {
			return err
		}
	}
	return nil
}

// createOnFirstNode creates a topic, unless an earlier round has. It fails if another node gets a partition.
func (c *cluster) createOnFirstNode(ctx context.Context, topic kmsg.CreateTopicsRequestTopic) error {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}

	switch err := kerr.ErrorForCode(response.Topics[0].ErrorCode); {
	case errors.Is(err, kerr.TopicAlreadyExists):
		return nil
	case err != nil:
		return fmt.Errorf("create topic %s: %w", topic.Topic, err)
	}
	if err := c.awaitInSync(ctx, time.Minute, topic.Topic); err != nil {
		return err
	}

	all, err := c.assignments(ctx)
	for name, replicas := range all {
		if strings.HasPrefix(name, topic.Topic+"-") && replicas[0] != 1 {
			return fmt.Errorf("%s was created on node %d", name, replicas[0])
		}
	}
	return err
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

//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/balancing"
)

// skewed is a topic that the old release creates with all its partitions on node 1.
const skewed = "skewed"

// releases are an upgrade from the last release, node by node, the way back, and the raising of the feature levels, which ends
// it.
func releases(from, to string) []fault {
	r := &release{old: from, next: to}
	return []fault{
		{name: "upgrade", begin: r.upgrade, end: revive, alone: true},
		{name: "rollback", begin: r.rollBack, end: revive, alone: true},
		{name: "upgrade-again", begin: r.upgrade, end: revive, alone: true},
		{name: "raise-levels", begin: r.raiseLevels, end: revive, alone: true},
	}
}

// release is an upgrade between two binaries.
type release struct {
	old, next string // their paths

	// These describe the old release, once the upgrade has begun.
	version string // such as 0.5
	levels  map[string]int16
}

// hadBalancer reports whether the old release has a balancer. The nemesis pauses that whenever nothing may move.
func (r *release) hadBalancer() bool { return r.levels[balancing.Feature] > 0 }

// examineOld notes the old release's version and feature levels.
func (r *release) examineOld(ctx context.Context, c *cluster) error {
	out, err := c.klamm(ctx, r.old, "version", "-o", "template={{.version}}")
	if err != nil {
		return err
	}
	r.version = majorAndMinor.FindString(string(out))

	r.levels, err = c.levels(ctx)
	return err
}

var majorAndMinor = regexp.MustCompile(`^\d+\.\d+`)

// steerBalancer pauses or resumes the balancer, if the old release has one.
func (r *release) steerBalancer(ctx context.Context, c *cluster, verb string) error {
	if !r.hadBalancer() {
		return nil
	}

	_, err := c.klamm(ctx, r.old, "cluster", "balancer", verb)
	return err
}

// upgrade installs the next release. No level may rise and nothing may move, although the cluster is uneven.
func (r *release) upgrade(ctx context.Context, c *cluster, _ *node) error {
	if err := r.examineOld(ctx, c); err != nil {
		return err
	}
	if err := r.steerBalancer(ctx, c, "pause"); err != nil {
		return err
	}

	if err := r.createSkewed(ctx, c); err != nil {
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
	return errors.Join(r.checkBalancerOff(ctx, c), r.checkOldLevels(ctx, c), c.checkUnmoved(ctx, before))
}

// raiseLevels also turns the balancer on, and waits until it has given each node a part of the skewed topic.
func (r *release) raiseLevels(ctx context.Context, c *cluster, _ *node) error {
	if _, err := c.klamm(ctx, r.next, "cluster", "upgrade"); err != nil {
		return err
	}
	_, err := c.klamm(ctx, r.next, "cluster", "downgrade", "--to", r.version)
	if err == nil || !strings.Contains(err.Error(), "cannot go back") {
		return errors.Join(errors.New("the raised levels must end the way back"), err)
	}
	if err := r.steerBalancer(ctx, c, "resume"); err != nil {
		return err
	}

	return retry(ctx, 2*time.Minute, func(ctx context.Context) error {
		levels, err := c.levels(ctx)
		if err != nil {
			return err
		}
		if maps.Equal(levels, r.levels) {
			return errors.New("no feature level has risen")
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
	if r.version == "" {
		return errors.New("a rollback needs an upgrade before it; add upgrade to -faults")
	}

	if err := r.steerBalancer(ctx, c, "pause"); err != nil {
		return err
	}
	if _, err := c.klamm(ctx, r.next, "cluster", "downgrade", "--to", r.version); err != nil {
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
	return errors.Join(r.checkOldLevels(ctx, c), c.checkUnmoved(ctx, before))
}

// checkBalancerOff returns an error unless the balancer is still paused, or off because of its feature level.
func (r *release) checkBalancerOff(ctx context.Context, c *cluster) error {
	out, err := c.klamm(ctx, r.next, "cluster", "balancer", "-o", "json")
	if err != nil {
		return err
	}

	var status balancing.Status
	if err := json.Unmarshal(out, &status); err != nil {
		return err
	}
	if status.State != balancing.Off || status.Paused != r.hadBalancer() {
		return errors.New("the balancer should be off: " + string(out))
	}
	return nil
}

func (r *release) checkOldLevels(ctx context.Context, c *cluster) error {
	levels, err := c.levels(ctx)
	if err == nil && !maps.Equal(levels, r.levels) {
		return fmt.Errorf("the feature levels are %v, and release %s had %v", levels, r.version, r.levels)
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
	if r.hadBalancer() {
		topic := kmsg.CreateTopicsRequestTopic{Topic: skewed, NumPartitions: partitions, ReplicationFactor: 1}
		return errors.Join(
			r.configureOthers(ctx, c, "--set", balancing.KeyDrain+"=true"),
			c.createOnFirstNode(ctx, topic),
			r.configureOthers(ctx, c, "--unset", balancing.KeyDrain))
	}

	topic := kmsg.CreateTopicsRequestTopic{Topic: skewed, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(partitions) {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1}}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	return c.createOnFirstNode(ctx, topic)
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

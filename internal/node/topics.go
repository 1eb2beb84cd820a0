package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Topic is a topic to create.
type Topic struct {
	// Name is the topic's name.
	Name string
	// Partitions is the number of partitions; 0 means the broker's num.partitions.
	Partitions int32
	// Configs are the topic's configuration values, by key.
	Configs map[string]string
}

// CreateTopics implements Node.
func (n *instance) CreateTopics(ctx context.Context, topics []Topic) error {
	req := wire.NewCreateTopicsRequest()
	for _, t := range topics {
		if t.Partitions < 0 {
			return fmt.Errorf("topic %q: the number of partitions is %d; use 0 for the broker's num.partitions", t.Name, t.Partitions)
		}
		c := wire.CreateTopicsRequestCreatableTopic{Name: t.Name, NumPartitions: cmp.Or(t.Partitions, -1), ReplicationFactor: -1}
		for _, k := range slices.Sorted(maps.Keys(t.Configs)) {
			v := t.Configs[k]
			c.Configs = append(c.Configs, wire.CreateTopicsRequestCreatableTopicConfig{Name: k, Value: &v})
		}
		req.Topics = append(req.Topics, c)
	}
	if len(req.Topics) == 0 {
		return nil
	}
	response, err := n.cluster.Ask(ctx, req)
	if err != nil {
		return fmt.Errorf("create topics: %w", err)
	}
	for _, t := range response.(*wire.CreateTopicsResponse).Topics {
		e := code.Error(t.ErrorCode)
		if e == code.None || e == code.TopicAlreadyExists {
			continue
		}
		if t.ErrorMessage != nil {
			return fmt.Errorf("topic %q: %w", t.Name, code.Errorf(e, "%s", *t.ErrorMessage))
		}
		return fmt.Errorf("topic %q: %w", t.Name, e)
	}
	return nil
}

// AwaitTopic implements Node.
func (n *instance) AwaitTopic(ctx context.Context, name string) error {
	return n.await(ctx, func(image *metadata.Image) bool { return image.Topic(name) != nil })
}

// AwaitRestore implements Node.
func (n *instance) AwaitRestore(ctx context.Context, done func(*points.Incarnation) bool) error {
	return n.await(ctx, func(image *metadata.Image) bool { return done(image.Backup().Incarnation()) })
}

// await returns nil once done accepts the metadata.
func (n *instance) await(ctx context.Context, done func(*metadata.Image) bool) error {
	for image := n.control.feed.Image(); !done(image); image = n.control.feed.Image() {
		offset, _ := image.Offset()
		if err := n.control.feed.Reached(ctx, offset+1); err != nil {
			return err
		}
	}
	return nil
}

// AwaitDelayTopics implements Node.
func (n *instance) AwaitDelayTopics(ctx context.Context, known []delay.Topic) ([]delay.Topic, error) {
	return n.data.delays.Await(ctx, known)
}

// Metadata implements Node.
func (n *instance) Metadata() *metadata.Image { return n.control.feed.Image() }

// HasTopic implements Node.
func (n *instance) HasTopic(name string) bool {
	image := n.control.feed.Image()
	return image.Topic(name) != nil || image.FindDeleted(name) != nil
}

// serviceProblems returns a line for each service in this process that cannot do its work.
func (n *instance) serviceProblems() (lines []string) {
	if n.host.Services == nil {
		return nil
	}
	for _, s := range n.host.Services() {
		if s.Problem != "" && !s.Unknown {
			lines = append(lines, "service "+s.Name+" is unhealthy: "+s.Problem)
		}
	}
	return lines
}

// Package delays finds the delay topics of a cluster, and the records that are pending in them.
package delays

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// topicsPerRequest limits a request for the configs of topics.
	topicsPerRequest = 2000
	// unstableDelay is the pause while a transaction that has committed checkpoints ends.
	unstableDelay = 20 * time.Millisecond
)

// Topics returns the delay topics whose configuration the client may see, sorted by name.
func Topics(ctx context.Context, cl *client.Client) ([]delay.Topic, error) {
	all, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}

	return Among(ctx, cl, all)
}

// Among is Topics for a caller that has listed the topics already.
func Among(ctx context.Context, cl *client.Client, all kadm.TopicDetails) (found []delay.Topic, err error) {
	isQueue := map[string]bool{}
	for names := range slices.Chunk(all.Names(), topicsPerRequest) {
		described := describeTargets(ctx, cl, names)
		for _, name := range names {
			configs := described[name]
			if errors.Is(configs.Err, kerr.TopicAuthorizationFailed) || errors.Is(configs.Err, kerr.UnknownTopicOrPartition) {
				continue
			}
			if configs.Err != nil {
				return nil, fmt.Errorf("describe topic %s: %w", name, configs.Err)
			}

			if topic := topicOf(all[name], configs); topic.Target != "" {
				found = append(found, topic)
			}
			if queue.IsQueue(map[string]string{queue.KeyEnable: configs.Value(queue.KeyEnable)}) {
				isQueue[name] = true
			}
		}
	}

	for i := range found {
		found[i].FeedsQueue = isQueue[found[i].Target]
	}
	return found, nil
}

// Describe returns a delay topic. It fails for any other topic. It does not look at the target, so FeedsQueue is false.
func Describe(ctx context.Context, cl *client.Client, name string) (delay.Topic, error) {
	details, err := cl.Admin.ListTopics(ctx, name)
	if err == nil {
		err = details[name].Err
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return delay.Topic{}, client.MissingTopic(ctx, cl, name)
	}
	if err != nil {
		return delay.Topic{}, failure.Wrap(err, "could not describe topic %s", name)
	}

	configs := describeTargets(ctx, cl, []string{name})[name]
	if configs.Err != nil {
		return delay.Topic{}, configs.Failure("could not find out whether %s is a delay topic", name)
	}

	topic := topicOf(details[name], configs)
	if topic.Target == "" {
		f := failure.Invalid("%s is not a delay topic", name)
		f.Why = "only a topic that was created with " + delay.KeyTarget + " holds records back"
		f.Try = fmt.Sprintf("klamm topic create %s.later -c %s=%[1]s", name, delay.KeyTarget)
		return delay.Topic{}, f
	}

	return topic, nil
}

// TargetOf returns the target of a delay topic. It returns "" for other topics, and if the brokers do not tell.
func TargetOf(ctx context.Context, cl *client.Client, name string) string {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	return strings.TrimSpace(describeTargets(ctx, cl, []string{name})[name].Value(delay.KeyTarget))
}

// ByTarget returns the sorted names of each topic's delay topics, as far as the brokers tell.
func ByTarget(ctx context.Context, cl *client.Client) map[string][]string {
	const timeout = 3 * time.Second

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	all, _ := Topics(ctx, cl)
	names := map[string][]string{}
	for _, topic := range all {
		names[topic.Target] = append(names[topic.Target], topic.Name)
	}

	return names
}

// Checkpoints returns the checkpoint of each partition. With kadm.RequireStable, it waits for a transaction that changes them.
func Checkpoints(ctx context.Context, cl *client.Client, topic delay.Topic) ([]delay.Checkpoint, error) {
	group := delay.Group(topic.Name)
	offsets, err := fetchOffsets(ctx, cl, group)
	for errors.Is(err, kerr.UnstableOffsetCommit) && client.Sleep(ctx, unstableDelay) {
		offsets, err = fetchOffsets(ctx, cl, group)
	}
	if err != nil {
		return nil, fmt.Errorf("read the checkpoints in group %s: %w", group, err)
	}

	checkpoints := make([]delay.Checkpoint, topic.Partitions)
	for partition := range topic.Partitions {
		committed, _ := offsets.Lookup(topic.Name, partition)
		if checkpoints[partition], err = delay.ParseCheckpoint(committed.At, committed.Metadata); err != nil {
			return nil, fmt.Errorf("partition %d in group %s: %w", partition, group, err)
		}
	}

	return checkpoints, nil
}

// Schedulers returns the members of the group of a delay topic.
func Schedulers(ctx context.Context, cl *client.Client, topic string) ([]kadm.DescribedGroupMember, error) {
	group := delay.Group(topic)
	if err := client.Forbidden(ctx, auth.Describe, auth.Group, group); err != nil {
		return nil, err
	}

	described, err := cl.Admin.DescribeGroups(ctx, group)
	if err == nil {
		err = described[group].Err
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}

	return described[group].Members, err
}

func fetchOffsets(ctx context.Context, cl *client.Client, group string) (kadm.OffsetResponses, error) {
	if err := client.Forbidden(ctx, auth.Describe, auth.Group, group); err != nil {
		return nil, err
	}

	offsets, err := cl.Admin.FetchOffsets(ctx, group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	return offsets, offsets.Error()
}

func describeTargets(ctx context.Context, cl *client.Client, names []string) map[string]*settings.Resource {
	keys := []string{delay.KeyTarget, queue.KeyEnable}
	return settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: keys})
}

func topicOf(t kadm.TopicDetail, configs *settings.Resource) delay.Topic {
	target := strings.TrimSpace(configs.Value(delay.KeyTarget))
	return delay.Topic{Name: t.Topic, ID: t.ID, Partitions: int32(len(t.Partitions)), Target: target}
}

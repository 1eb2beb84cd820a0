package queues

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// OwnTopics returns the topics that go with a queue, its own last. A dead letter topic that other groups use stays.
func OwnTopics(ctx context.Context, cl *client.Client, d Description) (own []string, err error) {
	if topicConfigs(ctx, cl, d.DelayTopic).Value(delay.KeyTarget) == d.Queue {
		own = append(own, d.DelayTopic)
	}

	if strings.HasSuffix(d.DeadTopic, d.Queue) && topicConfigs(ctx, cl, d.DeadTopic).Err == nil {
		users, err := shares.WithLetterTopic(ctx, cl, d.DeadTopic)
		if err != nil {
			return nil, failure.Wrap(err, "could not find out who uses topic %s", d.DeadTopic)
		}
		if !slices.ContainsFunc(users, func(group string) bool { return group != d.Queue }) {
			own = append(own, d.DeadTopic)
		}
	}

	return append(own, d.Queue), nil
}

// Delete deletes a queue without workers: its group, and the topics from OwnTopics. The queue's own topic goes last, so an
// interrupted call can be repeated.
func Delete(ctx context.Context, cl *client.Client, name string, own []string) error {
	if described, _ := shares.Describe(ctx, cl, []string{name}); len(described) > 0 {
		if len(described[0].Members) > 0 {
			return described[0].Busy("deleted")
		}

		for _, f := range groups.Delete(ctx, cl, []groups.Summary{{Group: name, Type: shares.Type}}) {
			if f != nil {
				return f
			}
		}
	}

	for _, topic := range own {
		if topic == name {
			if err := resetGroup(ctx, cl, name); err != nil {
				return err
			}
		}

		deletions, err := topics.Delete(ctx, cl, topics.Doomed{Names: []string{topic}})
		if err != nil {
			return err
		}
		if f := deletions[0].Failure; f != nil {
			return f
		}
	}

	return nil
}

// resetGroup removes the queue's configs of its group, which would outlast the group.
func resetGroup(ctx context.Context, cl *client.Client, name string) error {
	keys := []string{KeyAttempts, KeyMaxRetryDelay, KeyLock, KeyOrdering, queue.KeyMaxRun, queue.KeyPaused}
	changes := client.Map(slices.AppendSeq(keys, maps.Keys(GroupDefaults(""))), func(key string) settings.Change {
		return settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpDelete}
	})

	outcome := settings.Alter(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, []string{name}, changes, false)[0]
	if outcome.Err != nil {
		return outcome.Failure("could not reset the configuration of group %s", name)
	}
	return nil
}

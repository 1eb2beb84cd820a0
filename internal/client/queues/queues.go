// Package queues sets up job queues, counts their jobs, and works on them. A queue consists of three ordinary topics and a
// share group; package protocol/queue says what the brokers add.
package queues

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// topicsPerRequest limits a request for the configs of topics.
const topicsPerRequest = 2000

// DelayTopic returns the topic for a queue's jobs that are not due yet.
func DelayTopic(name string) string { return name + ".later" }

// Names returns the queues whose configuration the client may see, sorted.
func Names(ctx context.Context, cl *client.Client) (found []string, err error) {
	all, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the queues")
	}

	for names := range slices.Chunk(all.Names(), topicsPerRequest) {
		query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: []string{queue.KeyEnable}}
		described := settings.Describe(ctx, cl, query)

		for _, name := range names {
			switch configs := described[name]; {
			case isQueue(configs):
				found = append(found, name)
			case configs.Err != nil && !isMissing(configs) && !errors.Is(configs.Err, kerr.TopicAuthorizationFailed):
				return nil, configs.Failure("could not find out whether topic %s is a queue", name)
			}
		}
	}

	return found, nil
}

// Check returns an error if a name is known not to be a queue's. Senders and workers need not be allowed to see that.
func Check(ctx context.Context, cl *client.Client, name string) error {
	configs := topicConfigs(ctx, cl, name)
	if errors.Is(configs.Err, kerr.TopicAuthorizationFailed) {
		return nil
	}

	return checkIsQueue(ctx, cl, configs)
}

func checkIsQueue(ctx context.Context, cl *client.Client, configs *settings.Resource) error {
	create := "klamm queue create " + humanize.Quote(configs.Name)

	switch {
	case isQueue(configs):
		return nil
	case isMissing(configs):
		known, _ := Names(ctx, cl) // they only improve the message
		return failure.Missing("queue", configs.Name, create, known)
	case configs.Err != nil:
		return configs.Failure("could not describe queue %s", configs.Name)
	}

	return &failure.Error{Code: failure.CodeNotFound, What: "topic " + configs.Name + " is not a queue", Try: "klamm queue list"}
}

// freeGroupName says how to get rid of a consumer group that has a queue's name.
func freeGroupName(name string) string {
	return "stop its consumers, and run klamm group delete " + humanize.Quote(name)
}

func topicConfigs(ctx context.Context, cl *client.Client, name string) *settings.Resource {
	return settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{name}})[name]
}

func groupConfigs(ctx context.Context, cl *client.Client, name string) *settings.Resource {
	return settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeGroupConfig, Names: []string{name}})[name]
}

func isQueue(configs *settings.Resource) bool {
	return queue.IsQueue(map[string]string{queue.KeyEnable: configs.Value(queue.KeyEnable)})
}

func isMissing(configs *settings.Resource) bool {
	return errors.Is(configs.Err, kerr.UnknownTopicOrPartition)
}

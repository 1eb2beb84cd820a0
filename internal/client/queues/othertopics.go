package queues

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/topics"
)

// OtherTopics returns the topics with the delayed and the dead jobs of a queue. Each is nil if the queue lacks it.
func OtherTopics(ctx context.Context, cl *client.Client, name string) (delayed, dead *kadm.TopicDetail, err error) {
	group := groupConfigs(ctx, cl, name)
	if group.Err != nil {
		return nil, nil, group.Failure("could not find out where queue %s keeps its dead jobs", name)
	}

	if delayed, err = findIfExists(ctx, cl, DelayTopic(name)); err != nil {
		return nil, nil, err
	}
	if topic := group.Value(KeyDeadTopic); topic != "" {
		dead, err = findIfExists(ctx, cl, topic)
	}
	return delayed, dead, err
}

func findIfExists(ctx context.Context, cl *client.Client, name string) (*kadm.TopicDetail, error) {
	topic, err := topics.FindOne(ctx, cl, name)
	switch {
	case err == nil:
		return &topic, nil
	case failure.From(err).Code == failure.CodeNotFound:
		return nil, nil
	}
	return nil, err
}

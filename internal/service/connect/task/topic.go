package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
)

// findTopic is connect.SinkEnv.FindTopic.
func (s *sink) findTopic(ctx context.Context, name string) (topic connect.Topic, err error) {
	err = WithClient(ctx, s.Spec, "consumer", func(cl *client.Client) error {
		ends, err := cl.Admin.ListEndOffsets(ctx, name)
		if err := cmp.Or(err, ends.Error()); err != nil {
			return err
		}

		topic.Ends = make([]int64, len(ends[name]))
		for partition := range topic.Ends {
			topic.Ends[partition] = ends[name][int32(partition)].Offset
		}

		topic.CleanupPolicy, err = cleanupPolicy(ctx, cl, name)
		return err
	})
	if err != nil {
		return connect.Topic{}, KafkaError(fmt.Errorf("describe topic %s: %w", name, err))
	}

	return topic, nil
}

// cleanupPolicy returns "" if the client may not read the topic's settings.
func cleanupPolicy(ctx context.Context, cl *client.Client, topic string) (string, error) {
	described, err := cl.Admin.DescribeTopicConfigs(ctx, topic)
	if _, isDenied := errors.AsType[*kadm.AuthError](err); isDenied {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	for _, resource := range described {
		if resource.Err != nil && !errors.Is(resource.Err, kerr.TopicAuthorizationFailed) {
			return "", resource.Err
		}

		for _, c := range resource.Configs {
			if c.Key == "cleanup.policy" {
				return c.MaybeValue(), nil
			}
		}
	}

	return "", nil
}

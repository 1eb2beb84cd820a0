package task

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
)

// findTopic is connect.SinkEnv.FindTopic.
func (s *sink) findTopic(ctx context.Context, name string) (topic connect.Topic, err error) {
	err = WithClient(ctx, s.Spec, "consumer", func(cl *client.Client) error {
		details, err := cl.Admin.ListTopics(ctx, name)
		if err := cmp.Or(err, details.Error()); err != nil {
			return err
		}
		if id := details[name].ID; id != (kadm.TopicID{}) {
			topic.ID = base64.RawURLEncoding.EncodeToString(id[:])
		}

		starts, startsErr := cl.Admin.ListStartOffsets(ctx, name)
		ends, endsErr := cl.Admin.ListEndOffsets(ctx, name)
		if err := cmp.Or(startsErr, endsErr, starts.Error(), ends.Error()); err != nil {
			return err
		}

		topic.Starts, topic.Ends = make([]int64, len(ends[name])), make([]int64, len(ends[name]))
		for partition := range int32(len(topic.Ends)) {
			topic.Starts[partition] = starts[name][partition].Offset
			topic.Ends[partition] = ends[name][partition].Offset
		}

		return readCleanup(ctx, cl, name, &topic)
	})
	if err != nil {
		return connect.Topic{}, KafkaError(fmt.Errorf("describe topic %s: %w", name, err))
	}

	return topic, nil
}

// readCleanup fills in how a topic is cleaned up, unless the client may not read its settings.
func readCleanup(ctx context.Context, cl *client.Client, name string, topic *connect.Topic) error {
	described, err := cl.Admin.DescribeTopicConfigs(ctx, name)
	if _, isDenied := errors.AsType[*kadm.AuthError](err); isDenied {
		return nil
	}
	if err != nil {
		return err
	}

	for _, resource := range described {
		if resource.Err != nil && !errors.Is(resource.Err, kerr.TopicAuthorizationFailed) {
			return resource.Err
		}

		for _, c := range resource.Configs {
			switch c.Key {
			case "cleanup.policy":
				topic.CleanupPolicy = c.MaybeValue()
			case "delete.retention.ms":
				topic.DeleteRetention = parseRetention(c.MaybeValue())
			}
		}
	}

	return nil
}

// parseRetention takes milliseconds. Redpanda writes -1 for no limit.
func parseRetention(text string) time.Duration {
	ms, _ := strconv.ParseInt(text, 10, 64)
	if ms < 0 || ms > int64(math.MaxInt64/time.Millisecond) {
		return math.MaxInt64
	}

	return time.Duration(ms) * time.Millisecond
}

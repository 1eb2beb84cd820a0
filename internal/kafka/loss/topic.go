package loss

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/kafka/smallcluster"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/record"
)

// TopicName is the topic of the stop log. Only its partition 0 is used.
const TopicName = copying.LossesTopic

const (
	// requestTimeout limits a read or a write of the topic, with its retries.
	requestTimeout = 10 * time.Second
	maxReplicas    = 3
)

// topicConfigs keep an acceptance for 30 days. A job that needs it later than that only stops again.
var topicConfigs = map[string]*string{
	"cleanup.policy": new("compact,delete"),
	"retention.ms":   new("2592000000"),
	"segment.ms":     new("86400000"),
}

// change sets a key, or removes it if the value is nil.
type change struct {
	key   string
	value []byte
}

// write appends changes in one batch, and creates the topic if it is missing. A repeated change does no harm.
func write(ctx context.Context, cl *kgo.Client, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	if err := release.Require08(ctx, cl); err != nil {
		return err
	}

	builder := record.NewBuilder(nil, record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	for _, c := range changes {
		builder.Append(time.Now().UnixMilli(), []byte(c.key), c.value)
	}
	batch, err := builder.Finish()
	if err != nil {
		return err
	}

	return retry(ctx, "write to", func(ctx context.Context) error {
		topic, err := fetch.Describe(ctx, cl, TopicName)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return cmp.Or(create(ctx, cl), err) // which is retriable
		} else if err != nil {
			return err
		}

		return send(ctx, cl, topic, batch)
	})
}

func create(ctx context.Context, cl *kgo.Client) error {
	err := smallcluster.CreateTopic(ctx, cl, 1, maxReplicas, topicConfigs, TopicName)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// send bypasses the producer of the job's client, which may be transactional, or have a partitioner of its own.
func send(ctx context.Context, cl *kgo.Client, topic *kmsg.MetadataResponseTopic, batch []byte) error {
	leader := firstPartition(topic).Leader
	if leader < 0 {
		return kerr.LeaderNotAvailable
	}

	appends := []produce.Append{{Topic: TopicName, TopicID: topic.TopicID, Batches: batch}}
	response, err := produce.Request{Appends: appends, Timeout: requestTimeout}.Send(ctx, cl.Broker(int(leader)))
	if err != nil {
		return err
	}
	return response.Answers[0].Err
}

// firstPartition returns partition 0. If the response lacks it, that has no leader.
func firstPartition(topic *kmsg.MetadataResponseTopic) kmsg.MetadataResponseTopicPartition {
	for _, p := range topic.Partitions {
		if p.Partition == 0 {
			return p
		}
	}
	return kmsg.MetadataResponseTopicPartition{Leader: -1, LeaderEpoch: -1}
}

// checkEnd fails with a retriable error until the leader's high watermark has reached what earlier leaders acknowledged.
func checkEnd(ctx context.Context, cl *kgo.Client) error {
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, TopicName)
	return cmp.Or(err, ends.Error())
}

func firstOffset(ctx context.Context, cl *kgo.Client) (int64, error) {
	starts, err := kadm.NewClient(cl).ListStartOffsets(ctx, TopicName)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return 0, err
	}

	return starts[TopicName][0].Offset, nil
}

// retry calls f until it succeeds, fails for good, or has failed for requestTimeout. verb says what f does with the topic.
func retry(ctx context.Context, verb string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	for pauses := backoff.New(5*time.Millisecond, 500*time.Millisecond); ; {
		err := f(ctx)
		if err == nil {
			return nil
		}

		if _, isRefusal := errors.AsType[*kadm.AuthError](err); isRefusal || !errclass.IsTransient(err) ||
			errors.Is(err, kgo.ErrClientClosed) || !pauses.Wait(ctx) {
			return fmt.Errorf("%s topic %s: %w", verb, TopicName, err)
		}
	}
}

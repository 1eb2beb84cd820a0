package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// defaultBatchBytes is the brokers' default of max.message.bytes.
	defaultBatchBytes = 1<<20 + 12
	// MaxBatchBytes is what fits in the largest request that brokers take by default.
	MaxBatchBytes = 96 << 20
	// MinBatchBytes is the lowest limit that the client takes.
	MinBatchBytes = 512
)

// outputs prepares the topics that a session writes.
type outputs struct {
	s      *session
	last   string   // the topic of the previous record
	limits sync.Map // the size of each prepared topic's batches, as int32
}

// prepare must be called before each record is sent. The client could create topics itself, but would then also replace one that
// was deleted, and keep it from being restored.
func (o *outputs) prepare(topic string) {
	if topic == o.last {
		return
	}

	o.last = topic
	if _, done := o.limits.Load(topic); done {
		return
	}

	in := o.s.in
	if _, exists := o.s.topics.ids[topic]; !exists {
		_, _ = in.outputPartitions(o.s.ctx, topic) // if the brokers do not create it, the record fails
	}

	limit := in.batchLimit(o.s.ctx, topic)
	switch configured := in.o.MaxRecordBytes; {
	case limit == 0, configured > 0 && in.o.Compression != kgo.NoCompression(): // the brokers' limit is for compressed batches
		limit = cmp.Or(configured, defaultBatchBytes)
	case configured > 0:
		limit = min(limit, configured)
	}
	o.limits.Store(topic, int32(min(max(limit, MinBatchBytes), MaxBatchBytes)))
}

// limit returns the size of a topic's batches. It is safe for concurrent use.
func (o *outputs) limit(topic string) int32 {
	if limit, ok := o.limits.Load(topic); ok {
		return limit.(int32)
	}

	return defaultBatchBytes
}

// explain adds the remedy to the error of a record. It is safe for concurrent use.
func (o *outputs) explain(r *kgo.Record, err error) error {
	_, existed := o.s.topics.ids[r.Topic]
	missing := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
	switch {
	case missing && existed:
		return fmt.Errorf("it may have been deleted: %v", err) // not wrapped, so that a new session finds out
	case missing:
		return fmt.Errorf("%w If it is missing, create it with: klamm topic create %s", err, r.Topic)
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Errorf("%w; a record has %d bytes, and the limit is %d; raise the topic's max.message.bytes, and "+
			"Config.MaxRecordBytes if it is set or this user may not read the topic's configuration",
			err, len(r.Key)+len(r.Value), o.limit(r.Topic))
	case errors.Is(err, kerr.InvalidTimestamp):
		return fmt.Errorf("%w; raise the topic's message.timestamp.after.max.ms or message.timestamp.before.max.ms", err)
	}

	return err
}

// batchLimit returns a topic's max.message.bytes, or 0 if the brokers do not tell.
func (in *Instance) batchLimit(ctx context.Context, topic string) int {
	limit, _ := strconv.Atoi(in.topicConfig(ctx, topic, "max.message.bytes"))
	return limit
}

// topicConfig returns the value of a topic's key, or "" if the brokers do not tell.
func (in *Instance) topicConfig(ctx context.Context, topic, key string) (value string) {
	attempts := 0
	_ = in.retry(ctx, "describe topic "+topic, func(ctx context.Context) error {
		attempts++
		described, err := kadm.NewClient(in.admin).DescribeTopicConfigs(ctx, topic)
		if err != nil || len(described) == 0 {
			return err
		}
		if errors.Is(described[0].Err, kerr.UnknownTopicOrPartition) && attempts < topicLookups {
			return described[0].Err // it may just have been created
		}

		for _, c := range described[0].Configs {
			if c.Key == key {
				value = c.MaybeValue()
			}
		}
		return nil
	})

	return value
}

// internalBatchLimit returns the max.message.bytes that lets internal topics take what the inputs may have.
func (in *Instance) internalBatchLimit(ctx context.Context) (limit int) {
	if in.o.MaxRecordBytes > 0 {
		return in.o.MaxRecordBytes
	}

	for _, topic := range in.o.Topology.SourceTopics() {
		limit = max(limit, in.batchLimit(ctx, topic))
	}

	return limit
}

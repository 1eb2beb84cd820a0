package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// defaultBatchBytes is the brokers' default of max.message.bytes.
	defaultBatchBytes = 1<<20 + 12
	// MaxBatchBytes is what fits in the largest request that brokers take by default.
	MaxBatchBytes = produce.MaxBatchBytes
	// MinBatchBytes is the lowest limit of a batch.
	MinBatchBytes = 512
)

// outputs prepares the topics that a session writes.
type outputs struct {
	s *session

	prepared map[string]*output
	last     *output // of the previous record
}

// noRecords is later than any record's timestamp.
const noRecords = math.MaxInt64

// output is a topic that a session has written.
type output struct {
	topic   string
	target  *produce.Topic
	limit   int  // of a batch, in bytes; MaxBatchBytes if only the brokers know it
	existed bool // when it was first written
	// retention is 0 unless the brokers delete results by their timestamps.
	retention time.Duration
	described time.Time // when retention was read
	oldest    int64     // the lowest timestamp of the records since the last commit, or noRecords
}

// prepare returns a topic that is about to be written.
func (o *outputs) prepare(topic string) *output {
	if o.last == nil || o.last.topic != topic {
		if o.prepared[topic] == nil {
			o.prepared[topic] = o.open(topic)
		}
		o.last = o.prepared[topic]
	}

	return o.last
}

// note takes the timestamp of a record that is sent.
func (out *output) note(timestamp int64) { out.oldest = min(out.oldest, timestamp) }

// open creates a topic if it is new, and reads its limits. If one is deleted during the session, the write fails instead, so that
// the next session reports that.
func (o *outputs) open(topic string) *output {
	in := o.s.in
	_, isInternal := internalTopicConfigs(in.o.Topology)[topic]
	_, exists := o.s.topics.ids[topic]
	if !exists && !isInternal { // an internal topic must not get the brokers' defaults
		exists = in.awaitOutput(o.s.ctx, topic) // if it stays missing, the record fails
	}

	configs := in.topicConfigs(o.s.ctx, topic)
	limit, _ := strconv.Atoi(configs["max.message.bytes"])
	switch configured := in.o.MaxRecordBytes; {
	case limit == 0, configured > 0 && in.o.Compression != kgo.NoCompression(): // the brokers' limit is for compressed batches
		limit = cmp.Or(configured, MaxBatchBytes)
	case configured > 0:
		limit = min(limit, configured)
	}
	limit = min(max(limit, MinBatchBytes), MaxBatchBytes)

	p := o.s.producer
	out := &output{topic: topic, target: p.writer.Topic(topic, limit, p.onWritten(topic)), limit: limit, oldest: noRecords}
	out.existed = exists

	// A changelog that has lost its start is noticed when it is needed.
	if !isInternal {
		out.retention = retentionOf(configs)
		out.described = time.Now()
	}
	return out
}

// awaitOutput asks for a topic, which the brokers may then create. It reports false if the topic stays missing for a while.
func (in *Instance) awaitOutput(ctx context.Context, topic string) (exists bool) {
	q := kmsg.NewPtrMetadataRequest()
	q.AllowAutoTopicCreation = !in.o.RequireOutputs
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}

	began := time.Now()
	_ = in.retry(ctx, "find the partitions of topic "+topic, func(ctx context.Context) error {
		resp, err := q.RequestWith(ctx, in.admin)
		if err != nil || len(resp.Topics) == 0 {
			return err
		}

		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		exists = err == nil
		if errors.Is(err, kerr.UnknownTopicOrPartition) && time.Since(began) > requestTimeout {
			return nil
		}
		return err
	})

	return exists
}

// retentionOf returns how old a record's own timestamp may get before the brokers delete it, or 0 if there is no such limit.
func retentionOf(configs map[string]string) time.Duration {
	ms, _ := strconv.ParseInt(configs["retention.ms"], 10, 64)
	applies := strings.Contains(configs["cleanup.policy"], "delete") && configs["message.timestamp.type"] != "LogAppendTime"
	if !applies || ms <= 0 || ms > math.MaxInt64/int64(time.Millisecond) {
		return 0
	}

	return time.Duration(ms) * time.Millisecond
}

// checkRetention warns about results since the last call that the brokers may delete before anybody has read them.
func (o *outputs) checkRetention() {
	for _, out := range o.prepared {
		if out.retention == 0 || out.oldest == noRecords {
			continue
		}

		oldest := time.UnixMilli(out.oldest)
		out.oldest = noRecords
		if time.Since(oldest) <= out.retention {
			continue
		}

		// An operator may have followed the advice.
		if time.Since(out.described) > warningInterval {
			out.retention = retentionOf(o.s.in.topicConfigs(o.s.ctx, out.topic))
			out.described = time.Now()
		}
		if out.retention == 0 || time.Since(oldest) <= out.retention {
			continue
		}

		retention := out.retention
		o.s.in.warnings.warnOfRecord(o.s.log, "streams_past_retention",
			"results are older than their topic's retention, so the brokers may delete them at once; raise its retention.ms",
			func() string {
				return fmt.Sprintf("a result in topic %s has the time %s, and retention.ms is %d",
					out.topic, task.FormatTime(oldest), retention.Milliseconds())
			})
	}
}

// explain adds the remedy to the error of a record.
func (o *outputs) explain(err error) error {
	failed, ok := errors.AsType[*produce.WriteError](err)
	if !ok {
		return err
	}

	return &produce.WriteError{Topic: failed.Topic, Err: o.withRemedy(failed.Topic, failed.Err)}
}

func (o *outputs) withRemedy(topic string, err error) error {
	missing := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
	switch {
	case missing && o.prepared[topic].existed:
		return fmt.Errorf("it may have been deleted: %v", err) // not wrapped, so that a new session finds out
	case missing:
		return fmt.Errorf("%w To go on, %s", err, adviceForMissing(topic))
	case errors.Is(err, kerr.MessageTooLarge) && o.prepared[topic].limit == MaxBatchBytes:
		return fmt.Errorf("%w; raise the topic's max.message.bytes", err)
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Errorf("%w, and the limit is %d; raise the topic's max.message.bytes, and Config.MaxRecordBytes if it is set",
			err, o.prepared[topic].limit)
	case errors.Is(err, kerr.InvalidTimestamp):
		return fmt.Errorf("%w; raise the topic's message.timestamp.after.max.ms or message.timestamp.before.max.ms", err)
	}

	return err
}

// batchLimit returns a topic's max.message.bytes, or 0 if the brokers do not tell.
func (in *Instance) batchLimit(ctx context.Context, topic string) int {
	limit, _ := strconv.Atoi(in.topicConfigs(ctx, topic)["max.message.bytes"])
	return limit
}

// topicConfigs returns a topic's configuration, which is empty if the brokers do not tell.
func (in *Instance) topicConfigs(ctx context.Context, topic string) map[string]string {
	configs := map[string]string{}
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
			configs[c.Key] = c.MaybeValue()
		}
		return nil
	})

	return configs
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

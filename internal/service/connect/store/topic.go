// Package store keeps the state of Connect in the formats of Java's worker: the configurations of connectors, the statuses of
// connectors and tasks, and the offsets of sources. Each lives in a compacted topic, or, for a standalone worker, in memory or a file.
package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/statelog"
)

const (
	fetchBytes = 4 << 20
	// fetchWait is how long a fetch waits for an open transaction to end.
	fetchWait = 100 * time.Millisecond
	// fetchTimeout limits one round of fetches, so that a broker that hangs is replaced in time.
	fetchTimeout = 10 * time.Second
	// maxPause is how long a reader may pause and still continue. After that, compaction may have removed tombstones that it needs.
	maxPause = time.Hour
	// segmentBytes lets compaction keep up with sources that commit often. It never touches the last segment.
	segmentBytes = "16777216"
)

// Topic describes an internal topic.
type Topic struct {
	// Name is the topic's name.
	Name string
	// Partitions is for a new topic; -1 means the broker's default.
	Partitions int32
	// ReplicationFactor is for a new topic. A cluster with fewer brokers gets one replica on each.
	ReplicationFactor int16
	// Configs are for a new topic.
	Configs map[string]string
}

// Create creates the topic unless it exists.
func (t Topic) Create(ctx context.Context, cl *client.Client) error {
	// Describing comes first because it needs fewer rights.
	if _, err := describe(ctx, cl, t.Name); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	configs := map[string]*string{}
	for key, value := range t.Configs {
		configs[key] = &value
	}
	_, err := cl.Admin.CreateTopic(ctx, t.Partitions, t.ReplicationFactor, configs, t.Name)
	if errors.Is(err, kerr.InvalidReplicationFactor) {
		brokers, listErr := cl.Admin.ListBrokers(ctx)
		if listErr != nil {
			return listErr
		}
		_, err = cl.Admin.CreateTopic(ctx, t.Partitions, min(t.ReplicationFactor, int16(len(brokers))), configs, t.Name)
	}
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", t.Name, err)
	}
	return nil
}

// CreateCompacted creates the topic with compaction, or checks that the existing one keeps its records. If guard has seen the
// topic, it only checks. Like Java's worker, it does not need the right to describe the topic's configuration.
func (t Topic) CreateCompacted(ctx context.Context, cl *client.Client, guard *statelog.Guard) error {
	configs := map[string]string{"segment.bytes": segmentBytes}
	maps.Copy(configs, t.Configs)
	configs["cleanup.policy"] = "compact"
	t.Configs = configs

	if !guard.Seen() {
		if err := t.Create(ctx, cl); err != nil {
			return err
		}
	}

	for failures := 1; ; failures++ {
		err := guard.Check(ctx, cl)
		if !tryAgain(ctx, err, failures) {
			return err
		}
	}
}

// Exists reports whether the topic exists.
func (t Topic) Exists(ctx context.Context, cl *client.Client) (bool, error) {
	_, err := describe(ctx, cl, t.Name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return false, nil
	}
	return err == nil, err
}

func describe(ctx context.Context, cl *client.Client, name string) (kmsg.MetadataResponseTopic, error) {
	topic, err := statelog.DescribeTopic(ctx, cl, name)
	if err != nil {
		return topic, fmt.Errorf("topic %s: %w", name, err)
	}
	return topic, nil
}

// reader reads the committed records of all partitions of a topic, on demand. It sends its own Fetch requests, because only a
// response tells where a partition ends and whether a transaction is open. It is not safe for concurrent use.
type reader struct {
	topic string
	guard *statelog.Guard
	apply func(*kgo.Record)
	reset func()

	id        [16]byte
	positions map[int32]int64
	lastRead  time.Time
}

// catchUp applies every record that was committed before the call. That includes waiting for transactions that were open then,
// because committed records may follow theirs.
func (r *reader) catchUp(ctx context.Context, cl *client.Client) error {
	ends := map[int32]int64{}
	for failures := 0; ; {
		done, err := r.fetchAll(ctx, cl, ends)
		if done {
			return nil
		}
		if err == nil {
			continue
		}
		if failures++; !tryAgain(ctx, err, failures) {
			return fmt.Errorf("read topic %s: %w", r.topic, err)
		}
	}
}

// tryAgain pauses and returns true if a read has failed only because its topic is new or its leader is changing.
func tryAgain(ctx context.Context, err error, failures int) bool {
	const attempts, pause = 200, 50 * time.Millisecond
	retriable := kerr.IsRetriable(err) || errors.Is(err, statelog.ErrNoTopic)
	return failures < attempts && retriable && client.Sleep(ctx, pause)
}

// fetchAll fetches once from each leader, and notes in ends where each partition ended when it was first seen.
func (r *reader) fetchAll(ctx context.Context, cl *client.Client, ends map[int32]int64) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	topic, err := r.guard.Describe(ctx, cl)
	if err != nil {
		return false, err
	}
	if r.positions == nil || time.Since(r.lastRead) > maxPause {
		r.id, r.positions = topic.TopicID, map[int32]int64{}
		r.reset()
		clear(ends)
	}
	r.lastRead = time.Now()
	byLeader := map[int32][]kmsg.FetchRequestTopicPartition{}
	for _, p := range topic.Partitions {
		if end, seen := ends[p.Partition]; seen && r.positions[p.Partition] >= end {
			continue
		}
		if p.Leader < 0 {
			return false, kerr.LeaderNotAvailable
		}
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.CurrentLeaderEpoch = p.Partition, p.LeaderEpoch
		partition.FetchOffset, partition.PartitionMaxBytes = r.positions[p.Partition], fetchBytes
		byLeader[p.Leader] = append(byLeader[p.Leader], partition)
	}
	for leader, partitions := range byLeader {
		if err := r.fetch(ctx, cl, leader, partitions, ends); err != nil {
			return false, err
		}
	}
	for _, p := range topic.Partitions {
		if end, seen := ends[p.Partition]; !seen || r.positions[p.Partition] < end {
			return false, nil
		}
	}
	return true, nil
}

func (r *reader) fetch(ctx context.Context, cl *client.Client, leader int32, partitions []kmsg.FetchRequestTopicPartition,
	ends map[int32]int64) error {
	q := kmsg.NewPtrFetchRequest()
	q.IsolationLevel, q.MaxBytes = 1, fetchBytes
	q.Topics = []kmsg.FetchRequestTopic{{Topic: r.topic, TopicID: r.id, Partitions: partitions}}
	if _, seen := ends[partitions[0].Partition]; seen {
		q.MinBytes, q.MaxWaitMillis = 1, int32(fetchWait.Milliseconds())
	}
	resp, err := client.Checked(q.RequestWith(ctx, cl.Broker(int(leader))))
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errors.New("the broker's response lacks the topic")
	}
	for i := range resp.Topics[0].Partitions {
		raw := &resp.Topics[0].Partitions[i]
		o := kgo.ProcessFetchPartitionOpts{
			Offset: r.positions[raw.Partition], IsolationLevel: kgo.ReadCommitted(), Topic: r.topic, Partition: raw.Partition,
		}
		fetched, next := kgo.ProcessFetchPartition(o, raw, kgo.DefaultDecompressor(), nil)
		if errors.Is(fetched.Err, kerr.OffsetOutOfRange) {
			return r.rewind(ctx, cl, ends)
		} else if fetched.Err != nil {
			return fetched.Err
		}
		for _, record := range fetched.Records {
			r.apply(record)
		}
		r.positions[raw.Partition] = next
		if _, seen := ends[raw.Partition]; !seen {
			ends[raw.Partition] = raw.HighWatermark
		}
	}
	return nil
}

// rewind starts over at the first offsets of the topic.
func (r *reader) rewind(ctx context.Context, cl *client.Client, ends map[int32]int64) error {
	starts, err := cl.Admin.ListStartOffsets(ctx, r.topic)
	if err == nil {
		err = starts.Error()
	}
	if err != nil {
		return err
	}
	r.reset()
	clear(ends)
	for partition, start := range starts[r.topic] {
		r.positions[partition] = start.Offset
	}
	return nil
}

// turn is a mutex whose waiters give up when their context ends.
type turn chan struct{}

func (t turn) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t turn) release() { <-t }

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
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/smallcluster"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// fetchWait is how long a fetch waits for an open transaction to end.
	fetchWait = 100 * time.Millisecond
	// fetchTimeout limits one request, so that a broker that hangs is replaced in time.
	fetchTimeout = 10 * time.Second
	// maxPause is how long a reader may pause and still continue. After that, compaction may have removed tombstones that it needs.
	maxPause = time.Hour
	// segmentBytes lets compaction keep up with sources that commit often. It never touches the last segment.
	segmentBytes = "16777216"

	keyMaxLag = "max.compaction.lag.ms"
	// maxSecretLag is an hour.
	maxSecretLag = "3600000"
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
		err = smallcluster.CreateTopic(ctx, cl.Client, t.Partitions, t.ReplicationFactor, configs, t.Name)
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

// LimitLag has the brokers compact an existing config topic every hour, so that deleted and replaced passwords leave it. By
// default, such a small topic is hardly ever compacted. It keeps a limit that somebody has chosen, and does nothing if the
// client may not change the topic.
func (t Topic) LimitLag(ctx context.Context, cl *client.Client) error {
	lacks, err := acls.Lacks(ctx, cl, auth.Right{Operation: auth.AlterConfigs, Resource: auth.Topic, Name: t.Name})
	if lacks || err != nil {
		return err
	}

	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{t.Name}, Keys: []string{keyMaxLag}}
	if row, ok := settings.Describe(ctx, cl, query)[t.Name].Row(keyMaxLag); !ok || !row.IsDefault() {
		return nil
	}

	change := settings.Change{Key: keyMaxLag, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(maxSecretLag)}
	return settings.Alter(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{t.Name}, []settings.Change{change}, false)[0].Err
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

// reader reads the committed records of all partitions of a topic, on demand. It is not safe for concurrent use.
type reader struct {
	topic string
	guard *statelog.Guard
	apply func(*kgo.Record)
	reset func()

	source   *fetch.Reader // nil before the first read
	lastRead time.Time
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

// tryAgain pauses and returns true if a read has failed only because its topic is new, its leader is changing, or its link
// is slow.
func tryAgain(ctx context.Context, err error, failures int) bool {
	const attempts, pause = 200, 50 * time.Millisecond
	retriable := kerr.IsRetriable(err) || errors.Is(err, statelog.ErrNoTopic) || errors.Is(err, fetch.ErrSlow)
	return failures < attempts && retriable && client.Sleep(ctx, pause)
}

// fetchAll fetches once from each leader, and notes in ends where each partition ended when it was first seen.
func (r *reader) fetchAll(ctx context.Context, cl *client.Client, ends map[int32]int64) (done bool, err error) {
	if r.source == nil || time.Since(r.lastRead) > maxPause {
		err = r.startOver(ctx, cl, ends)
	} else {
		err = r.describe(ctx, cl, r.source)
	}
	if err != nil {
		return false, err
	}

	r.lastRead = time.Now()
	var wait time.Duration
	if len(ends) == int(r.source.Partitions()) {
		wait = fetchWait
	}

	err = r.source.Fetch(ctx, cl.Client, r.unread(ends), wait, func(partition int32, batch fetch.Batch) {
		for _, record := range batch.Records {
			r.apply(record)
		}
		if _, seen := ends[partition]; !seen {
			ends[partition] = batch.HighWatermark
		}
	})

	trimmed, isTrimmed := errors.AsType[*fetch.TrimmedError](err)
	_, isTruncated := errors.AsType[*fetch.TruncatedError](err)
	switch {
	case isTrimmed && trimmed.Offset == 0: // the first read of a topic that starts later
		return false, r.rewind(ctx, cl, ends)
	case isTrimmed, isTruncated:
		r.warn("reading the service's state again", "event", "state_reset", "reason", err.Error())
		return false, r.rewind(ctx, cl, ends)
	case errors.Is(err, fetch.ErrSlow):
		r.warn("cannot read the topic with the service's state", "event", "state_unavailable", "error", err)
	}

	return err == nil && len(r.unread(ends)) == 0, err
}

// unread returns the partitions that have not been read up to their ends.
func (r *reader) unread(ends map[int32]int64) (partitions []int32) {
	for partition := range r.source.Partitions() {
		if end, seen := ends[partition]; !seen || r.source.Offset(partition) < end {
			partitions = append(partitions, partition)
		}
	}

	return partitions
}

// startOver forgets what was read, once the topic is known to be there.
func (r *reader) startOver(ctx context.Context, cl *client.Client, ends map[int32]int64) error {
	source := fetch.NewReader(fetchTimeout)
	if err := r.describe(ctx, cl, source); err != nil {
		return err
	}

	r.source = source
	r.reset()
	clear(ends)
	return nil
}

// describe tells source the partitions of the topic and their leaders.
func (r *reader) describe(ctx context.Context, cl *client.Client, source *fetch.Reader) error {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	topic, err := r.guard.Describe(ctx, cl)
	if err != nil {
		return err
	}

	err = source.Update(&topic)
	if grown, ok := errors.AsType[*fetch.GrownError](err); ok {
		r.warn("partitions were added to the topic with the service's state, so a key may now be in two of them",
			"event", "state_partitions_added", "partitions", grown.To)
		return nil
	}

	return err
}

// rewind starts over at the first offsets of the topic.
func (r *reader) rewind(ctx context.Context, cl *client.Client, ends map[int32]int64) error {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	starts, err := cl.Admin.ListStartOffsets(ctx, r.topic)
	if err == nil {
		err = starts.Error()
	}
	if err != nil {
		return err
	}

	r.reset()
	clear(ends)
	for partition := range r.source.Partitions() {
		r.source.Seek(partition, starts[r.topic][partition].Offset)
	}

	return nil
}

func (r *reader) warn(message string, args ...any) {
	if r.guard.Logger != nil {
		r.guard.Logger.Warn(message, append(args, "topic", r.topic)...)
	}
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

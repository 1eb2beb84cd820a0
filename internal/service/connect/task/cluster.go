package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// pollTimeout ends a read that gets nothing, as behind an open transaction, so that the task's status shows it.
const pollTimeout = 15 * time.Second

// cluster is the connect.Cluster of a sink.
type cluster struct{ spec *spec.Connector }

// Group implements connect.Cluster.
func (c cluster) Group() string { return c.spec.Group() }

// Offsets implements connect.Cluster.
func (c cluster) Offsets(ctx context.Context, group string) (map[connect.TopicPartition]int64, error) {
	found := map[connect.TopicPartition]int64{}
	err := WithClient(ctx, c.spec, "consumer", func(cl *client.Client) error {
		fetched, err := cl.Admin.FetchOffsets(ctx, group)
		fetched.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 {
				found[connect.TopicPartition{Topic: o.Topic, Partition: o.Partition}] = o.At
			}
		})
		return cmp.Or(err, fetched.Error())
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, KafkaError(fmt.Errorf("read the offsets of group %s: %w", group, err))
	}

	return found, nil
}

// Read implements connect.Cluster.
func (c cluster) Read(ctx context.Context, topic string, from map[int32]int64, each func(value []byte)) error {
	starts, ends, err := c.rangeOf(ctx, topic, from)
	if err == nil && len(ends) > 0 {
		err = c.read(ctx, topic, starts, ends, each)
	}

	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.OffsetOutOfRange):
		return fmt.Errorf("the records of topic %s: %w", topic, fs.ErrNotExist)
	}
	return KafkaError(fmt.Errorf("read topic %s: %w", topic, err))
}

// rangeOf returns where to begin and to end in the partitions that have something to read.
func (c cluster) rangeOf(ctx context.Context, topic string, from map[int32]int64,
) (starts map[int32]kgo.Offset, ends map[int32]int64, _ error) {
	var first, last kadm.ListedOffsets
	err := WithClient(ctx, c.spec, "consumer", func(cl *client.Client) error {
		var firstErr, lastErr error
		first, firstErr = cl.Admin.ListStartOffsets(ctx, topic)
		last, lastErr = cl.Admin.ListEndOffsets(ctx, topic)
		return cmp.Or(firstErr, lastErr, first.Error(), last.Error())
	})
	if err != nil {
		return nil, nil, err
	}

	for partition, offset := range from {
		if offset < first[topic][partition].Offset || offset > last[topic][partition].Offset {
			return nil, nil, kerr.OffsetOutOfRange
		}
	}

	starts, ends = map[int32]kgo.Offset{}, map[int32]int64{}
	for partition, end := range last[topic] {
		if start := max(from[partition], first[topic][partition].Offset); start < end.Offset {
			starts[partition] = kgo.NewOffset().At(start)
			ends[partition] = end.Offset
		}
	}
	return starts, ends, nil
}

func (c cluster) read(
	ctx context.Context, topic string, starts map[int32]kgo.Offset, ends map[int32]int64, each func([]byte),
) error {
	cl, err := dial(ctx, c.spec, "consumer", 0,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: starts}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // a partition may end with one
	)
	if err != nil {
		return err
	}
	defer cl.Close()

	for len(ends) > 0 {
		limited, cancel := context.WithTimeout(ctx, pollTimeout)
		fetches := cl.PollFetches(limited)
		cancel()

		if err := fetches.Err(); errors.Is(err, context.DeadlineExceeded) {
			return connect.Retriable(errors.New("its last records do not arrive; a transaction may still be open"))
		} else if err != nil {
			return err
		}

		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				each(r.Value)
			}
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		}
	}
	return nil
}

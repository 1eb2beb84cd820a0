package task

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// currentRestore returns the id of the restore that a source's cluster comes from, or "" if there was none.
func currentRestore(ctx context.Context, c *spec.Connector) (id string, err error) {
	var now incarnation.Info
	err = WithClient(ctx, c, "producer", func(cl *client.Client) (err error) {
		now, err = incarnation.Fetch(ctx, cl)
		return err
	})

	switch {
	case err != nil:
		return "", KafkaError(fmt.Errorf("find out whether the cluster was restored: %w", err))
	case now.Restoring:
		return "", connect.Retriable(incarnation.ErrRestoring)
	}
	return now.ID, nil
}

// findRestore is connect.SinkEnv.FindRestore. It runs within a call of the plugin, so the lock is held.
func (s *sink) findRestore(ctx context.Context, p connect.TopicPartition) (connect.Restore, error) {
	if restore, known := s.restores[p]; known {
		return restore, nil
	}

	// The sink may read another cluster than the worker's.
	err := WithClient(ctx, s.Spec, "consumer", func(cl *client.Client) error { return s.describeRestores(ctx, cl, p.Topic) })
	restore, known := s.restores[p]
	if err == nil && !known {
		err = kerr.UnknownTopicOrPartition
	}
	if err != nil {
		return connect.Restore{}, KafkaError(fmt.Errorf("find out whether topic %s was restored: %w", p.Topic, err))
	}

	return restore, nil
}

// describeRestores notes the restore of each partition of a topic.
func (s *sink) describeRestores(ctx context.Context, cl *client.Client, topic string) error {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := q.RequestWith(ctx, cl)
	if err != nil || len(resp.Topics) != 1 {
		return err
	}

	now, err := incarnation.Of(resp)
	if err := cmp.Or(err, kerr.ErrorForCode(resp.Topics[0].ErrorCode)); err != nil {
		return err
	}

	ends, err := restoredEnds(ctx, cl, topic, resp.Topics[0].Partitions, now)
	if err != nil {
		return err
	}

	for _, p := range resp.Topics[0].Partitions {
		var restore connect.Restore
		if now.ID != "" {
			restore = connect.Restore{ID: now.ID, Point: time.UnixMilli(now.PointMs), End: ends[p.Partition]}
		}
		s.restores[connect.TopicPartition{Topic: topic, Partition: p.Partition}] = restore
	}
	return nil
}

// restoredEnds returns where the records from the restore point end, for the partitions that the point had.
func restoredEnds(ctx context.Context, cl *client.Client, topic string, partitions []kmsg.MetadataResponseTopicPartition,
	now incarnation.Info) (map[int32]int64, error) {
	var q kadm.OffsetForLeaderEpochRequest
	for _, p := range partitions {
		if first := now.FirstEpoch(p.LeaderEpoch); first > 0 {
			q.Add(topic, p.Partition, first-1)
		}
	}
	if len(q) == 0 {
		return nil, nil
	}

	epochs, err := cl.Admin.OffsetForLeaderEpoch(ctx, q)
	if err != nil {
		return nil, err
	}

	// A partition that has no restored records may not know the epoch.
	starts, err := cl.Admin.ListStartOffsets(ctx, topic)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, err
	}

	ends := map[int32]int64{}
	for partition := range q[topic] {
		epoch, answered := epochs[topic][partition]
		if !answered || epoch.Err != nil {
			return nil, cmp.Or[error](epoch.Err, kerr.LeaderNotAvailable)
		}
		ends[partition] = max(epoch.EndOffset, starts[topic][partition].Offset)
	}
	return ends, nil
}

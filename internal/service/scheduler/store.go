package scheduler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/transact"
	"github.com/klamm/klamm/internal/protocol/delay"
)

const (
	// requestTimeout limits a request, so that a broker that hangs is replaced in time.
	requestTimeout = 5 * time.Second
	// transactionTimeout limits a round. If the last scheduler dies within one, readers of the target wait this long.
	transactionTimeout = 20 * time.Second
	// abortTimeout limits the attempt to spare them that wait.
	abortTimeout = 2 * time.Second

	// The bounds that the library puts on the size of a batch.
	minBatchBytes = 512
	maxBatchBytes = 96 << 20
)

// store commits the deliveries of one delay topic with its checkpoints. Opening one fences all earlier ones, so no two
// schedulers ever deliver from the same checkpoint, whatever their group believes.
type store struct {
	topic    delay.Topic
	cl       *client.Client
	producer *transact.Producer
}

func openStore(ctx context.Context, config *client.Config, topic delay.Topic) (*store, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	batchBytes, err := batchLimit(ctx, config, topic.Target)
	if err != nil {
		return nil, err
	}

	opts := append(transact.Options(delay.Group(topic.Name), transactionTimeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.MaxBufferedRecords(2*roundRecords))
	cl, err := config.Connect(ctx, opts...)
	if err != nil {
		return nil, err
	}

	s := &store{topic: topic, cl: cl, producer: transact.NewProducer(cl.Client)}
	if err := s.producer.Fence(ctx); err != nil {
		s.producer.Close()
		return nil, fmt.Errorf("take over the transactional id %s: %w", delay.Group(topic.Name), err)
	}

	return s, nil
}

// batchLimit returns the size of the largest batch that a topic accepts.
func batchLimit(ctx context.Context, config *client.Config, topic string) (int32, error) {
	cl, err := config.Connect(ctx)
	if err != nil {
		return 0, err
	}
	defer cl.Close()

	const key = "max.message.bytes"
	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic}, Keys: []string{key}}
	described := settings.Describe(ctx, cl, query)[topic]
	if described.Err != nil {
		return 0, fmt.Errorf("describe the target %s: %w", topic, described.Err)
	}

	limit, _ := described.Int(key)
	return int32(min(max(limit, minBatchBytes), maxBatchBytes)), nil
}

// checkpoints returns the checkpoint of each partition.
func (s *store) checkpoints(ctx context.Context) ([]delay.Checkpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	return delays.Checkpoints(kadm.RequireStable(ctx), s.cl, s.topic)
}

// commit writes records and checkpoints in one transaction. After an error, it may or may not be committed.
func (s *store) commit(ctx context.Context, records []*kgo.Record, checkpoints map[int32]delay.Checkpoint) error {
	limited, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	// The library holds on to records in flight until it is closed. A round that a stop interrupts gets a moment to be aborted.
	finished := make(chan struct{})
	defer close(finished)
	defer context.AfterFunc(limited, func() {
		select {
		case <-finished:
		case <-time.After(abortTimeout):
			s.producer.Close()
		}
	})()

	for _, r := range records {
		s.producer.Send(limited, r)
	}
	if err := s.producer.Flush(limited); err != nil {
		return err
	}

	offsets := s.offsets(checkpoints)
	retry := backoff.New(10*time.Millisecond, time.Second)
	err := s.producer.AddOffsets(limited, offsets)
	for (errclass.IsTransient(err) || errors.Is(err, kerr.ConcurrentTransactions)) && backoff.Sleep(limited, retry.Next()) {
		err = s.producer.AddOffsets(limited, offsets)
	}
	if err != nil {
		return fmt.Errorf("commit the checkpoints to group %s: %w", offsets.Group, err)
	}

	return s.producer.Commit(limited)
}

// offsets names no member, so that a rebalance does not interrupt deliveries. The transactional id does the fencing.
func (s *store) offsets(checkpoints map[int32]delay.Checkpoint) transact.Offsets {
	topic := kmsg.NewTxnOffsetCommitRequestTopic()
	topic.Topic = s.topic.Name
	topic.TopicID = s.topic.ID

	for index, checkpoint := range checkpoints {
		p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		p.Partition = index
		p.Offset = checkpoint.Start
		p.Metadata = new(checkpoint.Metadata())
		topic.Partitions = append(topic.Partitions, p)
	}

	return transact.Offsets{Group: delay.Group(s.topic.Name), Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{topic}}
}

// trim removes the records before some checkpoints. It is safe for concurrent use.
func (s *store) trim(ctx context.Context, checkpoints map[int32]delay.Checkpoint) error {
	var offsets kadm.Offsets
	for index, checkpoint := range checkpoints {
		if checkpoint.Start > 0 {
			offsets.AddOffset(s.topic.Name, index, checkpoint.Start, -1)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	results, err := s.cl.Admin.DeleteRecords(ctx, offsets)
	return errors.Join(err, results.Error())
}

// close aborts the open transaction, if it can, and closes the connections.
func (s *store) close(ctx context.Context) {
	if s.producer.InTransaction() {
		aborting, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = s.producer.Abort(aborting) // otherwise the next store or the timeout does it
	}

	s.producer.Close()
}

func checkpointsOf(partitions []*partition) map[int32]delay.Checkpoint {
	checkpoints := map[int32]delay.Checkpoint{}
	for _, p := range partitions {
		checkpoints[p.index] = p.checkpoint
	}

	return checkpoints
}

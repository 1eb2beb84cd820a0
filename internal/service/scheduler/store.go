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
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/delay"
)

const (
	// requestTimeout limits a request, so that a broker that hangs is replaced in time.
	requestTimeout = 5 * time.Second
	// transactionTimeout limits a round. If the last scheduler dies within one, readers of the target wait this long.
	transactionTimeout = 20 * time.Second
	// abortTimeout limits the attempt to spare them that wait.
	abortTimeout = 2 * time.Second
)

// store commits the deliveries of one delay topic with its checkpoints. Opening one fences all earlier ones, so no two
// schedulers ever deliver from the same checkpoint, whatever their group believes.
type store struct {
	topic    delay.Topic
	cl       *client.Client
	producer *produce.Writer
	// targetPartitions is how many the target had when it was last described.
	targetPartitions int32
}

func openStore(ctx context.Context, config *client.Config, topic delay.Topic) (*store, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	s := &store{topic: topic}
	connect := func(opts ...kgo.Opt) (_ *kgo.Client, err error) {
		if s.cl, err = config.Connect(ctx, opts...); err != nil {
			return nil, err
		}
		return s.cl.Client, nil
	}

	var err error
	o := produce.Options{Connect: connect, TransactionalID: delay.Group(topic.Name), Timeout: transactionTimeout}
	o.SurvivesRefusals = true
	if s.producer, err = produce.Open(ctx, o); err != nil {
		return nil, fmt.Errorf("take over the transactional id %s: %w", o.TransactionalID, err)
	}

	// A missing target shows now, and not only when the first record is due.
	s.targetPartitions, err = s.producer.Partitions(ctx, s.handle(topic.Target))
	if err != nil {
		s.producer.Close()
		return nil, err
	}

	return s, nil
}

// checkpoints returns the checkpoint of each partition.
func (s *store) checkpoints(ctx context.Context) ([]delay.Checkpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	return delays.Checkpoints(kadm.RequireStable(ctx), s.cl, s.topic)
}

func (s *store) handle(topic string) *produce.Topic {
	return s.producer.Topic(topic, produce.MaxBatchBytes, nil)
}

// append adds a record to the transaction. The caller must flush the producer, and then call takeRefusal.
func (s *store) append(ctx context.Context, r *kgo.Record) {
	s.producer.Append(ctx, s.handle(r.Topic), r)
}

func (s *store) takeRefusal(topic string, partition int32) produce.Refusal {
	return s.producer.TakeRefusal(s.handle(topic), partition)
}

// checkPartition returns an error if the target lacks a partition, as it can after it was created again.
func (s *store) checkPartition(ctx context.Context, partition int32) error {
	if partition < s.targetPartitions {
		return nil
	}

	details, err := s.cl.Admin.ListTopics(ctx, s.topic.Target)
	if err != nil {
		return err
	}

	s.targetPartitions = int32(len(details[s.topic.Target].Partitions))
	if partition < s.targetPartitions {
		return nil
	}
	return fmt.Errorf("the target has no partition %d; run klamm topic add-partitions %s --to %d",
		partition, s.topic.Target, s.topic.Partitions)
}

// commit calls write, and commits its records with what checkpoints returns then. After an error,
// they may or may not be committed.
func (s *store) commit(ctx context.Context, write func(context.Context) error,
	checkpoints func() map[int32]delay.Checkpoint) error {
	limited, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	// Some of the library's requests end only with their client. A round that a stop interrupts gets a moment to be aborted.
	finished := make(chan struct{})
	defer close(finished)
	defer context.AfterFunc(limited, func() {
		select {
		case <-finished:
		case <-time.After(abortTimeout):
			s.producer.Close()
		}
	})()

	if err := write(limited); err != nil {
		return err
	}

	if !s.producer.InTransaction() { // all records have gone back to their queues
		return nil
	}

	offsets := s.offsets(checkpoints())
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
func (s *store) offsets(checkpoints map[int32]delay.Checkpoint) produce.Offsets {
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

	return produce.Offsets{Group: delay.Group(s.topic.Name), Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{topic}}
}

// abort ends the transaction that a failed write of commit has left open. All its records must have been flushed.
func (s *store) abort(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	return s.producer.Abort(ctx)
}

// bounds returns the first offset of a partition, and its high watermark.
func (s *store) bounds(ctx context.Context, partition int32) (start, end int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	if start, err = delays.ListOffset(ctx, s.cl, s.topic.Name, partition, delays.Earliest); err != nil {
		return 0, 0, err
	}

	end, err = delays.ListOffset(ctx, s.cl, s.topic.Name, partition, delays.Latest)
	return start, end, err
}

// trim removes the records before an offset in each partition. It is safe for concurrent use.
func (s *store) trim(ctx context.Context, starts map[int32]int64) error {
	var offsets kadm.Offsets
	for index, start := range starts {
		if start > 0 {
			offsets.AddOffset(s.topic.Name, index, start, -1)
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

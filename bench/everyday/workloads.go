//go:build linux

package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// workload is what the clients of a cell do.
type workload struct {
	// prepare returns a step for each worker.
	prepare func(context.Context, *load) ([]step, error)
	// writes says that the steps produce. The topic then leaves the page cache after each turn.
	writes        bool
	largestRecord int
}

var workloads = map[string]workload{
	"produce":      {prepare: produce, writes: true, largestRecord: largestBatch},
	"pipelined":    {prepare: pipelined, writes: true, largestRecord: 10_000},
	"replay":       {prepare: replay, largestRecord: largestBatch},
	"round-trip":   {prepare: roundTrip, writes: true, largestRecord: largestBatch},
	"transactions": {prepare: transactions, writes: true, largestRecord: stepBytes},
	"commits":      {prepare: commits, largestRecord: orderBytes},
	"jobs":         {prepare: jobs, largestRecord: orderBytes},
	"aborts":       {prepare: aborts, largestRecord: 10_000},
	"cold":         {prepare: cold, writes: true, largestRecord: largestBatch},
	"group":        {prepare: classicGroup, writes: true, largestRecord: largestBatch},
	"group-848":    {prepare: consumerGroup, writes: true, largestRecord: largestBatch},
}

// workers returns the steps of several workers.
func workers(count int, prepare func(worker int) (step, error)) ([]step, error) {
	var steps []step
	for worker := range count {
		next, err := prepare(worker)
		if err != nil {
			return nil, err
		}
		steps = append(steps, next)
	}
	return steps, nil
}

// produce has idempotent producers. Each sends 1 MB and waits for it. The unit is a record.
func produce(ctx context.Context, l *load) ([]step, error) {
	if l.client != franzGo {
		return workers(1, func(int) (step, error) { return l.startProgram(ctx) })
	}

	return workers(4, func(int) (step, error) {
		producer, err := l.newProducer(kgo.ProducerLinger(20 * time.Millisecond))
		return func(ctx context.Context) (int, error) {
			return l.send(ctx, producer, l.records.take(l.records.countIn(stepBytes)))
		}, err
	})
}

// replay has a new consumer read 100 MB from the page cache, again and again. The unit is a record.
func replay(ctx context.Context, l *load) ([]step, error) {
	err := l.fill(ctx, 100*stepBytes)
	return []step{l.readAll(int(l.written.Load()))}, err
}

// readAll returns a step in which a new consumer reads the topic from its start.
func (l *load) readAll(want int, options ...kgo.Opt) step {
	return func(ctx context.Context) (read int, err error) {
		consumer, err := l.connect(append(options, kgo.ConsumeTopics(l.topic))...)
		if err != nil {
			return 0, err
		}
		defer consumer.Close()

		for read < want {
			n, err := poll(ctx, consumer, 0)
			if err != nil {
				return 0, err
			}
			read += n
		}

		if read > want {
			return 0, fmt.Errorf("a consumer got %d records instead of %d", read, want)
		}
		return read, nil
	}
}

// roundTrip has up to eight clients. Each writes a record and waits until it has read it. The unit is a round trip.
func roundTrip(ctx context.Context, l *load) ([]step, error) {
	return workers(min(8, l.partitions), func(worker int) (step, error) {
		own := map[string]map[int32]kgo.Offset{l.topic: {int32(worker): kgo.NewOffset().At(1)}}
		client, err := l.newProducer(kgo.ProducerLinger(0), kgo.ConsumePartitions(own))

		return func(ctx context.Context) (int, error) {
			records := l.records.take(1)
			records[0].Partition = int32(worker)
			if _, err := l.send(ctx, client, records); err != nil {
				return 0, err
			}
			return poll(ctx, client, 0)
		}, err
	})
}

// transactions has 16 producers. Each commits four records in four partitions. The unit is a transaction.
func transactions(_ context.Context, l *load) ([]step, error) {
	return workers(16, func(worker int) (step, error) {
		producer, err := l.newProducer(kgo.TransactionalID(fmt.Sprint(l.topic, "-", worker)))
		return func(ctx context.Context) (int, error) {
			return 1, l.transact(ctx, producer, l.records.take(4), kgo.TryCommit)
		}, err
	})
}

func (l *load) transact(ctx context.Context, producer *kgo.Client, records []*kgo.Record, outcome kgo.TransactionEndTry) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	if _, err := l.send(ctx, producer, records); err != nil {
		return err
	}

	markers := min(len(records), l.partitions)
	l.written.Add(int64(markers))
	return producer.EndTransaction(ctx, outcome)
}

// aborts is replay with read_committed. Of 8,000 overlapping transactions, every second one was aborted.
func aborts(ctx context.Context, l *load) ([]step, error) {
	const producers, each, size = 16, 500, 8

	committed := int(l.written.Load()) + producers*each/2*size
	all, ctx := errgroup.WithContext(ctx)

	for worker := range producers {
		all.Go(func() error {
			producer, err := l.newProducer(kgo.TransactionalID(fmt.Sprint(l.topic, "-", worker)))
			for i := 0; i < each && err == nil; i++ {
				err = l.transact(ctx, producer, l.records.take(size), i%2 == 0)
			}
			return err
		})
	}
	return []step{l.readAll(committed, kgo.FetchIsolationLevel(kgo.ReadCommitted()))}, all.Wait()
}

// commits has 16 clients. Each stores one offset after another for its group. The unit is a commit.
func commits(_ context.Context, l *load) ([]step, error) {
	return workers(16, func(worker int) (step, error) {
		client, err := l.newClient()
		admin := kadm.NewClient(client)
		offset := kadm.Offset{Topic: l.topic, LeaderEpoch: -1}

		return func(ctx context.Context) (int, error) {
			offset.At++
			return 1, admin.CommitAllOffsets(ctx, fmt.Sprint(l.topic, "-", worker), kadm.Offsets{l.topic: {0: offset}})
		}, err
	})
}

// jobs has 16 workers of a share group. Each takes and acknowledges ten jobs at a time. The unit is a job.
func jobs(ctx context.Context, l *load) ([]step, error) {
	// The backlog has to last for all turns at this many jobs a second, and for Kafka's warm-up at a tenth of that.
	const fastest = 100_000

	lasts := *turn*time.Duration(*rounds) + *maxWarmUp/10 + 2*time.Second
	if err := l.fill(ctx, fastest*int(lasts.Seconds())*l.records.size, kgo.ProducerBatchMaxBytes(16<<10)); err != nil {
		return nil, err
	}
	if err := l.shareFromStart(ctx); err != nil {
		return nil, err
	}

	return workers(16, func(int) (step, error) {
		worker, err := l.newClient(
			kgo.ShareGroup(l.topic),
			kgo.ConsumeTopics(l.topic),
			kgo.ShareMaxRecords(10),
			kgo.ShareMaxRecordsStrict(),
		)
		return func(ctx context.Context) (int, error) { return poll(ctx, worker, 0) }, err
	})
}

func (l *load) shareFromStart(ctx context.Context) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: l.topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
		},
	}}

	response, err := request.RequestWith(ctx, l.cluster.client)
	if err == nil {
		err = kerr.ErrorForCode(response.Resources[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("configure the share group: %w", err)
	}

	// Kafka answers before its brokers have the change.
	backoff.Sleep(ctx, 500*time.Millisecond)
	return ctx.Err()
}

// cold is produce with a consumer that stays 1 GB behind, and so reads from the disk. The unit is a record written and one read.
func cold(ctx context.Context, l *load) ([]step, error) {
	if err := l.fill(ctx, 1000*stepBytes); err != nil {
		return nil, err
	}

	consumer, err := l.newClient(kgo.ConsumeTopics(l.topic))
	if err != nil {
		return nil, err
	}

	steps, err := produce(ctx, l)
	if err != nil {
		return nil, err
	}

	var owed atomic.Int64 // records that were written, without as many being read
	for i, write := range steps {
		steps[i] = func(ctx context.Context) (int, error) {
			written, err := write(ctx)
			for owed.Add(int64(written)); err == nil && owed.Load() > 0; {
				var read int
				read, err = poll(ctx, consumer, written)
				owed.Add(int64(-read))
			}
			return written, err
		}
	}
	return steps, nil
}

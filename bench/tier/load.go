//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// recordBytes is large, so that the client costs little.
	recordBytes = 64 << 10
	// objectBytes and rangeBytes are what a broker writes and reads at a time by default.
	objectBytes = 64 << 20
	rangeBytes  = 4 << 20
	// tailInterval is the time between two records for the consumer at the tail.
	tailInterval = 2 * time.Millisecond
)

// produce writes records as fast as it can. acked, unless it is nil, gets the bytes that are acknowledged so far.
func produce(ctx context.Context, n *node, topic string, bytes int64, acked func(total int64), options ...kgo.Opt) error {
	cl, err := n.connect(ctx, append(options, kgo.MaxBufferedBytes(16<<20))...)
	if err != nil {
		return err
	}
	defer cl.Close()

	value := make([]byte, recordBytes)
	_, _ = rand.Read(value) // it never fails
	var total int64
	var failure error
	for range bytes / recordBytes {
		cl.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) { // one call at a time
			total += recordBytes
			if err != nil {
				failure = err
			} else if acked != nil {
				acked(total)
			}
		})
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	return failure
}

// consume reads a topic from its start up to an offset, with one Fetch after the other, and returns the bytes. It
// checks that there is no gap, and decodes no record.
func consume(ctx context.Context, cl *client.Client, topic string, end int64) (bytes int64, err error) {
	details, err := cl.Admin.ListTopics(ctx, topic)
	if err != nil {
		return 0, err
	}

	for offset := int64(0); offset < end; {
		batches, err := fetch(ctx, cl, details[topic], offset)
		if err != nil {
			return 0, fmt.Errorf("fetch %s at offset %d: %w", topic, offset, err)
		}
		for len(batches) > 0 {
			batch, rest, err := record.Next(batches)
			if err != nil { // a response may end within a batch
				break
			}
			if batch.BaseOffset() != offset {
				return 0, fmt.Errorf("%s continues at offset %d instead of %d", topic, batch.BaseOffset(), offset)
			}
			offset = batch.LastOffset() + 1
			bytes += int64(len(batches) - len(rest))
			batches = rest
		}
	}
	return bytes, nil
}

func fetch(ctx context.Context, cl *client.Client, topic kadm.TopicDetail, offset int64) ([]byte, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = offset
	partition.PartitionMaxBytes = rangeBytes

	q := kmsg.NewPtrFetchRequest()
	q.MaxWaitMillis = 500
	q.MinBytes = 1
	q.MaxBytes = rangeBytes
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID,
		Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	a, err := q.RequestWith(ctx, cl.Broker(int(topic.Partitions[0].Leader)))
	if err != nil || len(a.Topics) == 0 {
		return nil, err
	}
	p := a.Topics[0].Partitions[0]
	return p.RecordBatches, kerr.ErrorForCode(p.ErrorCode)
}

// tailLatency returns the p99, in ms, from when a small record is due until a waiting consumer has it. Meanwhile it
// repeats background, unless that is nil.
func tailLatency(ctx context.Context, n *node, topic string, records int, background func(context.Context) error) (
	p99 float64, err error,
) {
	ends, err := n.client.Admin.ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	cl, err := n.connect(ctx, kgo.ConsumePartitions(ends.KOffsets()))
	if err != nil {
		return 0, err
	}
	defer cl.Close()

	ctx, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	wg.Go(func() {
		for background != nil && ctx.Err() == nil {
			if err := background(ctx); err != nil {
				cancel(err)
			}
		}
	})

	const warmUp = 100 // records that only open the connections
	began := time.Now()
	due := func(i int) time.Time { return began.Add(time.Duration(i) * tailInterval) }
	wg.Go(func() {
		for i := 0; i < warmUp+records && client.Sleep(ctx, time.Until(due(i))); i++ {
			cl.Produce(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 100)}, nil)
		}
	})

	var latencies []time.Duration
	for len(latencies) < warmUp+records {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, errors.Join(err, context.Cause(ctx))
		}
		for range fetches.NumRecords() {
			latencies = append(latencies, time.Since(due(len(latencies))))
		}
	}

	latencies = latencies[warmUp:]
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100].Seconds() * 1000, nil
}

//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	topic      = "load"
	recordSize = 1024
	// recordsPerBatch fill a batch of the size that Java's producer has by default.
	recordsPerBatch = 15
	// keptBytes is the size from which a partition is emptied between two measurements.
	keptBytes = 16 << 20
)

// bench is a pair with one topic, and a producer for each cluster.
type bench struct {
	pair             *launcher.Pair
	partitions       int32
	primary, standby *kgo.Client
	value            []byte
}

// startBench returns once the mirror has copied a record of each partition. The caller must close it, also after an error.
func startBench(ctx context.Context, dir string, partitions int32) (b *bench, err error) {
	b = &bench{partitions: partitions, value: make([]byte, recordSize)}
	if b.pair, err = launcher.StartPair(ctx, *klamm, dir, *port, 0); err != nil {
		return b, err
	}
	if b.primary, err = newProducer(b.pair.Primary); err != nil {
		return b, err
	}
	if b.standby, err = newProducer(b.pair.Standby); err != nil {
		return b, err
	}

	if _, err := kadm.NewClient(b.primary).CreateTopic(ctx, partitions, 3, nil, topic); err != nil {
		return b, err
	}
	if err := b.write(ctx, b.primary, int(partitions)*recordsPerBatch); err != nil {
		return b, err
	}
	if err := b.pair.CreateMirror(ctx, "--standby=false"); err != nil {
		return b, err
	}

	return b, b.awaitEqual(ctx)
}

func newProducer(c launcher.Cluster) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(c.Nodes[0].Address), kgo.DefaultProduceTopic(topic), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(time.Second))
}

func (b *bench) close() {
	for _, cl := range []*kgo.Client{b.primary, b.standby} {
		if cl != nil {
			cl.Close()
		}
	}
	if b.pair != nil {
		b.pair.Close()
	}
}

// record returns the record with some number. Each partition gets a batch in turn.
func (b *bench) record(number int) *kgo.Record {
	return &kgo.Record{Partition: int32(number / recordsPerBatch % int(b.partitions)), Value: b.value}
}

func (b *bench) write(ctx context.Context, producer *kgo.Client, records int) error {
	var failure kgo.FirstErrPromise
	for i := range records {
		producer.Produce(ctx, b.record(i), failure.Promise())
	}

	return failure.Err()
}

// measureRate returns how many records the primary acknowledges in a second at most.
func (b *bench) measureRate(ctx context.Context) (float64, error) {
	var failure kgo.FirstErrPromise
	began := time.Now()
	sent := 0
	for ; time.Since(began) < *duration && ctx.Err() == nil; sent++ {
		b.primary.Produce(ctx, b.record(sent), failure.Promise())
	}

	err := failure.Err()
	return float64(sent) / time.Since(began).Seconds(), err
}

// measureP99 writes at a fixed pace, and returns milliseconds. A latency counts from when its record was due, so that a
// stall counts for all records that it holds up.
func (b *bench) measureP99(ctx context.Context) (float64, error) {
	var failure kgo.FirstErrPromise
	latencies := make([]float64, *pace*int(duration.Seconds()))
	began := time.Now()
	for i := range latencies {
		due := began.Add(time.Duration(i) * time.Second / time.Duration(*pace))
		backoff.Sleep(ctx, time.Until(due))

		done := failure.Promise()
		b.primary.Produce(ctx, b.record(i), func(r *kgo.Record, err error) {
			latencies[i] = time.Since(due).Seconds() * 1000
			done(r, err)
		})
	}

	err := failure.Err()
	return quantile(latencies, 0.99), err
}

// freeDisk deletes the records of large partitions once they are copied. Each record is stored six times, so a fast disk would
// be full before the last round.
func (b *bench) freeDisk(ctx context.Context) error {
	if err := b.awaitEqual(ctx); err != nil {
		return err
	}

	admin := kadm.NewClient(b.primary)
	starts, startsErr := admin.ListStartOffsets(ctx, topic)
	ends, endsErr := admin.ListEndOffsets(ctx, topic)
	if err := cmp.Or(startsErr, starts.Error(), endsErr, ends.Error()); err != nil {
		return err
	}

	if (ends[topic][0].Offset-starts[topic][0].Offset)*recordSize < keptBytes {
		return nil
	}

	deleted, err := admin.DeleteRecords(ctx, ends.Offsets())
	return cmp.Or(err, deleted.Error())
}

// awaitEqual waits until the topic has as many records in both clusters.
func (b *bench) awaitEqual(ctx context.Context) error {
	count := func(cl *kgo.Client) (total int64, err error) {
		ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
		ends.Each(func(end kadm.ListedOffset) { total += end.Offset })
		return total, cmp.Or(err, ends.Error())
	}

	return launcher.Retry(ctx, func() error {
		backoff.Sleep(ctx, 200*time.Millisecond)

		inPrimary, primaryErr := count(b.primary)
		inStandby, standbyErr := count(b.standby)
		if err := cmp.Or(primaryErr, standbyErr); err != nil || inPrimary == inStandby {
			return err
		}
		return fmt.Errorf("the primary has %d records, and the standby %d", inPrimary, inStandby)
	})
}

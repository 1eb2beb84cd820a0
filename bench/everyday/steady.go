//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// steadyLinger is the default of Java's and librdkafka's producers.
const steadyLinger = 5 * time.Millisecond

// compareSteady prints end-to-end latencies at a fixed rate, for one cluster after the other.
func (b *bench) compareSteady(ctx context.Context, cells []cell) error {
	fmt.Printf("nodes: %d; %d records a second for %v\n\n", *nodes, *rate, *steady)
	printHeader("median, ms", "p99", "p99.9", "maximum", "CPU-µs/record")

	for _, c := range cells {
		if c.workload != "produce" || c.client != franzGo {
			return fmt.Errorf("%s: -steady has its own workload and uses franz-go; vary something else", c.name)
		}
		if err := b.startClusters(ctx, c.brokerProperties); err != nil {
			return err
		}

		var results [][]result
		for _, cluster := range b.clusters {
			r, err := b.newLoad(cluster, c).measureSteady(ctx)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", c.name, cluster.launcher, err)
			}
			results = append(results, []result{r})
		}

		var measures []figures
		for _, quantile := range []float64{0.5, 0.99, 0.999, 1} {
			measures = append(measures, column(results, func(r result) float64 { return percentile(r.stepTimes, quantile) }))
		}
		printRow(c.name, append(measures, column(results, result.cpuPerUnit))...)
	}
	return nil
}

// measureSteady returns a result whose step times are the latencies of all records after the warm-up.
func (l *load) measureSteady(ctx context.Context) (r result, err error) {
	defer func() { err = errors.Join(err, l.close(ctx)) }()

	if err := l.prepare(ctx); err != nil {
		return r, err
	}

	producer, err := l.newProducer(kgo.ProducerLinger(steadyLinger))
	if err != nil {
		return r, err
	}
	consumer, err := l.newClient(kgo.ConsumerGroup(l.topic), kgo.ConsumeTopics(l.topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().At(1)))
	if err != nil {
		return r, err
	}

	if _, err := l.flow(ctx, producer, consumer, min(*maxWarmUp, *steady/5)); err != nil {
		return r, err
	}

	before := l.cluster.cpuTime()
	r.stepTimes, err = l.flow(ctx, producer, consumer, *steady)
	r.cpu = l.cluster.cpuTime() - before
	r.units = len(r.stepTimes)
	return r, err
}

// flow produces at the fixed rate, and returns the sorted latencies. Each counts from when its record was due, so a stall
// adds to all records behind it.
func (l *load) flow(ctx context.Context, producer, consumer *kgo.Client, d time.Duration) ([]time.Duration, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, d+stepTimeout, errors.New("records are missing, or the rate is too high"))
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	count := max(int(d.Seconds()*float64(*rate)), 1)
	latencies := make([]time.Duration, 0, count)
	began := time.Now()

	var both errgroup.Group
	both.Go(func() error {
		for i := range count {
			due := time.Duration(i) * time.Second / time.Duration(*rate)
			time.Sleep(due - time.Since(began))

			record := l.records.take(1)[0]
			record.Value = slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(due)), record.Value[8:])
			producer.Produce(ctx, record, func(_ *kgo.Record, err error) {
				if err != nil {
					fail(err)
				}
			})

			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}

		l.written.Add(int64(count))
		return producer.Flush(ctx)
	})

	both.Go(func() error {
		for len(latencies) < count {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				fail(err)
				return context.Cause(ctx)
			}

			now := time.Since(began)
			fetches.EachRecord(func(r *kgo.Record) {
				latencies = append(latencies, now-time.Duration(binary.BigEndian.Uint64(r.Value)))
			})
		}
		return nil
	})

	err := both.Wait()
	slices.Sort(latencies)
	return latencies, err
}

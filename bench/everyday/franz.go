//go:build linux

package main

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// franzGo is the client that runs in this process.
const franzGo = "franz-go"

var franzCodecs = map[string]kgo.CompressionCodec{
	"none":   kgo.NoCompression(),
	"lz4":    kgo.Lz4Compression(),
	"snappy": kgo.SnappyCompression(),
	"zstd":   kgo.ZstdCompression(),
	"gzip":   kgo.GzipCompression(),
}

// address returns where the cell's clients find the cluster.
func (l *load) address() string { return l.cluster.address(listener{l.security, l.far}, 0) }

// connect returns a client that the caller must close.
func (l *load) connect(options ...kgo.Opt) (*kgo.Client, error) {
	common := []kgo.Opt{kgo.SeedBrokers(l.address()), kgo.MetadataMinAge(100 * time.Millisecond)}
	return kgo.NewClient(slices.Concat(common, l.cluster.keys.clientOptions(l.security), options)...)
}

// newClient returns a client that lasts as long as the load.
func (l *load) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	client, err := l.connect(options...)
	if err == nil {
		l.onClose(client.Close)
	}
	return client, err
}

func (l *load) newProducer(options ...kgo.Opt) (*kgo.Client, error) {
	common := []kgo.Opt{
		kgo.DefaultProduceTopic(l.topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(franzCodecs[l.codec]),
	}
	if l.recordBytes > stepBytes {
		options = append(options, kgo.ProducerBatchMaxBytes(largestBatch))
	}
	return l.newClient(slices.Concat(common, options)...)
}

// send writes records, waits for their acknowledgements, and returns how many they are.
func (l *load) send(ctx context.Context, producer *kgo.Client, records []*kgo.Record) (int, error) {
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return 0, err
	}

	l.written.Add(int64(len(records)))
	return len(records), nil
}

// fill writes a backlog of this many bytes.
func (l *load) fill(ctx context.Context, bytes int, options ...kgo.Opt) error {
	const portion = 16 * stepBytes

	producer, err := l.newProducer(options...)
	for ; err == nil && bytes > 0; bytes -= portion {
		_, err = l.send(ctx, producer, l.records.take(l.records.countIn(min(bytes, portion))))
	}
	return err
}

// poll waits for up to limit records, or for all that have arrived if limit is 0. It returns how many they are.
func poll(ctx context.Context, consumer *kgo.Client, limit int) (int, error) {
	fetches := consumer.PollRecords(ctx, limit)
	return fetches.NumRecords(), fetches.Err()
}

//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

const largeBatchRecords = 600

// produceBatches writes one batch to each partition of a topic.
func produceBatches(ctx context.Context, n *node, topic string, partitions, batchBytes int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.brokers()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(60<<20), kgo.ManualFlushing())
	if err != nil {
		return err
	}
	defer client.Close()

	value := bytes.Repeat([]byte("x"), batchBytes/largeBatchRecords)
	var results kgo.FirstErrPromise
	for partition := range int32(partitions) {
		for range largeBatchRecords {
			client.Produce(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: value}, results.Promise())
		}
		if err := client.Flush(ctx); err != nil {
			return err
		}
	}

	return results.Err()
}

// runTasks has many sinks read a batch of 48 MB at the same time.
func runTasks(ctx context.Context, n *node) (string, error) {
	const sinks = 48
	if err := n.command(ctx, "topic", "create", "tall"); err != nil {
		return "", err
	}
	for i := range sinks {
		if err := startSink(ctx, n, fmt.Sprint("tall-", i), "tall"); err != nil {
			return "", err
		}
	}

	// The small batch shows that all of them are reading.
	for i, batchBytes := range []int{0, 48_000_000} {
		if err := produceBatches(ctx, n, "tall", 1, batchBytes); err != nil {
			return "", err
		}
		if err := awaitSinks(ctx, n, "tall", (i+1)*sinks*largeBatchRecords); err != nil {
			return "", err
		}
	}

	return fmt.Sprint(sinks, " sinks"), nil
}

// runQuery has a persistent query read partitions whose first batches together decompress to more than the process has.
func runQuery(ctx context.Context, n *node) (string, error) {
	const partitions = 48
	if err := n.command(ctx, "topic", "create", "broad", "-p", fmt.Sprint(partitions)); err != nil {
		return "", err
	}
	if err := produceBatches(ctx, n, "broad", partitions, 24_000_000); err != nil {
		return "", err
	}

	script := `CREATE STREAM broad (text STRING) WITH (KAFKA_TOPIC='broad', VALUE_FORMAT='KAFKA');
		CREATE STREAM marks WITH (KAFKA_TOPIC='marks') AS SELECT CASE WHEN text IS NULL THEN '?' ELSE '' END AS mark FROM broad;`
	body := map[string]any{"ksql": script, "streamsProperties": map[string]string{"auto.offset.reset": "earliest"}}
	if err := succeeded(post(sqlPort, "/ksql", body)(ctx, n)); err != nil {
		return "", err
	}
	defer post(sqlPort, "/ksql", map[string]string{"ksql": "DROP STREAM marks;"})(ctx, n)

	total := fmt.Sprint(partitions * largeBatchRecords)
	return total + " records", n.command(ctx, "consume", "marks", "-o", "start", "-n", total)
}

//go:build linux

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// wideFields is the fields of the widest struct that a type may have.
const wideFields = 9000

// prepare creates the topics and the streams that the requests use.
func prepare(ctx context.Context, n *node) error {
	large := fmt.Sprintf(`{"id":1,"s":"%s"}`, strings.Repeat("x", 900_000))
	topics := []struct {
		name, value string
		count       int
		codec       kgo.CompressionCodec
	}{
		{producerTopic, "", 0, kgo.NoCompression()},
		{"target", "", 0, kgo.NoCompression()},
		{"one", `{"id":1}`, 1, kgo.NoCompression()},
		{"big", large, 1, kgo.NoCompression()},
		{"large", large, 150, kgo.NoCompression()},
		{"compressed", large, 600, kgo.ZstdCompression()},
		{"tiny", "1", 500_000, kgo.ZstdCompression()},
		{"lines", `{"level":"info","msg":"the order was paid"}`, 300_000, kgo.SnappyCompression()},
		{"nested", `{"a":[` + strings.Repeat("{},", 300_000) + `{}]}`, 1, kgo.NoCompression()},
	}

	for _, t := range topics {
		if err := fill(ctx, n, t.name, t.value, t.count, t.codec); err != nil {
			return fmt.Errorf("topic %s: %w", t.name, err)
		}
	}

	return succeeded(ksql(`
		CREATE TYPE wide AS STRUCT<`+numbered("f%d INT", wideFields)+`>;
		CREATE STREAM structs (a ARRAY<wide>) WITH (KAFKA_TOPIC='nested', VALUE_FORMAT='JSON');
		CREATE STREAM records (w wide) WITH (KAFKA_TOPIC='one', VALUE_FORMAT='JSON');
		CREATE STREAM inserted (n INT, a ARRAY<INT>) WITH (KAFKA_TOPIC='target', VALUE_FORMAT='JSON');`)(ctx, n))
}

// fill creates a topic with copies of one value. A compressed batch of large ones has up to 32 MiB of them.
func fill(ctx context.Context, n *node, topic, value string, count int, codec kgo.CompressionCodec) error {
	batchBytes := int32(1_000_000)
	if codec != kgo.NoCompression() && len(value) > 1000 {
		batchBytes = 32 << 20
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(n.brokers()), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batchBytes), kgo.MaxBufferedRecords(count+1))
	if err != nil {
		return err
	}
	defer client.Close()

	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, topic); err != nil {
		return err
	}

	shared := []byte(value)
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = kgo.SliceRecord(shared)
	}

	return client.ProduceSync(ctx, records...).FirstErr()
}

// numbered returns a list of n items with commas between them. format has their number.
func numbered(format string, n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}

	return strings.Join(items, ",")
}

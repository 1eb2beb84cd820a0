//go:build unix

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// person is the key that is erased, and email is in its values.
	person = "ada-lovelace"
	email  = "ada@example.com"

	othersInBatch = 50
)

var topics = []string{"orders", "events", "customers"}

func connect(ctx context.Context, c launcher.Cluster, options ...kgo.Opt) (*client.Client, error) {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": c.Bootstrap()}, nil)
	if err != nil {
		return nil, err
	}

	config.Timeout = time.Minute
	return config.Connect(ctx, options...)
}

func clusterID(ctx context.Context, c launcher.Cluster) (string, error) {
	cl, err := connect(ctx, c)
	if err != nil {
		return "", err
	}
	defer cl.Close()

	described, err := cl.Admin.BrokerMetadata(ctx)
	return described.Cluster, err
}

// write sends batches with each codec to all topics. Every other key is new, so that compaction removes none of their records.
func write(ctx context.Context, c launcher.Cluster, round int, withPerson bool) error {
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}

	for i, codec := range codecs {
		var batch []*kgo.Record
		for _, topic := range topics {
			for n := range othersInBatch {
				key := fmt.Sprintf("other-%d-%d-%d", round, i, n)
				batch = append(batch, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(strings.Repeat(key, 20))})
				if withPerson && n == othersInBatch/2 {
					batch = append(batch, &kgo.Record{
						Topic: topic,
						Key:   []byte(person),
						Value: []byte(`{"email":"` + email + `"}`),
					})
				}
			}
		}

		cl, err := connect(ctx, c, kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(20*time.Millisecond))
		if err != nil {
			return err
		}
		err = cl.ProduceSync(ctx, batch...).FirstErr()
		if cl.Close(); err != nil {
			return err
		}
	}
	return nil
}

// read returns all records with a value, sorted, each with its topic, partition and offset.
func read(ctx context.Context, c launcher.Cluster) (all []string, err error) {
	cl, err := connect(ctx, c)
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	err = records.Scan(ctx, cl, records.Query{Topics: topics, Range: records.Whole()}, func(r *kgo.Record) error {
		if r.Value != nil {
			all = append(all, fmt.Sprintf("%s/%d@%d %s=%s", r.Topic, r.Partition, r.Offset, r.Key, r.Value))
		}
		return nil
	})

	slices.Sort(all)
	return all, err
}

func readOthers(ctx context.Context, c launcher.Cluster) ([]string, error) {
	all, err := read(ctx, c)
	return slices.DeleteFunc(all, func(r string) bool { return strings.Contains(r, person) }), err
}

// expect returns an error unless a cluster has exactly these records, at their offsets.
func expect(ctx context.Context, c launcher.Cluster, want []string) error {
	got, err := read(ctx, c)
	if err != nil {
		return err
	}

	for _, r := range got {
		if _, wanted := slices.BinarySearch(want, r); !wanted {
			return fmt.Errorf("it has the record %.100s", r)
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("it has %d records instead of %d", len(got), len(want))
	}
	return nil
}

//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	partitions = 12 // of each topic
	replicas   = 3
)

// cluster has the first three of five nodes, until it grows.
type cluster struct {
	launcher.Cluster
	all       []launcher.Node
	bootstrap string
	client    *kgo.Client
}

// newCluster prepares the nodes, but starts none. The caller must close it.
func newCluster(dir string, o options) (*cluster, error) {
	all := launcher.Loopback(dir, o.port, 5)
	c := &cluster{all: all}
	c.Cluster = launcher.Cluster{
		Broker:        launcher.Klamm,
		Binary:        os.Getenv("KLAMM"),
		Dir:           dir,
		DynamicVoters: true,
		Nodes:         all[:3],
		Properties: []string{
			balancing.KeyInterval + "=1000",
			balancing.KeyFailureThreshold + "=3000",
			fmt.Sprintf("%s=%d", balancing.KeyThrottle, o.throttle*1e6),
			balancing.KeyMaxDiskLoad + "=0.99", // the machine's disk may be nearly full
			"offsets.topic.num.partitions=3",
		},
	}
	c.bootstrap = c.Bootstrap()

	var err error
	c.client, err = kgo.NewClient(
		kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	)
	return c, err
}

// klamm runs a command, and returns its output.
func (c *cluster) klamm(ctx context.Context, args ...string) ([]byte, error) {
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, c.Binary, append(args, "-b", c.bootstrap)...)
	cmd.Stderr = &messages

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("klamm %s: %w: %s", strings.Join(args, " "), err, &messages)
	}
	return out, nil
}

func (c *cluster) createTopic(ctx context.Context, name string) error {
	_, err := c.klamm(ctx, "topic", "create", name,
		"-p", strconv.Itoa(partitions), "-r", strconv.Itoa(replicas), "-c", "min.insync.replicas=2")
	return err
}

// fill writes records with the same kind of keys as a load.
func (c *cluster) fill(ctx context.Context, topic string, count, bytes int) error {
	value := make([]byte, bytes)
	promise := kgo.AbortingFirstErrPromise(c.client)
	for n := range count {
		record := &kgo.Record{Topic: topic, Partition: int32(n % partitions), Key: fmt.Append(nil, n), Value: value}
		c.client.Produce(ctx, record, promise.Promise())
	}
	return promise.Err()
}

// awaitSettled waits until the balancer rests, and exactly the given nodes hold replicas, each about as many as the others.
// It returns their numbers.
func (c *cluster) awaitSettled(ctx context.Context, holders ...int32) (counts []int, err error) {
	err = launcher.Retry(ctx, func() error {
		// Metadata is cheaper to poll than a command.
		if counts, err = c.countReplicas(ctx, holders); err != nil {
			return errors.Join(err, pause(ctx, pollInterval))
		}

		var status balancing.Status
		out, err := c.klamm(ctx, "cluster", "balancer", "-o", "json")
		if err == nil {
			err = json.Unmarshal(out, &status)
		}
		if err == nil && status.State != balancing.Ready {
			err = errors.Join(fmt.Errorf("the balancer is %s: %s", status.State, status.Reason), pause(ctx, pollInterval))
		}
		return err
	})
	return counts, err
}

func (c *cluster) countReplicas(ctx context.Context, holders []int32) ([]int, error) {
	metadata, err := kadm.NewClient(c.client).Metadata(ctx)
	if err != nil {
		return nil, err
	}

	held := map[int32]int{}
	total := 0
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if len(p.Replicas) != replicas || len(p.ISR) != replicas {
				return nil, fmt.Errorf("%s/%d has the replicas %v, and %v are in sync", p.Topic, p.Partition, p.Replicas, p.ISR)
			}
			for _, id := range p.Replicas {
				held[id]++
				total++
			}
		}
	}

	var counts []int
	mean := float64(total) / float64(len(holders))
	for _, id := range holders {
		if share := float64(held[id]) / mean; len(held) != len(holders) || share < 0.8 || share > 1.2 {
			return nil, fmt.Errorf("the replicas by node are %v, and should be within 20%% of their mean on %v", held, holders)
		}
		counts = append(counts, held[id])
	}
	return counts, nil
}

// verify checks that a topic has the keys from 0 to count-1, once and in order, and nothing else.
func (c *cluster) verify(ctx context.Context, topic string, count int) error {
	ends, err := kadm.NewClient(c.client).ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	stored := 0
	ends.Each(func(end kadm.ListedOffset) { stored += int(end.Offset) })
	if stored != count {
		return fmt.Errorf("%s has %d records, and %d were acknowledged", topic, stored, count)
	}

	reader, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...), kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer reader.Close()

	for read := 0; read < count; {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read %s, after %d of %d records: %w", topic, read, count, err)
		}

		for r := range fetches.RecordsAll() {
			if want := fmt.Sprint(r.Offset*partitions + int64(r.Partition)); string(r.Key) != want {
				return fmt.Errorf("%s/%d has the key %s at offset %d, where %s belongs", topic, r.Partition, r.Key,
					r.Offset, want)
			}
			read++
		}
	}
	return nil
}

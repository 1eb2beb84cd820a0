//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// patience is how long a broker may take to start, and a copier to catch up.
const patience = 10 * time.Minute

// logLines is how much of a log an error shows.
const logLines = 20

// clusters are Apache Kafka as the source, and Klamm.
type clusters struct {
	dir          string
	from, to     string
	source, home *kadm.Client
	brokers      []*launcher.Process
}

func startClusters(ctx context.Context) (c *clusters, err error) {
	c = &clusters{from: fmt.Sprint("127.0.0.1:", *port), to: fmt.Sprint("127.0.0.1:", *port+1)}
	if c.dir, err = os.MkdirTemp("", "klamm-bench-mirror"); err != nil {
		return nil, err
	}

	if c.source, err = c.startBroker(ctx, "kafka", *port); err == nil {
		c.home, err = c.startBroker(ctx, "klamm", *port+1)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *clusters) startBroker(ctx context.Context, name string, port int) (*kadm.Client, error) {
	args, err := launcher.BenchCommand(ctx, name, []string{"KLAMM=" + *klamm}, filepath.Join(c.dir, name), strconv.Itoa(port))
	if err != nil {
		return nil, err
	}

	broker, err := c.start(name, args...)
	if err != nil {
		return nil, err
	}
	c.brokers = append(c.brokers, broker)

	admin, err := kadm.NewOptClient(kgo.SeedBrokers(fmt.Sprint("127.0.0.1:", port)), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return nil, err
	}

	return admin, await(ctx, name+" to start", func() bool {
		brokers, err := admin.ListBrokers(ctx)
		return err == nil && len(brokers) > 0
	})
}

func (c *clusters) start(name string, args ...string) (*launcher.Process, error) {
	p := &launcher.Process{Args: args, Log: filepath.Join(c.dir, name+".log")}
	return p, p.Start()
}

func (c *clusters) close() {
	for _, broker := range c.brokers {
		broker.Kill()
	}
	_ = os.RemoveAll(c.dir) // it is a temporary directory
}

func (c *clusters) deleteTopic(ctx context.Context, topic string) {
	for _, admin := range []*kadm.Client{c.source, c.home} {
		_, _ = admin.DeleteTopic(ctx, topic) // only to free the disk
	}
}

// awaitCopy returns once the copy has as many records as the original.
func (c *clusters) awaitCopy(ctx context.Context, topic string) error {
	count := func(admin *kadm.Client) (total int64, err error) {
		ends, err := admin.ListEndOffsets(ctx, topic)
		ends.Each(func(end kadm.ListedOffset) { total += end.Offset })
		return total, errors.Join(err, ends.Error())
	}

	want, err := count(c.source)
	if err != nil {
		return err
	}

	return await(ctx, "the copy of "+topic, func() bool {
		got, err := count(c.home)
		return err == nil && got >= want
	})
}

func await(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for !done() {
		if !backoff.Sleep(ctx, 200*time.Millisecond) {
			return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
		}
	}
	return nil
}

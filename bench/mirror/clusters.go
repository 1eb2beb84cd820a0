//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// patience is how long a broker may take to start, and a copier to catch up.
const patience = 10 * time.Minute

// process is a running program.
type process struct {
	*exec.Cmd
	log string
}

func (p *process) pid() int { return p.Process.Pid }

func (p *process) stop() {
	_ = p.Process.Kill() // it may have ended
	_ = p.Wait()
}

// output returns the end of what it has printed.
func (p *process) output() string {
	text, _ := os.ReadFile(p.log) // only for an error message
	return string(text[max(len(text)-2000, 0):])
}

// clusters are Apache Kafka as the source, and Klamm.
type clusters struct {
	dir          string
	from, to     string
	source, home *kadm.Client
	brokers      []*process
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
	launcher := exec.CommandContext(ctx, "bench/brokers/"+name, filepath.Join(c.dir, name), strconv.Itoa(port))
	launcher.Env, launcher.Stderr = append(os.Environ(), "KLAMM="+*klamm), os.Stderr
	lines, err := launcher.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", launcher.Path, err)
	}

	broker, err := c.start(ctx, name, strings.Split(strings.TrimSpace(string(lines)), "\n")...)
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

func (c *clusters) start(ctx context.Context, name string, args ...string) (*process, error) {
	p := &process{exec.CommandContext(ctx, args[0], args[1:]...), filepath.Join(c.dir, name+".log")}
	log, err := os.Create(p.log)
	if err != nil {
		return nil, err
	}
	defer log.Close()

	p.Stdout, p.Stderr = log, log
	return p, p.Start()
}

func (c *clusters) close() {
	for _, broker := range c.brokers {
		broker.stop()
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

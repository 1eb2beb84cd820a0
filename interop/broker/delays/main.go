//go:build unix

// Command delays tests delay topics with other people's clients, and with many records while the scheduler and the brokers are
// killed. It also adds partitions to a topic while those clients use it. It runs in the repository's root, and prints a line
// "ok NAME" or "FAIL NAME: why" for each check.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

type options struct {
	klamm    string
	port     int
	records  int
	spread   time.Duration
	kills    int
	seed     uint64
	scale    bool
	slowdown int
}

// cluster is three brokers and a scheduler in a process of its own.
type cluster struct {
	options
	bootstrap    string
	brokers      []*launcher.Process
	scheduler    *launcher.Process
	schedulerURL string
}

func main() {
	var o options
	flag.StringVar(&o.klamm, "klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	flag.IntVar(&o.port, "port", 22400, "first port; uses seven")
	flag.IntVar(&o.records, "records", 30_000, "how many records get random delays")
	flag.DurationVar(&o.spread, "spread", 12*time.Second, "the longest delay")
	flag.IntVar(&o.kills, "kills", 1, "how often the scheduler and a broker are killed")
	flag.Uint64Var(&o.seed, "seed", 1, "seed of the delays")
	flag.BoolVar(&o.scale, "scale", false, "measure memory and restart time")
	flag.IntVar(&o.slowdown, "slowdown", 0, "by how much ten times the records may multiply the restart time, or 0")
	flag.Parse()

	launcher.Main("delays", func(ctx context.Context, dir string) error { return run(ctx, o, dir) })
}

func run(ctx context.Context, o options, dir string) (err error) {
	c := &cluster{options: o, schedulerURL: fmt.Sprintf("http://127.0.0.1:%d", o.port+6)}
	c.brokers, c.bootstrap, err = launcher.StartThree(ctx, o.klamm, dir, o.port,
		"offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0")
	for _, broker := range c.brokers {
		defer broker.Kill()
	}
	if err != nil {
		return err
	}

	c.scheduler = &launcher.Process{
		Log:  filepath.Join(dir, "scheduler.log"),
		Args: []string{o.klamm, "scheduler", "serve", "-b", c.bootstrap, "--listen", c.schedulerURL, "--timeout", "5m"},
	}
	defer c.scheduler.Kill()

	if o.scale {
		if err := c.checkScale(ctx); err != nil {
			return err
		}
	}

	for topic, partitions := range map[string]int{"java": 1, "librdkafka": 1, crashTopic: 4} {
		if err := c.createTopics(ctx, topic, partitions); err != nil {
			return err
		}
	}
	if err := c.scheduler.Start(); err != nil {
		return err
	}

	if err := c.checkClients(ctx); err != nil {
		return err
	}

	if err := c.checkGrowth(ctx); err != nil {
		return err
	}

	return c.checkCrashes(ctx)
}

// createTopics creates a topic, and its delay topic with the suffix .later.
func (c *cluster) createTopics(ctx context.Context, name string, partitions int) error {
	if err := c.command(ctx, "topic", "create", name, "-r", "3", "-p", strconv.Itoa(partitions)); err != nil {
		return err
	}

	return c.command(ctx, "topic", "create", name+".later", "-r", "3", "-c", "klamm.delay.target="+name)
}

func (c *cluster) command(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, c.klamm, append(args, "-b", c.bootstrap)...).CombinedOutput(); err != nil {
		return fmt.Errorf("klamm %v: %w: %s", args, err, out)
	}

	return nil
}

//go:build unix

// Command queues counts the runs of jobs, with and without faults. The script suite runs it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	commandTimeout = 3 * time.Minute
	// lock is the shortest that brokers allow by default.
	lock = 15 * time.Second
)

var (
	klamm   = flag.String("klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	port    = flag.Int("port", 22450, "first port; uses seven")
	spring  = flag.String("spring", "", "class path of spring-kafka")
	cases   = flag.String("cases", "", "regular expression for the cases to run")
	workers = flag.String("workers", "", "regular expression for the kinds of workers to run")
	restart = flag.String("restart", "", "the same for the case restart")
	long    = flag.Duration("long", 20*time.Second, "how long the longest job takes")
	jobs    = flag.Int("jobs", 5000, "how many jobs the cases accepted and crashes send")
	kills   = flag.Int("kills", 1, "how often they kill a node")
	slow    = flag.Duration("slow", 2*time.Second, "how long the slow jobs of crashes take")
	seed    = flag.Uint64("seed", 1, "seed for the choice of victims")
	worker  = flag.Bool("worker", false, "be a worker; the arguments are the brokers and the file of receipts")
)

// cluster is three nodes and a REST proxy.
type cluster struct {
	dir, bootstrap string
	nodes          []*launcher.Process
	proxy          *launcher.Process
}

func main() {
	flag.Parse()
	if *worker {
		log.Fatal(workInProcess(flag.Arg(0), flag.Arg(1)))
	}

	launcher.Main("queues", run)
}

func run(ctx context.Context, dir string) error {
	c := &cluster{dir: dir}
	defer c.stop()
	if err := c.start(ctx); err != nil {
		return err
	}

	var kinds []kind
	isSelected := func(name string) bool { return selects(*cases, name) }
	if slices.ContainsFunc([]string{"once", "faults", "restart", "accepted"}, isSelected) {
		var err error
		if kinds, err = c.buildWorkers(ctx); err != nil {
			return err
		}
	}

	restarted := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !selects(*restart, k.name) })

	var failures []error
	for _, each := range []struct {
		name  string
		kinds []kind
		run   func(context.Context, []*team) error
	}{
		{"once", kinds, forEach(runOnce)},
		{"faults", kinds, forEach(runFaults)},
		{"restart", restarted, c.runRestart},
	} {
		if selects(*cases, each.name) && len(each.kinds) > 0 {
			failures = append(failures, c.withTeams(ctx, each.name, each.kinds, each.run))
		}
	}

	if selects(*cases, "accepted") {
		failures = append(failures, c.runAccepted(ctx, kinds))
	}
	if selects(*cases, "crashes") {
		failures = append(failures, c.runCrashes(ctx))
	}
	return errors.Join(failures...)
}

func selects(pattern, name string) bool { return regexp.MustCompile(pattern).MatchString(name) }

// forEach returns a case that runs with all teams at the same time, and reports the result of each.
func forEach(check func(context.Context, *team) (string, error)) func(context.Context, []*team) error {
	return func(ctx context.Context, teams []*team) error {
		return together(teams, func(t *team) error {
			summary, err := check(ctx, t)
			if err != nil {
				fmt.Printf("FAIL %s: %s\n", t.queue, strings.Join(strings.Fields(err.Error()), " "))
				return errors.New(t.queue + " has failed")
			}

			fmt.Println("ok", t.queue, summary)
			return nil
		})
	}
}

func together(teams []*team, f func(*team) error) error {
	errs := make([]error, len(teams))

	var running sync.WaitGroup
	for i, t := range teams {
		running.Go(func() { errs[i] = f(t) })
	}
	running.Wait()

	return errors.Join(errs...)
}

func (c *cluster) start(ctx context.Context) (err error) {
	c.nodes, c.bootstrap, err = launcher.StartThree(ctx, *klamm, c.dir, *port, "klamm.services=scheduler",
		"offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0")
	if err != nil {
		return err
	}

	c.proxy = &launcher.Process{
		Args: []string{*klamm, "rest", "serve", "-b", c.bootstrap, "--listen", "http://" + proxyAddress()},
		Log:  filepath.Join(c.dir, "proxy.log"),
	}
	return c.proxy.Start()
}

func proxyAddress() string { return fmt.Sprint("127.0.0.1:", *port+6) }

func (c *cluster) stop() {
	if c.proxy != nil {
		c.proxy.Kill()
	}
	for _, node := range c.nodes {
		node.Kill()
	}
}

// awaitInSync returns once another node can go down.
func (c *cluster) awaitInSync(ctx context.Context) error {
	return launcher.Retry(ctx, func() error {
		time.Sleep(time.Second)

		cl, err := connect(ctx, c.bootstrap)
		if err != nil {
			return err
		}
		defer cl.Close()

		topics, err := cl.Admin.ListTopicsWithInternal(ctx)
		for _, topic := range topics {
			for _, p := range topic.Partitions {
				if len(p.ISR) < len(p.Replicas) {
					return fmt.Errorf("partition %d of %s has only %v in sync", p.Partition, p.Topic, p.ISR)
				}
			}
		}
		return err
	})
}

func connect(ctx context.Context, bootstrap string, opts ...kgo.Opt) (*client.Client, error) {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": bootstrap}, nil)
	if err != nil {
		return nil, err
	}

	config.Timeout = commandTimeout
	return config.Connect(ctx, opts...)
}

func (c *cluster) describe(ctx context.Context, queue string) (d queues.Description, err error) {
	described, err := c.command(ctx, "queue describe -o json "+queue, "")
	if err != nil {
		return d, err
	}

	if err := json.Unmarshal([]byte(described), &d); err != nil {
		return d, err
	}
	if d.Waiting == nil || d.Delayed == nil || d.Dead == nil {
		return d, fmt.Errorf("queue %s is not counted: %v", queue, d.Problems)
	}
	return d, nil
}

func (c *cluster) command(ctx context.Context, line, input string) (string, error) {
	return c.commandOf(ctx, input, strings.Fields(line)...)
}

func (c *cluster) commandOf(ctx context.Context, input string, words ...string) (string, error) {
	var messages strings.Builder
	args := append(slices.Clone(words), "-b", c.bootstrap, "--timeout", commandTimeout.String())
	cmd := exec.CommandContext(ctx, *klamm, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &messages

	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("klamm %s: %w: %s", strings.Join(words, " "), err, &messages)
	}
	return string(output), nil
}

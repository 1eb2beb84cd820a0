//go:build unix

// Command balancing shows with real processes that a cluster balances and heals itself. Under load from Java and librdkafka, it
// grows three nodes to five, kills one for good and drains another. No command moves a partition.
//
// It prints a line `ok NAME ...` or `FAIL NAME: why` for each step, for each topic's records, and for the latency of each
// producer and of the disk.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// archive is a topic that only holds bytes, in records of archiveRecordBytes.
	archive            = "archive"
	archiveRecordBytes = 10_000

	pollInterval = 200 * time.Millisecond
)

type options struct {
	port      int
	megabytes int
	throttle  int
	rest      time.Duration
	slowdown  float64
}

// step changes the cluster, after which exactly the holders should have replicas.
type step struct {
	name    string
	do      func(context.Context, *cluster) error
	holders []int32
}

func main() {
	var o options
	flag.IntVar(&o.port, "port", 22200, "the first of ten ports")
	flag.IntVar(&o.megabytes, "megabytes", 30, "what the cluster holds at the start, in one copy")
	flag.IntVar(&o.throttle, "throttle", balancing.DefaultThrottle/1e6, "the megabytes that each node may copy in a second")
	flag.DurationVar(&o.rest, "rest", 5*time.Second, "how long the latency is measured before anything moves")
	flag.Float64Var(&o.slowdown, "slowdown", 0, "the most by which the producers' p99 may be multiplied; 0 only reports it")
	flag.Parse()

	launcher.Main("balancing", func(ctx context.Context, dir string) error { return run(ctx, dir, o) })
}

func run(ctx context.Context, dir string, o options) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 14*time.Minute)
	defer cancel()

	c, err := newCluster(dir, o)
	if err != nil {
		return err
	}
	defer func() {
		c.client.Close()
		err = errors.Join(err, launcher.Stop(dir, syscall.SIGKILL))
	}()
	if err := c.Start(ctx); err != nil {
		return err
	}

	archived := o.megabytes * 1e6 / archiveRecordBytes
	if err := c.createTopic(ctx, archive); err != nil {
		return err
	}
	if err := c.fill(ctx, archive, archived, archiveRecordBytes); err != nil {
		return err
	}

	commands, err := launcher.ClientCommands(ctx, "interop/broker/balancing/SteadyLoad.java", "interop/broker/balancing/load.py")
	if err != nil {
		return err
	}
	var loads []*load
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		if err := c.createTopic(ctx, name); err != nil {
			return err
		}
		l, err := startLoad(c, name, commands[name])
		if err != nil {
			return err
		}
		defer l.close()
		loads = append(loads, l)
	}

	steps := []step{
		{"rest", func(ctx context.Context, _ *cluster) error { return pause(ctx, o.rest) }, []int32{1, 2, 3}},
		{"grow", grow, []int32{1, 2, 3, 4, 5}},
		{"lose", lose, []int32{1, 3, 4, 5}},
		{"drain", drain, []int32{1, 4, 5}},
	}
	if err := warmUp(ctx, loads); err != nil {
		return err
	}

	disk := &load{name: "disk"}
	probing, stopProbing := context.WithCancel(ctx)
	probed := make(chan error)
	go func() { probed <- probeDisk(probing, dir, disk) }()

	marks, err := runSteps(ctx, c, steps, append([]*load{disk}, loads...))
	stopProbing()
	if err := errors.Join(err, <-probed); err != nil {
		return err
	}

	if err := verifyAll(ctx, c, loads, archived); err != nil {
		return err
	}

	err = checkLatency(disk, steps, marks[disk], 0)
	for _, l := range loads {
		err = errors.Join(err, checkLatency(l, steps, marks[l], o.slowdown))
	}
	return err
}

// warmUp waits until the clients and the disk are at rest.
func warmUp(ctx context.Context, loads []*load) error {
	for _, l := range loads {
		if err := l.awaitWarm(ctx); err != nil {
			return err
		}
	}

	// What the kernel has yet to write would count as latency at rest, and flatter the moves.
	syscall.Sync()
	return pause(ctx, time.Second)
}

// runSteps returns, for each load, how many records had been acknowledged before each step and after the last.
func runSteps(ctx context.Context, c *cluster, steps []step, loads []*load) (map[*load][]int, error) {
	marks := map[*load][]int{}
	mark := func() {
		for _, l := range loads {
			marks[l] = append(marks[l], l.acked())
		}
	}

	mark()
	for _, s := range steps {
		began := time.Now()
		if err := s.do(ctx, c); err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}

		counts, err := c.awaitSettled(ctx, s.holders...)
		if err != nil {
			status, _ := c.klamm(ctx, "cluster", "balancer") // only to explain the error
			return nil, fmt.Errorf("%s: %w\n%s", s.name, err, status)
		}
		mark()
		fmt.Printf("ok %s after %.1f s, nodes %v hold %v replicas\n", s.name, time.Since(began).Seconds(), s.holders, counts)
	}
	return marks, nil
}

func grow(ctx context.Context, c *cluster) error {
	c.Nodes = c.all
	return c.Start(ctx)
}

func lose(_ context.Context, c *cluster) error { return launcher.Stop(c.Dir, syscall.SIGKILL, 2) }

// drain sets the key and nothing else, so that no command can have moved a partition. Then it waits as an operator would.
func drain(ctx context.Context, c *cluster) error {
	if _, err := c.klamm(ctx, "cluster", "config", "--broker", "3", "--set", balancing.KeyDrain+"=true"); err != nil {
		return err
	}

	_, err := c.klamm(ctx, "node", "drain", "3", "--wait")
	return err
}

// verifyAll ends the loads, and reads all topics back from the three nodes that are left. The cluster must be healthy without
// the other two.
func verifyAll(ctx context.Context, c *cluster, loads []*load, archived int) error {
	counts := map[string]int{archive: archived}
	for _, l := range loads {
		if err := l.finish(ctx); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		counts[l.name] = l.acked()
	}

	if _, err := c.klamm(ctx, "node", "remove", "2"); err != nil {
		return err
	}
	if err := launcher.Stop(c.Dir, syscall.SIGTERM, 3); err != nil {
		return err
	}
	if _, err := c.klamm(ctx, "node", "remove", "3"); err != nil {
		return err
	}
	if _, err := c.klamm(ctx, "cluster", "health", "--wait", "--min-free", "0", "--timeout", "3m"); err != nil {
		return err
	}
	fmt.Println("ok remove the cluster is healthy without nodes 2 and 3")

	for _, topic := range slices.Sorted(maps.Keys(counts)) {
		if err := c.verify(ctx, topic, counts[topic]); err != nil {
			return err
		}
		fmt.Printf("ok records/%s %d acknowledged, 0 lost, 0 duplicated\n", topic, counts[topic])
	}
	return nil
}

// checkLatency compares the p99 of the first step with the p99 of all other steps together.
func checkLatency(l *load, steps []step, marks []int, slowdown float64) error {
	var each []string
	for i, s := range steps {
		each = append(each, fmt.Sprintf("%s %v", s.name, l.p99(marks[i], marks[i+1]).Round(100*time.Microsecond)))
	}

	moving := l.p99(marks[1], marks[len(steps)])
	ratio := float64(moving) / float64(l.p99(marks[0], marks[1]))
	figures := fmt.Sprintf("p99 %v, %.2f times that at rest (%s)", moving.Round(100*time.Microsecond), ratio,
		strings.Join(each, ", "))
	if slowdown > 0 && ratio > slowdown {
		return fmt.Errorf("%s has %s", l.name, figures)
	}

	fmt.Printf("ok latency/%s %s\n", l.name, figures)
	return nil
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

//go:build linux

// Command mirror compares the CPU time and the memory that the mirror service and MirrorMaker 2 need to copy the same records
// from Apache Kafka to Klamm. It needs Linux, java and mvn, and uses only 127.0.0.1. Run it in the root of the tree:
//
//	go run ./bench/mirror -klamm ./klamm
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/bench/internal/webserver"
	"github.com/klamm/klamm/internal/testing/launcher"
)

var (
	klamm  = flag.String("klamm", "./klamm", "the klamm binary")
	port   = flag.Int("port", 21900, "the first of two free ports; the two from 100 above must be free too")
	size   = flag.Int("mib", 1024, "MiB of records in a pass, before compression")
	warmUp = flag.Int("warm-up", 2, "passes of MirrorMaker that do not count; the service gets none")
	only   = flag.String("rows", "*", "a pattern for the rows to run, such as lz4-*")
	alone  = flag.Bool("alone", false, "leave out MirrorMaker")
)

// row is a workload.
type row struct {
	codec      string
	partitions int32
}

func (r row) String() string { return fmt.Sprintf("%s-%d", r.codec, r.partitions) }

// cost is what a copier has used for a pass.
type cost struct {
	cpu    time.Duration
	memory int64 // resident at the peak of its whole life
}

func (c cost) perGiB() float64 { return c.cpu.Seconds() * 1024 / float64(*size) }

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "mirror:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if _, err := webserver.Addresses(*port, 2); err != nil {
		return err
	}
	if *klamm, err = filepath.Abs(*klamm); err != nil {
		return err
	}

	c, err := startClusters(ctx)
	if err != nil {
		return err
	}
	defer c.close()

	limit, err := relay()
	if err != nil {
		return err
	}

	fmt.Printf("a relay between two sockets: %.2f CPU-s/GiB\n\n", limit.perGiB())
	fmt.Println("| compression | partitions | mirror, CPU-s/GiB | MirrorMaker 2 | ratio | mirror, MiB | MirrorMaker 2 |")
	fmt.Println("|---|--:|--:|--:|--:|--:|--:|")
	for _, r := range []row{{"none", 16}, {"lz4", 16}, {"none", 1000}, {"lz4", 1000}} {
		if wanted, _ := filepath.Match(*only, r.String()); !wanted {
			continue
		}
		if err := c.compare(ctx, r); err != nil {
			return fmt.Errorf("%s: %w", r, err)
		}
	}
	return nil
}

func (c *clusters) compare(ctx context.Context, r row) error {
	ours, err := c.measure(ctx, r, "service-"+r.String(), c.startService, 0)
	if err != nil {
		return err
	}

	var theirs cost
	if !*alone {
		if theirs, err = c.measure(ctx, r, "maker-"+r.String(), c.startMirrorMaker, *warmUp); err != nil {
			return err
		}
	}

	fmt.Printf("| %s | %d | %.2f | %.2f | %.2f | %d | %d |\n", r.codec, r.partitions,
		ours.perGiB(), theirs.perGiB(), ours.perGiB()/theirs.perGiB(), ours.memory>>20, theirs.memory>>20)
	return nil
}

// starter starts a process that copies a topic.
type starter func(ctx context.Context, r row, topic string) (*launcher.Process, error)

// measure returns what a new copier uses for a pass, after some that do not count.
func (c *clusters) measure(ctx context.Context, r row, topic string, start starter, warmUp int) (cost, error) {
	if _, err := c.source.CreateTopic(ctx, r.partitions, 1, nil, topic); err != nil {
		return cost{}, err
	}
	defer c.deleteTopic(ctx, topic)

	copier, err := start(ctx, r, topic)
	if err != nil {
		return cost{}, err
	}
	defer copier.Kill()

	// The first records show that it has found every partition.
	if _, err := c.pass(ctx, copier, r, topic, int(r.partitions)*recordsPerBatch); err != nil {
		return cost{}, err
	}

	var used cost
	for range warmUp + 1 {
		if used.cpu, err = c.pass(ctx, copier, r, topic, *size<<20/recordSize); err != nil {
			return cost{}, err
		}
	}

	used.memory, err = usage.PeakMemory(copier.Pid())
	return used, err
}

// pass writes records while a copier runs, and returns the CPU time that it has used once it has copied them.
func (c *clusters) pass(ctx context.Context, copier *launcher.Process, r row, topic string, records int) (time.Duration, error) {
	before, err := usage.CPUTime(copier.Pid())
	if err != nil {
		return 0, err
	}

	if err := c.write(ctx, r, topic, records); err != nil {
		return 0, err
	}
	if err := c.awaitCopy(ctx, topic); err != nil {
		return 0, fmt.Errorf("%w\n%s", err, launcher.Tail(copier.Log, logLines))
	}

	after, err := usage.CPUTime(copier.Pid())
	return after - before, err
}

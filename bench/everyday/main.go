//go:build linux

// Command everyday compares Klamm with Apache Kafka in the workloads that applications really have, through real clients,
// and with each broker's defaults. It needs Linux and the repository's root as its working directory, and uses only
// 127.0.0.1. bench/README.md describes the method.
//
//	go run ./bench/everyday -klamm ./klamm                       the everyday rows
//	go run ./bench/everyday -klamm ./klamm sweep pairs           one thing varied at a time, and then seeded pairs
//	go run ./bench/everyday -klamm ./klamm java+lz4 jobs+far     only these cells
//	go run ./bench/everyday -klamm ./klamm intake                five requests in flight, with each codec
//	go run ./bench/everyday -klamm ./klamm -steady 5m            end-to-end latencies at a fixed rate
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	klamm     = flag.String("klamm", "./klamm", "the klamm binary")
	launchers = flag.String("brokers", "klamm,kafka", "launchers of bench/brokers, or limit; ratios are first/other")
	nodes     = flag.Int("nodes", 1, "the nodes of each cluster; partitions have up to three replicas")
	rounds    = flag.Int("rounds", 3, "how many turns of each broker are measured")
	turn      = flag.Duration("turn", 3*time.Second, "how long a turn lasts")
	maxWarmUp = flag.Duration("warm-up", 2*time.Minute, "the longest warm-up of a broker for one cell")
	seed      = flag.Uint64("seed", 1, "the seed of the pairs")
	pairCount = flag.Int("pairs", 12, "the number of pairs")
	steady    = flag.Duration("steady", 0, "produce at a fixed rate for this long, and print end-to-end latencies")
	rate      = flag.Int("rate", 20_000, "the records a second with -steady")
	port      = flag.Int("port", 26100, "the first port; each cluster takes 300")
	keep      = flag.Bool("keep", false, "keep the brokers' data and logs also when nothing fails")
	asLimit   = flag.Bool("serve-limit", false, "run as the stub that -brokers limit starts")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "everyday:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	if *asLimit {
		return serveLimit(flag.Arg(0), flag.Arg(1), flag.Arg(2))
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	cells, err := chosenCells()
	if err != nil {
		return err
	}

	b, err := newBench(ctx)
	if err != nil {
		return err
	}
	defer func() { b.close(err != nil || *keep) }()

	if *steady > 0 {
		return b.compareSteady(ctx, cells)
	}
	return b.compare(ctx, cells)
}

// chosenCells returns the cells that the arguments name. Those that need the same brokers follow each other.
func chosenCells() ([]cell, error) {
	if *nodes < 1 || *nodes > maxNodes || *rounds < 1 || *rate < 1 {
		return nil, fmt.Errorf("-nodes must be 1 to %d, and -rounds and -rate at least 1", maxNodes)
	}

	names := flag.Args()
	switch {
	case len(names) > 0:
	case *steady > 0:
		names = []string{"lz4"}
	default:
		names = []string{"everyday"}
	}

	cells, err := parseCells(names)
	if err != nil {
		return nil, err
	}

	hasLimit := slices.Contains(strings.Split(*launchers, ","), limitName)
	for _, c := range cells {
		switch {
		case c.workload == "pipelined" && (*nodes > 1 || *steady > 0):
			return nil, errors.New("pipelined measures the rate of one node; leave out -nodes and -steady")
		case hasLimit && (c.workload != "pipelined" || c.security != mutualTLS || c.far):
			return nil, fmt.Errorf("%s: the limit only takes pipelined over TLS; leave it out of -brokers", c.name)
		}
	}

	slices.SortStableFunc(cells, func(a, b cell) int { return slices.Compare(a.brokerProperties, b.brokerProperties) })
	return cells, nil
}

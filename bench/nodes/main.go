// Command nodes measures what an idle node costs in clusters of real processes, and checks that these clusters work: they take
// records on every partition without an election, also in a burst that overloads the machine, and lose none when their controller
// is killed. It needs Linux, and uses only 127.0.0.1.
//
//	go run ./bench/nodes -klamm ./klamm
//	go run ./bench/nodes -klamm ./klamm -against ./klamm-0.4 -sizes 1,10 -replicas 0
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var (
	klamm      = flag.String("klamm", "./klamm", "the klamm binary")
	against    = flag.String("against", "", "another klamm binary, whose clusters run at the same time")
	sizes      = flag.String("sizes", "10,100", "the numbers of nodes, separated by commas")
	replicas   = flag.Int("replicas", 90, "the replicas on each node; with 0, the clusters have no topics and no node is killed")
	settle     = flag.Duration("settle", 15*time.Second, "how long a cluster is idle before it is measured")
	idle       = flag.Duration("idle", 30*time.Second, "how long it is measured")
	port       = flag.Int("port", 24000, "the first port; each node takes two")
	pointCount = flag.Int("points", 0, "give the nodes a store, and take this many restore points")
	keep       = flag.Bool("keep", false, "keep the nodes' data and logs also when nothing fails")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "nodes:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	binaries := []string{*klamm}
	if *against != "" {
		binaries = append(binaries, *against)
	}

	var rows []row
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 1 || size == 2 {
			return fmt.Errorf("-sizes has %q; use 1, or numbers from 3 up", text)
		}

		measured, err := runClusters(ctx, binaries, size)
		rows = append(rows, measured...)
		if err != nil {
			printRows(rows)
			return err
		}
	}
	printRows(rows)
	return nil
}

// runClusters runs a cluster of each binary. They are measured at the same time, so that noise affects all alike.
func runClusters(ctx context.Context, binaries []string, size int) (rows []row, err error) {
	dir, err := os.MkdirTemp("", "klamm-bench-nodes")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil || *keep {
			fmt.Println("the nodes' data and logs are in", dir)
			return
		}
		err = os.RemoveAll(dir)
	}()

	var clusters []*cluster
	for i, binary := range binaries {
		c := newCluster(binary, fmt.Sprintf("%s/%d", dir, i), *port+2*size*i, size)
		defer c.stop()
		if err := c.prepare(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", c, err)
		}
		clusters = append(clusters, c)
	}

	if rows, err = measureIdle(ctx, clusters); err != nil {
		return nil, err
	}

	// Only the first cluster gets the burst, and the other one stops before it, because an earlier release may not survive it.
	for _, c := range clusters[1:] {
		if err := c.verify(ctx); err != nil {
			return rows, fmt.Errorf("%s: %w", c, err)
		}
		c.stop()
	}

	c := clusters[0]
	if err = c.burst(ctx); err == nil {
		err = c.verify(ctx)
	}
	if err != nil {
		return rows, fmt.Errorf("%s: %w", c, err)
	}
	return rows, nil
}

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// bench has the clusters of a run.
type bench struct {
	dir      string
	keys     *keys
	programs *programs

	clusters   []*cluster
	properties []string // that the clusters were started with
}

func newBench(ctx context.Context) (*bench, error) {
	dir, err := os.MkdirTemp("", "klamm-bench-everyday")
	if err != nil {
		return nil, err
	}

	keys, err := newKeys(ctx, dir)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &bench{dir: dir, keys: keys, programs: newPrograms(dir)}, nil
}

func (b *bench) close(keepFiles bool) {
	b.stopClusters()

	if keepFiles {
		fmt.Println("the brokers' data and logs are in", b.dir)
		return
	}
	_ = os.RemoveAll(b.dir)
}

// compare measures the cells, and prints a row for each. A cell that fails does not end the run.
func (b *bench) compare(ctx context.Context, cells []cell) error {
	fmt.Printf("nodes: %d, rounds: %d\n\n", *nodes, *rounds)
	printHeader("units/s", "CPU-µs/unit", "p99 of a step, ms", "CPU-s to set up")

	var failed, costlier []string
	for _, c := range cells {
		if err := b.startClusters(ctx, c.brokerProperties); err != nil {
			return err
		}

		results, err := b.measure(ctx, c)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			fmt.Printf("FAIL %s: %v\n", c.name, err)
			failed = append(failed, c.name)
			continue
		}

		cpu := column(results, result.cpuPerUnit)
		printRow(c.name, column(results, result.rate), cpu, column(results, result.p99), column(results, result.setUpSeconds))
		if len(cpu) == 2 && medianRatio(cpu) > 1 {
			costlier = append(costlier, fmt.Sprintf("%s (%.2f)", c.name, medianRatio(cpu)))
		}
	}

	if len(costlier) > 0 {
		fmt.Println("\nthe first broker needs more CPU time in:", strings.Join(costlier, ", "))
	}
	if len(failed) > 0 {
		return fmt.Errorf("these cells failed: %s", strings.Join(failed, ", "))
	}
	return nil
}

// measure returns the results of each cluster's turns. The clusters alternate, so that noise affects them alike.
func (b *bench) measure(ctx context.Context, c cell) (results [][]result, err error) {
	var loads []*load
	defer func() {
		for _, l := range loads {
			err = errors.Join(err, l.close(ctx))
		}
	}()

	for _, cluster := range b.clusters {
		l := b.newLoad(cluster, c)
		loads = append(loads, l)
		if err := l.prepare(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", cluster.launcher, err)
		}
		if err := l.warmUp(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", cluster.launcher, err)
		}
	}

	results = make([][]result, len(loads))
	for range *rounds {
		for i, l := range loads {
			r, err := l.takeTurn(ctx, *turn)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", l.cluster.launcher, err)
			}
			results[i] = append(results[i], r)
		}
	}
	return results, nil
}

// startClusters starts the clusters, unless they run with these properties. A JVM that keeps running stays warm.
func (b *bench) startClusters(ctx context.Context, properties []string) error {
	if len(b.clusters) > 0 && slices.Equal(properties, b.properties) {
		return nil
	}
	b.stopClusters()
	b.properties = properties

	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()

	for i, launcher := range strings.Split(*launchers, ",") {
		c := &cluster{
			launcher:  launcher,
			dir:       fmt.Sprintf("%s/%d-%s", b.dir, i+1, launcher),
			firstPort: *port + i*portsOfCluster,
			keys:      b.keys,
		}
		b.clusters = append(b.clusters, c)

		if err := c.start(ctx, properties); err != nil {
			return fmt.Errorf("start %s: %w", launcher, err)
		}
	}
	return nil
}

func (b *bench) stopClusters() {
	for _, c := range b.clusters {
		c.stop()
	}
	b.clusters = nil
}

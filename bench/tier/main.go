//go:build linux

// Command tier measures what tiered storage costs, as ratios within one run: uploads, cold reads, a move, a start with
// much remote data, topics that are not tiered, restore points and restores. It needs Linux and the repository's root as
// its working directory, and uses only 127.0.0.1. bench/README.md describes the method.
//
//	go run ./bench/tier -klamm ./klamm -against ./klamm-0.4
package main

import (
	"context"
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
	against   = flag.String("against", "", "a klamm binary without tiered storage, to compare untiered topics with")
	storeKind = flag.String("store", "minio", "minio or directory")
	parts     = flag.String("parts", "uploads,history,untiered,points,restores", "what to measure")
	megabytes = flag.Int64("megabytes", 512, "the MiB that each pass writes")
	history   = flag.Int64("history", 2048, "the MiB in the partition that is read and moved")
	rounds    = flag.Int("rounds", 3, "how often the sides of a comparison take turns")
	durable   = flag.Bool("durable", true, "the topics' flush.before.ack")
	port      = flag.Int("port", 24500, "the first of seven ports")
	scratch   = flag.String("dir", "", "where to put the temporary directory")
	readUpTo  = flag.Int64("read", 0, "only read the history up to this offset; the benchmark starts itself with it")
)

// bench is one run.
type bench struct {
	dir   string
	store *store
}

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "tier:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()

	if *readUpTo > 0 {
		return readCold(ctx, *readUpTo)
	}

	b := new(bench)
	if b.dir, err = os.MkdirTemp(*scratch, "klamm-tier-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if b.store, err = startStore(ctx, b.dir); err != nil {
		return err
	}
	defer b.store.stop()

	all := map[string]func(context.Context) error{
		"uploads":  b.measureUploads,
		"history":  b.measureHistory,
		"untiered": b.measureUntiered,
		"points":   b.measurePoints,
		"restores": b.measureRestores,
	}
	fmt.Println("| measure | result | compared with | which has | ratio | goal |\n|---|--:|---|--:|--:|---|")
	for name := range strings.SplitSeq(*parts, ",") {
		if all[name] == nil {
			return fmt.Errorf("-parts: %q is not uploads, history, untiered, points or restores", name)
		}
		if err := all[name](ctx); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// samples are the results of the rounds.
type samples []float64

func (s *samples) add(value float64) { *s = append(*s, value) }

func (s samples) median() float64 { return slices.Sorted(slices.Values(s))[len(s)/2] }

// row prints the medians of two sides, with a format such as "%.0f MB/s".
func row(measure, format string, result samples, other string, base samples, goal string) {
	fmt.Printf("| %s | %s | %s | %s | %.2f | %s |\n", measure, fmt.Sprintf(format, result.median()), other,
		fmt.Sprintf(format, base.median()), result.median()/base.median(), goal)
}

// rate returns megabytes per second.
func rate(bytes int64, took time.Duration) float64 { return float64(bytes) / 1e6 / took.Seconds() }

// await polls until check returns nil, and returns its last error after two minutes.
func await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

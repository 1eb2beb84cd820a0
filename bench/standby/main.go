//go:build linux

// Command standby measures what a standby's cuts cost the primary's producers, and how much the way back copies. It runs two
// clusters of three nodes, and uses only 127.0.0.1:
//
//	go run ./bench/standby -klamm ./klamm
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

var (
	klamm      = flag.String("klamm", "./klamm", "the klamm binary")
	port       = flag.Int("port", 21900, "the first of 18 free ports")
	partitions = flag.String("partitions", "16,10000", "the partitions of each row, with commas")
	rounds     = flag.Int("rounds", 5, "how often to measure with and without cuts, for the medians; 0 measures only the way back")
	duration   = flag.Duration("duration", 20*time.Second, "how long each measurement takes; a cut comes every 5s")
	pace       = flag.Int("pace", 5000, "records a second while the p99 is measured")
	difference = flag.Int("differ-mib", 32, "MiB that each cluster gets alone before the way back")
)

// settleTime lets the mirror service notice a new definition, and finish a cut that is under way.
const settleTime = 5 * time.Second

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "standby:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if *rounds < 0 || *pace < 1 || *difference < 1 || *duration < time.Second {
		return errors.New("-rounds must be at least 0, -pace and -differ-mib at least 1, and -duration at least 1s")
	}
	if *klamm, err = filepath.Abs(*klamm); err != nil {
		return err
	}

	fmt.Println("| partitions | records/s | with cuts | ratio | p99, ms | with cuts | ratio " +
		"| MiB that differ | MiB of the way back | ratio |")
	fmt.Println("|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|")
	for text := range strings.SplitSeq(*partitions, ",") {
		count, err := strconv.ParseInt(text, 10, 32)
		if err != nil || count < 1 {
			return fmt.Errorf("-partitions has %q, which is no positive number", text)
		}
		if err := measureRow(ctx, int32(count)); err != nil {
			return fmt.Errorf("%d partitions: %w", count, err)
		}
	}

	return nil
}

// measureRow starts a pair of its own, and prints a row.
func measureRow(ctx context.Context, partitions int32) error {
	dir, err := os.MkdirTemp("", "klamm-bench-standby")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	b, err := startBench(ctx, dir, partitions)
	defer b.close()
	if err != nil {
		return err
	}

	// The latencies come first. After gigabytes at the full rate, the disk would decide them.
	p99s, err := b.compareCuts(ctx, b.measureP99)
	if err != nil {
		return err
	}

	rates, err := b.compareCuts(ctx, b.measureRate)
	if err != nil {
		return err
	}

	differ, copied, err := b.goBack(ctx)
	if err != nil {
		return fmt.Errorf("the way back: %w", err)
	}

	fmt.Fprintf(os.Stderr, "records/s %s\np99 %s\n", rates, p99s)
	fmt.Printf("| %d | %s | %s | %.1f | %.1f | %.2f |\n",
		partitions, rates.cells(0), p99s.cells(1), differ, copied, copied/differ)
	return nil
}

// samples has the results with cuts, and without.
type samples map[bool][]float64

// String returns all results, so that a reader sees their spread.
func (s samples) String() string {
	return fmt.Sprintf("without cuts %.1f, with cuts %.1f", s[false], s[true])
}

// cells returns the medians with some decimals, and their ratio.
func (s samples) cells(decimals int) string {
	if len(s) == 0 {
		return "- | - | -"
	}

	without, with := quantile(s[false], 0.5), quantile(s[true], 0.5)
	return fmt.Sprintf("%.*f | %.*f | %.2f", decimals, without, decimals, with, with/without)
}

func quantile(values []float64, q float64) float64 {
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)))]
}

// compareCuts turns the cuts on and off. The mirror copies in both cases, so that only the cuts differ.
func (b *bench) compareCuts(ctx context.Context, measure func(context.Context) (float64, error)) (samples, error) {
	results := samples{}
	for round := range *rounds {
		// The order alternates, because the logs grow.
		for _, cuts := range []bool{round%2 == 1, round%2 == 0} {
			if err := b.freeDisk(ctx); err != nil {
				return nil, err
			}
			if err := b.setCuts(ctx, cuts); err != nil {
				return nil, err
			}

			result, err := measure(ctx)
			if err != nil {
				return nil, err
			}
			results[cuts] = append(results[cuts], result)
		}
	}

	return results, nil
}

// setCuts returns when the mirror has caught up, and takes cuts or not.
func (b *bench) setCuts(ctx context.Context, on bool) error {
	if err := b.pair.Mirror(ctx, "alter", fmt.Sprint("--standby=", on)); err != nil {
		return err
	}
	if err := b.awaitEqual(ctx); err != nil {
		return err
	}

	if on {
		return b.pair.AwaitCut(ctx)
	}
	backoff.Sleep(ctx, settleTime)
	return ctx.Err()
}

// goBack gives each cluster records that the other lacks, and reverses the mirror. It returns the MiB of those records, and
// the MiB that have passed the link in either direction until the clusters were equal.
func (b *bench) goBack(ctx context.Context) (differ, copied float64, err error) {
	records := *difference << 20 / recordSize
	if err := b.setCuts(ctx, true); err != nil {
		return 0, 0, err
	}
	if err := b.diverge(ctx, records); err != nil {
		return 0, 0, err
	}

	before := b.pair.LinkBytes()
	if err := errors.Join(b.pair.Mirror(ctx, "resume"), b.pair.Mirror(ctx, "reverse")); err != nil {
		return 0, 0, err
	}
	if err := b.awaitEqual(ctx); err != nil {
		return 0, 0, err
	}

	return float64(2 * *difference), float64(b.pair.LinkBytes()-before) / (1 << 20), nil
}

// diverge fails over while the mirror is paused, and writes some records to the primary before and to the standby after that.
func (b *bench) diverge(ctx context.Context, records int) error {
	if err := b.pair.Mirror(ctx, "pause"); err != nil {
		return err
	}

	backoff.Sleep(ctx, settleTime)
	if err := b.write(ctx, b.primary, records); err != nil {
		return err
	}
	if err := b.pair.Mirror(ctx, "failover", "--yes"); err != nil {
		return err
	}

	return b.write(ctx, b.standby, records)
}

// Command lookup measures lookups by key over REST, in a topic and in one of a tenth of its size, beside a scan by kcat.
// Then it erases a key. It fails if it misses a target. It needs Linux and kcat, and uses only 127.0.0.1.
//
//	go run ./bench/lookup -klamm ./klamm
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/storage/keyindex"
)

const partitions = 12

// The targets.
const (
	maxP99            = 10 * time.Millisecond
	minScanRatio      = 100
	maxGrowth         = 2
	maxBytesPerRecord = 3
)

var (
	klamm       = flag.String("klamm", "./klamm", "the klamm binary")
	kcat        = flag.String("kcat", "kcat", "the kcat binary")
	port        = flag.Int("port", 21910, "the first of three free ports")
	keyCount    = flag.Int("keys", 10_000_000, "the keys of the larger topic")
	valueBytes  = flag.Int("value-bytes", 100, "the size of each value")
	lookupCount = flag.Int("lookups", 5000, "how many lookups are measured in each topic")
	compression = flag.String("compression", "none", "the producer's codec")
	batchBytes  = flag.Int("batch-bytes", 1_000_000, "the producer's largest batch, before compression")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "lookup:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	s, err := startSetup(ctx)
	if err != nil {
		return err
	}
	defer s.stop()

	small, large := &topic{name: "small", keys: *keyCount / 10}, &topic{name: "large", keys: *keyCount}
	for _, t := range []*topic{small, large} {
		if err := t.prepare(ctx, s); err != nil {
			return err
		}
	}

	// The topics take turns, so that noise hits both.
	for range *lookupCount {
		if err := errors.Join(small.measure(ctx, s), large.measure(ctx, s)); err != nil {
			return err
		}
	}

	memory, err := s.metric(ctx, "klamm_key_index_memory_bytes")
	if err != nil {
		return err
	}

	erased, err := large.eraseKey(ctx, s)
	if err != nil {
		return err
	}
	return report(small, large, memory, erased)
}

// report prints the results, and returns the targets that they miss.
func report(small, large *topic, memory float64, erased erasure) (missed error) {
	fmt.Println("| keys | first lookup | index built after | p50 | p99 | scan by kcat | scan / p99 | index, bytes a record |")
	fmt.Println("|--:|--:|--:|--:|--:|--:|--:|--:|")
	for _, t := range []*topic{small, large} {
		fmt.Printf("| %d | %s | %s | %s | %s | %s | %.0f | %.2f |\n", t.keys,
			t.first.Round(time.Millisecond), t.built.Round(time.Millisecond),
			t.percentile(50).Round(time.Microsecond), t.percentile(99).Round(time.Microsecond),
			t.scan.Round(time.Millisecond), t.scanRatio(), t.bytesPerRecord())
	}

	growth := func(percent int) float64 {
		return float64(large.percentile(percent)) / float64(small.percentile(percent))
	}
	fmt.Printf("\nTen times the keys take %.2f times as long at p50, and %.2f at p99. Both indexes take %.0f KiB of memory.\n",
		growth(50), growth(99), memory/1024)
	fmt.Printf("Erasing one key among %d MB takes %s, and rewrites %d of %d segments, with %d MB.\n",
		erased.bytes/1e6, erased.took.Round(time.Millisecond), erased.rewritten, erased.segments, erased.rewrittenBytes/1e6)

	check := func(holds bool, format string, args ...any) {
		if !holds {
			missed = errors.Join(missed, fmt.Errorf("missed: "+format, args...))
		}
	}
	check(large.percentile(99) <= maxP99, "a p99 of %s", maxP99)
	check(large.scanRatio() >= minScanRatio, "a p99 of 1/%d of a scan", minScanRatio)
	check(max(growth(50), growth(99)) <= maxGrowth, "at most %d times as long with ten times the keys", maxGrowth)
	check(large.bytesPerRecord() <= maxBytesPerRecord, "%d bytes a record on disk", maxBytesPerRecord)
	check(memory <= keyindex.DefaultMemoryBytes, "%d MiB of memory", keyindex.DefaultMemoryBytes>>20)
	check(erased.rewritten == 1, "an erasure that rewrites only the segment with the key")
	return missed
}

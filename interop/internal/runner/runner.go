//go:build unix

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// errFailed says that the run has not passed, and that its output says why.
var errFailed = errors.New("the run has failed")

// runner runs suites in several lanes.
type runner struct {
	out       io.Writer
	root      string // the folder of the suites
	cache     string // where suites keep files from one run to the next
	logs      string // empty for a temporary directory that stays only after a failure
	broker    string // launcher.Klamm or launcher.Kafka
	klamm     string // empty to build it
	bootstrap string // the caller's broker; empty to start one for each suite that needs it
	skips     string // the file with the tests to leave out, or "none"
	seed      string // the caller's; empty to let the form choose
	firstPort int
	lanes     int
	long      bool
	ci        bool

	scratch string // for the binary and the brokers' data
}

// runNamed runs the named suites, or all that fit the broker.
func (r *runner) runNamed(ctx context.Context, names []string) error {
	selected, err := r.choose(names)
	if err != nil {
		return err
	}

	return r.run(ctx, selected)
}

func (r *runner) choose(names []string) ([]suite, error) {
	if len(names) == 0 {
		return slices.DeleteFunc(slices.Clone(suites), func(s suite) bool {
			return r.broker == launcher.Kafka && s.klammOnly || r.bootstrap != "" && s.broker != givenBroker
		}), nil
	}

	var selected []suite
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		s, err := findSuite(name)
		if err != nil {
			return nil, err
		}
		selected = append(selected, s)
	}

	return selected, nil
}

func (r *runner) run(ctx context.Context, selected []suite) error {
	began := time.Now()

	var err error
	r.scratch, err = os.MkdirTemp("", "klamm-interop-data.")
	if err != nil {
		return err
	}
	defer os.RemoveAll(r.scratch)

	if err := r.buildKlamm(ctx); err != nil {
		return err
	}

	keepLogs := r.logs != ""
	if keepLogs {
		err = os.MkdirAll(r.logs, 0o755)
	} else {
		r.logs, err = os.MkdirTemp("", "klamm-interop.")
	}
	if err != nil {
		return err
	}

	// The seed comes first, in case the run does not end, and last, beside its result.
	r.seed = cmp.Or(r.seed, r.defaultSeed())
	fmt.Fprintln(r.out, "SEED="+r.seed)

	sum := r.summarize(r.runAll(ctx, selected), time.Since(began))
	fmt.Fprintln(r.out, "SEED="+r.seed)
	if sum.failed > 0 {
		fmt.Fprintln(r.out, "logs:", r.logs)
	} else if !keepLogs {
		_ = os.RemoveAll(r.logs) // it is only a temporary directory
	}

	fmt.Fprintln(r.out, sum)
	if sum.failed > 0 || sum.passed == 0 {
		return errFailed
	}

	return nil
}

// defaultSeed makes the short forms repeatable, and lets each run of the long forms try something new.
func (r *runner) defaultSeed() string {
	if r.long {
		return strconv.Itoa(2 + rand.IntN(1e9))
	}

	return "1"
}

func (r *runner) buildKlamm(ctx context.Context) error {
	if r.klamm != "" {
		return nil
	}

	r.klamm = filepath.Join(r.scratch, "klamm")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", r.klamm, "./cmd/klamm").CombinedOutput(); err != nil {
		return fmt.Errorf("build klamm: %w\n%s", err, out)
	}

	return nil
}

// runAll starts the longest suites first, so that all lanes end at about the same time. Those that need all cores follow.
func (r *runner) runAll(ctx context.Context, selected []suite) []result {
	slices.SortStableFunc(selected, func(a, b suite) int { return cmp.Compare(b.seconds, a.seconds) })

	var together, alone []suite
	for _, s := range selected {
		// On the caller's broker, suites would see each other's topics and groups.
		if s.alone || s.aloneWhenLong && r.long || r.bootstrap != "" {
			alone = append(alone, s)
		} else {
			together = append(together, s)
		}
	}

	return append(r.runLanes(ctx, together, r.lanes), r.runLanes(ctx, alone, 1)...)
}

// runLanes prints the output of each suite when it has ended.
func (r *runner) runLanes(ctx context.Context, selected []suite, lanes int) []result {
	queue := make(chan suite, len(selected))
	for _, s := range selected {
		queue <- s
	}
	close(queue)

	var running sync.WaitGroup
	defer running.Wait()

	ended := make(chan result)
	for range lanes {
		running.Go(func() {
			for s := range queue {
				ended <- r.runSuite(ctx, s)
			}
		})
	}

	var results []result
	for range selected {
		res := <-ended
		fmt.Fprintf(r.out, "== %s\n%s", res.name, res.output)
		results = append(results, res)
	}

	return results
}

// summarize prints a row for each suite, and returns the sum.
func (r *runner) summarize(results []result, elapsed time.Duration) totals {
	row := func(name string, t totals, elapsed, cpu time.Duration) {
		fmt.Fprintf(r.out, "%-20s %5d passed %4d failed %4d skipped %5.0f s %5.0f s of CPU\n",
			name, t.passed, t.failed, t.skipped, elapsed.Seconds(), cpu.Seconds())
	}

	var sum totals
	var cpu time.Duration
	fmt.Fprintln(r.out)
	for _, res := range results {
		row(res.name, res.totals, res.elapsed, res.cpu)
		sum.passed += res.passed
		sum.failed += res.failed
		sum.skipped += res.skipped
		cpu += res.cpu
	}
	row("total", sum, elapsed, cpu)

	return sum
}

//go:build linux

// Command overload sends a seeded mix of the largest requests that the limits allow to the services of klamm dev, beside a
// producer. The process has 1 GiB of memory. It must stay alive and lose no record, and each request must get an answer or a
// refusal that names a limit. Small requests must get their answers. Then backlogs that exceed the memory must be worked off.
//
// It prints a line "ok NAME" or "FAIL NAME: why" for each kind of request, and for the process.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

var (
	klamm    = flag.String("klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	port     = flag.Int("port", 22000, "first port; uses nine")
	duration = flag.Duration("duration", 2*time.Minute, "how long new requests are sent; each kind is sent at least once")
	clients  = flag.Int("clients", 8, "requests at a time")
	readers  = flag.Int("readers", 200, "readers of a backlog at a time")
	depth    = flag.Int("depth", 1, "multiplies how many records each of them reads; at most 150")
	seed     = flag.Uint64("seed", 1, "seed for the order of the requests")
	only     = flag.String("only", "", "regular expression for the kinds of requests to send")
	verbose  = flag.Bool("v", false, "print each outcome to standard error, with the memory of the process")
)

// hangTimeout guards against a request that never ends.
const hangTimeout = 5 * time.Minute

// namesLimit matches a refusal that says which limit it has met.
var namesLimit = regexp.MustCompile(`(?i)\blimit\b|(more than|larger than|at most|may have) \d`)

func main() {
	flag.Parse()
	launcher.Main("overload", run)
}

func run(ctx context.Context, dir string) error {
	node, err := startNode(ctx, dir)
	defer node.process.Kill()
	if err != nil {
		return err
	}
	if err := prepare(ctx, node); err != nil {
		return err
	}
	if err := startOTLP(ctx, node); err != nil {
		return err
	}

	chosen := regexp.MustCompile(*only)
	kinds := slices.DeleteFunc(allKinds(), func(k kind) bool { return !chosen.MatchString(k.name) })

	producer, err := startProducer(ctx, node.brokers())
	if err != nil {
		return err
	}
	tallies := sendMix(ctx, node, kinds)
	produced, producerErr := producer.finish(ctx)

	for i, k := range kinds {
		report(k.name, tallies[i].String(), tallies[i].failure)
	}
	report("producer", produced, producerErr)

	for _, b := range allBacklogs() {
		if !chosen.MatchString(b.name) {
			continue
		}

		limited, cancel := context.WithTimeout(ctx, hangTimeout)
		began := time.Now()
		figures, err := b.run(limited, node)
		cancel()
		report(b.name, fmt.Sprintf("%s in %.1f s, %s", figures, time.Since(began).Seconds(), node.memory()), err)
	}

	peak, err := node.checkMemory()
	if err != nil {
		return err
	}
	report("memory", peak, nil)

	report("budget", "all of it is free again", node.checkBudget(ctx))
	return nil
}

func report(name, figures string, err error) {
	if err != nil {
		fmt.Printf("FAIL %s: %v (seed %d)\n", name, err, *seed)
		return
	}

	fmt.Printf("ok %s %s\n", name, figures)
}

// sendMix sends the kinds in random order, round after round, and returns a tally for each.
func sendMix(ctx context.Context, n *node, kinds []kind) []tally {
	tallies := make([]tally, len(kinds))
	next := make(chan int)

	var sending sync.WaitGroup
	for range *clients {
		sending.Go(func() {
			for i := range next {
				ctx, cancel := context.WithTimeout(ctx, hangTimeout)
				began := time.Now()
				refusal, err := kinds[i].send(ctx, n)
				took := time.Since(began)
				cancel()

				if *verbose {
					fmt.Fprintf(os.Stderr, "%s: %.1f s, %s: %v %.200q\n", kinds[i].name, took.Seconds(), n.memory(), err, refusal)
				}
				tallies[i].add(kinds[i], refusal, err, took)
			}
		})
	}

	rng := rand.New(rand.NewPCG(*seed, 0))
	end := time.Now().Add(*duration)
	for round := 0; round == 0 || time.Now().Before(end); round++ {
		for _, i := range rng.Perm(len(kinds)) {
			if round == 0 || time.Now().Before(end) {
				next <- i
			}
		}
	}

	close(next)
	sending.Wait()
	return tallies
}

// tally counts the outcomes of one kind of request.
type tally struct {
	mu                sync.Mutex // guards what follows
	answers, refusals int
	slowest           time.Duration
	failure           error
}

func (t *tally) add(k kind, refusal string, err error, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.slowest = max(t.slowest, took)
	switch {
	case err != nil:
		t.failure = fmt.Errorf("no answer: %w", err)
	case refusal == "", k.mistake != "" && strings.Contains(refusal, k.mistake):
		t.answers++
	case k.small:
		t.failure = fmt.Errorf("a small request was refused: %.400s", refusal)
	case namesLimit.MatchString(refusal):
		t.refusals++
	default:
		t.failure = fmt.Errorf("the refusal names no limit: %.400s", refusal)
	}
}

// String returns the counts and the longest time.
func (t *tally) String() string {
	return fmt.Sprintf("%d answered, %d refused, slowest %.1f s", t.answers, t.refusals, t.slowest.Seconds())
}

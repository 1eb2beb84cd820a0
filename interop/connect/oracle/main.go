//go:build unix

// Command oracle copies seeded workloads from real databases through change data capture into the JDBC and search sinks, and
// compares the results. The script suite runs it, in the repository's root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// The ports, relative to the first.
const (
	portShared  = 0 // the server that holds all targets, and most sources
	portPrimary = 1 // the source of a round that kills its server
	portReplica = 2
	portSearch  = 3 // and the next one
	portWorkers = 5 // one for each lane
	lanes       = 4
)

// rig holds the settings of a run.
type rig struct {
	klamm, bootstrap, dir string
	port, steps           int
	seed, seeds           uint64
	only                  *regexp.Regexp
	timeout               time.Duration
	confluentOnly         bool
	searchURL             string

	// ownPorts is held by the round that uses portPrimary and portReplica.
	ownPorts sync.Mutex
	failures atomic.Int64
}

func main() {
	var r rig
	flag.StringVar(&r.klamm, "klamm", "klamm", "the binary")
	flag.StringVar(&r.bootstrap, "bootstrap", "", "the brokers")
	flag.IntVar(&r.port, "port", 22100, "the first of ten ports")
	flag.IntVar(&r.steps, "steps", 30, "the steps of a round")
	flag.Uint64Var(&r.seed, "seed", 1, "the first seed")
	flag.Uint64Var(&r.seeds, "seeds", 1, "how many seeds to run")
	flag.DurationVar(&r.timeout, "timeout", 2*time.Minute, "how long a target may differ from its source")
	flag.BoolVar(&r.confluentOnly, "confluent", false, "never use Debezium's JDBC sink, which older releases lack")
	servers := flag.String("servers", "postgres postgres18 mariadb mysql sqlite mosquitto rabbitmq", "the servers")
	search := flag.String("search", "", "opensearch, or empty for a mock")
	only := flag.String("only", "", "a pattern for the rounds to run, which are named SERVER/SCENARIO")
	flag.Parse()

	launcher.Main("oracle", func(ctx context.Context, dir string) (err error) {
		r.dir = dir
		if r.only, err = regexp.Compile("^(?:" + *only + ")"); err != nil {
			return err
		}
		return r.run(ctx, strings.Fields(*servers), *search)
	})
}

func (r *rig) run(ctx context.Context, servers []string, search string) error {
	// PostgreSQL and OpenSearch run as another user.
	if err := os.Chmod(r.dir, 0o711); err != nil {
		return err
	}

	stop, err := r.startSearch(ctx, search)
	defer stop()
	if err != nil {
		return err
	}

	for _, kind := range servers {
		if err := r.runServer(ctx, kind); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}

	if n := r.failures.Load(); n > 0 {
		return fmt.Errorf("%d rounds failed", n)
	}
	return ctx.Err()
}

// runServer runs each scenario with each seed, several at a time.
func (r *rig) runServer(ctx context.Context, kind string) error {
	switch kind {
	case "mosquitto", "rabbitmq":
		return r.runQueues(ctx, kind)
	case "sqlite":
		r.runTrials(ctx, append(r.targetTrials(kind, nil), r.pollTrials(kind, nil)...))
		return nil
	}

	var rounds []*round
	for seed := r.seed; seed < r.seed+r.seeds; seed++ {
		for _, s := range scenariosFor(kind) {
			if r.only.MatchString(kind + "/" + s.name) {
				rounds = append(rounds, newRound(r, kind, s, seed))
			}
		}
	}

	shared := r.newServer(kind, kind, portShared)
	trials := append(r.targetTrials(kind, shared), r.pollTrials(kind, shared)...)
	if len(rounds)+len(trials) == 0 {
		return nil
	}

	defer shared.Kill()
	if err := shared.start(ctx); err != nil {
		return err
	}

	queue := make(chan *round, len(rounds))
	for _, next := range rounds {
		queue <- next
	}
	close(queue)

	var running sync.WaitGroup
	for lane := range lanes {
		running.Go(func() {
			for next := range queue {
				if ctx.Err() == nil {
					r.report(next, next.run(ctx, shared, r.port+portWorkers+lane))
				}
			}
		})
	}
	running.Wait()

	r.runTrials(ctx, trials)
	return nil
}

func (r *rig) report(done *round, err error) {
	if stop, ok := errors.AsType[stoppedWithCause](err); ok {
		fmt.Printf("ok %s seed %d: stopped: %.200s\n", done.name(), done.seed, oneLine(stop.trace))
		return
	}
	if err == nil {
		fmt.Printf("ok %s seed %d: equal\n", done.name(), done.seed)
		return
	}

	r.failures.Add(1)
	replay := fmt.Sprintf("SEED=%d SEEDS=1 STEPS=%d ONLY='%s$' interop/run connect-oracle", done.seed, r.steps, done.name())
	fmt.Printf("FAIL %s: %s | steps: %s | statements, settings and log: %s | replay: %s\n",
		done.name(), oneLine(err.Error()), strings.Join(done.steps, ", "), done.dir, replay)
}

func oneLine(text string) string { return strings.ReplaceAll(text, "\n", " | ") }

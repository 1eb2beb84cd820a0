//go:build unix

// Command reports causes faults in services, and checks the verdict of klamm cluster health, which is told no address of a
// service. The verdicts are the same wherever the services run.
//
// It prints a line "ok NAME" or "FAIL NAME: why" for each fault.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/internal/rig"
)

// The places where the services run.
const (
	beside = "beside" // in the third of three nodes
	alone  = "alone"  // in processes of their own
	kafka  = "kafka"  // the same, with Apache Kafka
)

// probeInterval is how often health is started while a verdict is awaited.
const probeInterval = 2 * time.Second

func main() {
	s := &site{klamm: os.Getenv("KLAMM")}
	flag.Func("klamm", "path of the klamm binary", rig.Absolute(&s.klamm))
	flag.StringVar(&s.place, "place", alone, "beside, alone or kafka")
	flag.IntVar(&s.port, "port", 21700, "first port; uses ten")
	limit := flag.Duration("limit", 30*time.Second, "how long a verdict may take")
	flag.Parse()

	launcher.Main("reports-"+s.place, func(ctx context.Context, dir string) error {
		s.dir = dir
		defer s.kill()
		return run(ctx, s, *limit)
	})
}

func run(ctx context.Context, s *site, limit time.Duration) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	if err := s.use(ctx); err != nil {
		return err
	}

	for _, f := range faults {
		if err := launcher.Retry(ctx, func() error { return s.judge(ctx, healthy) }); err != nil {
			return fmt.Errorf("before %s: %w", f.name, err)
		}
		if err := f.cause(s, ctx); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}

		began := time.Now()
		if err := probe(ctx, s, f.verdict, limit); err != nil {
			return fmt.Errorf("%s: no verdict within %s: %w", f.name, limit, err)
		}
		fmt.Printf("ok %s/%s after %s\n", s.place, f.name, time.Since(began).Round(100*time.Millisecond))

		if err := f.repair(s, ctx); err != nil {
			return fmt.Errorf("after %s: %w", f.name, err)
		}
	}

	return nil
}

// probe starts health on a schedule, as a monitoring system does, until one run gives a verdict. It does not wait for the run
// before, because one that begins before a frozen broker is fenced waits for that broker.
func probe(ctx context.Context, s *site, want verdict, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	var runs sync.WaitGroup
	defer runs.Wait()
	defer cancel()

	results := make(chan error)
	schedule := time.NewTicker(probeInterval)
	defer schedule.Stop()

	latest := errors.New("no run has ended")
	for {
		select {
		case <-schedule.C:
			runs.Go(func() {
				select {
				case results <- s.judge(ctx, want):
				case <-ctx.Done():
				}
			})
		case latest = <-results:
			if latest == nil {
				return nil
			}
		case <-ctx.Done():
			return latest
		}
	}
}

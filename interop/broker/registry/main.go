//go:build unix

// Command registry registers schemas at three instances of the schema registry at once, while instances and brokers are killed and
// paused. Afterwards every acknowledged id must stand for its schema at every instance, and at a new one.
//
// It prints a line "ok NAME" or "FAIL NAME: why" for each check.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/klamm/klamm/internal/testing/launcher"
)

type options struct {
	klamm     string
	bootstrap string
	port      int
	rounds    int
	seed      uint64
}

func main() {
	var o options
	flag.StringVar(&o.klamm, "klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	flag.StringVar(&o.bootstrap, "bootstrap", "", "use these brokers, and only fail instances; empty starts three Klamm nodes")
	flag.IntVar(&o.port, "port", 21600, "first port; uses nine")
	flag.IntVar(&o.rounds, "rounds", 2, "how often each fault happens")
	flag.Uint64Var(&o.seed, "seed", 1, "seed for the choice of victims")
	flag.Parse()
	launcher.Main("registry", func(ctx context.Context, dir string) error { return run(ctx, o, dir) })
}

func run(ctx context.Context, o options, dir string) error {
	var brokers, instances []*launcher.Process
	defer func() {
		for _, p := range append(instances, brokers...) {
			p.Kill()
		}
	}()
	if o.bootstrap == "" {
		var err error
		if brokers, o.bootstrap, err = launcher.StartThree(ctx, o.klamm, dir, o.port); err != nil {
			return err
		}
	}
	var urls []string
	for i := range 3 {
		url := fmt.Sprintf("http://127.0.0.1:%d", o.port+6+i)
		p := &launcher.Process{
			Log:  filepath.Join(dir, fmt.Sprintf("instance-%d.log", i)),
			Args: []string{o.klamm, "registry", "serve", "-b", o.bootstrap, "--listen", url, "--timeout", "5m"},
		}
		if err := p.Start(); err != nil {
			return err
		}
		urls, instances = append(urls, url), append(instances, p)
	}

	w := startWriters(ctx, urls)
	defer w.stop()
	rng := rand.New(rand.NewPCG(o.seed, 0))
	for range o.rounds {
		// The others have to go on without the victim, and all three once it is back.
		during, after := func() error { return w.await(ctx, 2) }, func() error { return w.await(ctx, 3) }
		if err := launcher.Attack(rng, during, after, instances, brokers); err != nil {
			return err
		}
	}
	acknowledged, err := w.stop()
	if err != nil {
		return err
	}
	fmt.Printf("ok no-id-twice %d schemas, %d failed attempts\n", len(acknowledged), w.failures.Load())

	instances[0].Kill() // so that one has to read the topic from the start
	if err := instances[0].Start(); err != nil {
		return err
	}
	for _, url := range urls {
		if err := verify(ctx, url, acknowledged); err != nil {
			return fmt.Errorf("%s: %w", url, err)
		}
	}
	fmt.Println("ok no-id-lost")
	return nil
}

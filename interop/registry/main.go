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
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

type options struct {
	klamm     string
	bootstrap string
	dir       string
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
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if o.dir, err = os.MkdirTemp("", "klamm-registry-"); err == nil {
		err = run(ctx, o)
	}
	if err != nil {
		fmt.Printf("FAIL registry: %s; the logs are in %s\n", strings.ReplaceAll(err.Error(), "\n", " | "), o.dir)
		os.Exit(1)
	}
	_ = os.RemoveAll(o.dir)
}

func run(ctx context.Context, o options) error {
	var brokers, instances []*process
	defer func() {
		for _, p := range append(instances, brokers...) {
			p.kill()
		}
	}()
	if o.bootstrap == "" {
		var err error
		if brokers, o.bootstrap, err = startBrokers(o); err != nil {
			return err
		}
	}
	var urls []string
	for i := range 3 {
		url := fmt.Sprintf("http://127.0.0.1:%d", o.port+6+i)
		p := &process{
			log:  filepath.Join(o.dir, fmt.Sprintf("instance-%d.log", i)),
			args: []string{o.klamm, "registry", "serve", "-b", o.bootstrap, "--listen", url, "--timeout", "5m"},
		}
		if err := p.start(); err != nil {
			return err
		}
		urls, instances = append(urls, url), append(instances, p)
	}

	w := startWriters(ctx, urls)
	defer w.stop()
	rng := rand.New(rand.NewPCG(o.seed, 0))
	for range o.rounds {
		for _, victims := range [][]*process{instances, brokers} {
			for _, fault := range []func(*process, func() error) error{(*process).whileKilled, (*process).whilePaused} {
				if len(victims) == 0 {
					continue
				}
				// The others have to go on without the victim, and all three once it is back.
				if err := fault(victims[rng.IntN(len(victims))], func() error { return w.await(ctx, 2) }); err != nil {
					return err
				}
				if err := w.await(ctx, 3); err != nil {
					return err
				}
			}
		}
	}
	acknowledged, err := w.stop()
	if err != nil {
		return err
	}
	fmt.Printf("ok no-id-twice %d schemas, %d failed attempts\n", len(acknowledged), w.failures.Load())

	instances[0].kill() // so that one has to read the topic from the start
	if err := instances[0].start(); err != nil {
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

// startBrokers starts a cluster of three, and returns its addresses.
func startBrokers(o options) (brokers []*process, bootstrap string, err error) {
	var addrs, controllers []string
	for i := range 3 {
		addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", o.port+i))
		controllers = append(controllers, fmt.Sprintf("127.0.0.1:%d", o.port+3+i))
	}
	for i := range 3 {
		name := filepath.Join(o.dir, fmt.Sprintf("broker-%d", i+1))
		properties := []string{
			fmt.Sprintf("node.id=%d", i+1),
			"process.roles=broker,controller",
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", addrs[i], controllers[i]),
			"controller.listener.names=CONTROLLER",
			"controller.quorum.bootstrap.servers=" + strings.Join(controllers, ","),
			"log.dirs=" + name,
			"admin.listener=",
			"transaction.state.log.num.partitions=3",
		}
		if err := os.WriteFile(name+".properties", []byte(strings.Join(properties, "\n")), 0o600); err != nil {
			return brokers, "", err
		}
		p := &process{log: name + ".log", args: []string{o.klamm, "server", "--config", name + ".properties"}}
		if err := p.start(); err != nil {
			return brokers, "", err
		}
		brokers = append(brokers, p)
	}
	bootstrap = strings.Join(addrs, ",")
	// A topic that is created before all brokers have registered would get too few replicas.
	return brokers, bootstrap, retry(context.Background(), func() error {
		return runCommand(o.klamm, "topic", "create", "three-replicas", "-r", "3", "--if-not-exists", "-b", bootstrap)
	})
}

// stallTimeout is how long anything may take on a busy machine before the run fails.
const stallTimeout = 3 * time.Minute

// retry calls f until it succeeds, and returns its last error after stallTimeout.
func retry(ctx context.Context, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

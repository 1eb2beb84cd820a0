//go:build unix

// Command streams checks package streams with real processes. Three instances of an application add up numbers while instances and
// brokers are killed and paused, and every sum must stay exact. An application with windows and joins takes over from a stopped one.
// With -java, both also take over from Java.
//
// It prints a line "ok NAME" or "FAIL NAME: why" for each check.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/internal/ledger"
	"github.com/klamm/klamm/streams"
)

type options struct {
	klamm     string
	bootstrap string
	port      int
	protocols string
	rounds    int
	rate      int
	seed      uint64
	java      string
}

func main() {
	var o options
	flag.StringVar(&o.klamm, "klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	flag.StringVar(&o.bootstrap, "bootstrap", "", "use these brokers, and only fail instances; empty starts three Klamm nodes")
	flag.IntVar(&o.port, "port", 21600, "first port; uses six")
	flag.StringVar(&o.protocols, "protocols", "streams,classic", "the group protocols to try")
	flag.IntVar(&o.rounds, "rounds", 1, "how often each fault happens")
	flag.IntVar(&o.rate, "rate", 2000, "the numbers to write in a second")
	flag.Uint64Var(&o.seed, "seed", 1, "seed for the choice of victims")
	flag.StringVar(&o.java, "java", "", "class path with Kafka Streams and the class Takeover")
	instance := flag.String("instance", "", "run as an instance of the application with this id, with the state directory as the argument")
	flag.Parse()
	if *instance != "" {
		fmt.Println(runInstance(context.Background(), config(o.bootstrap, *instance, flag.Arg(0))))
		os.Exit(1)
	}
	launcher.Main("streams", func(ctx context.Context, dir string) error { return run(ctx, o, dir) })
}

// runInstance sums the numbers by their last digit. Takeover.java has the same topology.
func runInstance(ctx context.Context, c streams.Config) error {
	b := streams.NewBuilder()
	numbers := streams.From[string, int64](b, c.ApplicationID+"-numbers")
	byDigit := streams.GroupBy(numbers, func(_ string, n int64) string { return fmt.Sprint(n % ledger.Digits) })
	byDigit.Reduce(func(sum, n int64) int64 { return sum + n }, streams.As("sums")).ToStream().To(c.ApplicationID + "-results")
	return runApp(ctx, b, c)
}

func runApp(ctx context.Context, b *streams.Builder, c streams.Config) error {
	app, err := streams.New(b, c)
	if err != nil {
		return err
	}
	return app.Run(ctx)
}

func config(bootstrap, id, dir string) streams.Config {
	return streams.Config{
		ApplicationID: id, Brokers: strings.Split(bootstrap, ","), StateDir: dir, Standbys: 1,
		ClassicGroup: strings.HasPrefix(id, "classic"), SessionTimeout: 6 * time.Second,
	}
}

func run(ctx context.Context, o options, dir string) (err error) {
	var brokers []*launcher.Process
	defer func() { kill(brokers) }()
	if o.bootstrap == "" {
		brokers, o.bootstrap, err = launcher.StartThree(ctx, o.klamm, dir, o.port, launcher.QuickStreamsGroups...)
		if err != nil {
			return err
		}
	}
	if o.java != "" {
		if err := takeOver(ctx, o, dir); err != nil {
			return fmt.Errorf("take over from Java: %w", err)
		}
		fmt.Println("ok take-over-from-java")
	}
	if err := takeOverWindows(ctx, o, dir); err != nil {
		return fmt.Errorf("take over windows and joins: %w", err)
	}
	return survive(ctx, o, dir, brokers)
}

// survive runs an application for each protocol. They share the faults, which saves the time that each costs.
func survive(ctx context.Context, o options, dir string, brokers []*launcher.Process) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var ledgers []*ledger.Ledger
	var applications [][]*launcher.Process
	defer func() { kill(slices.Concat(applications...)) }()
	for protocol := range strings.SplitSeq(o.protocols, ",") {
		l, err := ledger.New(ctx, o.bootstrap, fmt.Sprintf("%s-%d", protocol, os.Getpid()))
		if err != nil {
			return err
		}
		defer l.Close()
		ledgers, applications = append(ledgers, l), append(applications, nil)
		for i := range 3 {
			name := filepath.Join(dir, fmt.Sprint(protocol, i))
			p := &launcher.Process{Log: name + ".log", Args: []string{self, "-bootstrap", o.bootstrap, "-instance", l.ID, name}}
			applications[len(ledgers)-1] = append(applications[len(ledgers)-1], p)
			if err := p.Start(); err != nil {
				return err
			}
		}
		l.KeepWriting(ctx, o.rate)
	}
	await := func() (err error) {
		for _, l := range ledgers {
			err = errors.Join(err, l.Await(ctx, 500))
		}
		return err
	}
	if err := await(); err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(o.seed, 0))
	for range o.rounds {
		if err := launcher.Attack(rng, await, await, append(slices.Clone(applications), brokers)...); err != nil {
			return err
		}
	}
	for _, l := range ledgers {
		fmt.Printf("ok exact-sums/%s %d numbers\n", strings.Split(l.ID, "-")[0], l.Added())
	}
	return nil
}

// takeOver lets Java add up the first numbers, and Go the rest with Java's state and offsets.
func takeOver(ctx context.Context, o options, dir string) error {
	l, err := ledger.New(ctx, o.bootstrap, fmt.Sprintf("java-%d", os.Getpid()))
	if err != nil {
		return err
	}
	defer l.Close()
	stop, err := startJava(ctx, o, l.ID, filepath.Join(dir, "java"), "sums")
	if err != nil {
		return err
	}
	err = errors.Join(l.Write(ctx, 1000), l.Await(ctx, 0))
	if err := errors.Join(err, stop(), l.Write(ctx, 1000)); err != nil {
		return err
	}
	c := config(o.bootstrap, l.ID, filepath.Join(dir, "go"))
	c.Bounded = true
	if err := runInstance(ctx, c); err != nil {
		return err
	}
	return l.Await(ctx, 0)
}

// takeOverWindows hands windows and joins from Go to Go, and from Java to Go.
func takeOverWindows(ctx context.Context, o options, dir string) error {
	id := fmt.Sprint("go-windows-", os.Getpid())
	err := handOver(ctx, o, config(o.bootstrap, id, filepath.Join(dir, "second")), "windows-from-go", func() (func() error, error) {
		ctx, cancel := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() { done <- runApp(ctx, windowsAndJoins(id), config(o.bootstrap, id, filepath.Join(dir, "first"))) }()
		return func() error {
			cancel()
			return <-done
		}, nil
	})
	if err != nil || o.java == "" {
		return err
	}
	id = fmt.Sprint("java-windows-", os.Getpid())
	return handOver(ctx, o, config(o.bootstrap, id, filepath.Join(dir, "second")), "windows-from-java", func() (func() error, error) {
		return startJava(ctx, o, id, filepath.Join(dir, "java"), "windows")
	})
}

// startJava starts Takeover.java with one of its topologies.
func startJava(ctx context.Context, o options, id, dir, topology string) (stop func() error, err error) {
	java := exec.CommandContext(ctx, "java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", o.java, "Takeover", o.bootstrap, id, dir, topology)
	java.Stderr = os.Stderr
	stdin, err := java.StdinPipe() // it stops when this is closed
	if err != nil {
		return nil, err
	}
	return func() error { return errors.Join(stdin.Close(), java.Wait()) }, java.Start()
}

func kill(all []*launcher.Process) {
	for _, p := range all {
		p.Kill()
	}
}

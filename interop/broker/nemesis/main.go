//go:build linux

// Command nemesis runs a cluster of three real processes, Klamm or Apache Kafka, and lets things go wrong: processes
// die or stop, networks fail, disks fail, the power goes out. Meanwhile idempotent producers write with acks=all to
// topics with three replicas, and a group reads. Everything that was acknowledged must be there afterwards, once and in
// order.
//
// It prints a line `ok FAULT ...`, `FAIL FAULT: why` or `skip FAULT why` for each fault, with the records that were
// acknowledged, the longest time that a partition acknowledged nothing, and the time until all replicas were in sync
// again. README.md explains the faults and the figures.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	broker     string
	klamm      string
	next       string
	properties string
	heap       string
	dir        string
	port       int
	only       string
	short      bool
	nodes      int
	pairs      int
	rounds     int
	seed       uint64
	loopback   bool
	secure     bool
	balancer   bool
	deadline   time.Duration
	command    string
	clients    string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var o options
	flag.StringVar(&o.broker, "broker", "klamm", "klamm or kafka")
	flag.StringVar(&o.klamm, "klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	flag.StringVar(&o.next, "next", "",
		"path of another release's binary: the cluster is upgraded to it and rolled back, before other faults")
	flag.StringVar(&o.properties, "properties", "", "file with more properties for each node")
	flag.StringVar(&o.heap, "heap", "512m", "heap of each Kafka node")
	flag.StringVar(&o.dir, "dir", "", "where data and logs go, and stay after a failure; empty for a temporary directory")
	flag.IntVar(&o.port, "port", 21200, "first port; uses up to 300 more")
	flag.StringVar(&o.only, "faults", "", "regular expression that the whole name of a fault must match; empty for all")
	flag.BoolVar(&o.short, "short", false, "only the few faults that interop/run includes, in about a minute")
	flag.IntVar(&o.nodes, "nodes", 3, "size of the cluster; a single one must keep its records too")
	flag.IntVar(&o.pairs, "pairs", 0, "how many random pairs of faults to run afterwards, each on two nodes at a time")
	flag.IntVar(&o.rounds, "rounds", 1, "how often each fault happens")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "seed of the pairs")
	flag.BoolVar(&o.loopback, "loopback", false, "use no network namespaces and mount no disks, even with the rights to do so")
	flag.BoolVar(&o.secure, "secure", false,
		"all nodes and half of the clients log in over TLS, and users get and lose permissions and passwords during "+
			"each fault; Klamm only")
	flag.BoolVar(&o.balancer, "balancer", false,
		"the balancer rebuilds nodes within a second, and drains are among the faults; needs -nodes 4 or more")
	flag.StringVar(&o.command, "command", "",
		"instead of our own load, run this shell command, with BOOTSTRAP, NODES and RF set; "+
			"the faults happen in turn while it runs")
	flag.StringVar(&o.clients, "clients", "",
		"instead of our own load, these clients produce, consume and run transactions during the faults: "+
			"java,librdkafka,franz-go")
	flag.DurationVar(&o.deadline, "deadline", 2*time.Hour, "time that all may take")
	flag.Parse()
	ctx, cancel := context.WithTimeoutCause(ctx, o.deadline, errors.New("the -deadline has passed"))
	defer cancel()
	if err := run(ctx, o); errors.Is(err, errFailed) {
		fmt.Println(err)
		os.Exit(1)
	} else if err != nil {
		fmt.Printf("FAIL run: %s\n", oneLine(err))
		os.Exit(1)
	}
}

// errFailed says that the run was complete, and that a line of it says FAIL.
var errFailed = errors.New("some faults were not survived")

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", " | ") }

func run(ctx context.Context, o options) (err error) {
	if o.broker != "klamm" && o.broker != "kafka" {
		return fmt.Errorf("-broker %s: want klamm or kafka", o.broker)
	}
	if o.broker == "klamm" && o.klamm == "" {
		return errors.New("name the klamm binary with -klamm or KLAMM")
	}
	if o.secure && o.broker != "klamm" {
		return errors.New("-secure works only with -broker klamm")
	}
	if o.balancer && (o.broker != "klamm" || o.nodes < 4 || o.next != "") {
		return errors.New("-balancer needs -broker klamm and -nodes 4 or more, and does not work with -next")
	}
	only, err := regexp.Compile("^(" + o.only + ")$")
	if err != nil {
		return fmt.Errorf("-faults: %w", err)
	}
	var clients []client
	if o.clients != "" {
		if clients, err = chooseClients(o.clients); err != nil {
			return err
		}
	}
	if o.dir == "" {
		if o.dir, err = os.MkdirTemp("", "nemesis-"); err != nil {
			return err
		}
		defer func() {
			if err == nil {
				os.RemoveAll(o.dir)
			}
		}()
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(o.dir, "1")); err == nil {
		return fmt.Errorf("-dir %s has the data of another run, whose records would count as duplicates; remove it", o.dir)
	}
	r := rights{network: errors.New("-loopback"), disk: errors.New("-loopback")}
	if !o.loopback {
		r = probeRights(o.dir)
	}
	c, err := newCluster(ctx, o, r)
	defer func() { err = errors.Join(err, c.close()) }()
	if err != nil {
		return err
	}
	took, err := c.start(ctx)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, c.nodes[0].tail())
	}
	fmt.Printf("ok start: first replicated record after %s\n", milliseconds(took))
	if err := pause(ctx, 3*time.Second); err != nil {
		return err
	}
	for _, n := range c.nodes {
		fmt.Printf("node %d idle: %d MiB\n", n.id, n.memory()>>20)
	}

	all := faults()
	if o.balancer {
		all = slices.Concat(balancerFaults(), all)
	}
	if o.next != "" {
		all = slices.Concat(upgradeFaults(o.klamm, o.next), all)
	}
	var plan []attack
	for _, f := range all {
		switch {
		case o.only != "" && !only.MatchString(f.name) || o.short && !f.short:
		case f.needs != nil && f.needs(r) != nil:
			fmt.Printf("skip %s %s\n", f.name, oneLine(f.needs(r)))
		default:
			plan = append(plan, attack{f})
		}
	}
	plan = append(plan, pairs(plan, o.pairs, rand.New(rand.NewPCG(o.seed, 9)))...)
	if o.pairs > 0 {
		fmt.Printf("the pairs are those of -seed %d\n", o.seed)
	}
	if len(clients) > 0 {
		if err := runPipelines(ctx, c, clients, plan); err != nil {
			c.dump("clients")
			return fmt.Errorf("%w; logs and goroutines are in %s", err, o.dir)
		}
		return nil
	}
	if o.command != "" {
		n, err := runCommand(ctx, c, o.command, plan)
		if err != nil {
			c.dump("command")
			return fmt.Errorf("the command, after %d faults: %w; logs and goroutines are in %s", n, err, o.dir)
		}
		fmt.Printf("ok command through %d faults\n", n)
		return nil
	}
	failed := false
	for i, a := range plan {
		res, err := a.run(ctx, c, i)
		if err != nil {
			failed = true
			c.dump(a.name())
			fmt.Printf("FAIL %s: %s\n", a.name(), oneLine(err))
			if ctx.Err() != nil {
				break
			}
			for _, n := range c.nodes { // the next fault finds a cluster that works, if it can
				n.revive()
			}
			continue
		}
		fmt.Printf("ok %s %s\n", a.name(), res)
	}
	if failed {
		return fmt.Errorf("%w; logs and goroutines are in %s", errFailed, o.dir)
	}
	return nil
}

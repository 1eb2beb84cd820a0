// Command queue compares the CPU time that a job costs Klamm's queue and RabbitMQ's quorum queue, each on one node. Both
// confirm a job once it is on disk, and store its acknowledgement. It needs Linux and Debian's rabbitmq-server, runs in the
// repository's root, and uses only 127.0.0.1.
//
//	go run ./bench/queue -klamm ./klamm
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	name     = "jobs"
	jobBytes = 200
	passes   = 3
)

var (
	klamm = flag.String("klamm", "./klamm", "the klamm binary")
	port  = flag.Int("port", 21840, "the first of four free ports")
	ids   = flag.Bool("dedup", false, "give Klamm's queue a window of an hour, and each of its jobs an id")
)

// load is one row of the comparison. A sender and a worker each have up to window jobs under way.
type load struct {
	jobs, window int
	backlog      bool // the worker starts when the sender has ended
}

// side is a running server with its queue.
type side struct {
	pid        int
	send, work func(context.Context, load) error
}

// cost is what a pass has taken.
type cost struct{ server, clients, wall time.Duration }

// bench has the servers of a run.
type bench struct {
	dir     string
	servers []*launcher.Process
}

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	b := &bench{}
	if b.dir, err = os.MkdirTemp("", "klamm-bench-queue"); err != nil {
		return err
	}
	defer b.close()

	ours, err := b.startKlamm(ctx)
	if err != nil {
		return err
	}
	theirs, err := b.startRabbitMQ(ctx)
	if err != nil {
		return err
	}

	fmt.Println("| window | backlog | Klamm, jobs/CPU-s | RabbitMQ | ratio | ratio with the clients | Klamm, jobs/s | RabbitMQ |")
	for _, l := range []load{{1000, 1, false}, {5000, 10, false}, {20_000, 100, false}, {10_000, 10, true}} {
		k, err := ours.measure(ctx, l)
		if err != nil {
			return err
		}
		r, err := theirs.measure(ctx, l)
		if err != nil {
			return err
		}

		rate := func(d time.Duration) float64 { return float64(l.jobs) / d.Seconds() }
		fmt.Printf("| %d | %t | %.0f | %.0f | %.1f | %.1f | %.0f | %.0f |\n", l.window, l.backlog, rate(k.server), rate(r.server),
			rate(k.server)/rate(r.server), rate(k.server+k.clients)/rate(r.server+r.clients), rate(k.wall), rate(r.wall))
	}

	return nil
}

// measure returns the median pass, by the server's CPU time.
func (s side) measure(ctx context.Context, l load) (cost, error) {
	var costs []cost
	for range passes {
		before, err := s.spent()
		if err != nil {
			return cost{}, err
		}

		began := time.Now()
		both, ctx := errgroup.WithContext(ctx)
		if l.backlog {
			both.SetLimit(1)
		}
		both.Go(func() error { return s.send(ctx, l) })
		both.Go(func() error { return s.work(ctx, l) })
		if err := both.Wait(); err != nil {
			return cost{}, err
		}

		after, err := s.spent()
		if err != nil {
			return cost{}, err
		}
		costs = append(costs, cost{after.server - before.server, after.clients - before.clients, time.Since(began)})
	}

	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(a.server, b.server) })
	return costs[passes/2], ctx.Err()
}

func (s side) spent() (c cost, err error) {
	if c.server, err = usage.CPUTime(s.pid); err != nil {
		return c, err
	}

	c.clients, err = usage.CPUTime(os.Getpid())
	return c, err
}

// start starts a server, and waits until it listens on an address.
func (b *bench) start(ctx context.Context, address string, args ...string) (pid int, err error) {
	if err := launcher.CheckFree(address); err != nil {
		return 0, err
	}

	server := &launcher.Process{Args: args, Env: []string{"XDG_RUNTIME_DIR=" + b.dir}} // so that no other command finds it
	if err := server.Start(); err != nil {
		return 0, err
	}
	b.servers = append(b.servers, server)

	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for !client.Listens(address, time.Second) {
		if !client.Sleep(ctx, 100*time.Millisecond) {
			return 0, fmt.Errorf("%v does not listen: %w", args, ctx.Err())
		}
	}

	return server.Pid(), nil
}

func (b *bench) close() {
	for _, server := range b.servers {
		server.Kill()
	}
	_ = os.RemoveAll(b.dir)
}

func address(offset int) string { return fmt.Sprint("127.0.0.1:", *port+offset) }

//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// name is the queue of the case crashes.
const name = "jobs"

// crashes is the case in which jobs, some failing and some slow, run while workers and nodes are killed.
type crashes struct {
	*cluster
	receipts string
	workers  []*launcher.Process
	sent     int
}

func (c *cluster) runCrashes(ctx context.Context) error {
	return (&crashes{cluster: c, receipts: filepath.Join(c.dir, "receipts")}).run(ctx)
}

func (c *crashes) run(ctx context.Context) error {
	defer func() {
		for _, p := range c.workers {
			p.Kill()
		}
	}()

	// Finished jobs are deleted as early as possible, so that deleting too much would lose some.
	const create = "queue create " + name + " -p 3 -r 3 --attempts 10 --retry-delay 20ms --max-retry-delay 200ms --lock 15s " +
		"--max-run 30m --keep-finished 1ms"
	if _, err := c.command(ctx, create, ""); err != nil {
		return err
	}
	if err := c.startWorkers(); err != nil {
		return err
	}

	first := rand.New(rand.NewPCG(*seed, 0)).IntN(len(c.nodes))
	for round := range *kills {
		if err := c.crash(ctx, *jobs*(round+1) / *kills, c.workers[round%3], c.nodes[(first+round)%3]); err != nil {
			return err
		}
	}

	return c.check(ctx)
}

func (c *crashes) startWorkers() (err error) {
	own := []string{os.Args[0], "-worker", "-slow", slow.String(), c.bootstrap, c.receipts}
	command := []string{
		*klamm, "queue", "work", name, "-b", c.bootstrap, "--timeout", commandTimeout.String(), "--parallel", "4", "--",
		"sh", "-c", jobScript, "job", c.receipts, fmt.Sprint(slow.Seconds()),
	}

	for i, args := range [][]string{command, own, own} {
		p := &launcher.Process{Args: args, Log: filepath.Join(c.dir, fmt.Sprintf("worker-%d.log", i))}
		c.workers = append(c.workers, p)
		err = errors.Join(err, p.Start())
	}

	return err
}

// crash sends jobs up to a number, and kills a worker and a node while they are being done.
func (c *crashes) crash(ctx context.Context, upTo int, worker, node *launcher.Process) error {
	before := len(c.done())
	part := (upTo - c.sent) / 10

	if err := errors.Join(c.send(ctx, part, " --delay 1s"), c.send(ctx, 6*part, ""), c.awaitDone(ctx, before+part)); err != nil {
		return err
	}

	worker.Kill()
	node.Kill()
	err := errors.Join(worker.Start(), c.send(ctx, upTo-c.sent, ""), c.awaitDone(ctx, before+7*part), node.Start())
	if err != nil {
		return err
	}

	// The next kill needs a majority without its victim.
	return c.awaitInSync(ctx)
}

func (c *crashes) send(ctx context.Context, count int, flags string) error {
	var lines strings.Builder
	for range count {
		fmt.Fprintln(&lines, jobOf(c.sent))
		c.sent++
	}

	_, err := c.command(ctx, "queue send "+name+flags, lines.String())
	return err
}

func (c *crashes) done() []string {
	receipts, _ := os.ReadFile(c.receipts) // it exists once a worker has started
	return strings.Fields(string(receipts))
}

func (c *crashes) awaitDone(ctx context.Context, count int) error {
	return launcher.Retry(ctx, func() error {
		if done := len(c.done()); done < count {
			time.Sleep(100 * time.Millisecond)
			return fmt.Errorf("only %d of %d jobs are done", done, count)
		}
		return nil
	})
}

// drain waits for the queue to empty for as long as new jobs get done. The worker that starts a shell for each has a backlog.
func (c *crashes) drain(ctx context.Context) error {
	for {
		before := len(setOf(c.done()))
		if err := c.awaitEmpty(ctx); err == nil || len(setOf(c.done())) == before {
			return err
		}
	}
}

// awaitEmpty waits until the queue reports no unfinished job, and its topic has no record left.
func (c *crashes) awaitEmpty(ctx context.Context) error {
	return launcher.Retry(ctx, func() error {
		time.Sleep(time.Second)

		d, err := c.describe(ctx, name)
		if err != nil {
			return err
		}
		if left := *d.Waiting + *d.Delayed + *d.Running; len(d.Problems) > 0 || left > 0 {
			return fmt.Errorf("the queue has %d jobs left, and the problems %v", left, d.Problems)
		}

		if left, err := c.command(ctx, "consume -o start:end -n 1 "+name, ""); left != "" || err != nil {
			return errors.Join(err, fmt.Errorf("the topic still has %s", left))
		}
		return nil
	})
}

// check requires each job to be dead if it cannot be done, and otherwise done.
func (c *crashes) check(ctx context.Context) error {
	if err := c.drain(ctx); err != nil {
		return err
	}

	letters, err := c.command(ctx, "consume -o start:end dlq."+name, "")
	if err != nil {
		return err
	}

	done, dead := setOf(c.done()), setOf(strings.Fields(letters))
	for n := range c.sent {
		if job := jobOf(n); dead[job] != isHopeless(job) || done[job] == isHopeless(job) {
			return fmt.Errorf("job %s: done is %t, and dead is %t", job, done[job], dead[job])
		}
	}

	fmt.Printf("ok each-job-ends-done-or-dead %d done, %d dead, %d done again\n", len(done), len(dead), len(c.done())-len(done))
	return nil
}

func setOf(jobs []string) map[string]bool {
	set := map[string]bool{}
	for _, job := range jobs {
		set[job] = true
	}

	return set
}

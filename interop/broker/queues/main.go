//go:build unix

// Command queues runs jobs through a queue while workers and nodes are killed. The script suite runs it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	name           = "jobs"
	commandTimeout = 3 * time.Minute
)

var (
	klamm  = flag.String("klamm", os.Getenv("KLAMM"), "path of the klamm binary")
	port   = flag.Int("port", 22450, "first port; uses six")
	jobs   = flag.Int("jobs", 5000, "how many jobs to send")
	kills  = flag.Int("kills", 1, "how often a worker and a node are killed")
	slow   = flag.Duration("slow", 2*time.Second, "how long a slow job takes")
	seed   = flag.Uint64("seed", 1, "seed for the choice of victims")
	worker = flag.Bool("worker", false, "be a worker; the arguments are the brokers and the file of receipts")
)

// cluster is three nodes and three workers.
type cluster struct {
	bootstrap, receipts string
	nodes, workers      []*launcher.Process
	sent                int
}

func main() {
	flag.Parse()
	if *worker {
		log.Fatal(workInProcess(flag.Arg(0), flag.Arg(1)))
	}

	launcher.Main("queues", run)
}

func run(ctx context.Context, dir string) (err error) {
	c := &cluster{receipts: filepath.Join(dir, "receipts")}
	defer func() {
		for _, p := range append(c.workers, c.nodes...) {
			p.Kill()
		}
	}()

	c.nodes, c.bootstrap, err = launcher.StartThree(ctx, *klamm, dir, *port, "klamm.services=scheduler",
		"offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0")
	if err != nil {
		return err
	}

	// Finished jobs are deleted as early as possible, so that deleting too much would lose some.
	const create = "queue create " + name + " -p 3 -r 3 --attempts 10 --retry-delay 20ms --max-retry-delay 200ms --lock 15s " +
		"--keep-finished 1ms"
	if _, err := c.command(ctx, create, ""); err != nil {
		return err
	}
	if err := c.startWorkers(dir); err != nil {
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

func (c *cluster) startWorkers(dir string) (err error) {
	own := []string{os.Args[0], "-worker", "-slow", slow.String(), c.bootstrap, c.receipts}
	command := []string{
		*klamm, "queue", "work", name, "-b", c.bootstrap, "--timeout", commandTimeout.String(), "--parallel", "4", "--",
		"sh", "-c", jobScript, "job", c.receipts, fmt.Sprint(slow.Seconds()),
	}

	for i, args := range [][]string{command, own, own} {
		p := &launcher.Process{Args: args, Log: filepath.Join(dir, fmt.Sprintf("worker-%d.log", i))}
		c.workers = append(c.workers, p)
		err = errors.Join(err, p.Start())
	}

	return err
}

// crash sends jobs up to a number, and kills a worker and a node while they are being done.
func (c *cluster) crash(ctx context.Context, upTo int, worker, node *launcher.Process) error {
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
	return launcher.Retry(ctx, func() error {
		time.Sleep(time.Second)

		described, err := c.command(ctx, "topic describe "+name, "")
		if err == nil && !strings.Contains(described, "all replicas in sync") {
			return errors.New(described)
		}
		return err
	})
}

func (c *cluster) send(ctx context.Context, count int, flags string) error {
	var lines strings.Builder
	for range count {
		fmt.Fprintln(&lines, jobOf(c.sent))
		c.sent++
	}

	_, err := c.command(ctx, "queue send "+name+flags, lines.String())
	return err
}

func (c *cluster) done() []string {
	receipts, _ := os.ReadFile(c.receipts) // it exists once a worker has started
	return strings.Fields(string(receipts))
}

func (c *cluster) awaitDone(ctx context.Context, count int) error {
	return launcher.Retry(ctx, func() error {
		if done := len(c.done()); done < count {
			time.Sleep(100 * time.Millisecond)
			return fmt.Errorf("only %d of %d jobs are done", done, count)
		}
		return nil
	})
}

// drain waits for the queue to empty for as long as new jobs get done. The worker that starts a shell for each has a backlog.
func (c *cluster) drain(ctx context.Context) error {
	for {
		before := len(setOf(c.done()))
		if err := c.awaitEmpty(ctx); err == nil || len(setOf(c.done())) == before {
			return err
		}
	}
}

// awaitEmpty waits until the queue reports no unfinished job, and its topic has no record left.
func (c *cluster) awaitEmpty(ctx context.Context) error {
	return launcher.Retry(ctx, func() error {
		time.Sleep(time.Second)

		var d queues.Description
		described, err := c.command(ctx, "queue describe -o json "+name, "")
		if err := errors.Join(err, json.Unmarshal([]byte(described), &d)); err != nil {
			return err
		}
		if len(d.Problems) > 0 || *d.Waiting+*d.Delayed+*d.Running > 0 {
			return fmt.Errorf("the queue is not empty: %s", described)
		}

		if left, err := c.command(ctx, "consume -o start:end -n 1 "+name, ""); left != "" || err != nil {
			return errors.Join(err, fmt.Errorf("the topic still has %s", left))
		}
		return nil
	})
}

// check requires each job to be dead if it cannot be done, and otherwise done.
func (c *cluster) check(ctx context.Context) error {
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

func (c *cluster) command(ctx context.Context, line, input string) (string, error) {
	var messages strings.Builder
	args := append(strings.Fields(line), "-b", c.bootstrap, "--timeout", commandTimeout.String())
	cmd := exec.CommandContext(ctx, *klamm, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &messages

	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("klamm %s: %w: %s", line, err, &messages)
	}
	return string(output), nil
}

//go:build unix

package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// runOnce wants each job to run once without faults, and slow jobs to reach all workers.
func runOnce(ctx context.Context, t *team) (string, error) {
	// A worker may need a heartbeat to learn of its partitions, so the slow jobs last for more than one.
	slowJobs := inOnePartition(slices.Concat(t.jobsOf(1, *long), t.jobsOf(12, time.Second)))
	if err := t.send(ctx, slowJobs...); err != nil {
		return "", err
	}
	if err := t.awaitShortJobs(ctx); err != nil {
		return "", err
	}

	var shares []int
	for _, w := range t.workers {
		shares = append(shares, len(runsOf(w).started))
	}
	if slices.Min(shares) == 0 {
		return "", fmt.Errorf("the workers have started %v of the slow jobs", shares)
	}

	// Together these have 2 MB, which is more than a batch may have without compression.
	batch := inOnePartition(t.jobsOf(500, time.Millisecond))
	for _, job := range batch {
		job.Headers = []kgo.RecordHeader{{Key: "padding", Value: bytes.Repeat([]byte("x"), 4000)}}
	}
	malformed := &kgo.Record{Partition: 1, Value: []byte("malformed")}
	if err := t.send(ctx, slices.Concat(batch, t.jobsOf(150, 5*time.Millisecond), []*kgo.Record{malformed})...); err != nil {
		return "", err
	}

	d, err := t.drain(ctx, 1)
	if err != nil {
		return "", err
	}
	if jobs, extra := runsOf(t.workers...).repeated(); extra > 0 || len(d.Problems) > 0 {
		return "", fmt.Errorf("%d runs too many, of %s; the queue's problems: %v", extra, some(jobs), d.Problems)
	}
	return fmt.Sprintf("%d jobs ran once each; the workers started %v of the slow ones", len(t.sent), shares), nil
}

// awaitShortJobs waits for most of the jobs, because a library may fetch one ahead while it runs the longest.
func (t *team) awaitShortJobs(ctx context.Context) error {
	return t.await(ctx, 200*time.Millisecond, func() error {
		if finished := len(runsOf(t.workers...).finished); finished < len(t.sent)-2 {
			return fmt.Errorf("only %d of %d jobs are finished", finished, len(t.sent))
		}
		return nil
	})
}

// runFaults kills one worker and freezes another. Only the jobs that they held may run again.
func runFaults(ctx context.Context, t *team) (string, error) {
	const each = 2 * time.Second
	killed, frozen := t.workers[0], t.workers[1]

	if err := t.send(ctx, t.jobsOf(15, each)...); err != nil {
		return "", err
	}
	if err := t.awaitBusy(ctx, frozen, 2); err != nil {
		return "", err
	}
	if err := frozen.Signal(syscall.SIGSTOP); err != nil {
		return "", err
	}
	frozenAt := time.Now()

	if err := t.awaitBusy(ctx, killed, 1); err != nil {
		return "", err
	}
	killed.Kill()

	if _, err := t.drain(ctx, 0); err != nil {
		return "", err
	}

	held := slices.Concat(t.heldBy(killed), t.heldBy(frozen))
	jobs, extra := runsOf(t.workers...).repeated()
	if slices.ContainsFunc(jobs, func(job string) bool { return !slices.Contains(held, job) }) || extra > len(held) {
		return "", fmt.Errorf("%d runs too many, of %s; the victims held at most %v", extra, some(jobs), held)
	}

	// The survivor may have had to do all jobs, and the frozen worker's only after about a lock.
	took := time.Since(frozenAt).Round(time.Second)
	if limit := max(2*lock, time.Duration(len(t.sent))*each) + lock; took > limit {
		return "", fmt.Errorf("the queue was empty only %s after a worker froze", took)
	}
	return fmt.Sprintf("%d repeats; the queue was empty %s after a worker froze", extra, took), nil
}

// awaitBusy waits until a worker runs a job, and has started some.
func (t *team) awaitBusy(ctx context.Context, w *launcher.Process, jobs int) error {
	return t.await(ctx, 50*time.Millisecond, func() error {
		if r := runsOf(w); len(r.started) < jobs || len(r.started) == len(r.finished) {
			return fmt.Errorf("%s is idle after %d jobs", w.Log, len(r.finished))
		}
		return nil
	})
}

// heldBy returns the slow jobs that a worker has started and may not have acknowledged: its running job, and the one before,
// whose acknowledgement may not have left yet. A library answers for a whole poll at once, and a poll can have a job from each
// broker. So it may also hold its latest job of each partition.
func (t *team) heldBy(w *launcher.Process) (held []string) {
	var started []string
	for _, line := range runLine.FindAllStringSubmatch(launcher.Tail(w.Log, 1000), -1) {
		if line[1] == "started" {
			started = append(started, line[2])
		}
	}

	isLibrary := t.kind != "command" && t.kind != "node"
	var hasLater [partitions]bool
	for i, job := range slices.Backward(started) {
		partition := slices.Index(t.sent, job) % partitions
		if i >= len(started)-2 || isLibrary && !hasLater[partition] {
			held = append(held, job)
		}
		hasLater[partition] = true
	}
	return held
}

// runRestart restarts the nodes in turn while jobs run. No job may run twice, also when the leaders return.
func (c *cluster) runRestart(ctx context.Context, teams []*team) error {
	for _, node := range c.nodes {
		if err := together(teams, func(t *team) error { return t.getBusy(ctx) }); err != nil {
			return err
		}

		node.Stop()
		if err := node.Start(); err != nil {
			return err
		}
		if err := node.Await(ctx, node.Ready); err != nil {
			return err
		}
		if err := c.awaitInSync(ctx); err != nil {
			return err
		}
	}

	return forEach(func(ctx context.Context, t *team) (string, error) {
		if _, err := t.drain(ctx, 0); err != nil {
			return "", err
		}

		jobs, extra := runsOf(t.workers...).repeated()
		if extra > 0 {
			return "", fmt.Errorf("%d runs too many, of %s", extra, some(jobs))
		}
		return fmt.Sprintf("%d jobs ran once each", len(t.sent)), nil
	})(ctx, teams)
}

// getBusy sends slow and quick jobs, and returns once a worker has started one.
func (t *team) getBusy(ctx context.Context) error {
	before := len(runsOf(t.workers...).started)
	if err := t.send(ctx, slices.Concat(t.jobsOf(2, 4*time.Second), t.jobsOf(32, 100*time.Millisecond))...); err != nil {
		return err
	}

	return t.await(ctx, 50*time.Millisecond, func() error {
		if len(runsOf(t.workers...).started) == before {
			return fmt.Errorf("no worker of %s starts a job", t.queue)
		}
		return nil
	})
}

func some(jobs []string) string { return humanize.Some(jobs, 5, "and others") }

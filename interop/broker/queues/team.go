//go:build unix

package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	teamSize   = 3
	partitions = 3
	// stepTimeout limits each wait of a team, beside the time of the longest job.
	stepTimeout = 90 * time.Second
	// startTimeout is for the workers to join. A dozen JVMs start at once, while other suites share the processors.
	startTimeout = 5 * time.Minute
)

// team is a queue with three workers of one kind.
type team struct {
	*cluster
	kind    string
	queue   string
	workers []*launcher.Process
	sent    []string // the names of the jobs that can be done
}

// withTeams runs a case with a new team of each kind, once all workers have joined.
func (c *cluster) withTeams(ctx context.Context, name string, kinds []kind, run func(context.Context, []*team) error) error {
	var teams []*team
	for _, k := range kinds {
		t := &team{cluster: c, kind: k.name, queue: name + "-" + k.name}
		for i := range teamSize {
			log := filepath.Join(c.dir, fmt.Sprintf("%s-%d.log", t.queue, i))
			t.workers = append(t.workers, &launcher.Process{Args: append(slices.Clone(k.run), t.queue), Log: log})
		}

		teams = append(teams, t)
		defer t.killWorkers()
	}

	if err := together(teams, func(t *team) error { return t.start(ctx) }); err != nil {
		return err
	}
	return run(ctx, teams)
}

func (t *team) start(ctx context.Context) error {
	create := fmt.Sprintf("queue create %s -p %d -r 3 --lock %s --max-run 30m --retry-delay 20ms", t.queue, partitions, lock)
	if _, err := t.command(ctx, create, ""); err != nil {
		return err
	}
	for _, w := range t.workers {
		if err := w.Start(); err != nil {
			return err
		}
	}

	return t.awaitWithin(ctx, startTimeout, time.Second, func() error {
		d, err := t.describe(ctx, t.queue)
		if err == nil && d.Workers < teamSize {
			return fmt.Errorf("queue %s has only %d workers", t.queue, d.Workers)
		}
		return err
	})
}

func (t *team) killWorkers() {
	for _, w := range t.workers {
		w.Kill()
	}
}

// await fails as soon as a worker has ended by itself.
func (t *team) await(ctx context.Context, interval time.Duration, check func() error) error {
	return t.awaitWithin(ctx, stepTimeout+*long, interval, check)
}

func (t *team) awaitWithin(ctx context.Context, limit, interval time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	for {
		for _, w := range t.workers {
			if err := w.Exited(); err != nil {
				return fmt.Errorf("%s: %w: %s", w.Log, err, launcher.Tail(w.Log, 5))
			}
		}

		if err := check(); err == nil || !backoff.Sleep(ctx, interval) {
			return err
		}
	}
}

// jobsOf returns some new jobs that take a time each, for all partitions in turn.
func (t *team) jobsOf(count int, each time.Duration) (jobs []*kgo.Record) {
	for range count {
		name := fmt.Sprint("job-", len(t.sent))
		value := fmt.Appendf(nil, "%s %.3f", name, each.Seconds())

		jobs = append(jobs, &kgo.Record{Partition: int32(len(t.sent) % partitions), Value: value})
		t.sent = append(t.sent, name)
	}

	return jobs
}

func inOnePartition(jobs []*kgo.Record) []*kgo.Record {
	for _, job := range jobs {
		job.Partition = 0
	}

	return jobs
}

// send writes one compressed batch to each partition.
func (t *team) send(ctx context.Context, jobs ...*kgo.Record) error {
	cl, err := connect(ctx, t.bootstrap,
		kgo.DefaultProduceTopic(t.queue),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()),
		kgo.ProducerBatchMaxBytes(16<<20),
		kgo.ManualFlushing())
	if err != nil {
		return err
	}
	defer cl.Close()

	first := kgo.AbortingFirstErrPromise(cl.Client)
	for _, job := range jobs {
		cl.Produce(ctx, job, first.Promise())
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	return first.Err()
}

// runs counts the lines of some workers by their jobs.
type runs struct {
	started, finished map[string]int
}

var runLine = regexp.MustCompile(`(?m)^(started|finished) (job-\d+)$`)

func runsOf(workers ...*launcher.Process) runs {
	r := runs{started: map[string]int{}, finished: map[string]int{}}
	for _, w := range workers {
		log, _ := os.ReadFile(w.Log) // it exists once the worker has started
		for _, line := range runLine.FindAllStringSubmatch(string(log), -1) {
			if line[1] == "started" {
				r.started[line[2]]++
			} else {
				r.finished[line[2]]++
			}
		}
	}

	return r
}

// repeated returns the jobs that were started more than once, and the number of their extra runs.
func (r runs) repeated() (jobs []string, extra int) {
	for _, job := range slices.Sorted(maps.Keys(r.started)) {
		if r.started[job] > 1 {
			jobs = append(jobs, job)
			extra += r.started[job] - 1
		}
	}

	return jobs, extra
}

// awaitFinished waits until a worker has finished each job.
func (t *team) awaitFinished(ctx context.Context) error {
	return t.await(ctx, 200*time.Millisecond, func() error {
		if finished := len(runsOf(t.workers...).finished); finished < len(t.sent) {
			return fmt.Errorf("only %d of %d jobs are finished", finished, len(t.sent))
		}
		return nil
	})
}

// drain waits until each job is finished, and the queue knows that. Then no job can run again.
func (t *team) drain(ctx context.Context, dead int64) (d queues.Description, err error) {
	if err := t.awaitFinished(ctx); err != nil {
		return d, err
	}

	err = t.await(ctx, time.Second, func() error {
		if d, err = t.describe(ctx, t.queue); err != nil {
			return err
		}
		if *d.Waiting+*d.Delayed+*d.Running > 0 || *d.Dead != dead {
			return fmt.Errorf("the queue has %d waiting, %d delayed, %d running and %d dead jobs; want only %d dead",
				*d.Waiting, *d.Delayed, *d.Running, *d.Dead, dead)
		}
		return nil
	})
	return d, err
}

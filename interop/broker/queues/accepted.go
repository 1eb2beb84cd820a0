//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// shortTTL is the time to live of every tenth job of the case accepted. The workers start later than that.
const shortTTL = 100 * time.Millisecond

// accepted is the case in which a third of the jobs are sent twice and a tenth expire, while nodes are killed.
type accepted struct {
	team
	victims int // how many nodes were killed
}

func isShortLived(job int) bool { return job%10 == 7 }

func (c *cluster) runAccepted(ctx context.Context, kinds []kind) error {
	a := &accepted{team: team{cluster: c, queue: "accepted"}}
	for _, k := range kinds {
		if !slices.Contains([]string{"python", "java", "go"}, k.name) {
			continue
		}

		log := filepath.Join(c.dir, "accepted-"+k.name+".log")
		a.workers = append(a.workers, &launcher.Process{Args: append(slices.Clone(k.run), a.queue), Log: log})
	}
	if len(a.workers) == 0 {
		return nil
	}
	defer a.killWorkers()

	return forEach(func(ctx context.Context, _ *team) (string, error) { return a.run(ctx) })(ctx, []*team{&a.team})
}

func (a *accepted) run(ctx context.Context) (string, error) {
	create := fmt.Sprintf("queue create %s -p %d -r 3 --lock %s --dedup 1h --ttl 1h --attempts 100", a.queue, partitions, lock)
	if _, err := a.command(ctx, create, ""); err != nil {
		return "", err
	}
	if err := a.startTicks(ctx); err != nil {
		return "", err
	}

	for round := range *kills {
		if err := a.sendTwice(ctx, *jobs*round / *kills, *jobs*(round+1) / *kills); err != nil {
			return "", err
		}
	}
	if err := a.checkLog(ctx); err != nil {
		return "", err
	}

	if err := a.work(ctx); err != nil {
		return "", err
	}
	summary, err := a.checkRuns(ctx)
	if err != nil {
		return "", err
	}

	ticks, err := a.checkTicks(ctx)
	return fmt.Sprintf("%s; a schedule ran %d times", summary, ticks), err
}

// sendTwice sends some jobs, and kills a node meanwhile. Another producer then repeats a third of them while that node is down,
// so some meet a leader that knows their ids only from its log.
func (a *accepted) sendTwice(ctx context.Context, from, to int) error {
	var first, again []*kgo.Record
	for job := from; job < to; job++ {
		first = append(first, acceptedJob(job))
		if job%3 == 0 {
			again = append(again, acceptedJob(job))
		}
		if !isShortLived(job) {
			a.sent = append(a.sent, fmt.Sprint("job-", job))
		}
	}

	half := len(first) / 2
	if err := a.sendRetrying(ctx, first[:half]); err != nil {
		return err
	}

	sending := make(chan error, 1)
	go func() { sending <- a.sendRetrying(ctx, first[half:]) }()
	return a.whileDown(ctx, func() error { return errors.Join(<-sending, a.sendRetrying(ctx, again)) })
}

func acceptedJob(job int) *kgo.Record {
	id := fmt.Append(nil, "job-", job)
	r := &kgo.Record{
		Partition: int32(dedup.Partition(id, partitions)),
		Value:     fmt.Appendf(nil, "%s 0", id),
		Headers:   []kgo.RecordHeader{{Key: queue.HeaderID, Value: id}},
	}
	if isShortLived(job) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: queue.HeaderTTL, Value: fmt.Append(nil, shortTTL.Milliseconds())})
	}

	return r
}

// sendRetrying sends small batches without idempotence, so that only the ids keep a retry from being stored.
func (a *accepted) sendRetrying(ctx context.Context, jobs []*kgo.Record) error {
	cl, err := connect(ctx, a.bootstrap,
		kgo.DefaultProduceTopic(a.queue),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(8<<10),
		kgo.DisableIdempotentWrite())
	if err != nil {
		return err
	}
	defer cl.Close()

	return cl.ProduceSync(ctx, jobs...).FirstErr()
}

// whileDown kills the next node, calls f, and waits until that node is in sync again.
func (a *accepted) whileDown(ctx context.Context, f func() error) error {
	node := a.nodes[(int(*seed)+a.victims)%len(a.nodes)]
	a.victims++

	node.Kill()
	if err := errors.Join(f(), node.Start()); err != nil {
		return err
	}
	return a.awaitInSync(ctx)
}

// checkLog checks that the queue has each job once.
func (a *accepted) checkLog(ctx context.Context) error {
	stored := map[string]int{}
	if err := a.eachJob(ctx, a.queue, func(job *kgo.Record) { stored[queues.JobID(job)]++ }); err != nil {
		return err
	}

	for job := range *jobs {
		if times := stored[fmt.Sprint("job-", job)]; times != 1 {
			return fmt.Errorf("job-%d is stored %d times", job, times)
		}
	}
	return nil
}

func (c *cluster) eachJob(ctx context.Context, queue string, f func(*kgo.Record)) error {
	cl, err := connect(ctx, c.bootstrap)
	if err != nil {
		return err
	}
	defer cl.Close()

	query := records.Query{Topics: []string{queue}, Range: records.Whole(), ReadOptions: records.ReadOptions{Committed: true}}
	return records.Scan(ctx, cl, query, func(job *kgo.Record) error {
		f(job)
		return nil
	})
}

// work lets a worker of each kind take jobs, and kills a node meanwhile. The queue is paused until all have joined, so that
// the quickest to start does not get everything.
func (a *accepted) work(ctx context.Context) error {
	if _, err := a.command(ctx, "queue pause "+a.queue, ""); err != nil {
		return err
	}
	for _, w := range a.workers {
		if err := w.Start(); err != nil {
			return err
		}
	}

	time.Sleep(shortTTL)
	err := a.awaitWithin(ctx, startTimeout, time.Second, func() error {
		d, err := a.describe(ctx, a.queue)
		if err == nil && d.Workers < len(a.workers) {
			return fmt.Errorf("queue %s has only %d workers", a.queue, d.Workers)
		}
		return err
	})
	if err != nil {
		return err
	}

	if _, err := a.command(ctx, "queue resume "+a.queue, ""); err != nil {
		return err
	}
	err = a.await(ctx, 20*time.Millisecond, func() error {
		if finished := len(runsOf(a.workers...).finished); finished < len(a.sent)/10 {
			return fmt.Errorf("only %d jobs are finished", finished)
		}
		return nil
	})
	if err != nil {
		return err
	}

	return a.whileDown(ctx, func() error { return a.awaitFinished(ctx) })
}

// checkRuns checks that exactly the short-lived jobs are dead, and that no worker has seen one. A node that is killed between a
// dead letter and its note of it leaves two letters.
func (a *accepted) checkRuns(ctx context.Context) (string, error) {
	dead := map[string]bool{}
	err := a.await(ctx, time.Second, func() error {
		err := a.eachJob(ctx, "dlq."+a.queue, func(letter *kgo.Record) { dead[strings.Fields(string(letter.Value))[0]] = true })
		if want := *jobs - len(a.sent); err == nil && len(dead) != want {
			return fmt.Errorf("%d jobs are dead, want %d", len(dead), want)
		}
		return err
	})
	if err != nil {
		return "", err
	}

	ran := runsOf(a.workers...)
	for job := range *jobs {
		id := fmt.Sprint("job-", job)
		if dead[id] != isShortLived(job) || ran.started[id] > 0 == isShortLived(job) {
			return "", fmt.Errorf("%s has %d runs, and dead is %t", id, ran.started[id], dead[id])
		}
	}

	var shares []string
	for _, w := range a.workers {
		shares = append(shares, fmt.Sprint(strings.TrimSuffix(filepath.Base(w.Log), ".log"), " ", len(runsOf(w).started)))
	}
	return fmt.Sprintf("%d jobs were accepted once through %d kills, and %d expired; runs: %s",
		*jobs, a.victims, len(dead), strings.Join(shares, ", ")), nil
}

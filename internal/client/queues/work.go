package queues

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/sharemember"
)

const (
	// renewTick is how often the locks of running jobs are looked at.
	renewTick = 250 * time.Millisecond
	// gatherTime is how long a verdict waits for other running jobs to finish. Each request costs the brokers a flush.
	gatherTime = time.Millisecond
	// outageTime is how long an outage lasts before the worker mentions it.
	outageTime = 5 * time.Second
)

// WorkOptions configure Work.
type WorkOptions struct {
	// Parallel is how many jobs run at a time.
	Parallel int
	// Limit ends the work after this many deliveries. 0 means never.
	Limit int64
	// Handle does a job, and returns Accept, Release or Reject. An error releases the job and ends the work. Several
	// goroutines call it.
	Handle func(job *kgo.Record) (sharemember.Verdict, error)
	// Note receives messages about outages and lost locks. Several goroutines call it.
	Note func(format string, args ...any)
}

// Tally counts the deliveries to a worker by how they have ended.
type Tally struct {
	Done, Failed, Rejected int64
	// Lost counts the jobs whose result the brokers may not have. They run again.
	Lost int64
}

// JobID returns what identifies a job in its queue, through all its attempts.
func JobID(job *kgo.Record) string { return fmt.Sprintf("%d:%d", job.Partition, job.Offset) }

// worker is one call of Work.
type worker struct {
	o      WorkOptions
	member *sharemember.Member
	// freed receives the number of jobs whose verdicts were just stored. Only then are their places free, so a crash repeats
	// at most Parallel jobs.
	freed  chan int
	events chan event
	tally  Tally // only settle uses it
}

// event says that a job has ended, or with Renew that it has begun.
type event struct {
	job     *kgo.Record
	verdict sharemember.Verdict
}

// Work does the jobs of a queue until ctx ends, and then finishes those that it has. It renews their locks for as long as
// they run. cl needs sharemember.ClientOption.
func Work(ctx context.Context, cl *client.Client, name string, o WorkOptions) (Tally, error) {
	joining, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	member, err := sharemember.Join(joining, cl.Client, sharemember.Options{Group: name, Topics: []string{name}})
	if err != nil {
		return Tally{}, failure.Wrap(err, "could not join the workers of queue %s", name)
	}
	defer member.Close()

	w := &worker{o: o, member: member, freed: make(chan int, o.Parallel), events: make(chan event, 2*o.Parallel)}
	var settling sync.WaitGroup
	settling.Go(w.settle)

	jobs, ctx := errgroup.WithContext(ctx)
	jobs.Go(func() error { return w.dispatch(ctx, jobs) })
	err = jobs.Wait()

	close(w.events)
	settling.Wait()
	return w.tally, err
}

// dispatch fetches a job for each free place, and starts it.
func (w *worker) dispatch(ctx context.Context, jobs *errgroup.Group) error {
	free := w.o.Parallel
	for left := cmp.Or(w.o.Limit, math.MaxInt64); left > 0 && ctx.Err() == nil; {
		for free <= 0 || len(w.freed) > 0 {
			select {
			case places := <-w.freed:
				free += places
			case <-ctx.Done():
				return nil
			}
		}

		fetched, err := w.fetch(ctx, int(min(int64(free), left)))
		if err != nil {
			return failure.Wrap(err, "could not get further jobs")
		}

		left -= int64(len(fetched))
		free -= len(fetched)
		for _, job := range fetched {
			w.events <- event{job, sharemember.Renew}
		}
		for _, job := range fetched {
			jobs.Go(func() error { return w.run(job) })
		}
	}

	return nil
}

// fetch waits for jobs until ctx ends, and tells the user of an outage.
func (w *worker) fetch(ctx context.Context, limit int) (jobs []*kgo.Record, err error) {
	var outage error
	for len(jobs) == 0 && err == nil && ctx.Err() == nil {
		waiting, cancel := context.WithTimeout(ctx, outageTime)
		jobs, err = w.member.Fetch(waiting, limit)
		cancel()

		problem := w.member.Problem()
		if problem != nil && outage == nil && len(jobs) == 0 && err == nil {
			w.o.Note("cannot get jobs, and keeps trying: %v", problem)
		}
		if problem == nil && outage != nil {
			w.o.Note("can get jobs again")
		}
		outage = problem
	}

	return jobs, err
}

func (w *worker) run(job *kgo.Record) error {
	verdict, err := w.o.Handle(job)
	if err != nil {
		verdict = sharemember.Release
	}

	w.events <- event{job, verdict}
	return err
}

// settle stores verdicts and renews locks, until the events end. What happens during one request shares the next.
func (w *worker) settle() {
	ticker := time.NewTicker(renewTick)
	defer ticker.Stop()

	renewals := map[*kgo.Record]time.Time{}
	for {
		verdicts := map[*kgo.Record]sharemember.Verdict{}
		note := func(e event) {
			if e.verdict == sharemember.Renew {
				renewals[e.job] = renewalTime(e.job)
			} else {
				verdicts[e.job] = e.verdict
			}
		}

		select {
		case e, open := <-w.events:
			if !open {
				return
			}
			note(e)
		case now := <-ticker.C:
			for job, due := range renewals {
				if due.Before(now) {
					verdicts[job] = sharemember.Renew
				}
			}
		}

		gathered := time.After(gatherTime)
		for more := true; more && (len(w.events) > 0 || len(verdicts) > 0 && len(verdicts) < len(renewals)); {
			select {
			case e := <-w.events: // they do not end while a job runs
				note(e)
			case <-gathered:
				more = false
			}
		}

		w.store(verdicts, renewals)
	}
}

// store sends verdicts, plans the next renewals, and frees the places of the jobs that have ended.
func (w *worker) store(verdicts map[*kgo.Record]sharemember.Verdict, renewals map[*kgo.Record]time.Time) {
	ended := 0
	failed := w.member.Acknowledge(verdicts)
	for job, verdict := range verdicts {
		delete(renewals, job)

		switch err := failed[job]; {
		case verdict != sharemember.Renew:
			w.count(job, verdict, err)
			ended++
		case err == nil:
			renewals[job] = renewalTime(job)
		default:
			w.o.Note("job %s is still running, but another worker may get it too: %v", JobID(job), err)
		}
	}

	if ended > 0 {
		w.freed <- ended
	}
}

// renewalTime leaves two thirds of a job's lock for a slow request.
func renewalTime(job *kgo.Record) time.Time {
	return time.Now().Add(time.Until(sharemember.Deadline(job)) / 3)
}

func (w *worker) count(job *kgo.Record, verdict sharemember.Verdict, err error) {
	switch {
	case err != nil:
		w.o.Note("job %s may run again, because its result was not stored: %v", JobID(job), err)
		w.tally.Lost++
	case verdict == sharemember.Accept:
		w.tally.Done++
	case verdict == sharemember.Reject:
		w.tally.Rejected++
	default:
		w.tally.Failed++
	}
}

package queues

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/identity"
	"github.com/klamm/klamm/internal/kafka/sharemember"
)

const (
	// renewTick is how often the locks of running jobs are looked at.
	renewTick = 250 * time.Millisecond
	// gatherTime is how long a verdict waits for other running jobs to finish. Each request costs the brokers a flush.
	gatherTime = time.Millisecond
	// outageTime is how long an outage lasts before the worker mentions it.
	outageTime = 5 * time.Second
	// retryTime is how long the worker tries to store a verdict during an outage, and stopRetryTime how long once it was told
	// to stop.
	retryTime     = 10 * time.Minute
	stopRetryTime = 15 * time.Second
	// emptyWait is how long a worker with UntilEmpty waits for a job before it counts the queue's.
	emptyWait = 500 * time.Millisecond
)

// WorkOptions configure Work.
type WorkOptions struct {
	// Parallel is how many jobs run at a time.
	Parallel int
	// Limit ends the work after this many deliveries. 0 means never.
	Limit int64
	// UntilEmpty ends the work once no job is running here, and none can be delivered. It does not wait for delayed jobs or
	// retries, for the jobs behind those in an ordered queue, or for the end of a pause.
	UntilEmpty bool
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

// JobID returns what identifies a job through its delay, attempts and retries, and through restores and failovers.
func JobID(job *kgo.Record) string { return identity.Of(job).ID }

// worker is one call of Work.
type worker struct {
	cl     *client.Client
	name   string
	o      WorkOptions
	member *sharemember.Member
	// freed receives the number of jobs whose verdicts were just stored. Only then are their places free, so a crash repeats
	// at most Parallel jobs.
	freed  chan int
	events chan event

	// Only dispatch uses these. They say that the user knows of a problem with fetching, or with counting.
	inOutage, uncounted bool

	// Only settle uses these.
	held  map[*kgo.Record]heldJob
	tally Tally
}

// heldJob is a job that is running, or whose verdict is not stored yet.
type heldJob struct {
	verdict      sharemember.Verdict // Renew while it runs
	failingSince time.Time           // when an outage first kept the verdict from being stored
	mentioned    bool                // the user knows of that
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

	options := sharemember.Options{Group: name, Topics: []string{name}, AnswersAll: true}
	member, err := sharemember.Join(joining, cl.Client, options)
	if err != nil {
		return Tally{}, failure.Wrap(err, "could not join the workers of queue %s", name)
	}
	defer member.Close()

	w := &worker{
		cl:     cl,
		name:   name,
		o:      o,
		member: member,
		freed:  make(chan int, o.Parallel),
		events: make(chan event, 2*o.Parallel),
		held:   map[*kgo.Record]heldJob{},
	}
	var settling sync.WaitGroup
	settling.Go(func() { w.settle(ctx) })

	jobs, dispatching := errgroup.WithContext(ctx)
	jobs.Go(func() error { return w.dispatch(dispatching, jobs) })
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
		if len(fetched) == 0 && free == w.o.Parallel && w.o.UntilEmpty && w.isEmpty(ctx) {
			return nil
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

// fetch waits a while for jobs, and tells the user of an outage.
func (w *worker) fetch(ctx context.Context, limit int) ([]*kgo.Record, error) {
	wait := outageTime
	if w.o.UntilEmpty && w.member.Problem() == nil {
		wait = emptyWait
	}

	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	jobs, err := w.member.Fetch(waiting, limit)

	switch problem := w.member.Problem(); {
	case problem == nil && w.inOutage:
		w.o.Note("can get jobs again")
		w.inOutage = false
	case problem != nil && !w.inOutage && len(jobs) == 0 && err == nil && wait == outageTime:
		w.o.Note("cannot get jobs, and keeps trying: %v", problem)
		w.inOutage = true
	}

	return jobs, err
}

// isEmpty asks the leaders whether any job can be delivered. A fetch without jobs does not tell that, because a partition may be
// loading or changing its leader, or may not be assigned to this worker yet.
func (w *worker) isEmpty(ctx context.Context) bool {
	d := Description{Queue: w.name}
	backlog := d.countBacklog(ctx, w.cl)
	if backlog == nil && ctx.Err() == nil && !w.uncounted {
		w.o.Note("cannot tell whether the queue is empty, and keeps trying: %s", strings.Join(d.Problems, "; "))
	}

	w.uncounted = backlog == nil
	return backlog != nil && (backlog.Waiting == 0 || backlog.Blocked)
}

func (w *worker) run(job *kgo.Record) error {
	verdict, err := w.o.Handle(job)
	if err != nil {
		verdict = sharemember.Release
	}

	w.events <- event{job, verdict}
	return err
}

// settle stores verdicts and renews locks, until the events have ended and no verdict waits. What happens during one request
// shares the next.
func (w *worker) settle(working context.Context) {
	ticker := time.NewTicker(renewTick)
	defer ticker.Stop()

	for events := w.events; events != nil || len(w.held) > 0; {
		verdicts := map[*kgo.Record]sharemember.Verdict{}
		note := func(e event) {
			w.held[e.job] = heldJob{verdict: e.verdict}
			if e.verdict != sharemember.Renew {
				verdicts[e.job] = e.verdict
			}
		}

		select {
		case e, open := <-events:
			if !open {
				events = nil
				continue
			}
			note(e)
		case <-ticker.C:
			for job, held := range w.held {
				if held.verdict != sharemember.Renew || sharemember.NeedsRenewal(job) {
					verdicts[job] = held.verdict
				}
			}
		}

		gathered := time.After(gatherTime)
		for more := true; more && (len(events) > 0 || len(verdicts) > 0 && len(verdicts) < len(w.held)); {
			select {
			case e, open := <-events:
				more = open
				if open {
					note(e)
				}
			case <-gathered:
				more = false
			}
		}

		if len(verdicts) > 0 {
			w.store(working, verdicts)
		}
	}
}

// store sends verdicts, and frees the places of the jobs that have ended. A job keeps its place while its verdict waits for
// a leader: that leader keeps the job for this worker, and would otherwise have it run again.
func (w *worker) store(working context.Context, verdicts map[*kgo.Record]sharemember.Verdict) {
	limit := retryTime
	if working.Err() != nil {
		limit = stopRetryTime
	}

	ended := 0
	failed := w.member.Acknowledge(verdicts)
	for job, verdict := range verdicts {
		err := failed[job]
		isOutage := errors.Is(err, sharemember.ErrOutage)

		if verdict == sharemember.Renew {
			if err != nil && !isOutage {
				w.o.Note("job %s is still running, but another worker may get it too: %v", JobID(job), err)
			}
			continue
		}

		if isOutage {
			if w.delay(job, err) < limit {
				continue
			}
			w.member.Abandon(job)
		}

		delete(w.held, job)
		w.count(job, verdict, err)
		ended++
	}

	if ended > 0 {
		w.freed <- ended
	}
}

// delay notes that an outage keeps a job's verdict from being stored, and returns for how long it has.
func (w *worker) delay(job *kgo.Record, err error) time.Duration {
	held := w.held[job]
	if held.failingSince.IsZero() {
		held.failingSince = time.Now()
	}

	waited := time.Since(held.failingSince)
	if waited >= outageTime && !held.mentioned {
		w.o.Note("cannot store the result of job %s, and keeps trying: %v", JobID(job), err)
		held.mentioned = true
	}

	w.held[job] = held
	return waited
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

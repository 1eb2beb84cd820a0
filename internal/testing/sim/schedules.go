package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// The schedulers of the delayed records also run schedules: one that is added again and again, and others that come and go.
const (
	scheduledQueue = "scheduled"
	schedulesTopic = "scheduled.later"
	lastingName    = "lasting"
	// runInterval is the time between two runs of each schedule.
	runInterval = 3 * time.Second
	// healthyRuns is how many runs in a row have to arrive in the end.
	healthyRuns = 3
)

// scheduled checks that a schedule runs once for each of its times, never early, and only while it exists. Faults may make it
// skip times, but then no progress says that it has run.
type scheduled struct {
	load *load

	mu       sync.Mutex // guards what follows
	lives    map[string]*scheduleLife
	arrived  map[string]bool // by the jobs' ids
	claimed  map[string]bool // the ids of the runs that committed progress names
	problems []string
}

// scheduleLife says when a schedule's first record was sent, and when its removal was acknowledged.
type scheduleLife struct{ added, removed time.Time }

func newScheduled(l *load) *scheduled {
	return &scheduled{load: l, lives: map[string]*scheduleLife{}, arrived: map[string]bool{}, claimed: map[string]bool{}}
}

func (s *scheduled) prepare(r *run) error {
	return errors.Join(
		r.create(scheduledQueue, 2, queue.KeyEnable+"=true"),
		r.create(schedulesTopic, 2, delay.KeyTarget+"="+scheduledQueue),
	)
}

// write changes the schedules until ctx ends. Only the lasting one is left then.
func (s *scheduled) write(ctx, patience context.Context) {
	cl := s.load.client("planner",
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(5*time.Second), kgo.UnknownTopicRetries(-1))
	defer cl.Close()

	r := rand.New(rand.NewPCG(s.load.seed, 230))
	every := fmt.Sprintf("*/%d * * * * *", runInterval/time.Second)
	for i := 0; i == 0 || ctx.Err() == nil; i++ {
		name := fmt.Sprint("brief", i)
		s.put(patience, cl, lastingName, every)
		s.put(patience, cl, name, every)

		// Most removals race with a run.
		next := time.Now().Add(time.Duration(1+r.IntN(3)) * runInterval).Truncate(runInterval)
		backoff.Sleep(ctx, time.Until(next)+time.Duration(r.IntN(8)-4)*time.Millisecond)
		s.put(patience, cl, name, recurring.Never)
	}
}

func (s *scheduled) put(ctx context.Context, cl *kgo.Client, name, cron string) {
	s.mu.Lock()
	if s.lives[name] == nil {
		s.lives[name] = &scheduleLife{added: time.Now()}
	}
	s.mu.Unlock()

	headers := []kgo.RecordHeader{{Key: recurring.HeaderName, Value: []byte(name)}, {Key: delay.HeaderDeliverAt, Value: []byte(cron)}}
	for cl.ProduceSync(ctx, &kgo.Record{Topic: schedulesTopic, Key: []byte(name), Headers: headers}).FirstErr() != nil {
		if !backoff.Sleep(ctx, time.Second) {
			return
		}
	}

	if cron == recurring.Never {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.lives[name].removed = time.Now()
	}
}

// read reads the queue and the schedules until ctx ends.
func (s *scheduled) read(ctx context.Context) {
	cl := s.load.client("attendant", kgo.ConsumeTopics(scheduledQueue, schedulesTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()

	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			s.mu.Lock()
			defer s.mu.Unlock()

			if r.Topic == scheduledQueue {
				s.receive(r)
			} else {
				s.noteProgress(r)
			}
		})
	}
}

// noteProgress is called with mu held.
func (s *scheduled) noteProgress(r *kgo.Record) {
	var headers recurring.Headers
	for _, h := range r.Headers {
		headers.Add(h.Key, h.Value)
	}

	if e, _ := headers.Entry(); e.Progress != nil && e.Progress.Last > 0 {
		s.claimed[recurring.JobID(scheduledQueue, e.Name, time.UnixMilli(e.Progress.Last))] = true
	}
}

// receive is called with mu held.
func (s *scheduled) receive(r *kgo.Record) {
	var id string
	if i := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == queue.HeaderID }); i >= 0 {
		id = string(r.Headers[i].Value)
	}

	problem := func(anomaly, what string) {
		s.problems = append(s.problems, fmt.Sprintf("%s: job %q %s", anomaly, id, what))
	}

	life := s.lives[string(r.Key)]
	run, err := time.Parse(time.RFC3339, strings.TrimPrefix(id, scheduledQueue+"/"+string(r.Key)+"@"))
	switch {
	case err != nil || life == nil || !run.Truncate(runInterval).Equal(run):
		problem("schedule-stray", "is for no time of a schedule")
	case s.arrived[id]:
		problem("schedule-twice", "has arrived again")
	case time.Now().Before(run):
		problem("schedule-early", "has arrived before its time")
	case run.Before(life.added.Add(s.load.c.leastAhead(life.added))): // a schedule begins at the time that its leader gives it
		problem("schedule-past", "is for a time before its schedule was added")
	case !life.removed.IsZero() && run.After(life.removed):
		problem("schedule-removed", "is for a time after its schedule was removed")
	}

	s.arrived[id] = true
}

// finish returns what went wrong. The faults and write must have ended, and the clocks must be right.
func (s *scheduled) finish() []string {
	began := time.Now()
	problem := s.lacks(began)
	for ; problem != "" && time.Since(began) < patience; problem = s.lacks(began) {
		time.Sleep(runInterval)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if problem != "" {
		s.problems = slices.Insert(s.problems, 0, problem)
	}
	return s.problems[:min(len(s.problems), 10)]
}

// lacks describes a job that has yet to arrive, or returns "".
func (s *scheduled) lacks(since time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	for id := range s.claimed {
		run, _ := time.Parse(time.RFC3339, id[strings.Index(id, "@")+1:])
		if !s.arrived[id] && run.Before(since) {
			return fmt.Sprintf("schedule-lost: the progress says that job %q was sent, and it has not arrived", id)
		}
	}

	inRow := 0
	for run := since.Truncate(runInterval); run.Before(time.Now()) && inRow < healthyRuns; run = run.Add(runInterval) {
		inRow++
		if !s.arrived[recurring.JobID(scheduledQueue, lastingName, run)] {
			inRow = 0
		}
	}

	if inRow < healthyRuns {
		return "schedule-stopped: in a healthy cluster, a schedule does not run for each of its times"
	}
	return ""
}

package sim

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/protocol/delay"
)

// queues is the load of a job queue: delayed records, schedules, and share groups with retries.
type queues struct {
	delayed   delayed
	jobs      jobs
	scheduled *scheduled
}

func newQueues(l *load) *queues {
	return &queues{
		delayed:   delayed{load: l, said: &journal{began: l.began}},
		jobs:      jobs{load: l, accepted: map[int]bool{}},
		scheduled: newScheduled(l),
	}
}

// prepare creates the topics and configures the groups.
func (q *queues) prepare(r *run) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	return errors.Join(
		r.create(dueTopic, dueParts),
		r.create(delayedTopic, dueParts, delay.KeyTarget+"="+dueTopic),
		r.create(jobsTopic, 1, q.jobs.topicConfigs()...),
		q.jobs.configure(ctx),
		q.scheduled.prepare(r),
	)
}

// start starts the writers in sending, which end with the faults, and the other clients in others, which end with late.
func (q *queues) start(faults, late context.Context, sending, others *sync.WaitGroup) {
	sending.Go(func() { q.delayed.write(faults, late, 200) })
	others.Go(func() { q.delayed.read(late) })
	for i := range schedulers {
		others.Go(func() { q.delayed.schedule(faults, late, 201+i) })
	}

	sending.Go(func() { q.delayed.turnClocksBack(faults) })
	sending.Go(func() { q.scheduled.write(faults, late) })
	others.Go(func() { q.scheduled.read(late) })

	sending.Go(func() { q.jobs.write(faults, late) })
	for i := range jobWorkers {
		others.Go(func() { q.jobs.work(late, 210+i) })
	}
}

// finish returns what went wrong, once the writers have ended.
func (q *queues) finish(ctx context.Context) []string {
	return slices.Concat(q.delayed.finish(ctx), q.scheduled.finish(), q.jobs.finish(ctx))
}

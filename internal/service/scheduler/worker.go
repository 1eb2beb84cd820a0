package scheduler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service"
)

const (
	// The pause after a failure doubles between these.
	firstRetry = 50 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// worker serves one delay topic. It competes for the topic with the other schedulers, and runs one session after another while
// it has won.
type worker struct {
	topic   delay.Topic
	config  *client.Config
	options Options
	logger  *slog.Logger
	metrics *topicMetrics
	total   *atomic.Int64 // the entries of all workers
	memory  *memory
	now     func() time.Time // the time of day

	cl *client.Client // for the group and for loads

	// Only the running session uses these.
	retry          backoff.Backoff
	renewAfter     int64
	erasures       *erasures.Watch
	erasuresSeenAt time.Time

	mu           sync.Mutex // guards what follows
	current      status
	failure      error // of the last session, until the next one works
	failedAt     time.Time
	groupFailure error
}

// status is what a session reports after each step.
type status struct {
	active  bool
	pending int64
	entries int64 // the pending records that are tracked
	nextDue int64 // 0 if nothing is pending
	stall   error
}

// run serves the topic until ctx ends.
func (w *worker) run(ctx context.Context) {
	retry := backoff.New(firstRetry, lastRetry)
	for {
		cl, err := w.config.Connect(ctx)
		if err == nil {
			w.cl = cl
			break
		}

		w.setGroupFailure(err)
		if !backoff.Sleep(ctx, retry.Next()) {
			return
		}
	}
	defer w.cl.Close()

	e := &election{cl: w.cl.Client, group: delay.Group(w.topic.Name), name: w.options.Name, lead: w.lead,
		report: w.setGroupFailure}
	w.whileWritable(ctx, e.run)
}

// lead runs sessions until ctx ends.
func (w *worker) lead(ctx context.Context) {
	w.logger.Info("this scheduler now serves a delay topic", "event", "delay_topic_assigned", "target", w.topic.Target)
	defer w.succeeded() // what it could not do is now up to another scheduler

	w.retry = backoff.New(firstRetry, lastRetry)
	w.erasures = erasures.NewWatch(w.topic.Name)
	for {
		err := w.deliver(ctx)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errErased) {
			continue
		}

		w.logger.Warn("delayed records cannot be delivered; the scheduler starts again from its checkpoints",
			"event", "delay_delivery_failed", "error", err)
		w.mu.Lock()
		w.failure = err
		w.failedAt = time.Now()
		w.mu.Unlock()

		if !backoff.Sleep(ctx, w.retry.Next()) {
			return
		}
	}
}

// succeeded forgets the failures of earlier sessions.
func (w *worker) succeeded() {
	w.retry.Reset()

	w.mu.Lock()
	defer w.mu.Unlock()
	w.failure = nil
}

func (w *worker) setGroupFailure(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groupFailure = err
}

func (w *worker) report(s status) {
	w.metrics.pending.Set(float64(s.pending))

	w.mu.Lock()
	defer w.mu.Unlock()

	w.total.Add(s.entries - w.current.entries)
	w.current = s
	if s.active && time.Since(w.failedAt) > transactionTimeout+lastRetry { // it has lasted, even if nothing was due
		w.failure = nil
	}
}

// full reports whether a topic with so many entries must read no more. One below its equal part always may.
func (w *worker) full(entries int64) bool {
	return w.total.Load() >= w.options.MaxPending && entries >= max(w.memory.perTopic(w.options.MaxPending), 1)
}

// horizon returns how soon a record must be due to get an entry, in milliseconds. added counts the entries that are
// not yet reported. So distant records never take the room of those that are due sooner.
func (w *worker) horizon(added int64) int64 {
	switch room := w.options.MaxPending - w.total.Load() - added; {
	case room > w.options.MaxPending/4:
		return never
	case room > w.options.MaxPending/8:
		return time.Hour.Milliseconds()
	}

	return time.Minute.Milliseconds()
}

// problem returns why the topic's records are not delivered on time, or nil.
func (w *worker) problem() *service.Problem {
	w.mu.Lock()
	defer w.mu.Unlock()

	cause := errors.Join(w.failure, w.current.stall)
	late := w.now().Sub(time.UnixMilli(w.current.nextDue))
	switch {
	case cause != nil:
	case w.groupFailure != nil:
		return &service.Problem{Reason: service.NotMember,
			Cause: fmt.Errorf("group %s: %w", delay.Group(w.topic.Name), w.groupFailure)}
	case w.current.active && w.full(w.current.entries):
		cause = fmt.Errorf("%d records are pending, so newer ones are not read; raise %s", w.total.Load(), keyMaxPending)
	case w.current.nextDue != 0 && late > delays.StalledAfter:
		cause = fmt.Errorf("a record has been due for %s", late.Round(time.Second))
	default:
		return nil
	}

	return &service.Problem{Reason: service.Late, Cause: fmt.Errorf("topic %s: %w", w.topic.Name, cause)}
}

package herder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/task"
)

const (
	// The pause before a failed job restarts doubles from minBackoff to maxBackoff. After an outage it starts at minOutageBackoff.
	minBackoff       = time.Second
	maxBackoff       = time.Minute
	minOutageBackoff = 100 * time.Millisecond
	// recoveryTime is how long a restarted task without records has to run before its error is forgotten.
	recoveryTime = 10 * time.Second
	// maxTraceBytes limits an error in a status.
	maxTraceBytes = 16 << 10
	// A status has the last maxWarnings warnings, with up to maxWarningBytes each.
	maxWarnings     = 10
	maxWarningBytes = 1 << 10
)

// runner runs one job with one configuration, and restarts it when it fails.
type runner struct {
	h         *Herder
	job       store.Job
	connector store.Connector
	log       *slog.Logger
	cancel    func()
	done      chan struct{}
	spec      *spec.Connector // of the current attempt; nil until it is parsed
	// ownOffsets outlasts the attempts, so that none creates a deleted topic again. It is nil until a source with such a topic
	// runs.
	ownOffsets *statelog.Guard
	session    task.Session // outlasts the attempts too
	losses     *loss.Job    // likewise
	dropped    atomic.Int64 // bad records that no dead-letter topic has got

	// The herder's lock guards these.
	restarts  store.Restarts
	stopping  time.Time
	published store.Status

	mu        sync.Mutex // guards what follows
	status    store.Status
	stalls    []string       // why the plugin makes no progress
	started   time.Time      // of the current attempt, while it has had no error
	worked    bool           // since the last pause
	javaTasks []store.Status // of a connector that runs in Java
}

func startRunner(ctx context.Context, h *Herder, job store.Job, c store.Connector) *runner {
	r := &runner{h: h, job: job, connector: c, restarts: c.Restarts(job.Task), done: make(chan struct{})}
	class := c.Config["connector.class"]
	if plugin, err := h.o.Worker.Find(class); err == nil && !c.InJava() {
		class, r.status.Version = plugin.Definition().Class, spec.Version(plugin.Definition())
	}
	if r.log = h.Loggers.logger(class).With("connector", job.Connector); job.IsTask() {
		r.log = r.log.With("task", job.Task)
	}
	r.losses = r.newLossJob()

	ctx, r.cancel = context.WithCancel(ctx)
	go func() {
		defer h.notify()
		defer close(r.done)
		r.run(ctx)
		r.clearStops(ctx)
	}()
	return r
}

func (r *runner) stop() {
	if r.stopping.IsZero() {
		r.stopping = time.Now()
		r.cancel()
	}
}

// outdated reports whether the job has to start again.
func (r *runner) outdated(c store.Connector) bool {
	before, restarts := r.restarts, c.Restarts(r.job.Task)
	r.restarts = restarts
	switch old := r.connector; {
	case restarts.Always != before.Always, restarts.IfFailed != before.IfFailed && r.currentStatus().State == store.StateFailed:
		return true
	case c.Target != old.Target, c.PausedByRestore != old.PausedByRestore, !maps.Equal(c.Config, old.Config):
		return true
	case c.InJava() != old.InJava():
		return true
	default:
		return r.job.IsTask() && (c.Generation != old.Generation || c.Fenced != old.Fenced)
	}
}

func (r *runner) run(ctx context.Context) {
	switch c := r.connector; {
	case c.InJava() && r.job.IsTask(): // until the connector has removed its tasks here
		r.set(store.StateUnassigned, nil)
	case c.InJava():
		if c.PausedByRestore {
			r.reportRestore()
		}
		r.supervise(ctx, r.runInJava)
	case c.Target != store.Started && !c.PausedByRestore && !r.job.IsTask():
		r.set(store.State(c.Target), nil)
		_, _ = r.h.adopt(ctx, c) // otherwise that happens when it is resumed
	case c.PausedByRestore:
		r.reportRestore()
	case c.Target == store.Paused:
		r.set(store.StatePaused, nil)
	case !r.job.IsTask():
		r.runWithinLimits(ctx, r.connector.Config, r.runConnector)
	case c.Target == store.Started && c.Fenced && isTaskOf(c.Config, c.Tasks[r.job.Task]):
		r.runWithinLimits(ctx, c.Tasks[r.job.Task], r.runTask)
	default: // until the connector has written new tasks, and fenced the old ones
		r.set(store.StateUnassigned, nil)
	}
	<-ctx.Done()
}

// reportRestore says why a job is paused although nobody has asked for that.
func (r *runner) reportRestore() {
	r.set(store.StatePaused, restoreReason(r.job.Connector))

	if !r.job.IsTask() {
		r.log.Warn("paused, because the cluster was restored", "event", "connect_paused_by_restore")
	}
}

func restoreReason(name string) error {
	return fmt.Errorf("paused because the cluster was restored, and the other system may have moved on "+
		"since the restore point; unless this is a drill, continue with: klamm connect resume %s", name)
}

// runWithinLimits supervises a job once the worker has room for it. Until then, the job shows as failed.
func (r *runner) runWithinLimits(ctx context.Context, config map[string]string, attempt func(context.Context) error) {
	// A configuration that is costly to hold counts as further tasks.
	weight := spec.Cost(config) / taskBytes
	if r.job.IsTask() {
		weight++

		if err := r.h.o.Worker.CheckTasks(int64(len(r.connector.Tasks))); err != nil {
			r.set(store.StateFailed, err) // the connector logs it, once for all its tasks
			return
		}
	}

	for waited := false; ; waited = true {
		err := r.h.capacity.acquire(weight)
		if err == nil {
			break
		}

		if !waited {
			r.h.metrics.failures.WithLabelValues(labels(r.job)...).Inc()
			trace := r.set(store.StateFailed, err)
			r.log.Error("failed, and restarts", "event", "connect_failed", "error", trace, "restart_in", tick.String())
		}

		if !client.Sleep(ctx, tick) {
			return
		}
	}
	defer r.h.capacity.release(weight)

	r.set("", nil) // waiting for room is not an error that the job must recover from
	r.supervise(ctx, attempt)
	_ = r.session.Close() // the job has ended, so no status would show the error
}

// supervise repeats attempt until ctx ends, or an operator is needed.
// An outage leaves the job running; any other error shows it as failed until it works again.
func (r *runner) supervise(ctx context.Context, attempt func(context.Context) error) {
	var delay time.Duration
	var outageSince time.Time
	for {
		err := attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, task.ErrNeedsOperator) {
			r.h.metrics.failures.WithLabelValues(labels(r.job)...).Inc()
			r.log.Error("failed, and waits for a restart", "event", "connect_failed", "error", r.set(store.StateFailed, err))
			return
		}
		if r.takeWorked() {
			delay, outageSince = 0, time.Time{}
		}
		if !connect.IsRetriable(err) || outageSince.IsZero() {
			outageSince = time.Now()
		}
		if connect.IsRetriable(err) && r.spec != nil && !r.exceedsRetryTimeout(outageSince) {
			limit := max(r.spec.Config.Millis("errors.retry.delay.max.ms"), minOutageBackoff)
			delay = backoff.After(delay, minOutageBackoff, limit)
			r.Waiting(err)
		} else {
			delay = backoff.After(delay, minBackoff, maxBackoff)
			r.h.metrics.failures.WithLabelValues(labels(r.job)...).Inc()
			trace := r.set(store.StateFailed, err)
			r.log.Error("failed, and restarts", "event", "connect_failed", "error", trace, "restart_in", delay.String())
		}
		if !r.losses.Wait(ctx, r.h.cl.Client, delay) {
			return
		}
	}
}

func (r *runner) exceedsRetryTimeout(since time.Time) bool {
	timeout := r.spec.Config.Millis("errors.retry.timeout")
	return timeout > 0 && time.Since(since) > timeout
}

func (r *runner) runTask(ctx context.Context) (err error) {
	if r.spec, err = r.h.o.Worker.ParseTask(r.connector.Config, r.connector.Tasks[r.job.Task]); err != nil {
		return err
	}

	if topic, own := task.OwnOffsetsTopic(r.spec); own && r.ownOffsets == nil {
		r.ownOffsets = store.NewOffsetsGuard(topic.Name, r.log)
	}

	t := task.Task{
		ID:         r.job.Task,
		Spec:       r.spec,
		Offsets:    r.h.offsets,
		OwnOffsets: r.ownOffsets,
		Session:    &r.session,
		FetchBytes: r.h.capacity.fetchBytes,
		Verify:     r.verify,
		Lose:       r.lose,
		Observer:   r,
		Logger:     r.spec.Logger(r.log),
	}

	defer r.losses.Begin(ctx, r.h.cl.Client)()
	return t.Run(ctx)
}

func (r *runner) verify(ctx context.Context) error {
	snapshot, err := r.h.configs.Sync(ctx)
	if c := snapshot[r.job.Connector]; err == nil && (c.Generation != r.connector.Generation || c.Target != store.Started) {
		err = errors.New("the task's configuration has changed")
	}
	return connect.Retriable(err)
}

// set changes the status, and returns the text of err without secrets.
func (r *runner) set(state store.State, err error) (trace string) {
	if err != nil {
		if trace = err.Error(); r.spec != nil {
			trace = r.spec.Scrub(trace)
		}
		trace = trace[:min(len(trace), maxTraceBytes)]
	}
	r.mu.Lock()
	changed := r.status.State != state || r.status.Trace != trace
	r.status.State, r.status.Trace, r.started = state, trace, time.Time{}
	r.mu.Unlock()
	if changed {
		r.h.notify()
	}
	return trace
}

func (r *runner) currentStatus() store.Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.started.IsZero() && time.Since(r.started) > recoveryTime {
		r.status.State, r.status.Trace, r.worked = store.StateRunning, "", true
	}

	status := r.status
	if len(r.stalls) > 0 && (status.State == "" || status.State == store.StateRunning) {
		status.State = store.StateRunning
		status.Trace = r.stalls[len(r.stalls)-1]
	}
	return status
}

func (r *runner) takeWorked() (worked bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	worked, r.worked = r.worked, false
	return worked
}

// recovered notes that the job has done some work.
func (r *runner) recovered() {
	r.set(store.StateRunning, nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.worked = true
}

// Started implements task.Observer. An earlier error stays until the task has shown that it gets past it.
func (r *runner) Started() {
	r.log.Info("started a task", "event", "connect_task_started", "exactly_once", r.spec.ExactlyOnce)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.started, r.status.Progress = time.Now(), (store.Progress{}); r.status.State == "" {
		r.status.State = store.StateRunning
		r.h.notify()
	}
}

// Copied implements task.Observer.
func (r *runner) Copied(records int) {
	r.h.metrics.records.WithLabelValues(labels(r.job)...).Add(float64(records))
	r.recovered()
}

// Filtered implements task.Observer.
func (r *runner) Filtered() { r.h.metrics.filtered.WithLabelValues(labels(r.job)...).Inc() }

// Skipped implements task.Observer.
func (r *runner) Skipped() {
	r.h.metrics.skipped.WithLabelValues(labels(r.job)...).Inc()
	if strings.TrimSpace(r.connector.Config[keyDeadLetters]) == "" {
		r.dropped.Add(1)
	}
}

// OffsetReset implements task.Observer.
func (r *runner) OffsetReset() { r.h.metrics.resets.WithLabelValues(labels(r.job)...).Inc() }

// Waiting implements task.Observer.
func (r *runner) Waiting(err error) {
	r.h.metrics.retries.WithLabelValues(labels(r.job)...).Inc()
	before := r.currentStatus().Trace
	if trace := r.set(store.StateRunning, err); trace != before {
		r.log.Warn("waits for an outage to end", "event", "connect_retrying", "error", trace)
	}
}

// Resumed implements task.Observer.
func (r *runner) Resumed() { r.recovered() }

// Stalled implements task.Observer. The status shows the latest stall that has not ended.
func (r *runner) Stalled(reason string) (end func()) {
	reason = statusLine(reason)
	r.log.Warn("waits for an outage to end", "event", "connect_retrying", "error", reason)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.stalls = append(r.stalls, reason)
	r.h.notify()

	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()

		i := slices.Index(r.stalls, reason)
		r.stalls = slices.Delete(r.stalls, i, i+1)
		r.h.notify()
	})
}

// Progress implements task.Observer.
func (r *runner) Progress(p connect.Progress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Progress = store.Progress(p)
}

// Warning implements task.Observer. A warning outlasts the attempts, because what it reports does too.
func (r *runner) Warning(text string) {
	r.h.metrics.warnings.WithLabelValues(labels(r.job)...).Inc()
	text = statusLine(text)

	r.mu.Lock()
	defer r.mu.Unlock()

	warnings := r.status.WarningList()
	if slices.Contains(warnings, text) {
		return
	}

	warnings = append(warnings, text)
	r.status.Warnings = strings.Join(warnings[max(0, len(warnings)-maxWarnings):], "\n")
	r.h.notify()
}

// UsedTopic implements task.Observer.
func (r *runner) UsedTopic(topic string) {
	if r.h.o.Worker.Config.Bool("topic.tracking.enable") {
		r.h.statuses.UseTopic(r.job, topic)
	}
}

// statusLine fits a plugin's text into a status.
func statusLine(text string) string {
	// JSON would change invalid UTF-8, and the stored status would then never equal this one.
	text = strings.ToValidUTF8(text[:min(len(text), maxWarningBytes)], "\uFFFD")
	return strings.ReplaceAll(text, "\n", " ")
}

package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/streams"
)

const (
	// The pause before a failed query starts again doubles from minBackoff to maxBackoff.
	minBackoff = time.Second
	maxBackoff = time.Minute
	// recoveryTime is how long a query has to run after a failure until it no longer shows as ERROR.
	recoveryTime = 10 * time.Second
	// abortDelay is how long a query that is stopped may take for its current row.
	abortDelay = 5 * time.Second
	// lagTimeout is how long a query that has failed may take to find out its lag.
	lagTimeout = 5 * time.Second
	// lateEvent is the warning of package streams about late records.
	lateEvent = "streams_late_records"
)

// job runs one revision of a query in this process.
type job struct {
	*Supervisor
	query  *catalog.Query
	logger *slog.Logger
	stop   func()
	ended  atomic.Bool

	// pool is nil unless the query is a materialized view, and below then has the inputs that the pool writes. withdraw tells the pool
	// not to wait for the view.
	pool     *pool
	below    []string
	withdraw func()

	// colocations outlives a restart, so that a key in the wrong partition stops the query again. Only run uses the field.
	colocations *exec.Colocations

	view     viewJob
	losses   *loss.Job
	faults   exec.Faults
	restarts atomic.Int64
	attempt  atomic.Pointer[attempt]           // nil while it does not run
	failure  atomic.Pointer[failure]           // the latest, or nil
	earlier  atomic.Pointer[[]streams.Warning] // of the attempts that have ended

	readOnly    atomic.Pointer[mirrored.Error] // set while it waits for the promotion of a topic
	uncompacted atomic.Bool                    // the result is a table whose topic lacked compaction at the last start
}

type attempt struct {
	began   time.Time
	threads []*streams.App
}

type failure struct {
	at  time.Time
	err error
	lag int64 // just after it, or engine.UnknownLag
}

func (j *job) state() engine.QueryState {
	if err := j.readOnly.Load(); err != nil {
		return awaitingPromotion(err)
	}

	s := engine.QueryState{
		State:   engine.QueryRunning,
		Skipped: j.faults.Count(exec.Unreadable),
		Failed:  j.faults.Count(exec.FailedExpression),
		Late:    j.faults.Count(exec.Late),
		Dropped: j.faults.Count(exec.Dropped),
		Warned:  j.faults.Count(exec.Warning),
	}
	if j.uncompacted.Load() {
		s.Warnings = append(s.Warnings, fmt.Sprintf("topic %s is not compacted, so its retention may delete rows of the table; "+
			"set its cleanup.policy=compact, then pause and resume the query", j.query.Plan.Sink.Topic))
	}
	if warning := roundingWarning(j.query.Plan); warning != "" {
		s.Warnings = append(s.Warnings, warning)
	}
	for _, kind := range []exec.FaultKind{exec.Late, exec.Dropped, exec.Warning} {
		s.Warnings = append(s.Warnings, j.faults.Examples(kind)...)
	}

	a := j.attempt.Load()
	f := j.failure.Load()
	if f != nil {
		if s.Failure, s.FailedAt = f.err, f.at.UnixMilli(); a == nil || time.Since(a.began) < recoveryTime {
			s.State = engine.QueryError
		}
		if a == nil {
			s.Stopped = f.err
		}
	}

	var tasks []streams.TaskStatus
	var outage string
	for _, thread := range client.Deref(a).threads {
		tasks = append(tasks, thread.Tasks()...)
		outage = cmp.Or(outage, thread.Stall())
	}
	if len(tasks) == 0 { // otherwise the threads in the group do the work of the rest
		s.Stall = outage
	}
	for _, task := range tasks {
		s.Lag += task.Lag
		s.Stall = cmp.Or(s.Stall, task.Stall)
	}
	s.Waits = client.Map(waitsOf(tasks), j.nameQueries)
	s.Stall = j.nameQueries(s.Stall)

	if s.State == engine.QueryError && s.Lag == 0 { // it may have no tasks to ask
		s.Lag = f.lag
	}
	for _, w := range j.warnings(a) {
		s.Warnings = append(s.Warnings, j.nameQueries(exec.Advice(w)))
	}

	if j.pool != nil {
		j.pool.addState(&s, j.query.ViewChangelog())
	}
	j.addViewState(&s)
	return s
}

func roundingWarning(p *plan.Plan) string {
	defer recoverPlan(new(error)) // the query's failure reports a damaged plan
	if p.View != nil {
		return ""
	}
	return p.RoundingWarning()
}

// awaitingPromotion returns the state of a query that runs in the source of a mirror.
func awaitingPromotion(reason error) engine.QueryState {
	return engine.QueryState{State: engine.QueryPaused, Stall: reason.Error()}
}

// warnings returns the latest warning of package streams for each event, from all attempts up to one, which may be nil.
func (j *job) warnings(a *attempt) []streams.Warning {
	all := slices.Clone(client.Deref(j.earlier.Load()))
	for _, thread := range client.Deref(a).threads {
		for _, w := range thread.Warnings() {
			i := slices.IndexFunc(all, func(other streams.Warning) bool { return other.Event == w.Event })
			switch {
			case w.Event == lateEvent: // the faults have these
			case i < 0:
				all = append(all, w)
			case w.Time.After(all[i].Time):
				all[i] = w
			}
		}
	}
	return all
}

// run runs the query until ctx ends, and starts it again whenever it fails.
func (j *job) run(ctx context.Context) {
	j.logger.Info("a persistent query starts", "event", "query_started", "revision", j.query.Revision)
	defer j.logger.Info("a persistent query has stopped", "event", "query_stopped")
	delays := backoff.New(minBackoff, maxBackoff)
	for {
		began := time.Now()
		err := j.runAsOwner(ctx)
		j.withdraw()
		if ctx.Err() != nil {
			return
		}
		if readOnly, ok := errors.AsType[*mirrored.Error](err); ok {
			j.readOnly.Store(readOnly)
			backoff.Sleep(ctx, minBackoff)
			continue
		}

		j.readOnly.Store(nil)
		err = engine.AdviseRebuild(j.renamed(), j.adviseAcceptance(exec.Reason(err)))
		err = engine.AdviseFailover(j.renamed(), err)
		if time.Since(began) > maxBackoff {
			delays.Reset()
		}
		delay := delays.Next()
		failedAt := time.Now()
		j.failure.Store(&failure{failedAt, err, engine.UnknownLag})
		j.announce()
		j.logger.Error("a persistent query has failed, and will start again", "event", "query_failed", "error", err, "in", delay.String())

		j.failure.Store(&failure{failedAt, err, j.committedLag(ctx)})
		if !j.pause(ctx, delay-time.Since(failedAt)) {
			return
		}
		j.restarts.Add(1)
	}
}

// runOnce returns the error that has ended the query, which is never nil.
func (j *job) runOnce(ctx context.Context) (err error) {
	limits, err := j.prepare(ctx)
	if err != nil {
		return err
	}

	j.readOnly.Store(nil)
	if err := j.awaitInputs(ctx); err != nil {
		return err
	}
	if err := j.awaitPredecessor(ctx); err != nil {
		return err
	}

	// A row that takes long must not keep the query from ending, but the others get time to commit.
	account := j.engine.Memory.Open()
	defer account.Close()
	rows, abort := context.WithCancel(budget.NewContext(context.WithoutCancel(ctx), account))
	defer abort()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(abortDelay, abort) })()

	if j.pool != nil {
		return j.runInPool(ctx, rows, limits)
	}

	end, err := j.beginLosses(ctx)
	if err != nil {
		return err
	}
	defer end()

	a := &attempt{began: time.Now(), threads: make([]*streams.App, j.query.Plan.Settings.Int(settings.Threads))}
	for i := range a.threads {
		if a.threads[i], err = j.newThread(rows, i, limits); err != nil {
			return err
		}
	}
	j.attempt.Store(a)
	defer func() {
		j.earlier.Store(new(j.warnings(a)))
		j.attempt.Store(nil)
	}()
	ctx, cancel := context.WithCancelCause(loss.WithJob(budget.WithPool(ctx, j.engine.Memory), j.losses))
	defer cancel(nil)
	var running sync.WaitGroup
	for _, thread := range a.threads {
		running.Go(func() { cancel(thread.Run(ctx)) })
	}
	running.Wait()
	return context.Cause(ctx)
}

// newThread returns an instance with one thread, because the operators of a topology share state. Its expressions charge the
// account of rows, and are aborted when rows ends.
func (j *job) newThread(rows context.Context, number int, limits exec.TopicLimits) (_ *streams.App, err error) {
	defer recoverPlan(&err)

	b, err := exec.Persistent(j.query.Plan, j.env(rows, limits))
	if err != nil {
		return nil, err
	}

	c, err := j.streamsConfig(j.query.Application, number, j.logger)
	if err != nil {
		return nil, err
	}

	c.Upstream = j.upstream
	c.OnLate = func(r streams.LateRecord) { j.onFault(exec.LateFault(r)) }
	exec.Configure(&c, j.query.Plan.Settings)
	return streams.New(b, c)
}

func (j *job) env(rows context.Context, limits exec.TopicLimits) exec.Env {
	return exec.Env{
		Functions:   j.engine.Functions,
		Registry:    j.o.Registry,
		OnFault:     j.onFault,
		OnLoss:      func(l loss.Loss) error { return j.checkLoss(rows, l) },
		Meter:       meter.New(rows, "a row of the query"),
		Limits:      limits,
		Colocations: j.colocations,
	}
}

// streamsConfig returns what the server decides about one thread of an application.
func (s *Supervisor) streamsConfig(application string, thread int, logger *slog.Logger) (c streams.Config, err error) {
	name := strconv.Itoa(thread)
	c = streams.Config{
		ApplicationID:     application,
		Brokers:           s.o.Client.Brokers,
		InMemory:          s.o.StateDir == "",
		MemoryBytes:       s.o.MemoryBytes,
		ReplicationFactor: int(s.o.ReplicationFactor),
		Logger:            logger,
		Registerer:        prometheus.WrapRegistererWith(prometheus.Labels{"thread": name}, s.o.Metrics),
		RequireOutputs:    true, // the brokers' defaults lack the partitions and the compaction that the plan relies on
	}
	if !c.InMemory {
		c.StateDir = filepath.Join(s.o.StateDir, application, name)
	}

	if c.Dial, c.SASL, err = s.o.Client.Transport(); err != nil {
		return c, err
	}
	c.AdminClient, err = s.admin.get()
	return c, err
}

// recoverPlan keeps a damaged plan from ending the server.
func recoverPlan(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("the stored plan cannot run: %v; end the query, and create it again", r)
	}
}

func (j *job) onFault(f exec.Fault) {
	j.faults.Add(f)
	j.engine.OnFault(j.query.ID, f)
}

// prepare sets the query's first offsets, checks the keys of its tables, and returns the limits of its topics.
func (j *job) prepare(ctx context.Context) (_ exec.TopicLimits, err error) {
	defer recoverPlan(&err)

	ctx, cancel := context.WithTimeout(ctx, j.o.Client.Timeout)
	defer cancel()

	cl, err := j.o.Client.Connect(ctx)
	if err != nil {
		return exec.TopicLimits{}, err
	}
	defer cl.Close()

	// The mirror would take the first offsets for the group's own, and stop copying those of the source.
	inputs := client.Map(j.query.Plan.Sources(), func(s *plan.Source) string { return s.Topic })
	if _, err := mirrored.CheckMove(ctx, cl, inputs, []string{j.query.Plan.Sink.Topic}); err != nil {
		return exec.TopicLimits{}, err
	}

	if err := j.commitStart(ctx, cl); err != nil {
		return exec.TopicLimits{}, fmt.Errorf("set the first offsets of group %s: %w", j.query.Application, err)
	}

	limits, err := limitsOf(ctx, cl, j.query)
	if err != nil {
		return limits, err
	}

	sink := j.query.Plan.Sink
	j.uncompacted.Store(sink.Kind == syntax.Table && sink.Window == nil && !limits.NeedsKey)

	if j.query.Plan.View != nil { // it finds a key in any partition
		return limits, nil
	}
	return limits, j.checkTables(ctx, engine.NewCluster(cl, nil))
}

// checkTables checks the partitions of the latest keys in the query's tables, as far as it can read them in time.
func (j *job) checkTables(ctx context.Context, cluster engine.Cluster) error {
	const offsetsPerPartition, maxKeys = 16, 4096

	sample := func(topic string) (partitions int, keys []*kgo.Record) {
		spans, err := cluster.Spans(ctx, topic, exec.Everything())
		if err != nil || len(spans) <= 1 {
			return len(spans), nil // package streams reports a missing topic or right
		}

		for i := range spans {
			spans[i].Start = max(spans[i].Start, spans[i].End-offsetsPerPartition)
		}
		err = cluster.Read(ctx, spans[:min(len(spans), maxKeys/offsetsPerPartition)], func(r *kgo.Record) error {
			key := *r
			key.Value = nil
			keys = append(keys, records.Detach(&key))
			return nil
		})
		if err != nil {
			j.logger.Debug("cannot read the latest keys of a table", "topic", topic, "error", err)
		}
		return len(spans), keys
	}

	if j.colocations == nil {
		j.colocations = exec.NewColocations(j.query.Plan)
	}
	return j.colocations.CheckTables(ctx, j.query.Plan, exec.Env{Registry: j.o.Registry, OnFault: j.onFault}, sample)
}

// commitStart commits the query's first offsets for the partitions that have none.
func (j *job) commitStart(ctx context.Context, cl *client.Client) error {
	if len(j.query.Start) == 0 {
		return nil
	}

	missing, err := j.missingOffsets(ctx, cl)
	if err != nil || len(missing) == 0 {
		return err
	}
	err = cl.Admin.CommitAllOffsets(ctx, j.query.Application, missing)
	if err != nil {
		// A group with members refuses the commit, but then another server has made it.
		if missing, again := j.missingOffsets(ctx, cl); again == nil && len(missing) == 0 {
			return nil
		}
	}
	return err
}

func (j *job) missingOffsets(ctx context.Context, cl *client.Client) (missing kadm.Offsets, err error) {
	committed, err := cl.Admin.FetchOffsets(ctx, j.query.Application)
	if err == nil {
		err = committed.Error()
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, err
	}
	for topic, offsets := range j.query.Start {
		for partition, at := range offsets {
			if o, ok := committed.Lookup(topic, int32(partition)); at > 0 && (!ok || o.At < 0) {
				missing.AddOffset(topic, int32(partition), at, -1)
			}
		}
	}
	return missing, nil
}

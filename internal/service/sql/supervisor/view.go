package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
)

const (
	// reportInterval is how old the figures of a view can be in metrics and health checks.
	reportInterval = 2 * time.Second
	// defaultViewBytes is the default of package streams.
	defaultViewBytes = 64 << 20
)

// viewJob is what a job knows about a materialized view. Only one server runs that at a time.
type viewJob struct {
	index   materialize.Index
	report  atomic.Pointer[engine.ViewReport]
	backlog backlog
	holds   holds
	// awaited is the view whose first result it waits for, or nil.
	awaited atomic.Pointer[catalog.Query]
}

// delay returns how long the oldest record that the view has not read has waited.
func (v *viewJob) delay() time.Duration {
	_, held := v.holds.overdue(time.Now())
	return max(v.backlog.age(time.Now()), held)
}

// indexOf returns the index of a view, or nil.
func (s *Supervisor) indexOf(q *catalog.Query) *materialize.Index {
	if j := s.jobOf(q); j != nil {
		return &j.view.index
	}

	return nil
}

func (s *Supervisor) watcher() engine.ViewWatcher {
	return engine.ViewWatcher{Engine: s.engine, Connect: s.OwnClient}
}

// awaitInputs waits for the first results of the views that the query reads. Their empty topics would pass for results.
func (j *job) awaitInputs(ctx context.Context) (err error) {
	defer recoverPlan(&err)
	defer j.view.awaited.Store(nil)

	for pauses := backoff.New(10*time.Millisecond, time.Second); ctx.Err() == nil; pauses.Wait(ctx) {
		awaited, err := j.firstWithoutResult(ctx)
		if awaited == nil || err != nil {
			return err
		}
		j.view.awaited.Store(awaited)
	}

	return ctx.Err()
}

func (j *job) firstWithoutResult(ctx context.Context) (*catalog.Query, error) {
	current, _ := j.o.Store.Current()
	for _, q := range current.ViewsBelow(j.query.Plan) {
		if j.pool != nil && q.Group() == j.query.Group() { // the pool keeps them in order
			continue
		}
		if ready, err := j.watcher().HasResult(ctx, q); !ready {
			return q, err
		}
	}

	return nil, nil
}

// watchView keeps the report of a view current until ctx ends.
func (j *job) watchView(ctx context.Context) {
	defer recoverPlan(new(error)) // the query's failure reports a damaged plan

	watcher := j.watcher()
	watcher.Cache = &j.reports
	stops := viewStops{job: j}

	for j.query.Plan.View != nil && ctx.Err() == nil {
		if report, err := watcher.Report(ctx, j.query); err == nil {
			j.view.report.Store(&report)
			if report.Lag != engine.UnknownLag {
				j.view.backlog.observe(report.End-report.Lag, report.End, time.Now())
				j.view.holds.observe(report.Holds, time.Now())
			}

			if err := stops.follow(ctx, report.Status); err != nil {
				j.logger.Debug("cannot update the stops of a view", "error", err)
			}
		}
		backoff.Sleep(ctx, cadence.Stagger(reportInterval, reportInterval))
	}
}

// renamed returns the query with the names that it has now, because a rename does not restart the job.
func (j *job) renamed() *catalog.Query {
	current, _ := j.o.Store.Current()
	return cmp.Or(current.Queries[j.query.ID], j.query)
}

func (j *job) addViewState(s *engine.QueryState) {
	if awaited := j.view.awaited.Load(); awaited != nil {
		s.Waits = append(s.Waits, "it waits for the first result of "+awaited.Plan.Sink.Noun())
	}
	if hold, age := j.view.holds.overdue(time.Now()); age > 0 {
		s.Waits = append(s.Waits, fmt.Sprintf("an open transaction holds back %s/%d from offset %d; klamm explain %[1]s names it",
			hold.Topic, hold.Number, hold.Offset))
	}
	s.Stall = cmp.Or(s.Stall, j.stallBelow())
	if j.query.Plan.View != nil {
		s.Delay = new(j.view.delay())
		client.Deref(j.view.report.Load()).AddTo(s, j.renamed())
	}
}

// stallBelow names a view below the query whose topic stands still because of a fault, or returns "".
func (j *job) stallBelow() string {
	defer recoverPlan(new(error)) // the query's failure reports a damaged plan

	current, _ := j.o.Store.Current()
	for _, q := range current.ViewsBelow(j.query.Plan) {
		// A view in a pool stays behind with those below it.
		staysWith := j.pool != nil && q.Group() == j.query.Group()
		if staysWith && q.Paused {
			return "it depends on " + q.Plan.Sink.Noun() + ", which is paused"
		}

		below := j.jobOf(q)
		if below == nil {
			continue
		}

		if report := client.Deref(below.view.report.Load()); report.Errors > 0 || report.Lost {
			return "it depends on " + q.Plan.Sink.Noun() + ", which has no result"
		} else if staysWith && (report.Failure != "" || below.failure.Load() != nil && below.attempt.Load() == nil) {
			return "it depends on " + q.Plan.Sink.Noun() + ", which has stopped"
		}
	}

	return ""
}

// OwnClient returns a client with the server's login, which stays open until Close.
func (s *Supervisor) OwnClient(ctx context.Context) (*client.Client, error) {
	if s.own.Load() == nil {
		cl, err := s.o.Client.Connect(ctx)
		if err != nil {
			return nil, err
		}
		if !s.own.CompareAndSwap(nil, cl) {
			cl.Close()
		}
	}

	return s.own.Load(), nil
}

// Close must be called after Run and all statements have ended.
func (s *Supervisor) Close() {
	if cl := s.own.Load(); cl != nil {
		cl.Close()
	}
}

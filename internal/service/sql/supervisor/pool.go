package supervisor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/streams"
)

// pool runs the application of a pool of views in this process. Each view has a job, which lists it in the roster for as long as
// it may run. So a view is paused, checked and restarted like any other query.
type pool struct {
	*Supervisor
	catalog.Pool
	roster   materialize.Roster
	decoders exec.Decoders

	// Only reconcilePools uses these. standbys is what the application was started with.
	stop     func()
	standbys int
	ended    atomic.Bool

	app atomic.Pointer[streams.App] // nil while it does not run
	// running ends with that application.
	running atomic.Pointer[context.Context]
	failure atomic.Pointer[failure] // the latest, or nil
}

// wantedPool is a pool with views that are not paused.
type wantedPool struct {
	catalog.Pool
	standbys int
}

func wantedPools(queries map[string]*catalog.Query) map[string]wantedPool {
	pools := map[string]wantedPool{}
	for _, q := range queries {
		if host := q.HostPool(); host != nil && !q.Paused {
			standbys := max(pools[q.Group()].standbys, q.Plan.Settings.Int(settings.Standbys))
			pools[q.Group()] = wantedPool{*host, standbys}
		}
	}

	return pools
}

// reconcilePools stops the pools that are outdated, and forgets those that have stopped and have no job left. It must be called
// with mu held, and reports whether it has forgotten one.
func (s *Supervisor) reconcilePools(wanted map[string]wantedPool) (gone bool) {
	hasJob := map[*pool]bool{}
	for _, j := range s.jobs {
		hasJob[j.pool] = true
	}

	for application, p := range s.pools {
		w, isWanted := wanted[application]
		if p.stop != nil && (!isWanted || w.standbys != p.standbys) {
			p.stop()
		}
		if p.ended.Swap(false) {
			p.stop = nil
		}

		if p.stop == nil && !isWanted && !hasJob[p] {
			delete(s.pools, application)
			gone = true
		}
	}

	return gone
}

// poolOf returns the pool of a query, or nil. It must be called with mu held.
func (s *Supervisor) poolOf(q *catalog.Query) *pool {
	host := q.HostPool()
	if host == nil {
		return nil
	}

	if s.pools[q.Group()] == nil {
		p := &pool{Supervisor: s, Pool: *host}
		if q.Pool == nil {
			p.roster.Only = new(memberOf(q))
		}
		p.roster.Members = p.members
		p.roster.Placement = s.placementOf(p.Application, p.tasks)
		s.pools[q.Group()] = p
	}
	return s.pools[q.Group()]
}

// startPools must be called with mu held, after the jobs of the views have been created, so that each pool expects its views.
func (s *Supervisor) startPools(
	ctx context.Context, wanted map[string]wantedPool, running *sync.WaitGroup, ended chan<- struct{},
) {
	for application, w := range wanted {
		p := s.pools[application]
		if p == nil || p.stop != nil {
			continue
		}

		poolCtx, stop := context.WithCancel(ctx)
		p.stop, p.standbys = stop, w.standbys
		running.Go(func() {
			p.run(poolCtx, w.standbys)
			p.ended.Store(true)
			cadence.Wake(ended)
		})
	}
}

// run runs the application until ctx ends, and starts it again whenever it fails.
func (p *pool) run(ctx context.Context, standbys int) {
	logger := p.o.Logger.With("pool", p.Name)

	for delays := backoff.New(minBackoff, maxBackoff); ; {
		began := time.Now()
		err := p.runOnce(ctx, standbys)
		if ctx.Err() != nil {
			return
		}

		if time.Since(began) > maxBackoff {
			delays.Reset()
		}
		delay := delays.Next()

		p.failure.Store(&failure{time.Now(), err, engine.UnknownLag})
		p.announce()
		logger.Error("a pool of views has failed, and will start again",
			"event", "query_failed", "error", err, "in", delay.String())

		if !backoff.Sleep(ctx, delay) {
			return
		}
	}
}

func (p *pool) runOnce(ctx context.Context, standbys int) error {
	c, err := p.streamsConfig(p.Application, 0, p.o.Logger.With("pool", p.Name))
	if err != nil {
		return err
	}
	c.Standbys = standbys

	app, err := streams.New(streams.MaterializePool(&p.roster), c)
	if err != nil {
		return err
	}

	p.running.Store(&ctx)
	p.app.Store(app)
	defer p.app.Store(nil)

	return app.Run(budget.WithPool(ctx, p.engine.Memory))
}

// bound implements materialize.Options.Bound. One view asks for all, so the request must not end with that view.
func (p *pool) bound(ends map[materialize.Partition]int64) (materialize.Bound, error) {
	return p.engine.ViewBound(*p.running.Load())(ends)
}

func (p *pool) tasks() []streams.TaskStatus {
	if app := p.app.Load(); app != nil {
		return app.Tasks()
	}

	return nil
}

func (p *pool) members() (members []materialize.Member) {
	current, _ := p.o.Store.Current()
	for _, q := range current.Running() {
		if q.Group() == p.Application {
			members = append(members, memberOf(q))
		}
	}

	return members
}

// memberOf is engine.MemberOf for a plan that may be damaged, which the view's failure reports.
func memberOf(q *catalog.Query) (m materialize.Member) {
	defer recoverPlan(new(error))

	m.Changelog = q.ViewChangelog()
	return engine.MemberOf(q)
}

// addState adds what concerns the whole pool, and what one of its views waits for.
func (p *pool) addState(s *engine.QueryState, changelog string) {
	app := p.app.Load()
	if f := p.failure.Load(); f != nil && app == nil {
		s.State, s.FailedAt = engine.QueryError, f.at.UnixMilli()
		s.Failure, s.Stopped = f.err, f.err
	}

	activity := p.roster.Activity(changelog)
	s.Stall = cmp.Or(s.Stall, activity.Stall)
	if activity.Wait != "" {
		s.Waits = append(s.Waits, activity.Wait)
	}
	if app == nil {
		return
	}

	s.Stall = cmp.Or(s.Stall, app.Stall())
	for _, task := range app.Tasks() {
		s.Stall = cmp.Or(s.Stall, task.Stall)
	}
	for _, w := range app.Warnings() {
		s.Warnings = append(s.Warnings, exec.Advice(w))
	}
}

// runInPool is runOnce for a materialized view. Its expressions are aborted when rows ends.
func (j *job) runInPool(ctx, rows context.Context, limits exec.TopicLimits) (err error) {
	defer recoverPlan(&err)

	env := j.engine.ViewEnv(j.env(rows, limits), cmp.Or(j.o.MemoryBytes, defaultViewBytes))
	env.Decoders = &j.pool.decoders

	o := exec.View(rows, j.query.Plan, env)
	o.Index, o.Server = &j.view.index, j.o.URL
	o.Changelog, o.OwnGroup = j.query.ViewChangelog(), j.query.Pool == nil
	o.Below, o.Bound = j.below, j.pool.bound

	j.attempt.Store(&attempt{began: time.Now()})
	defer j.attempt.Store(nil)

	return j.pool.roster.Run(ctx, o)
}

// poolOfTopic has the application of the pool that writes each topic.
type poolOfTopic map[string]string

func newPoolOfTopic(queries map[string]*catalog.Query) poolOfTopic {
	pools := poolOfTopic{}
	for _, q := range queries {
		if q.Pool != nil {
			pools[q.Plan.Sink.Topic] = q.Group()
		}
	}

	return pools
}

// below returns the inputs of a view that its own pool writes.
func (pools poolOfTopic) below(q *catalog.Query) []string {
	if q.Pool == nil {
		return nil
	}

	topics := slices.DeleteFunc(InputsOf(q), func(topic string) bool { return pools[topic] != q.Group() })
	slices.Sort(topics)
	return slices.Compact(topics)
}

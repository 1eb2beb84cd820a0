// Package supervisor runs the persistent queries of a catalog with package streams, and removes what terminated ones leave behind.
// Every server runs every query; the query's group divides its partitions among them.
package supervisor

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/format"
)

// recheckInterval is how soon the catalog is read again if it has not changed or was unavailable.
const recheckInterval = 2 * time.Second

// Options configure a Supervisor.
type Options struct {
	// Client and Registry, which may be nil, act as the service's own user.
	Client   *client.Config
	Registry format.Registry
	// Store is the engine's.
	Store *catalog.Store
	// StateDir holds the local state. If it is "", that is kept in memory.
	StateDir string
	// MemoryBytes is the budget of each thread, and ReplicationFactor is for internal topics. 0 means the default.
	MemoryBytes       int64
	ReplicationFactor int16
	Logger            *slog.Logger
	Metrics           prometheus.Registerer
	// URL is where other servers can read the views that run here.
	URL string
	// OnChange is called when a query may have come, gone or failed. It must not wait, and may be nil.
	OnChange func()
}

// Supervisor keeps the queries of one server running. It is safe for concurrent use.
type Supervisor struct {
	o      Options
	engine *engine.Engine
	// sweeps asks for a look for leftovers.
	sweeps  chan struct{}
	own     atomic.Pointer[client.Client]
	writers atomic.Pointer[writers]
	admin   sharedAdmin
	rights  sharedRights

	placer  placer
	reports engine.ReportCache

	mu    sync.Mutex       // guards jobs and pools, which only Run changes
	jobs  map[string]*job  // by application, until a job has stopped
	pools map[string]*pool // likewise
}

// New returns a supervisor that does nothing until Run.
func New(o Options) *Supervisor {
	s := &Supervisor{o: o, sweeps: make(chan struct{}, 1), jobs: map[string]*job{}, pools: map[string]*pool{}}
	s.writers.Store(&writers{})
	s.admin.config = o.Client
	o.Metrics.MustRegister(newCollector(s))
	return s
}

// Serve sets the options through which an engine asks about the queries.
func (s *Supervisor) Serve(o *engine.Options) {
	o.StateOf = s.StateOf
	o.StoppedAt = s.stoppedAt
	o.MissingRight = s.missingRight
	o.CheckOwner = s.admit
	o.OwnClient = s.OwnClient
	o.IndexOf = s.indexOf
}

// StateOf returns how a query is doing. One that is about to start counts as running.
func (s *Supervisor) StateOf(q *catalog.Query) engine.QueryState {
	if err := s.o.Store.Mirror(); err != nil {
		return awaitingPromotion(err)
	}
	if j := s.jobOf(q); j != nil {
		return j.state()
	}
	return engine.QueryState{State: engine.QueryRunning}
}

// DelayOf returns how long the oldest record that a materialized view has not read has waited. It is 0 for other queries.
func (s *Supervisor) DelayOf(q *catalog.Query) time.Duration {
	if j := s.jobOf(q); j != nil {
		return j.view.delay()
	}
	return 0
}

// jobOf returns the job that runs the current revision of a query, or nil.
func (s *Supervisor) jobOf(q *catalog.Query) *job {
	s.mu.Lock()
	defer s.mu.Unlock()

	if j := s.jobs[q.Application]; j != nil && j.query.Revision == q.Revision {
		return j
	}
	return nil
}

func (s *Supervisor) snapshot() map[string]*job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.jobs)
}

// applications returns the applications of the jobs and the pools that have not stopped.
func (s *Supervisor) applications() []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.AppendSeq(slices.Collect(maps.Keys(s.jobs)), maps.Keys(s.pools))
}

// Run follows the catalog of an engine until ctx ends, and returns when all queries have committed and stopped.
func (s *Supervisor) Run(ctx context.Context, e *engine.Engine) {
	s.engine = e
	defer s.admin.close()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.sweepOnRequest(ctx) })
	running.Go(func() { s.finishReplacements(ctx) })
	startPlacer := sync.OnceFunc(func() { running.Go(func() { s.runPlacer(ctx) }) })
	ended := make(chan struct{}, 1)
	var known map[string]*catalog.Query
	var announced *catalog.Catalog
	for ctx.Err() == nil {
		_, changed := e.Store.Current()
		wasMirror := e.Store.Mirror() != nil // the catalog is complete only if it is read after the promotion

		// Queries go on as they are while the catalog is unavailable.
		if c, err := e.Store.Read(ctx); err == nil {
			s.updateWriters(c)
			wanted := map[string]*catalog.Query{}
			for _, q := range c.Running() {
				wanted[q.Application] = q
			}
			if wasMirror || e.Store.Mirror() != nil {
				wanted = nil
			}

			if s.placer.setLoads(wanted) {
				startPlacer()
			}

			gone := s.reconcile(ctx, wanted, &running, ended)
			if wanted != nil && (gone || known == nil || hasLost(known, wanted)) {
				cadence.Wake(s.sweeps)
			}
			known = wanted

			if c != announced {
				announced = c
				s.announce()
			}
		} else {
			changed = nil
		}
		select {
		case <-changed:
		case <-ended:
		case <-time.After(recheckInterval):
		case <-ctx.Done():
		}
	}
}

func (s *Supervisor) announce() {
	if s.o.OnChange != nil {
		s.o.OnChange()
	}
}

func hasLost(before, now map[string]*catalog.Query) bool {
	for application := range before {
		if now[application] == nil {
			return true
		}
	}
	return false
}

// reconcile stops the jobs that are outdated, and starts the missing ones. It waits for neither: a job signals ended when it has
// stopped, and only then is it replaced. reconcile reports whether a terminated query has stopped.
func (s *Supervisor) reconcile(ctx context.Context, wanted map[string]*catalog.Query, running *sync.WaitGroup, ended chan<- struct{}) (gone bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	pools, writers := wantedPools(wanted), newPoolOfTopic(wanted)
	for application, j := range s.jobs {
		q := wanted[application]
		if j.ended.Load() {
			delete(s.jobs, application)
			gone = gone || q == nil
		} else if q == nil || q.Paused || q.Revision != j.query.Revision || !slices.Equal(writers.below(q), j.below) {
			j.stop()
		}
	}
	gone = s.reconcilePools(pools) || gone

	for application, q := range wanted {
		if s.jobs[application] != nil || q.Paused {
			continue
		}
		jobCtx, stop := context.WithCancel(ctx)
		j := &job{Supervisor: s, query: q, stop: stop, logger: s.o.Logger.With("query", q.ID)}
		j.losses = loss.NewJob(loss.Options{Name: s.engine.JobOf(q), Group: q.Group(), Logger: j.logger})
		j.pool, j.below, j.withdraw = s.poolOf(q), writers.below(q), func() {}
		if j.pool != nil {
			j.withdraw = j.pool.roster.Expect(q.ViewChangelog())
		}

		s.jobs[application] = j
		running.Go(func() { j.watchView(jobCtx) })
		running.Go(func() {
			j.run(jobCtx)
			j.clearStops(ctx)
			j.ended.Store(true)
			cadence.Wake(ended)
		})
	}

	s.startPools(ctx, pools, running, ended)
	return gone
}

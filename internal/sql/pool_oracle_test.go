package sql_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/sqltest"
)

// poolRun is a pool of views on a host in memory that can crash at each commit. It implements materialize.PoolHost.
type poolRun struct {
	// oracle has the world and runs the pull queries. Its own view never runs.
	oracle   *viewRun
	views    []*pooledView // each after those that it reads
	decoders exec.Decoders
	pool     *materialize.Pool

	mu         sync.Mutex // guards the world and what follows, because the views step on several threads
	offsets    map[partition]materialize.Offset
	crashes    int
	hasCrashed bool
	compared   int
}

// pooledView is a view of a poolRun. It implements materialize.Host.
type pooledView struct {
	*memoryHost
	run     *poolRun
	name    string
	query   string
	options materialize.Options

	isPaused bool
	running  *materialize.View // nil unless it is in the pool
}

func newPoolRun(t *testing.T, random *rand.Rand) *poolRun {
	r := &poolRun{oracle: newViewRun(t, random, "SELECT 1"), offsets: map[partition]materialize.Offset{}}
	r.pool = materialize.NewPool(r)
	return r
}

func (r *poolRun) create(query string) *pooledView {
	o, name := r.oracle, fmt.Sprint("v", len(r.views))
	o.execute("CREATE MATERIALIZED VIEW " + name + " WITH (POOL='p') AS " + query)
	current, _ := o.session.Store.Current()
	q := current.CreatorOf(strings.ToUpper(name))

	v := &pooledView{run: r, name: name, query: query}
	v.memoryHost = &memoryHost{
		world:     o.world,
		result:    partition{Topic: q.Plan.Sink.Topic},
		capacity:  oneOf(o.Rand, 3, 20, 1000),
		committed: map[string][]byte{},
	}

	v.options = exec.View(o.Context(), q.Plan, exec.ViewEnv{
		Env:       exec.Env{Functions: o.session.Functions, OnFault: func(exec.Fault) {}},
		Spill:     spill.Options{MemoryBytes: 1 << 24, Disk: spill.NewDisk(o.TempDir(), 1<<30)},
		StepBytes: oneOf(o.Rand, 1, 300, 1<<20),
		Decoders:  &r.decoders,
	})
	v.options.Changelog, v.options.Index = q.ViewChangelog(), new(materialize.Index)
	for _, below := range r.views {
		if slices.Contains(v.options.Inputs, below.result.Topic) {
			v.options.Below = append(v.options.Below, below.result.Topic)
		}
	}

	r.views = append(r.views, v)
	return v
}

// advance makes one cut, and starts again after each crash.
func (r *poolRun) advance() {
	for {
		err := r.tryAdvance()
		if err == nil {
			return
		}
		if !errors.Is(err, errCrash) {
			r.oracle.Fatalf("%v\n%s", err, r)
		}

		r.pool.Close()
		for _, v := range r.views {
			v.stop()
		}
		r.pool, r.hasCrashed = materialize.NewPool(r), false
	}
}

func (r *poolRun) tryAdvance() error {
	for _, v := range r.views {
		if v.isPaused && v.running != nil {
			r.pool.Remove(v.running)
		}
		if v.running != nil && errors.Is(v.running.Failure(), materialize.ErrBelowLeft) {
			v.stop()
		}

		if !v.isPaused && v.running == nil && r.pool.Accepts(&v.options) {
			if err := v.start(); err != nil {
				return err
			}
		}
	}

	if err := r.pool.Advance(); err != nil {
		return err
	}

	for _, v := range r.views {
		if v.running != nil && v.running.Failure() != nil {
			return fmt.Errorf("%s: %w", v.name, v.running.Failure())
		}
	}

	r.checkAllHaveTheCut()
	return nil
}

func (r *poolRun) String() (text string) {
	for _, v := range r.views {
		text += fmt.Sprintf("%s (paused: %v): %s\n", v.name, v.isPaused, v.query)
	}

	return text
}

func (r *poolRun) progressOf(v *pooledView) materialize.Progress {
	return v.options.Member().Progress(slices.Collect(maps.Values(r.offsets)))
}

// hasErrorsBelow reports whether a view that it reads, directly or not, has no result.
func (r *poolRun) hasErrorsBelow(v *pooledView) bool {
	return slices.ContainsFunc(r.views, func(below *pooledView) bool {
		return slices.Contains(v.options.Below, below.result.Topic) && (r.progressOf(below).Errors > 0 || r.hasErrorsBelow(below))
	})
}

// checkAllHaveTheCut checks that the views in the pool have read everything, and that queries get their indexes.
func (r *poolRun) checkAllHaveTheCut() {
	o := r.oracle
	for _, v := range r.views {
		p := r.progressOf(v)
		if v.running == nil || r.hasErrorsBelow(v) {
			continue
		}

		for _, topic := range v.options.Inputs {
			for number := range o.Partitions(topic) {
				in := partition{Topic: topic, Number: number}
				if p.IsBehind || p.Cut[in] != int64(len(o.logs[in])) {
					o.Fatalf("%s has the cut %v, and %v ends at %d\n%s", v.name, p.Cut, in, len(o.logs[in]), r)
				}
			}
		}

		if p.Errors == 0 {
			r.checkIndex(v, p)
		}
	}
}

func (r *poolRun) checkIndex(v *pooledView, p materialize.Progress) {
	o, index := r.oracle, v.options.Index
	reading, err := materialize.OpenReading(o.Context(), map[*materialize.Index]int64{index: p.Written})
	if err != nil {
		o.Fatalf("%s: %v\n%s", v.name, err, r)
	}
	defer reading.Close()

	got, want := map[string]string{}, map[string]string{}
	_ = reading.Scan(index, func(key, value []byte) error {
		got[string(key)] = string(value)
		return nil
	})
	for _, record := range o.read(v.result, 0, reading.Written(index)) {
		want[string(record.Key)] = string(record.Value)
	}

	maps.DeleteFunc(want, func(_, value string) bool { return value == "" })
	if !maps.Equal(got, want) {
		o.Fatalf("the index of %s has\n%v instead of\n%v\n%s", v.name, got, want, r)
	}
}

// checkResults compares each view that claims the pool's cut with its query at that cut.
func (r *poolRun) checkResults() {
	o := r.oracle
	for _, v := range r.views {
		p := r.progressOf(v)
		if p.IsBehind {
			continue
		}

		o.progress.Cut = p.Cut
		now := time.UnixMilli(p.Time).UTC().Format("timestamptz '2006-01-02 15:04:05.000Z'")
		want, err := o.pull(o.execute(strings.ReplaceAll(v.query, "now()", now)).(*engine.Query).Plan)
		if (err != nil) != (p.Errors > 0) {
			o.Fatalf("the query of %s has the error %v, and the view has %+v\n%s", v.name, err, p.Faults, r)
		}
		if err != nil || !p.Ready {
			continue
		}

		got, err := o.pull(o.execute("SELECT * FROM " + v.name).(*engine.Query).Plan)
		if err != nil || !slices.Equal(got, want) {
			o.Fatalf("at %v, %s has\n%v (%v) instead of\n%v\n%s", p.Cut, v.name, got, err, want, r)
		}
		r.compared++
	}
}

// commit is for a cut, and for the own commits of a view.
func (r *poolRun) commit(views []*pooledView, offsets []materialize.Offset) error {
	if r.mayCrash() {
		return errCrash
	}

	for _, v := range views {
		v.apply()
	}
	for _, v := range r.views {
		if v.sent != nil {
			r.oracle.Errorf("a commit includes a part of the result of %s\n%s", v.name, r)
		}
	}
	for _, o := range offsets {
		r.offsets[o.Partition] = o
	}

	return nil
}

func (r *poolRun) mayCrash() bool {
	if !r.hasCrashed && r.crashes > 0 && r.oracle.IntN(40) == 0 {
		r.crashes--
		r.hasCrashed = true
	}

	return r.hasCrashed
}

func (r *poolRun) Commit(hosts []materialize.Host, offsets []materialize.Offset) error {
	var views []*pooledView
	for _, h := range hosts {
		views = append(views, h.(*pooledView))
	}

	if err := r.commit(views, offsets); err != nil {
		return err
	}

	r.checkResults()
	return r.Wait(0, nil)
}

func (r *poolRun) Wait(time.Duration, error) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.hasCrashed {
		return errCrash
	}
	return nil
}

func (r *poolRun) Now() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.oracle.now
}

func (r *poolRun) HasChanges() bool                             { return false }
func (r *poolRun) Ends([]string) (map[partition]int64, error)   { return r.oracle.Ends() }
func (r *poolRun) Starts([]string) (map[partition]int64, error) { return nil, nil }

func (r *poolRun) Snapshot() materialize.Snapshot {
	stores := memorySnapshot{}
	for _, v := range r.views {
		stores[v.options.Changelog] = maps.Clone(v.committed)
	}

	return stores
}

// start lets the view join, with or without catching up first.
func (v *pooledView) start() (err error) {
	v.abort()
	if v.running, err = materialize.Start(v, v.options); err != nil {
		return err
	}

	if v.IntN(2) == 0 {
		if err := v.running.CatchUp(); err != nil {
			return err
		}
	}

	v.run.pool.Add(v.running)
	return nil
}

func (v *pooledView) stop() {
	if v.running != nil {
		v.running.Close()
	}

	v.running = nil
	v.abort()
}

func (v *pooledView) Now() time.Time { return v.run.Now() }
func (v *pooledView) Wait(longest time.Duration, stall error) error {
	return v.run.Wait(longest, stall)
}
func (v *pooledView) Report([]materialize.Offset) error { return nil }

func (v *pooledView) Commit(offsets []materialize.Offset) error {
	r := v.run
	r.mu.Lock()
	defer r.mu.Unlock()

	if v.sent != nil && materialize.ProgressOf(offsets).Ready {
		r.oracle.Errorf("%s shows a result that is not from a cut of its pool\n%s", v.name, r)
	}
	if err := r.commit([]*pooledView{v}, offsets); err != nil || !r.mayCrash() {
		return err
	}
	return errCrash
}

// queryOnViews returns a query that reads one or two of the views so far, and perhaps one of their inputs too.
func (r *poolRun) queryOnViews() string {
	random := r.oracle.Rand
	a, b := oneOf(random, r.views...).name, oneOf(random, r.views...).name

	return oneOf(random,
		"SELECT * FROM "+a,
		"SELECT count(*) AS n FROM "+a,
		fmt.Sprintf("SELECT (SELECT count(*) FROM %s) - (SELECT count(*) FROM %s) AS gap", a, b),
		fmt.Sprintf("SELECT k, b, (SELECT count(*) FROM %s) AS n FROM t0", a),
		fmt.Sprintf("SELECT a, 6 / (n - 2) AS share FROM t1, (SELECT count(*) AS n FROM %s) c", a),
	)
}

func TestAllViewsOfAPoolEqualTheirQueriesAtEveryCommit(t *testing.T) {
	relations := []string{"t0", "t0", "t0", "t1", "t1", "t2", "s0", "(SELECT * FROM t0 WHERE at > now() - interval '4 seconds')"}

	count := uint64(*viewCount / 5)
	if testing.Short() {
		count /= 5
	}

	for seed := *viewSeed; seed < *viewSeed+count; seed++ {
		t.Run(fmt.Sprint("views.seed=", seed), func(t *testing.T) {
			t.Parallel()

			random := rand.New(rand.NewPCG(seed, 1))
			g := &sqltest.NestedQueries{Rand: random, Relations: relations}
			r := newPoolRun(t, random)
			r.crashes = random.IntN(10)
			r.create("SELECT a, count(*) AS n, sum(c) AS total FROM t0 GROUP BY a")

			for round := range 25 {
				switch v := oneOf(random, r.views...); {
				case round < 2 || round < 16 && random.IntN(6) == 0:
					r.create(g.Next())
				case round < 5 || round < 16 && random.IntN(5) == 0:
					r.create(r.queryOnViews())
				case round < 20 && random.IntN(3) == 0:
					v.isPaused = !v.isPaused
				case round == 20:
					for _, v := range r.views {
						v.isPaused = false
					}
				}

				for range oneOf(random, 0, 1, 1, 3, 8, 20) {
					r.oracle.change()
				}
				r.oracle.now = r.oracle.now.Add(oneOf(random, 0, time.Second, 6*time.Second))
				r.advance()
			}

			if r.compared == 0 {
				t.Fatal("no view was compared")
			}
		})
	}
}

func TestAFaultInOneColumnOfARecordConcernsOnlyTheViewsThatUseIt(t *testing.T) {
	r := newPoolRun(t, rand.New(rand.NewPCG(0, 0)))
	sound, faulty := r.create("SELECT k, a FROM t0"), r.create("SELECT k, b FROM t0")
	r.advance()

	r.oracle.append(partition{Topic: "t0"}, []byte("1"), []byte(`{"a":1,"b":"none"}`))
	r.oracle.append(partition{Topic: "t0"}, []byte("2"), []byte(`{"a":2,"b":2}`))
	r.advance()

	if got, other := r.progressOf(sound).Errors, r.progressOf(faulty).Errors; got != 0 || other != 1 {
		t.Fatalf("the views have %d and %d errors, want 0 and 1", got, other)
	}
}

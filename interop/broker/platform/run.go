//go:build unix

package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/interop/internal/rig"
)

// busyTime is how long customers order before a step begins, so that it finds work on its way.
const busyTime = 500 * time.Millisecond

// run is one run of the suite.
type run struct {
	options
	rng       *rand.Rand // the operator's
	site      *site
	database  *database
	model     *model
	customers *customers

	// settled is when all answers were last the model's. No order was on its way then.
	settled time.Time
	// runs has the receipts of each job after the last step, or is nil if the jobs were not all finished then.
	runs map[int64]int
	// names counts the temporary topics and sites.
	names int
}

// operate sets everything up, and takes the operator's steps. A check that fails is an error only if the run cannot go
// on, so that a known failure does not hide the later steps.
func operate(ctx context.Context, o options) (err error) {
	r := &run{options: o, rng: rand.New(rand.NewPCG(o.seed, 0)), model: newModel(), runs: map[int64]int{}}
	store := filepath.Join(o.dir, "store")
	if err := os.Mkdir(store, 0o700); err != nil {
		return err
	}

	r.database, err = startDatabase(ctx, o.dir, o.port+2*sitePorts)
	defer r.database.close()
	if err != nil {
		return err
	}

	r.site = newSite(filepath.Join(o.dir, "production"), o.port, o.klamm, store)
	r.site.Release = cmp.Or(o.earlier, o.klamm)
	defer func() { r.site.kill() }() // a move replaces it

	r.customers = &customers{model: r.model, site: r.site, database: r.database, rng: rand.New(rand.NewPCG(o.seed, 1))}
	defer r.customers.stop()

	if err := r.setUp(ctx); err != nil {
		return fmt.Errorf("set up: %w", err)
	}

	return r.takeSteps(ctx)
}

// takeSteps takes each step once in a random order, and then in other orders until the time is over.
func (r *run) takeSteps(ctx context.Context) error {
	deadline := time.Now().Add(r.duration)
	chosen := slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return !r.steps.MatchString(s.name) })
	if len(chosen) == 0 {
		return fmt.Errorf("no step matches %s; README.md lists them", r.steps)
	}

	first := step{"open", func(*run, context.Context) error { return nil }}
	if r.earlier != "" {
		first = step{"upgrade", (*run).upgrade}
	}
	if err := r.take(ctx, first); err != nil {
		return err
	}

	for round := 0; round == 0 || time.Now().Before(deadline); round++ {
		for _, i := range r.rng.Perm(len(chosen)) {
			if round > 0 && time.Now().After(deadline) {
				break
			}
			if err := r.take(ctx, chosen[i]); err != nil {
				return err
			}
		}
	}

	return nil
}

// take takes a step while customers order, and then checks the invariant. It returns an error if the run cannot go on, because
// the answers are not the model's.
func (r *run) take(ctx context.Context, s step) error {
	began := time.Now()
	r.site.Note("\n===== %s\n", s.name)

	r.customers.start(ctx)
	backoff.Sleep(ctx, busyTime)
	stepErr := s.take(r, ctx)
	r.customers.stop()
	rig.Report(s.name, stepErr)

	found := r.awaitAnswers(ctx, r.audit())
	r.settled = time.Now()
	for _, name := range slices.Sorted(maps.Keys(found)) {
		rig.Report(s.name+"/"+name, found[name])
	}
	if len(found) > 0 {
		checks, err := r.site.Health(ctx)
		said := cmp.Or(err, rig.Complaints(checks), errAllWell)
		return fmt.Errorf("after %s, the answers are not the model's, and health says: %w", s.name, said)
	}

	lagErr := r.awaitLag(ctx)
	rig.Report(s.name+"/lag", lagErr)

	repeats, runsErr := r.countRuns(ctx, s)
	rig.Report(s.name+"/runs", runsErr)
	if lagErr != nil {
		r.runs = nil
	}

	healthErr := r.awaitWell(ctx, r.site)
	rig.Report(s.name+"/health", healthErr)
	if stepErr == nil && lagErr == nil && runsErr == nil && healthErr == nil {
		fmt.Printf("ok %s %.1f s, %d orders so far, %d runs of jobs repeated\n",
			s.name, time.Since(began).Seconds(), len(r.model.all()), repeats)
	}

	return ctx.Err()
}

// audit returns an audit of the production site.
func (r *run) audit() audit { return audit{site: r.site, model: r.model, database: r.database} }

// prepareSite writes the files of a second site, at the ports that the present one does not use.
func (r *run) prepareSite(ctx context.Context, name string) (*site, error) {
	port := r.port
	if r.site.Port == port {
		port += sitePorts
	}

	s := newSite(filepath.Join(r.dir, r.newName(name)), port, r.klamm, r.site.Store)
	s.teamPassword = r.site.teamPassword

	// Users keep their passwords, so the new site needs those that klamm init has made.
	if err := s.ShareSecrets(r.site.Site); err != nil {
		return nil, err
	}

	return s, s.WriteFiles(ctx, firstNodes)
}

// newName returns a name that the run has not used yet.
func (r *run) newName(prefix string) string {
	r.names++
	return fmt.Sprint(prefix, "-", r.names)
}

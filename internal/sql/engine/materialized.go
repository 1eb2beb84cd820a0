package engine

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/incremental"
	"github.com/klamm/klamm/internal/sql/optimize"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// planView returns the stored plan of a materialized view, with its Sink.
func (x *viewDefinitions) planView(query *syntax.Select, columns []syntax.Name, name, topic string) (*plan.Plan, error) {
	x.planner.KeepsNow = true
	p, err := x.planner.Query(query)
	if err != nil {
		return nil, err
	}
	if err := incremental.Check(p); err != nil {
		return nil, err
	}

	x.deviation = cmp.Or(x.resolver.checkCapturedTypes(p), p.CheckOrders())

	options := optimize.Options{Functions: x.Functions, Meter: x.meter, Records: x.resolver.countRecords, View: true}
	if err := optimize.Plan(p, options); err != nil {
		return nil, err
	}

	warnings, err := incremental.Prepare(p, &eval.Compiler{Functions: x.Engine.Functions, Meter: x.meter})
	if err != nil {
		return nil, err
	}
	for _, warning := range warnings {
		x.warn(warning)
	}
	x.warnAboutViewSettings()

	p.Materialize(name, topic, columns)
	return p, nil
}

// ViewEnv returns what a materialized view runs with, if its stores have a budget of some bytes.
func (e *Engine) ViewEnv(env exec.Env, memoryBytes int64) exec.ViewEnv {
	// A large step writes each key once, and in order, which costs a fraction of random writes.
	const stepBytes = 256 << 20

	o := spill.Options{MemoryBytes: int(min(memoryBytes/2, stepBytes)), Disk: e.disk}
	if o.Disk == nil {
		return exec.ViewEnv{Env: env, Spill: o, StepBytes: o.MemoryBytes / 8}
	}

	return exec.ViewEnv{Env: env, Spill: o, StepBytes: int(min(stepBytes, cmp.Or(e.SpillBytes, DefaultSpillBytes)/32))}
}

// awaitViews returns when all materialized views below a query can be read.
func (q *Query) awaitViews(ctx context.Context) (views []awaitedView, _ error) {
	var notes []string

	for _, view := range q.views {
		p, err := q.watcher.await(ctx, view, func(materialize.Progress) bool { return true })
		if err != nil {
			return nil, err
		}
		if err := q.watcher.checkUnreplaced(q.Plan, view); err != nil {
			return nil, err
		}

		current, _ := q.watcher.Store.Current()
		now := cmp.Or(current.Queries[view.ID], view) // it has another application after a rebuild or a replacement
		views = append(views, awaitedView{Query: now, progress: p, hasStopped: now.Paused || p.Failure != ""})

		// A view that may no longer run cannot store that failure, because it may not write.
		err = q.watcher.obstacle(view, p)
		hasFailed := p.Failure != "" || errors.Is(err, ErrForbidden)
		if err != nil && hasFailed && !now.Paused && q.needsCurrentRows() {
			return nil, errStale(err.Error())
		} else if err != nil {
			notes = append(notes, "the rows may be old, because "+err.Error())
		} else if note := q.watcher.ageNote(ctx, now, p); note != "" {
			notes = append(notes, note)
		}
		if note := skippedNote(view, p.Faults); note != "" {
			notes = append(notes, note)
		}
		if note := farTimesNote(view, p.Faults); note != "" {
			notes = append(notes, note)
		}
		if note := differingNote(view, p.Faults); note != "" {
			notes = append(notes, note)
		}
	}

	notices, failure := q.watcher.captureNotices(ctx, views...)
	if failure != "" && q.needsCurrentRows() {
		return nil, errStale(failure)
	}

	notes = append(notes, notices...)
	q.viewNotes.Store(&notes)
	return views, nil
}

// needsCurrentRows reports whether the query fails if something below it has, instead of reading the last rows of that.
func (q *Query) needsCurrentRows() bool { return q.Plan.Settings.Bool(settings.FailOnStaleRows) }

// errStale is the error of a query that needsCurrentRows.
func errStale(reason string) error {
	return sqlstate.ObjectNotInPrerequisiteState.Errorf("the rows are not current, because %s; to read them anyway, first run: "+
		"SET '%s'='false'", reason, settings.FailOnStaleRows)
}

// watchViews ends a push query when a view below it has no result any more. Its topic would just fall silent.
func (p *pusher) watchViews() {
	const interval = 2 * time.Second

	for len(p.views) > 0 && p.ctx.Err() == nil {
		backoff.Sleep(p.ctx, interval)

		for _, view := range p.views {
			if err := p.watcher.checkUnreplaced(p.Plan, view); err != nil {
				p.cancel(err)
			}

			current, _ := p.watcher.Store.Current()
			view = cmp.Or(current.Queries[view.ID], view) // it has another application after a rebuild or a replacement

			progress, _ := p.watcher.progress(p.ctx, view) // the query outlasts an outage
			if progress.Lost {
				p.cancel(p.watcher.obstacle(view, progress))
			} else if err := rowFailure(view, progress.Faults); err != nil {
				p.cancel(err)
			}
		}

		statuses, _ := p.watcher.statuses(p.ctx, p.watcher.capturedTopics(p.views...))
		for _, status := range statuses {
			if status.HasFailed && p.needsCurrentRows() {
				p.cancel(errStale(status.Outage))
			}
		}
	}
}

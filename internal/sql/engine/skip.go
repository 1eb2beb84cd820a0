package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// adviseOnRows returns the remedies for a materialized view whose query fails for some rows.
func adviseOnRows(q *catalog.Query) string {
	advice := "it recovers when a table's row is corrected or deleted. "
	if slices.ContainsFunc(q.Plan.Sources(), func(s *plan.Source) bool { return s.Inferred }) {
		advice += "If a recent record does not fit, CREATE OR REPLACE with the same query samples the columns again. "
	}

	return advice + "To leave these rows out and keep the rest, run: " +
		"ALTER MATERIALIZED VIEW " + syntax.Spell(q.Plan.Sink.Name) + " SKIP ERRORS;"
}

// skippedNote tells a reader how many records a view has left out, or returns "".
func skippedNote(q *catalog.Query, f materialize.Faults) string {
	switch noun := q.Plan.Sink.Noun(); {
	case f.Skipped == 0:
		return ""
	case q.Plan.View.Skip != nil:
		return fmt.Sprintf("%s has skipped %d unreadable or failing %s", noun, f.Skipped, plural(f.Skipped, "record"))
	default:
		return fmt.Sprintf("%s has skipped %d unreadable %s", noun, f.Skipped, plural(f.Skipped, "record"))
	}
}

// farTimesNote tells a reader that a view may have misread some numbers as times, or returns "".
func farTimesNote(q *catalog.Query, f materialize.Faults) string {
	if f.FarTimes == 0 {
		return ""
	}

	return q.Plan.Sink.Noun() + " has used a time after the year 9999 or in January 1970, so its number may count " +
		"another unit; a timestamp column and from_unixtime() take milliseconds, and to_timestamp() takes seconds"
}

// skipErrors lets a materialized view leave out the rows that fail at its last cut. The view restarts on its state.
func (x *viewMaintenance) skipErrors(s *syntax.SkipErrors) (Result, error) {
	table := x.catalog.Sources[x.names.stored(s.Name).Value]
	if s.Kind == syntax.Table && table != nil && table.Kind == syntax.Table && !table.Materialized {
		return x.acceptLostRecords(table)
	}

	old, err := x.names.changeableView(s.Name)
	if err != nil {
		return nil, err
	}

	w, sink := x.viewWatcher(), old.Plan.Sink
	before, err := w.progress(x.ctx, old)
	switch {
	case err != nil:
		return nil, fmt.Errorf("find out how %s is doing: %w", sink.Noun(), err)
	case before.Lost:
		return nil, w.obstacle(old, before)
	case before.Errors == 0:
		return unchanged("%s has no errors to skip", sink.Noun())
	case before.IsBehind: // the offsets of its last cut are unknown
		return nil, cmp.Or(w.obstacle(old, before), fmt.Errorf("%s is catching up with its pool; try again", sink.Noun()))
	}

	q := *old
	q.Revision = x.catalog.Head.Sequence + 1

	skip := &plan.Skip{Revision: q.Revision}
	for partition, offset := range before.Cut {
		skip.Before.Set(partition.Topic, partition.Number, offset)
	}
	q.Plan = old.Plan.WithView(func(layout *plan.ViewLayout) { layout.Skip = skip })

	rows := fmt.Sprint(before.Errors, " ", plural(before.Errors, "row"))
	status := catalog.Status{Message: "Materialized view " + syntax.Spell(sink.Name) + " skips " + rows + ".", QueryID: q.ID}
	record := catalog.Put(catalog.QueryRecord, q.ID, &q)
	result, err := x.writer.commit(entityOf(syntax.MaterializedView), sink.Name, "alter", status, record)
	if err != nil {
		return nil, err
	}

	if obstacle := x.awaitSkip(&q, before.Faults); obstacle != nil {
		result.(*Status).Warnings = append(x.planner.Warnings, "the rows are not skipped yet, because "+obstacle.Error())
	}
	return result, nil
}

// awaitSkip returns when the status of a view no longer has some faults, so that the next statement does not fail for them.
// Otherwise it returns what keeps the view from getting there.
func (x *viewMaintenance) awaitSkip(q *catalog.Query, before materialize.Faults) error {
	w, pauses := x.viewWatcher(), backoff.New(shortestViewPause, longestViewPause)

	for began := time.Now(); x.ctx.Err() == nil; pauses.Wait(x.ctx) {
		p, err := w.progress(x.ctx, q)
		if err != nil || p.Errors == 0 || p.Skipped > before.Skipped && p.Error != before.Error {
			return err
		}

		if q.Paused || time.Since(began) > viewTimeout {
			return cmp.Or(w.obstacle(q, p), w.checkServer(x.ctx, q), errors.New("the view is still restarting"))
		}
	}

	return context.Cause(x.ctx)
}

// acceptLostRecords lets queries read a table without the records that its topic has lost so far.
func (x *viewMaintenance) acceptLostRecords(old *plan.Source) (Result, error) {
	if err := x.guard.authorizeChange(old); err != nil {
		return nil, err
	}

	spans, err := x.Cluster.Spans(x.ctx, old.Topic, exec.Everything())
	if err != nil {
		return nil, err
	}
	if checkWhole(x.ctx, x.Cluster, []*plan.Source{old}, spans) == nil {
		return unchanged("%s has no errors to skip", old.Noun())
	}

	table := *old
	table.Accepted = nil
	for _, s := range spans {
		table.Accepted.Set(s.Topic, s.Partition, s.First)
	}

	status := catalog.Status{Message: fmt.Sprintf("Table %s goes on without its lost records.", syntax.Spell(table.Name))}
	return x.writer.commit(string(table.Kind), table.Name, "alter", status, catalog.Put(catalog.SourceRecord, table.Name, &table))
}

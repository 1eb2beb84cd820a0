package engine

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// viewMaintenance refreshes and rebuilds materialized views, and lets them go on after errors.
type viewMaintenance struct {
	*attempt
	guard    *guard
	names    *namespace
	resolver *resolver
	writer   *catalogWriter
	pools    *poolChooser
	views    *viewDefinitions
}

func (x *viewMaintenance) refresh(s *syntax.Refresh) (Result, error) {
	name := x.names.stored(s.Name)
	if kind := x.catalog.KindOf(name.Value); kind != "" && kind != syntax.MaterializedView {
		return nil, name.Pos.Failf(sqlstate.WrongObjectType,
			"%s is no materialized view, so it needs no REFRESH", x.names.nounOf(name.Value))
	}
	if err := x.names.checkKind(name, syntax.MaterializedView); err != nil {
		return nil, err
	}

	q := x.catalog.CreatorOf(name.Value)
	if q == nil {
		return nil, errIncomplete(x.catalog.Views[name.Value])
	}
	if _, err := x.guard.authorize(q.Plan.Sink.Topic, kmsg.ACLOperationRead); err != nil {
		return nil, err
	}
	if err := x.refreshView(q); err != nil {
		return nil, err
	}

	message := "Materialized view " + syntax.Spell(name.Value) + " is up to date."
	return &Status{Message: message, Warnings: x.planner.Warnings}, nil
}

// refreshView waits until a materialized view covers what was written before.
func (x *viewMaintenance) refreshView(q *catalog.Query) error {
	w, began := x.viewWatcher(), time.Now()

	var refreshed []awaitedView
	for _, view := range append(x.catalog.ViewsBelow(q.Plan), q) {
		if err := w.refresh(x.ctx, view, began); err != nil {
			return err
		}
		refreshed = append(refreshed, awaitedView{Query: view})
	}

	notices, _ := w.captureNotices(x.ctx, refreshed...) // refresh has failed for a failure
	for _, notice := range notices {
		x.warn(notice)
	}
	return nil
}

// rebuild gives the query of a materialized view a new application, so that it starts without state and offsets.
func (x *viewMaintenance) rebuild(s *syntax.Rebuild) (Result, error) {
	old, err := x.names.changeableView(s.Name)
	if err != nil {
		return nil, err
	}

	q := *old
	q.Revision = x.catalog.Head.Sequence + 1
	q.Application = x.teamPrefixOf(old) + x.applicationOf(&q)
	q.Plan = old.Plan.WithView(func(layout *plan.ViewLayout) { layout.Began = x.views.logStarts(old.Plan) })
	if err := x.resolver.checkTablesAreWhole(q.Plan); err != nil && !x.views.acceptsLoss {
		return nil, err
	}
	if err := x.views.checkRemovedRows(old, q.Plan, forRebuild); err != nil {
		return nil, err
	}
	if err := x.pools.choosePool(&q); err != nil {
		return nil, err
	}
	if q.Paused {
		x.warn("the view is paused, so the rebuild begins after RESUME " + syntax.Spell(q.ID))
	}

	name := q.Plan.Sink.Name
	status := catalog.Status{Message: "Materialized view " + syntax.Spell(name) + " is being rebuilt.", QueryID: q.ID}
	return x.writer.commit(entityOf(syntax.MaterializedView), name, "alter", status, catalog.Put(catalog.QueryRecord, q.ID, &q))
}

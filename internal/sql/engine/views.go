package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// definesView reports whether a statement has the query of a view, which is always in the standard dialect.
func definesView(statement syntax.Statement) bool {
	if explain, ok := statement.(*syntax.Explain); ok {
		statement = explain.Statement
	}

	_, ok := statement.(*syntax.CreateView)
	return ok
}

// viewDefinitions plans, creates and replaces views.
type viewDefinitions struct {
	*attempt
	guard    *guard
	names    *namespace
	resolver *resolver
	writer   *catalogWriter
	pools    *poolChooser

	// acceptsLoss says that an operator has accepted the loss for which the statement is the remedy.
	acceptsLoss bool
	// createdTopic is the topic that this attempt or an earlier one has created for a materialized view.
	createdTopic string
	// deviation refuses the last view that was planned, unless the catalog has that view already.
	deviation error
}

func (x *viewDefinitions) createView(s *syntax.CreateView) (Result, error) {
	name := s.Name.Value
	switch existing := x.catalog.KindOf(name); {
	case existing == "":
	case s.IfNotExists:
		return unchanged("%s exists already", x.names.nounOf(name))
	case !s.OrReplace || existing != s.Kind:
		return nil, x.names.errTaken(s.Name)
	}

	v, err := x.resolver.bind(s)
	if err != nil {
		return nil, err
	}
	user, err := x.guard.identify()
	if err != nil {
		return nil, err
	}

	v.Owner = user.Principal
	if s.Kind == syntax.MaterializedView && x.catalog.Views[name] != nil {
		return x.replaceMaterialized(s, v, user)
	}
	if s.Kind == syntax.MaterializedView {
		return x.createMaterialized(s, v, user)
	}

	if old := x.catalog.Views[name]; old != nil {
		if err := x.checkViewReplacement(old, v, s.Name.Pos); err != nil {
			return nil, err
		}
		v.Owner = old.Owner
	}
	if err := x.writer.growCatalog(viewSize(v)); err != nil {
		return nil, err
	}

	status := catalog.Status{Message: "View created"}
	return x.writer.commit(entityOf(v.Kind), name, "create", status, catalog.Put(catalog.ViewRecord, name, v))
}

// checkViewReplacement allows a plain view another query, if what depends on it stays right.
func (x *viewDefinitions) checkViewReplacement(old, v *catalog.View, pos syntax.Pos) error {
	if err := x.guard.authorizeViewChange(old); err != nil {
		return err
	}
	if slices.Contains(x.resolver.expanded, old.Name) {
		return pos.Failf(sqlstate.InvalidTableDefinition,
			"%s would read itself; choose another name", old.Noun())
	}

	for i, column := range old.Columns {
		if i >= len(v.Columns) || v.Columns[i].Name != column.Name || !v.Columns[i].Type.Equal(column.Type) {
			return pos.Failf(sqlstate.InvalidTableDefinition,
				"a replacement of %s can only add columns at the end, and this one changes %s; "+
					"drop the view and create it again", old.Noun(), column)
		}
	}

	// A stored plan has a copy of the old query.
	if readers, _ := x.catalog.QueriesOf(old.Name); len(readers) > 0 && !v.MeansSame(old) {
		return pos.Failf(sqlstate.DependentObjectsStillExist,
			"%s is computed from the present query of %s; drop it first, or choose another name",
			readers[0].Plan.Sink.Noun(), old.Noun())
	}

	return nil
}

// createMaterialized creates the topic of a materialized view, and stores the view with its source and its query.
func (x *viewDefinitions) createMaterialized(s *syntax.CreateView, v *catalog.View, user auth.Identity) (Result, error) {
	topic, spec, err := x.viewTopic(s, teamPrefix(user, x.planner.Settings.String(settings.TopicPrefix)))
	if err != nil {
		return nil, err
	}

	q, err := x.newViewQuery(s, v, user, topic)
	if err != nil {
		return nil, err
	}

	// Brokers count topics for a team by their names, so the changelog gets the prefix too.
	q.Application = teamPrefix(user, topic) + x.applicationOf(q)

	if err := cmp.Or(x.pools.choosePool(q), x.admitView(q.ID, v, q)); err != nil {
		return nil, err
	}
	if err := x.createViewTopic(topic, spec); err != nil {
		return nil, err
	}
	if err := x.registerView(q.Plan); err != nil {
		return nil, err
	}

	status := catalog.Status{Message: "Materialized view created with topic " + topic, QueryID: q.ID}
	return x.writer.commit(entityOf(v.Kind), v.Name, "create", status,
		catalog.Put(catalog.ViewRecord, v.Name, v),
		catalog.Put(catalog.SourceRecord, v.Name, q.Plan.Sink),
		catalog.Put(catalog.QueryRecord, q.ID, q))
}

// newViewQuery plans the query of a materialized view. The caller sets its Application.
func (x *viewDefinitions) newViewQuery(s *syntax.CreateView, v *catalog.View, user auth.Identity, topic string) (*catalog.Query, error) {
	p, err := x.planView(s.Query, s.Columns, v.Name, topic)
	if err != nil {
		return nil, err
	}

	with := viewOptions(s)
	key, value := with.ViewFormats()
	if err := cmp.Or(with.Err, x.useViewFormats(p, key, value)); err != nil {
		return nil, err
	}

	p.View.Pool = with.String("POOL")
	p.View.Began = x.logStarts(p)
	p.Sink.Statement = x.sql
	delete(p.Settings, settings.RemovedRows)     // it is about this statement
	delete(p.Settings, settings.FailOnStaleRows) // it is about readers

	q := &catalog.Query{
		ID:          fmt.Sprintf("VIEW_%s_%d", localName(v.Name), x.catalog.Head.Sequence),
		Statement:   x.sql,
		Plan:        p,
		Creates:     true,
		Revision:    x.catalog.Head.Sequence + 1,
		Views:       x.resolver.expanded,
		Owner:       v.Owner,
		OwnerGroups: user.Groups,
	}
	for x.catalog.Queries[q.ID] != nil { // INSERT INTO can choose such an id
		q.ID += "_"
	}

	return q, nil
}

// admitView checks that the catalog has room for the query of a materialized view, and that its owner may run it. id is the one
// that the query will have.
func (x *viewDefinitions) admitView(id string, v *catalog.View, q *catalog.Query) error {
	size := viewSize(v) + planSize(q.Plan) + sourceSize(q.Plan.Sink)
	if err := cmp.Or(x.writer.checkChangeable(), x.writer.growCatalog(size), x.writer.checkQueryLimit(id, q.Plan)); err != nil {
		return err
	}
	if err := cmp.Or(x.deviation, x.resolver.checkTablesAreWhole(q.Plan)); err != nil {
		return err
	}

	if x.CheckOwner == nil {
		return nil
	}
	return x.CheckOwner(x.ctx, q)
}

// explainedView returns the plan that a statement would give a view.
func (x *viewDefinitions) explainedView(s *syntax.CreateView) (*plan.Plan, error) {
	if _, err := x.resolver.bind(s); err != nil {
		return nil, err
	}
	if s.Kind == syntax.View {
		return x.resolver.plan(s.Query)
	}

	if _, _, err := x.viewTopic(s, ""); err != nil {
		return nil, err
	}

	topic := cmp.Or(plan.ReadWith(s.With).String("KAFKA_TOPIC"), "view-…")
	p, err := x.planView(s.Query, s.Columns, s.Name.Value, topic)
	if err == nil {
		err = p.UseViewFormats(viewOptions(s).ViewFormats())
	}
	if old := x.catalog.CreatorOf(s.Name.Value); err == nil && s.OrReplace && old != nil && old.Plan.View != nil {
		p.View.Began = x.logStarts(p)
		err = x.checkRemovedRows(old, p, forExplain)
	}

	return p, err
}

// errIncomplete is for a materialized view whose source or query is missing from the catalog.
func errIncomplete(v *catalog.View) error {
	return fmt.Errorf("this server cannot read all records of %s in the command topic; upgrade it", v.Noun())
}

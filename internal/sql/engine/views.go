package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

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

func (x *execution) createView(s *syntax.CreateView) (Result, error) {
	name := s.Name.Value
	switch existing := x.catalog.KindOf(name); {
	case existing == "":
	case s.IfNotExists:
		return unchanged("%s exists already", x.nounOf(name))
	case !s.OrReplace || existing != s.Kind:
		return nil, x.errTaken(s.Name)
	}

	v, err := x.bind(s)
	if err != nil {
		return nil, err
	}
	user, err := x.identify()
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
	if err := x.growCatalog(viewSize(v)); err != nil {
		return nil, err
	}

	status := catalog.Status{Message: "View created"}
	return x.commit(entityOf(v.Kind), name, "create", status, catalog.Put(catalog.ViewRecord, name, v))
}

// identify returns who the user is, or zero without logins.
func (x *execution) identify() (auth.Identity, error) {
	if x.Identify == nil {
		return auth.Identity{}, nil
	}

	if x.user != nil {
		return *x.user, nil
	}

	who, err := x.Identify(x.ctx)
	if who.Principal == auth.Anonymous.String() {
		who = auth.Identity{}
	}
	if err == nil {
		x.user = &who
	}
	return who, err
}

// checkViewReplacement allows a plain view another query, if what depends on it stays right.
func (x *execution) checkViewReplacement(old, v *catalog.View, pos syntax.Pos) error {
	if err := x.authorizeViewChange(old); err != nil {
		return err
	}
	if slices.Contains(x.expanded, old.Name) {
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

// authorizeViewChange checks that the user may replace, rename or drop a plain view.
func (x *execution) authorizeViewChange(v *catalog.View) error {
	return x.authorizeOwned(v.Noun(), v.Owner)
}

// createMaterialized creates the topic of a materialized view, and stores the view with its source and its query.
func (x *execution) createMaterialized(s *syntax.CreateView, v *catalog.View, user auth.Identity) (Result, error) {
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

	if err := cmp.Or(x.choosePool(q), x.admitView(q.ID, v, q)); err != nil {
		return nil, err
	}
	if err := x.createViewTopic(topic, spec); err != nil {
		return nil, err
	}
	if err := x.registerView(q.Plan); err != nil {
		return nil, err
	}

	status := catalog.Status{Message: "Materialized view created with topic " + topic, QueryID: q.ID}
	return x.commit(entityOf(v.Kind), v.Name, "create", status,
		catalog.Put(catalog.ViewRecord, v.Name, v),
		catalog.Put(catalog.SourceRecord, v.Name, q.Plan.Sink),
		catalog.Put(catalog.QueryRecord, q.ID, q))
}

// newViewQuery plans the query of a materialized view. The caller sets its Application.
func (x *execution) newViewQuery(s *syntax.CreateView, v *catalog.View, user auth.Identity, topic string) (*catalog.Query, error) {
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
		Views:       x.expanded,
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
func (x *execution) admitView(id string, v *catalog.View, q *catalog.Query) error {
	size := viewSize(v) + planSize(q.Plan) + sourceSize(q.Plan.Sink)
	if err := cmp.Or(x.checkChangeable(), x.growCatalog(size), x.checkQueryLimit(id, q.Plan)); err != nil {
		return err
	}
	if err := cmp.Or(x.deviation, x.checkTablesAreWhole(q.Plan)); err != nil {
		return err
	}

	if x.CheckOwner == nil {
		return nil
	}
	return x.CheckOwner(x.ctx, q)
}

// changeableView returns the query of a materialized view, if the user may change that.
func (x *execution) changeableView(name syntax.Name) (*catalog.Query, error) {
	name = x.stored(name)
	if err := x.checkChange(name, syntax.MaterializedView); err != nil {
		return nil, err
	}

	q := x.catalog.CreatorOf(name.Value)
	if q == nil || q.Plan.Version > plan.Version {
		return nil, errIncomplete(x.catalog.Views[name.Value])
	}

	return q, nil
}

// explainedView returns the plan that a statement would give a view.
func (x *execution) explainedView(s *syntax.CreateView) (*plan.Plan, error) {
	if _, err := x.bind(s); err != nil {
		return nil, err
	}
	if s.Kind == syntax.View {
		return x.plan(s.Query)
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

func (x *execution) refresh(s *syntax.Refresh) (Result, error) {
	name := x.stored(s.Name)
	if kind := x.catalog.KindOf(name.Value); kind != "" && kind != syntax.MaterializedView {
		return nil, name.Pos.Failf(sqlstate.WrongObjectType,
			"%s is no materialized view, so it needs no REFRESH", x.nounOf(name.Value))
	}
	if err := x.checkKind(name, syntax.MaterializedView); err != nil {
		return nil, err
	}

	q := x.catalog.CreatorOf(name.Value)
	if q == nil {
		return nil, errIncomplete(x.catalog.Views[name.Value])
	}
	if _, err := x.authorize(q.Plan.Sink.Topic, kmsg.ACLOperationRead); err != nil {
		return nil, err
	}
	if err := x.refreshView(q); err != nil {
		return nil, err
	}

	message := "Materialized view " + syntax.Spell(name.Value) + " is up to date."
	return &Status{Message: message, Warnings: x.planner.Warnings}, nil
}

// rebuild gives the query of a materialized view a new application, so that it starts without state and offsets.
func (x *execution) rebuild(s *syntax.Rebuild) (Result, error) {
	old, err := x.changeableView(s.Name)
	if err != nil {
		return nil, err
	}

	q := *old
	q.Revision = x.catalog.Head.Sequence + 1
	q.Application = x.teamPrefixOf(old) + x.applicationOf(&q)
	q.Plan = old.Plan.WithView(func(layout *plan.ViewLayout) { layout.Began = x.logStarts(old.Plan) })
	if err := x.checkTablesAreWhole(q.Plan); err != nil && !x.acceptsLoss {
		return nil, err
	}
	if err := x.checkRemovedRows(old, q.Plan, forRebuild); err != nil {
		return nil, err
	}
	if err := x.choosePool(&q); err != nil {
		return nil, err
	}
	if q.Paused {
		x.warn("the view is paused, so the rebuild begins after RESUME " + syntax.Spell(q.ID))
	}

	name := q.Plan.Sink.Name
	status := catalog.Status{Message: "Materialized view " + syntax.Spell(name) + " is being rebuilt.", QueryID: q.ID}
	return x.commit(entityOf(syntax.MaterializedView), name, "alter", status, catalog.Put(catalog.QueryRecord, q.ID, &q))
}

// errIncomplete is for a materialized view whose source or query is missing from the catalog.
func errIncomplete(v *catalog.View) error {
	return fmt.Errorf("this server cannot read all records of %s in the command topic; upgrade it", v.Noun())
}

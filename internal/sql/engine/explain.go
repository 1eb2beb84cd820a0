package engine

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func (x *inspector) explain(s *syntax.Explain) (Result, error) {
	entity, err := x.explained(s)
	if err != nil {
		return nil, err
	}
	l := x.newListing("queryDescription", "plan")
	if s.Statement == nil {
		l.add(entity["statistics"])
		for _, wait := range entity["queryWaits"].([]string) {
			l.add(wait)
		}
	}
	for line := range strings.Lines(entity["executionPlan"].(string)) {
		l.add(strings.TrimSuffix(line, "\n"))
	}
	return l.with("queryDescription", entity)
}

func (x *inspector) explained(s *syntax.Explain) (_ object, err error) {
	var p *plan.Plan
	switch statement := s.Statement.(type) {
	case nil:
		c, err := x.guard.visible()
		if err != nil {
			return nil, err
		}
		ids := slices.Sorted(maps.Keys(c.Queries))
		found := s.Query.Find(len(ids), func(i int) string { return ids[i] })
		if len(found) == 0 {
			return nil, s.Query.Pos.Failf(sqlstate.UndefinedObject,
				"there is no persistent query %s; SHOW QUERIES lists them", syntax.Shorten(s.Query.Value))
		}
		return x.queryEntity(c.Queries[ids[found[0]]]), nil
	case *syntax.Select:
		p, err = x.resolver.plan(statement)
	case *syntax.CreateSource:
		if statement.As != nil {
			p, _, err = x.planner.CreateAs(statement)
		}
	case *syntax.CreateView:
		p, err = x.views.explainedView(statement)
	case *syntax.Insert:
		var target *plan.Source
		if target, _, err = x.resolver.resolve(statement.Target); err == nil && statement.Select != nil {
			p, err = x.planner.InsertInto(statement, target)
		}
	}
	if err != nil {
		return nil, err
	}
	if p == nil {
		return nil, errors.New("this statement has no query, so it has no plan; use EXPLAIN with a SELECT or with the id of a query")
	}
	return x.planEntity(p, x.sql), nil
}

// queryEntity returns the long form of a persistent query.
func (x *inspector) queryEntity(q *catalog.Query) object {
	entity, state := x.planEntity(q.Plan, q.Statement), x.stateOf(q)
	entity["id"], entity["state"], entity["consumerGroupId"] = q.ID, state.State, q.Group()
	entity["statistics"] = q.ID + ": " + state.String()
	entity["queryWarnings"] = append([]string{}, state.Warnings...)
	entity["queryWaits"] = append([]string{}, state.Waits...)
	entity["queryLag"], entity["queryStall"] = state.Lag, state.Stall
	if state.Failure != nil {
		entity["queryErrors"] = []object{{"timestamp": state.FailedAt, "errorMessage": state.Failure.Error(), "type": "UNKNOWN"}}
	}
	return entity
}

func (x *inspector) planEntity(p *plan.Plan, statement string) object {
	sources, sinks := []string{}, []string{}
	for _, s := range p.Sources() {
		sources = append(sources, s.Name)
	}
	var columns []plan.Column
	if p.Sink != nil {
		sinks, columns = append(sinks, p.Sink.Name), p.Sink.ShownColumns()
	} else {
		for _, c := range p.Columns {
			columns = append(columns, plan.Column{Field: c.Field})
		}
	}
	return object{
		"id": "", "statementText": statement, "queryType": p.Mode, "state": nil, "fields": x.fieldEntities(columns),
		"windowType": windowType(p.Window), "sources": sources, "sinks": sinks, "executionPlan": p.Explain(), "topology": "",
		"overriddenProperties": p.Settings.With(), "ksqlHostQueryStatus": object{}, "queryErrors": []object{}, "tasksMetadata": []object{},
	}
}

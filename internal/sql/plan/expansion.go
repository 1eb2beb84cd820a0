package plan

import (
	"errors"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// Expansion is what takes the place of a plain view in a query.
type Expansion struct {
	Query *syntax.Select
	// Resolve replaces the planner's for the names in Query.
	Resolve func(syntax.Name) (source *Source, partitions int32, err error)
}

// IsStrict reports whether a query ends where it would otherwise lose or change a value. A pull query on a plain view does in
// every dialect, so that the view never has other rows for another reader.
func (p *Plan) IsStrict() bool { return p.Settings.IsStandard() || p.Mode == Pull && p.expandsView }

// Fails returns the value of a setting such as settings.FailOnBadRecord. It is true in a strict plan that does not have it.
func (p *Plan) Fails(setting string) bool {
	return p.Settings.Bool(setting) || p.IsStrict() && !p.Settings.Has(setting)
}

// expand plans a plain view in a pull query.
func (p *Planner) expand(source *Source, pos syntax.Pos) (relation, error) {
	r, err := p.insideView(source, pos, func() (relation, error) { return p.inner(source.Expansion.Query) })
	if err != nil {
		return r, err
	}

	return p.starColumns(r), nil
}

// mergeView plans a plain view in FROM of a query that keeps running.
func (p *Planner) mergeView(source *Source, s *syntax.Select) (relation, error) {
	if len(s.Joins) > 0 {
		return relation{}, onlyInPull(s.From.Pos, "a join with "+source.Noun())
	}

	inner := &view{definition: &syntax.CommonTable{Query: source.Expansion.Query}}
	r, err := p.insideView(source, s.From.Pos, func() (relation, error) { return p.mergeInner(s, inner) })
	if err != nil {
		return r, err
	}

	// The plan's dialect decides what happens to empty groups and to NULL as a group.
	r.Walk(func(step *Step) {
		if Is[*Aggregate](step) && !p.Standard {
			err = s.From.Pos.Failf(sqlstate.FeatureNotSupported,
				"%s has groups, which a running query in ksqlDB's dialect treats differently; "+
					"follow a materialized view instead", source.Noun())
		}
	})

	return r, err
}

// insideView calls plan in the standard dialect, with the view's names and none of the statement's. The result has the
// view's columns.
func (p *Planner) insideView(source *Source, pos syntax.Pos, plan func() (relation, error)) (relation, error) {
	if p.depth >= syntax.MaxQueryDepth {
		return relation{}, pos.Failf(sqlstate.ProgramLimitExceeded,
			"with its views, the statement nests queries more than %d levels deep; "+
				"materialize one of them", syntax.MaxQueryDepth)
	}

	outer := *p
	wasStandard := p.Standard
	p.Resolve = source.Expansion.Resolve
	p.Builtin = nil
	p.Standard = true
	p.tables = nil
	p.isInView = true
	p.expandsView = true

	r, err := plan()

	p.Resolve = outer.Resolve
	p.Builtin = outer.Builtin
	p.Standard = wasStandard
	p.tables = outer.tables
	p.isInView = outer.isInView

	// A place in the view's text means nothing in the statement.
	if mistake, ok := errors.AsType[*syntax.Error](err); ok && !p.isInView {
		mistake.Pos = pos
		mistake.Message = "in " + source.Noun() + ": " + mistake.Message
	}
	if err != nil {
		return r, err
	}

	selected := r.star
	r.star = nil
	for i, column := range source.Columns {
		r.scope[selected[i]].Name = ""
		if !column.Hidden {
			r.scope[selected[i]].Name = column.Name
			r.star = append(r.star, selected[i])
		}
	}

	return r, nil
}

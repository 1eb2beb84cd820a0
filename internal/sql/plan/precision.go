package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/types"
)

// WithoutMicros returns a copy of the source that reads its times in milliseconds.
func (s *Source) WithoutMicros() *Source {
	out := *s
	out.Columns = slices.Clone(s.Columns)
	for i, c := range out.Columns {
		out.Columns[i].Type = c.Type.WithoutMicros()
	}
	return &out
}

// WritesFractions reports whether a column's times can be written as milliseconds with a fraction, and no schema says so.
func (s *Source) WritesFractions(c Column) bool {
	spec := s.Value
	if c.Role == KeyRole {
		spec = s.Key
	}
	return c.Type.HasMicros() && (spec.Format == format.JSON || spec.Format == format.Delimited)
}

// FractionalColumns returns the names of the columns for which a persistent query WritesFractions, except for the values
// that it casts to whole milliseconds.
func (p *Plan) FractionalColumns() (names []string) {
	project, _ := p.Root.Op.(*Project)
	for i, c := range p.sinkColumns() {
		isRounded := project != nil && c.Role != KeyRole && project.Exprs[i-len(p.keys)].RoundsToMillis()
		if p.Sink.WritesFractions(c) && !isRounded {
			names = append(names, c.Name)
		}
	}
	return names
}

// hasExtendedTypes reports whether a column has a type that ksqlDB lacks.
func (s *Source) hasExtendedTypes() bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Type.IsExtended() })
}

// withMicros returns the first rows of a recursion with the microseconds that arithmetic gives to later ones.
func (p *Planner) withMicros(r relation) relation {
	lacksMicros := func(c check.Column) bool { return !c.Type.Equal(c.Type.Rewrite(types.Type.WithMicros)) }
	if !p.Standard || !slices.ContainsFunc(r.scope, lacksMicros) {
		return r
	}

	scope, exprs := slices.Clone(r.scope), make([]*check.Expr, len(r.scope))
	for i, c := range scope {
		scope[i].Type = c.Type.Rewrite(types.Type.WithMicros)
		exprs[i], _ = p.Convert(r.scope.Expr(i), scope[i].Type) // it holds all values
	}

	r = r.then(&Project{Exprs: exprs})
	r.scope, r.Width = scope, len(exprs)
	return r
}

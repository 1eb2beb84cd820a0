package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/types"
)

// isPrecise reports whether a column has microseconds or UUIDs. A persistent query without such a source is Coarse: it
// has the types that it had in 0.5, so its topic keeps its encoding, and the same statement can replace it.
func (s *Source) isPrecise() bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Type.IsPrecise() })
}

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

// HasExtendedTypes reports whether a server before 0.6 would misread a column.
func (s *Source) HasExtendedTypes() bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Type.IsExtended() })
}

// KeepTypes gives the columns of a replacement the types that the same declaration had in 0.5, if they have those.
func (s *Source) KeepTypes(old *Source) {
	for i, c := range s.Columns[:min(len(s.Columns), len(old.Columns))] {
		before := c.Type.Coarse().Rewrite(func(t types.Type) types.Type {
			t.Local = false
			return t
		})

		if before.Equal(old.Columns[i].Type) {
			s.Columns[i].Type = before
		}
	}
}

// HasExtendedTypes reports whether the query has a type or a time zone that a server before 0.6 would ignore.
func (p *Plan) HasExtendedTypes() (has bool) {
	p.Root.Walk(func(s *Step) {
		for _, e := range s.Exprs() {
			e.Walk(func(e *check.Expr) { has = has || e.Zone != "" || e.Type.IsPrecise() })
		}
	})

	return has || slices.ContainsFunc(p.Sources(), (*Source).HasExtendedTypes) ||
		slices.ContainsFunc(p.Columns, func(c Output) bool { return c.Type.IsExtended() })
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

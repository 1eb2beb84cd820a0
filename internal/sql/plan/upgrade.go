package plan

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// inheritExactness lets a plan continue with the states of one from a planner that had no exact steps.
func (p *Plan) inheritExactness(old *Plan) {
	names := map[string]bool{}
	old.Root.Walk(func(s *Step) { names[s.Name] = true })

	p.Root.Walk(func(s *Step) {
		if name := strings.TrimPrefix(s.Name, exactPrefix); names[name] {
			s.Name = name
		}
	})
}

// RoundingWarning returns a warning if the plan takes doubles back by subtracting them, as releases up to 0.5 did. Its
// states cannot be repaired, because they lack the digits. Otherwise it returns "".
func (p *Plan) RoundingWarning() (warning string) {
	p.Root.Walk(func(s *Step) {
		op, isAggregate := s.Op.(*Aggregate)
		if !isAggregate || !s.Inputs[0].Table || s.IsExact() {
			return
		}

		for _, e := range op.Functions() {
			if e.Type.Kind == types.KindDouble && e.Name != "ATTR" {
				warning = "an earlier release has created this query, so its " + e.Name + " keeps the rounding errors of " +
					"rows that have changed, and one large value can spoil a group for good; " +
					"for exact results, drop the table with DELETE TOPIC and create it again"
			}
		}
	})
	return warning
}

// isPrecise reports whether a column has microseconds or UUIDs. A persistent query without such a source is Coarse: it
// has the types that it had in 0.5, so its topic keeps its encoding, and the same statement can replace it.
func (s *Source) isPrecise() bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Type.IsPrecise() })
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

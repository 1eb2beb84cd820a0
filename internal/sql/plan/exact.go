package plan

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/types"
)

// exactPrefix begins the name of an exact step. It is no field, because an older server drops the fields that it does not
// know when it pauses a query, and ignores them when it checks a replacement.
const exactPrefix = "exact-"

// IsExact reports whether a step is an Aggregate of a table that uses the Exact forms of its functions. In the standard
// dialect, it also deletes a group with its last row.
func (s *Step) IsExact() bool { return strings.HasPrefix(s.Name, exactPrefix) }

func (p *Plan) isExact() (isExact bool) {
	p.Root.Walk(func(s *Step) { isExact = isExact || s.IsExact() })
	return isExact
}

// makeExact marks an Aggregate unless its results are the same without that, so that older servers run what they can.
func (p *Planner) makeExact(s *Step) {
	if p.mode == Pull || !s.Inputs[0].Table {
		return
	}

	differs := p.Settings.IsStandard()
	for _, e := range s.Op.(*Aggregate).Functions() {
		differs = differs || aggregatorOf(e, p.Functions).Exact != nil
	}
	if differs {
		s.Name = exactPrefix + s.Name
	}
}

func aggregatorOf(e *check.Expr, functions *function.Library) *function.Aggregator {
	a, _ := (&eval.Compiler{Functions: functions}).Resolve(e).Aggregator() // the checker has tried it
	return a
}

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

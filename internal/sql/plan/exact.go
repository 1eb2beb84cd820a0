package plan

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/function"
)

// exactPrefix begins the name of an exact step. Stored plans have it there, and not in a field.
const exactPrefix = "exact-"

// IsExact reports whether a step is an Aggregate of a table that uses the Exact forms of its functions. In the standard
// dialect, it also deletes a group with its last row.
func (s *Step) IsExact() bool { return strings.HasPrefix(s.Name, exactPrefix) }

// makeExact marks an Aggregate unless its results are the same without that.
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

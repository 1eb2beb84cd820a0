package pgcatalog

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// Finding the columns of a topic takes a sample of it. This file spares a query the samples of the relations whose
// columns its plan would drop anyway. It changes no result.

// rowTest reports false only for a row that the query drops.
type rowTest func(types.Row) bool

func passes(row types.Row, tests []rowTest) bool {
	return !slices.ContainsFunc(tests, func(test rowTest) bool { return !test(row) })
}

// testsOf returns the tests for the relations whose columns a table lists, from what the optimizer has found.
func (s *snapshot) testsOf(t *table, wanted *plan.Rows) (tests []rowTest) {
	if t.ofAttribute == nil {
		return nil
	}

	// Only what is the same for all columns of a relation is known before the sample.
	common := t.ofRelation(s, &relation{})
	isCommon := func(column int) bool { return common[t.columns[column].Name] != nil }

	for _, condition := range wanted.Conditions {
		isKnown := true
		condition.Walk(func(e *check.Expr) { isKnown = isKnown && (e.Op != check.OpColumn || isCommon(e.Index)) })
		if isKnown {
			tests = append(tests, s.conditionTest(condition))
		}
	}

	for _, match := range wanted.Matches {
		if other := tables()[match.Other.Rows.Name]; isCommon(match.Column) && other.ofAttribute == nil {
			tests = append(tests, s.matchTest(match, other))
		}
	}

	return tests
}

func (s *snapshot) matchTest(match plan.Match, other *table) rowTest {
	var tests []rowTest
	for _, condition := range match.Other.Rows.Conditions {
		tests = append(tests, s.conditionTest(condition))
	}

	found := map[any]bool{}
	err := s.eachRow(other, tests, func(row types.Row) error {
		found[row[match.Other.Column]] = true
		return nil
	})

	return func(row types.Row) bool { return err != nil || found[row[match.Column]] }
}

// conditionTest leaves what it cannot decide to the plan.
func (s *snapshot) conditionTest(condition *check.Expr) rowTest {
	hasFailed := false
	compiler := eval.Compiler{
		Functions: s.library,
		Meter:     meter.New(s.ctx, "a condition on the catalog"),
		OnError:   func(error) { hasFailed = true },
	}

	holds := compiler.Compile(condition)
	return func(row types.Row) bool { return holds(row) == true || hasFailed }
}

package plan

import (
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// ViewAdvice ends the messages about what CREATE TABLE AS cannot do.
const ViewAdvice = "for a result that always equals its SELECT, use CREATE MATERIALIZED VIEW"

// checkEqualsSelect refuses a persistent query in the standard dialect whose table would keep rows that its SELECT drops as time
// passes. A join with a table has a meaning of its own there, so it only gets a warning.
func (p *Planner) checkEqualsSelect(plan *Plan) (err error) {
	if !p.Standard || !plan.Root.Table {
		return nil
	}

	plan.Root.Walk(func(s *Step) {
		if condition, _ := conditionsOf(s); condition != nil && readsClock(condition) {
			err = sqlstate.FeatureNotSupported.Errorf(
				"a condition reads the clock only when a row arrives, so the table's rows would never expire; %s", ViewAdvice)
		}

		if op, isJoin := s.Op.(*KeyJoin); isJoin && !s.Table && op.Within == nil {
			p.Warnf("a row of the stream is joined with the table as of its own time, and ignores later changes; %s", ViewAdvice)
		}
	})

	return err
}

// readsClock reports whether an expression uses the current time.
func readsClock(e *check.Expr) (reads bool) {
	e.Walk(func(e *check.Expr) {
		reads = reads || len(e.Args) == 0 && (e.Name == "UNIX_TIMESTAMP" || e.Name == "UNIX_DATE" || e.Name == "NOW")
	})

	return reads
}

// suggestView adds ViewAdvice to the reason why CREATE TABLE AS refuses a query, if the query itself is valid.
func (p *Planner) suggestView(s *syntax.CreateSource, refusal error) error {
	if !p.Standard || s.Kind != syntax.Table || s.As.Window != nil || strings.Contains(refusal.Error(), ViewAdvice) {
		return refusal
	}

	query := *s.As
	query.Emit = ""
	if _, err := p.plan(&query, Pull); err != nil || query.Recursive {
		return refusal
	}

	if mistake, ok := errors.AsType[*syntax.Error](refusal); ok {
		mistake.Message += "; " + ViewAdvice
		return refusal
	}
	return fmt.Errorf("%w; %s", refusal, ViewAdvice)
}

package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// ViewAdvice ends the messages about what CREATE TABLE AS cannot do.
const ViewAdvice = "for a result that always equals its SELECT, use CREATE MATERIALIZED VIEW"

// warnAboutDifferences says how the table of a persistent query in the standard dialect will differ from its SELECT.
func (p *Planner) warnAboutDifferences(plan *Plan) {
	if !p.Standard || !plan.Root.Table {
		return
	}

	var differences []string
	add := func(applies bool, difference string) {
		if applies && !slices.Contains(differences, difference) {
			differences = append(differences, difference)
		}
	}

	plan.Root.Walk(func(s *Step) {
		add(slices.ContainsFunc(s.Exprs(), readsClock), "now() is read only when a row arrives, so rows never expire")

		switch op := s.Op.(type) {
		case *KeyJoin:
			add(!s.Table && op.Within == nil, "a row of the stream is joined once, and ignores later changes of the table")
		case *Aggregate:
			losesNull := plan.Sink.Key.IsNull(make(types.Row, len(plan.keys))) && len(columnsOf(op.GroupBy...)) > 0
			add(losesNull && op.Window == nil, "rows with NULL in GROUP BY are dropped")
		}
	})

	if differences != nil {
		p.Warnf("the table can differ from its SELECT: %s; %s", strings.Join(differences, "; "), ViewAdvice)
	}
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

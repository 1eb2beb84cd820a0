package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// analysis is what a query of EXPLAIN ANALYZE runs.
type analysis struct {
	syntax.Analysis
	plan     *plan.Plan
	planning time.Duration
}

// explainAfterRunning makes the lines of a pull query's plan its result.
func (q *Query) explainAfterRunning(options syntax.Analysis, planning time.Duration) {
	q.analysis = &analysis{Analysis: options, plan: q.Plan, planning: planning}

	q.Plan = new(*q.Plan)
	q.Plan.Window = nil
	q.Plan.Columns = []plan.Output{{Field: types.Field{Name: "QUERY PLAN", Type: types.Of(types.KindString)}}}
}

// analyze runs the query, discards its rows, and passes on the lines of its plan.
func (q *Query) analyze(ctx context.Context, env exec.Env, o spill.Options, each func(types.Row) error) error {
	a, start := q.analysis, time.Now()
	env.Profile = &bounded.Profile{Timing: a.Timing}

	ran, err := q.pull(ctx, a.plan, env, o, func(types.Row) error { return nil })
	if err != nil && !errors.Is(err, exec.ErrLimit) {
		return err
	}
	elapsed := time.Since(start)

	text := ran.ExplainWith(env.Profile.Describe)
	if a.Summary {
		text += fmt.Sprintf("Planning Time: %.3f ms\n", 1000*a.planning.Seconds())
		text += fmt.Sprintf("Execution Time: %.3f ms\n", 1000*elapsed.Seconds())
	}

	for line := range strings.Lines(text) {
		if err := each(types.Row{strings.TrimSuffix(line, "\n")}); err != nil {
			return err
		}
	}
	return nil
}

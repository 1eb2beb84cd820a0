package bounded

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// Profile collects what each step of a query does, for EXPLAIN ANALYZE.
type Profile struct {
	// Timing measures times too, which reads the clock twice for each row of each step.
	Timing bool

	steps map[*plan.Step]*measurement
}

// measurement has the sums over all runs of a step.
type measurement struct {
	rows, loops int64
	// elapsed includes the step's inputs, and excludes the steps that take its rows.
	elapsed time.Duration
}

// measured returns a source that adds to the measurement of a step. The profile may be nil.
func (p *Profile) measured(s *plan.Step, rows source) source {
	if p == nil {
		return rows
	}

	m := &measurement{}
	p.steps[s] = m

	clock := func() time.Duration { return 0 }
	if p.Timing {
		start := time.Now()
		clock = func() time.Duration { return time.Since(start) }
	}

	return func(next Consumer) error {
		m.loops++
		resumed := clock()
		err := rows(func(row types.Row) error {
			m.rows++
			m.elapsed += clock() - resumed
			err := next(row)
			resumed = clock()
			return err
		})

		m.elapsed += clock() - resumed
		return err
	}
}

// Describe returns the measurement of a step in the last query that has run, as text.
func (p *Profile) Describe(s *plan.Step) string {
	switch m := p.steps[s]; {
	case m == nil:
		return "(measured with the step above)"
	case m.loops == 0:
		return "(never executed)"
	case p.Timing:
		return fmt.Sprintf("(actual time=%.3f ms rows=%d loops=%d)", 1000*m.elapsed.Seconds(), m.rows, m.loops)
	default:
		return fmt.Sprintf("(actual rows=%d loops=%d)", m.rows, m.loops)
	}
}

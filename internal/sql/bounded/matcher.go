package bounded

import (
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// ErrSeveralRows ends a query whose scalar subquery has more than one row.
var ErrSeveralRows = sqlstate.CardinalityViolation.Errorf(
	"more than one row returned by a subquery used as an expression; " +
		"add an aggregate, or LIMIT 1")

// matchState is the best that a row of a join has met so far.
type matchState byte

const (
	unmatched    matchState = iota
	maybeMatched            // a match of a mark join whose test is NULL
	matched
)

// matcher has the rules of a kind of join. It does not find the candidates.
type matcher struct {
	kind                  plan.JoinKind
	condition, test       eval.Func // may be nil
	leftWidth, rightWidth int
	// givesPairs says that the results have the right columns.
	givesPairs bool
	out        types.Row
}

func (c *compiler) newMatcher(op *plan.Join, leftWidth, rightWidth int) *matcher {
	return &matcher{
		kind:       op.Kind,
		condition:  c.expr(op.Condition),
		test:       c.expr(op.Test),
		leftWidth:  leftWidth,
		rightWidth: rightWidth,
		givesPairs: op.Kind != plan.SemiJoin && op.Kind != plan.AntiJoin && op.Kind != plan.MarkJoin,
		out:        make(types.Row, leftWidth+rightWidth+1),
	}
}

// pair handles two rows whose keys are equal. The rows may have further columns.
func (m *matcher) pair(left, right types.Row, leftState, rightState *matchState, next Consumer) error {
	result := m.evaluate(left, right)
	if result == unmatched {
		return nil
	}
	if m.kind == plan.SingleJoin && *leftState == matched {
		return ErrSeveralRows
	}

	*leftState = max(*leftState, result)
	*rightState = matched
	if !m.givesPairs {
		return nil
	}
	return next(m.out[:m.leftWidth+m.rightWidth])
}

// evaluate applies the condition and the test.
func (m *matcher) evaluate(left, right types.Row) matchState {
	if m.givesPairs || m.condition != nil || m.test != nil {
		copy(m.out, left[:m.leftWidth])
		copy(m.out[m.leftWidth:], right[:m.rightWidth])
	}

	if m.condition != nil && !isTrue(m.condition(m.out)) {
		return unmatched
	}
	if m.test == nil {
		return matched
	}

	switch m.test(m.out) {
	case nil:
		return maybeMatched
	case true:
		return matched
	}
	return unmatched
}

// isSettled reports whether further matches, which are at most as good as best, cannot change a left row's result.
func (m *matcher) isSettled(left, best matchState) bool { return !m.givesPairs && left >= best }

// finishLeft gives the result that depends on all matches of a left row, if there is one.
func (m *matcher) finishLeft(left types.Row, state matchState, next Consumer) error {
	switch m.kind {
	case plan.SemiJoin, plan.AntiJoin:
		if (state == matched) == (m.kind == plan.SemiJoin) {
			return next(left[:m.leftWidth])
		}
	case plan.MarkJoin:
		copy(m.out, left[:m.leftWidth])
		m.out[m.leftWidth] = state == matched
		if state == maybeMatched {
			m.out[m.leftWidth] = nil
		}
		return next(m.out[:m.leftWidth+1])
	case plan.LeftJoin, plan.FullJoin, plan.SingleJoin:
		if state == unmatched {
			clear(m.out)
			copy(m.out, left[:m.leftWidth])
			return next(m.out[:m.leftWidth+m.rightWidth])
		}
	}
	return nil
}

// finishRight is finishLeft for a right row.
func (m *matcher) finishRight(right types.Row, state matchState, next Consumer) error {
	if state == matched || m.kind != plan.RightJoin && m.kind != plan.FullJoin {
		return nil
	}

	clear(m.out)
	copy(m.out[m.leftWidth:], right[:m.rightWidth])
	return next(m.out[:m.leftWidth+m.rightWidth])
}

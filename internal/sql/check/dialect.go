package check

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Warnf adds a warning, unless the statement has it already.
func (c *Checker) Warnf(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(c.Warnings, warning) {
		c.Warnings = append(c.Warnings, warning)
	}
}

// warnAboutRule names a rule of ksqlDB that the statement depends on, if nobody has asked for that dialect.
func (c *Checker) warnAboutRule(rule string) {
	if c.DefaultDialect && !c.Standard {
		c.Warnf("this session has ksqlDB's dialect, in which %s; to choose one, SET 'klamm.dialect' = 'standard' or 'ksql'", rule)
	}
}

// warnAboutOperator warns if an operator, whose operands are checked, may surprise somebody who expects standard SQL.
func (c *Checker) warnAboutOperator(e *Expr) {
	switch {
	case e.Op == syntax.Not && isFalseForNull(e.Args[0]):
		c.warnAboutRule("a negated comparison is true for NULL")
	case e.Op == syntax.Divide && e.Args[0].Type.IsInteger() && e.Args[1].Type.IsInteger():
		c.warnAboutRule("dividing integers drops the fraction (as in Postgres; cast one to DOUBLE to keep it)")
	}
}

// warnAboutCall warns about ||, which the parser turns into a call whose name has no spelling.
func (c *Checker) warnAboutCall(e *syntax.Call) {
	mayBeNull := func(arg syntax.Expr) bool {
		literal, ok := arg.(*syntax.Literal)
		return !ok || literal.Value == nil
	}

	if e.Name.Value == "CONCAT" && e.Name.Spelling == "" && slices.ContainsFunc(e.Args, mayBeNull) {
		c.warnAboutRule("|| skips NULL")
	}
}

// isFalseForNull reports whether a condition can be false where the standard dialect has NULL.
func isFalseForNull(e *Expr) bool {
	switch e.Op {
	case syntax.And, syntax.Or:
		return slices.ContainsFunc(e.Args, isFalseForNull)
	case OpConstant, OpColumn, OpCall, OpCast, OpField:
		return false
	}

	return dependsOnDialect(e.Op) && len(e.Args) > 1
}

// warnAboutCast warns if ksqlDB's CAST may drop a fraction, or overflows with a constant. Other overflows show at run time.
func (c *Checker) warnAboutCast(value *Expr, to types.Type) {
	if !to.IsInteger() || !value.Type.IsNumber() {
		return
	}

	if value.Op == OpConstant && value.Value.V != nil && types.Overflows(value.Value.V, to) {
		c.Warnf("CAST to %s %v", to, types.ErrOverflowed)
	}

	hasFraction := value.Type.Kind == types.KindDouble || value.Type.Scale > 0
	isRounded := len(value.Args) == 1 && slices.Contains([]string{"CEIL", "FLOOR", "ROUND", "TRUNC"}, value.Name)
	if hasFraction && !isRounded {
		c.warnAboutRule("a cast to an integer drops the fraction instead of rounding")
	}
}

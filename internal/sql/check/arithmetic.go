package check

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

func (c *Checker) arithmetic(e *Expr) error {
	if isTimeLike(e.Args[0].Type) || isTimeLike(e.Args[1].Type) {
		return c.timeArithmetic(e)
	}

	areLiterals := e.Args[0].untyped && e.Args[1].untyped
	if err := c.typeParams(&e.Args[0], &e.Args[1]); err != nil {
		return err
	}

	a, b := e.Args[0].Type, e.Args[1].Type
	e.Standard = c.Standard || slices.ContainsFunc(e.Args, isStandardDecimal)
	if e.Op == syntax.Add && a.Kind == types.KindString && b.Kind == types.KindString && !e.Standard {
		e.Type = a
		return nil
	}

	if areLiterals {
		return e.Failf(sqlstate.AmbiguousFunction,
			"%s needs numbers, and %s has two texts; add a CAST, or use ||", e.Op, e)
	}

	common, ok := types.Common(a, b)
	if !ok || !common.IsNumber() || !e.Standard && !(a.IsNumber() && b.IsNumber()) {
		return e.Failf(sqlstate.UndefinedFunction,
			"%s needs numbers, and %s has the types %s and %s; add a CAST", e.Op, e, a, b)
	}

	if common.Kind != types.KindDecimal || !a.IsNumber() || !b.IsNumber() {
		e.Type = common
		e.Args[0], e.Args[1] = c.cast(e.Args[0], common), c.cast(e.Args[1], common)
		return nil
	}

	a, b = a.AsDecimal(), b.AsDecimal()
	e.Args[0], e.Args[1] = c.cast(e.Args[0], a), c.cast(e.Args[1], b)
	e.Type = decimalResult(e.Op, a, b)

	switch {
	case !e.Standard:
	case e.Op == syntax.Divide || common.IsUnconstrained():
		e.Type = types.Numeric()
	default:
		e.Type = types.NumericOf(e.Type.Precision, e.Type.Scale)
	}
	return nil
}

// isStandardDecimal reports whether an expression is a NUMERIC that only Postgres has, such as the result of EXTRACT. In
// ksqlDB's arithmetic, a quotient of that would be NULL unless it is exact.
func isStandardDecimal(e *Expr) bool {
	return e.Type.IsUnconstrained() || e.Standard && e.Type.Kind == types.KindDecimal
}

// decimalResult returns the type that ksqlDB gives to arithmetic on two decimals.
func decimalResult(op syntax.Operator, a, b types.Type) types.Type {
	t, _ := types.Common(a, b)

	switch op {
	case syntax.Add, syntax.Subtract:
		t.Precision++
	case syntax.Multiply:
		t = types.DecimalOf(a.Precision+b.Precision+1, a.Scale+b.Scale)
	case syntax.Divide:
		scale := max(6, a.Scale+b.Precision+1)
		t = types.DecimalOf(a.Precision-a.Scale+b.Scale+scale, scale)
	default:
		t.Precision = max(min(a.Precision-a.Scale, b.Precision-b.Scale)+t.Scale, 1)
	}

	return t
}

func (c *Checker) negate(e *Expr) error {
	e.Type = e.Args[0].Type
	e.Standard = c.Standard || e.Type.Kind == types.KindInterval
	if !e.Type.IsNumber() && e.Type.Kind != types.KindInterval {
		return e.Failf(sqlstate.UndefinedFunction,
			"- needs a number, and %s is of type %s; add a CAST", e.Args[0], e.Type)
	}

	return nil
}

func isTimeLike(t types.Type) bool { return t.IsTemporal() || t.Kind == types.KindInterval }

// timeArithmetic checks an operator on times and intervals. It moves an interval or a number to the right.
func (c *Checker) timeArithmetic(e *Expr) error {
	e.Standard = true
	if err := c.typeTimeOperands(e); err != nil {
		return err
	}

	rank := func(t types.Type) int {
		order := []types.Kind{types.KindInterval, types.KindTime, types.KindDate, types.KindTimestamp}
		return slices.Index(order, t.Kind)
	}
	if (e.Op == syntax.Add || e.Op == syntax.Multiply) && rank(e.Args[0].Type) < rank(e.Args[1].Type) {
		e.Args[0], e.Args[1] = e.Args[1], e.Args[0]
	}

	a, b := e.Args[0].Type, e.Args[1].Type
	left, right, result := timeSignature(e.Op, a, b)
	if result.Kind == "" {
		return e.Failf(sqlstate.UndefinedFunction,
			"%s does not work on the types %s and %s of %s; add or subtract an interval, as in "+
				"t - INTERVAL '1 hour'", e.Op, a, b, e)
	}

	e.Args[0], e.Args[1] = c.cast(e.Args[0], left), c.cast(e.Args[1], right)
	e.Type = result
	if c.isPrecise() || b.Micro {
		e.Type = result.WithMicros()
	}

	c.zoned(e)
	return nil
}

// typeTimeOperands gives a type to a parameter, a literal or NULL beside a time, and makes a timestamp of ROWTIME.
func (c *Checker) typeTimeOperands(e *Expr) error {
	for i, arg := range e.Args {
		other := e.Args[1-i].Type
		if !arg.untyped && arg.Type.Kind != types.KindNull {
			if e.Op == syntax.Add || e.Op == syntax.Subtract {
				e.Args[i] = c.asTimestamp(arg)
			}
			continue
		}

		choices := []types.Type{types.Of(types.KindInterval), c.instant()}
		if e.Op == syntax.Subtract {
			choices = append([]types.Type{c.refined(other)}, choices...)
		} else if e.Op != syntax.Add {
			choices = []types.Type{types.Of(types.KindDouble)}
		}

		var err error
		for _, t := range choices {
			if e.Args[i], err = c.typeParam(arg, t); err == nil {
				e.Args[i] = c.cast(e.Args[i], t)
				break
			}
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// timeSignature returns the types that an operator needs for its operands, and its own. They are zero if there is none.
func timeSignature(op syntax.Operator, a, b types.Type) (left, right, result types.Type) {
	interval := types.Of(types.KindInterval)
	isSum := op == syntax.Add || op == syntax.Subtract
	isInteger := b.Kind == types.KindInt || b.Kind == types.KindBigInt
	common, hasCommon := types.Common(a, b)

	switch {
	case (op == syntax.Multiply || op == syntax.Divide) && a.Kind == types.KindInterval && b.IsNumber():
		return a, types.Of(types.KindDouble), a
	case isSum && a.Kind == types.KindDate && isInteger:
		return a, types.Of(types.KindBigInt), a
	case isSum && a.Kind == types.KindDate && (b.Kind == types.KindInterval || b.Kind == types.KindTime):
		return types.LocalTimestamp(), b, types.LocalTimestamp()
	case isSum && isTimeLike(a) && b.Kind == types.KindInterval,
		isSum && a.Kind == types.KindTimestamp && b.Kind == types.KindTime:
		return a, b, a
	case op == syntax.Subtract && hasCommon && common.Kind == types.KindDate:
		return a, b, types.Of(types.KindInt)
	case op == syntax.Subtract && hasCommon:
		return common, common, interval
	}

	return left, right, result
}

package eval

import (
	"errors"
	"fmt"
	"math"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	errInexact     = errors.New("the quotient of the decimals would need rounding; cast one of them to DOUBLE")
	errTextTooLong = errors.New("the text would be too long")
)

func (c *Compiler) arithmetic(e *check.Expr, args []Func) Func {
	fail := func(err error) any { return c.Fail("the operator "+string(e.Op), err) }
	overflowed := c.overflowReporter("the operator " + string(e.Op))

	switch e.Type.Kind {
	case types.KindInt:
		return strictPair(args, integers[int32](e.Op, fail, overflowed))
	case types.KindBigInt:
		return strictPair(args, integers[int64](e.Op, fail, overflowed))
	case types.KindDouble:
		if e.Op == syntax.Remainder {
			return strictPair(args, func(a, b any) any { return math.Mod(a.(float64), b.(float64)) })
		}
		return strictPair(args, numbers[float64](e.Op))
	case types.KindDecimal:
		return strictPair(args, decimals(e.Op, e.Type.Scale, fail))
	}
	return strictPair(args, func(a, b any) any {
		if len(a.(string))+len(b.(string)) > function.MaxResultBytes {
			return fail(errTextTooLong)
		}

		size := len(a.(string)) + len(b.(string))
		c.Meter.Hold(size)
		defer c.Meter.Release(size)

		return a.(string) + b.(string)
	})
}

func numbers[T int32 | int64 | float64](op syntax.Operator) func(a, b any) any {
	switch op {
	case syntax.Add:
		return func(a, b any) any { return a.(T) + b.(T) }
	case syntax.Subtract:
		return func(a, b any) any { return a.(T) - b.(T) }
	case syntax.Multiply:
		return func(a, b any) any { return a.(T) * b.(T) }
	}
	return func(a, b any) any { return a.(T) / b.(T) }
}

// integers returns an operator that wraps around where the standard dialect fails.
func integers[T int32 | int64](op syntax.Operator, fail func(error) any, overflowed func()) func(a, b any) any {
	exact, wrapping := exactIntegers[T](op, types.ErrOverflowed), numbers[T](op)

	return func(a, b any) any {
		v, err := exact(a, b)
		switch {
		case err == nil:
			return v
		case errors.Is(err, types.ErrOverflowed):
			overflowed()
			return wrapping(a, b)
		}
		return fail(err)
	}
}

// negated watches an operand whose sign an operation reverses.
func (c *Compiler) negated(what string, operand Func) Func {
	overflowed := c.overflowReporter(what)

	return func(row types.Row) any {
		v := operand(row)
		if types.IsLowestInteger(v) {
			overflowed()
		}
		return v
	}
}

// overflowReporter returns the function that tells OnWarning about an overflow in an operation.
func (c *Compiler) overflowReporter(what string) func() {
	return func() {
		if c.OnWarning != nil {
			c.OnWarning(fmt.Errorf("%s %w", what, types.ErrOverflowed))
		}
	}
}

func decimals(op syntax.Operator, scale int, fail func(error) any) func(a, b any) any {
	return func(x, y any) any {
		a, b := x.(types.Decimal), y.(types.Decimal)
		switch {
		case op == syntax.Add:
			return a.Add(b)
		case op == syntax.Subtract:
			return a.Add(b.Neg())
		case op == syntax.Multiply:
			return a.Mul(b)
		case b.Unscaled.Sign() == 0:
			return fail(types.ErrDivisionByZero)
		case op == syntax.Remainder:
			return a.Rem(b)
		}
		if quotient, exact := a.Quo(b, scale); exact {
			return quotient
		}
		return fail(errInexact)
	}
}

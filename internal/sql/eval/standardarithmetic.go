package eval

import (
	"cmp"
	"math"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// operation computes a result from two values that are not NULL.
type operation func(a, b any) (any, error)

// standardArithmetic returns the code of an operator that fails instead of wrapping around or becoming infinite.
func (c *Compiler) standardArithmetic(e *check.Expr, args []Func) Func {
	var compute operation
	switch e.Args[0].Type.Kind {
	case types.KindInt:
		compute = exactIntegers[int32](e.Op, types.RangeError(e.Type))
	case types.KindBigInt:
		compute = exactIntegers[int64](e.Op, types.RangeError(e.Type))
	case types.KindDouble:
		compute = finiteDoubles(e.Op)
	case types.KindDecimal:
		compute = roundedDecimals(e.Op, e.Type)
	default:
		compute = times(e.Op, new(e.Type.In(c.zoneOf(e))))
	}

	left, right := args[0], args[1]
	return func(row types.Row) any {
		a, b := left(row), right(row)
		if a == nil || b == nil {
			return nil
		}

		v, err := compute(a, b)
		if err != nil {
			return c.Fail("the operator "+string(e.Op), err)
		}
		return v
	}
}

func exactIntegers[T int32 | int64](op syntax.Operator, errRange error) operation {
	symbol := op[0]

	return func(x, y any) (any, error) {
		a, b := x.(T), y.(T)
		isLowest := func(n T) bool { return n != 0 && n == -n }

		var result T
		var overflows bool
		switch {
		case symbol == '+':
			result = a + b
			overflows = result > a != (b > 0)
		case symbol == '-':
			result = a - b
			overflows = result < a != (b > 0)
		case symbol == '*':
			result = a * b
			overflows = b != 0 && (result/b != a || b == -1 && isLowest(a))
		case b == 0:
			return nil, types.ErrDivisionByZero
		case symbol == '/':
			result = a / b
			overflows = b == -1 && isLowest(a)
		default:
			result = a % b
		}

		if overflows {
			return nil, errRange
		}
		return result, nil
	}
}

func finiteDoubles(op syntax.Operator) operation {
	symbol := op[0]

	return func(x, y any) (any, error) {
		a, b := x.(float64), y.(float64)

		var result float64
		var underflows bool
		switch {
		case symbol == '+':
			result = a + b
		case symbol == '-':
			result = a - b
		case symbol == '*':
			result = a * b
			underflows = result == 0 && a != 0 && b != 0
		case b == 0 && !math.IsNaN(a):
			return nil, types.ErrDivisionByZero
		case symbol == '/':
			result = a / b
			underflows = result == 0 && a != 0
		default:
			result = math.Mod(a, b)
		}

		if (underflows || math.IsInf(result, 0)) && !math.IsInf(a, 0) && !math.IsInf(b, 0) {
			return nil, function.ErrDoubleRange
		}
		return result, nil
	}
}

func roundedDecimals(op syntax.Operator, t types.Type) operation {
	alwaysFits := !t.IsUnconstrained() && t.Precision < types.MaxPrecision
	symbol := op[0]

	return func(x, y any) (any, error) {
		a, b := x.(types.Decimal), y.(types.Decimal)

		var result types.Decimal
		switch {
		case symbol == '+':
			result = a.Add(b)
		case symbol == '-':
			result = a.Sub(b)
		case symbol == '*':
			result = a.Mul(b)
		case b.Unscaled.Sign() == 0:
			return nil, types.ErrDivisionByZero
		case symbol == '/':
			result = a.Divide(b)
		default:
			result = a.Rem(b)
		}

		if alwaysFits {
			return result, nil
		}
		return result.Fit(t)
	}
}

// times has the operators on dates, times, timestamps and intervals. An interval or a number is on the right.
func times(op syntax.Operator, result *types.Type) operation {
	return func(a, b any) (any, error) {
		switch b := b.(type) {
		case float64:
			if op == syntax.Divide {
				return a.(types.Interval).Scale(1, b)
			}
			return a.(types.Interval).Scale(b, 1)
		case int64:
			return shift(op, a, types.Interval{Days: int32(min(max(b, -math.MaxInt32), math.MaxInt32))}, result)
		case types.Interval:
			return shift(op, a, b, result)
		case types.Date:
			return int32(a.(types.Date) - b), nil
		}

		left, leftErr := types.Micros(a)
		right, rightErr := types.Micros(b)
		if err := cmp.Or(leftErr, rightErr); err != nil {
			return nil, err
		}

		if result.Kind == types.KindTimestamp { // a time of day is on the right
			return shift(op, a, types.Interval{Micros: int64(right)}, result)
		}
		return left.Sub(right)
	}
}

// shift adds or subtracts an interval. A time of day wraps around at midnight.
func shift(op syntax.Operator, v any, by types.Interval, result *types.Type) (_ any, err error) {
	if op == syntax.Subtract {
		if by, err = by.Neg(); err != nil {
			return nil, err
		}
	}

	if i, isInterval := v.(types.Interval); isInterval {
		return i.Add(by)
	}
	if result.Kind == types.KindTime {
		by = types.Interval{Micros: by.Micros % types.DayMicros}
	}

	t, err := types.Micros(v)
	if err == nil {
		t, err = t.Add(by.For(result), result.Zone())
	}
	if err != nil {
		return nil, err
	}
	return t.As(result)
}

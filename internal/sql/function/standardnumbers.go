package function

import (
	"errors"
	"math"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	errOutsideDomain = sqlstate.NumericValueOutOfRange.Errorf("the function is not defined for this number")
	errNoPower       = sqlstate.InvalidArgumentForPower.Wrap(errOutsideDomain)
	errNoLogarithm   = sqlstate.InvalidArgumentForLogarithm.Wrap(errOutsideDomain)
	// ErrDoubleRange is the error for a DOUBLE that would be infinite, or too small to tell from 0.
	ErrDoubleRange = types.RangeError(types.Of(types.KindDouble))
)

func defineStandardNumbers(s section) {
	const ofDouble = "x DOUBLE -> DOUBLE"

	s.add("ABS", "Returns the number without its sign.", variant("x NUMBER -> NUMBER", tryOne(func(x any) (any, error) {
		if sign(x) < 0 {
			return NegateExactly(x)
		}
		return x, nil
	})))
	s.add("SIGN", "Returns -1, 0 or 1.",
		variant(ofDouble, withOne(func(x float64) float64 { return float64(sign(x)) })),
		variant("x DECIMAL -> NUMERIC", withOne(func(x any) any { return types.DecimalFromInt(int64(sign(x))) })))

	s.addNames("CEIL CEILING", "Rounds up to a whole number.", cost{}, toWhole(math.Ceil, types.Ceiling)...)
	s.add("FLOOR", "Rounds down to a whole number.", toWhole(math.Floor, types.Floor)...)
	s.add("ROUND", "Rounds to a whole number, or to some places after the point. A half is rounded away from zero, "+
		"except that a DOUBLE without places goes to the even number.",
		append(toWhole(math.RoundToEven, types.HalfUp), toPlaces(types.HalfUp)...)...)
	s.add("TRUNC", "Drops the fraction, or all except some places after the point.",
		append(toWhole(math.Trunc, types.Down), toPlaces(types.Down)...)...)

	s.add("MOD", "Returns the remainder, as % does.", variant("a NUMBER, b NUMBER -> NUMBER", withCall(remainder)))
	s.add("DIV", "Divides, and drops the fraction.",
		variant("a NUMERIC, b NUMERIC -> NUMERIC", tryTwo(func(a, b types.Decimal) (any, error) {
			if b.Unscaled.Sign() == 0 {
				return nil, types.ErrDivisionByZero
			}

			quotient, _ := a.Quo(b, 0)
			return quotient.Fit(types.Numeric())
		})))

	s.add("SQRT", "Returns the square root.", variant(ofDouble, partial(math.Sqrt, errNoPower)))
	s.add("EXP", "Returns e to the power of x.", variant(ofDouble, partial(math.Exp, errNoPower)))
	s.add("LN", "Returns the natural logarithm.", variant(ofDouble, partial(math.Log, errNoLogarithm)))
	s.add("ACOS", "Returns the inverse cosine, in radians.", variant(ofDouble, partial(math.Acos, errOutsideDomain)))
	s.add("ASIN", "Returns the inverse sine, in radians.", variant(ofDouble, partial(math.Asin, errOutsideDomain)))
	s.add("LOG10", "Returns the logarithm to the base 10.", variant(ofDouble, partial(log10, errNoLogarithm)))
	s.add("LOG", "Returns the logarithm to a base, or to the base 10.",
		variant(ofDouble, partial(log10, errNoLogarithm)),
		variant("base DOUBLE, x DOUBLE -> DOUBLE", tryTwo(func(base, x float64) (float64, error) {
			return finite(math.Log2(x)/math.Log2(base), base, x, errNoLogarithm)
		})))
	s.addNames("POWER POW", "Returns base to the power of exponent, as ^ does.", cost{},
		variant("base DOUBLE, exponent DOUBLE -> DOUBLE", tryTwo(func(base, exponent float64) (float64, error) {
			return finite(math.Pow(base, exponent), base, exponent, errNoPower)
		})))

	s.add("WIDTH_BUCKET", "Returns which of n equal parts of a range has a number: 0 before it, and n + 1 after it.",
		variant("x DOUBLE, low DOUBLE, high DOUBLE, n INTEGER -> INTEGER", body(widthBucket)))
}

// NegateExactly is Negate that fails for the lowest integer, and that takes intervals too.
func NegateExactly(v any) (any, error) {
	switch v := v.(type) {
	case types.Interval:
		return v.Neg()
	case int32:
		if v == math.MinInt32 {
			return nil, types.RangeError(types.Of(types.KindInt))
		}
	case int64:
		if v == math.MinInt64 {
			return nil, types.RangeError(types.Of(types.KindBigInt))
		}
	}

	return Negate(v), nil
}

func remainder(c *Call, args []any) (any, error) {
	a, b := args[0], args[1]
	if sign(b) == 0 {
		return nil, types.ErrDivisionByZero
	}

	switch a := a.(type) {
	case int32:
		return a % b.(int32), nil
	case int64:
		return a % b.(int64), nil
	case float64:
		return math.Mod(a, b.(float64)), nil
	}

	return a.(types.Decimal).Rem(b.(types.Decimal)).Fit(c.Result)
}

// log10 is exact for the powers of 10, so that their floor is right.
func log10(x float64) float64 {
	y := math.Log10(x)
	if whole := math.Round(y); math.Abs(whole) < 300 && math.Pow10(int(whole)) == x {
		return whole
	}

	return y
}

// partial returns code for a function that is not defined for all numbers.
func partial(f func(float64) float64, undefined error) binder {
	return tryOne(func(x float64) (float64, error) { return finite(f(x), x, x, undefined) })
}

// finite returns a result, or an error if it is not finite although its arguments are.
func finite(result, a, b float64, undefined error) (float64, error) {
	isFinite := func(f float64) bool { return f-f == 0 }

	switch {
	case isFinite(result) || !isFinite(a) || !isFinite(b):
		return result, nil
	case math.IsNaN(result) || a == 0 || b == 0:
		return 0, undefined
	}
	return 0, ErrDoubleRange
}

// roundedType returns the type of a number that is rounded to some places. A carry can add a digit.
func roundedType(t types.Type, places int) types.Type {
	places = max(places, 0)
	if t.IsUnconstrained() {
		const wholeDigits = 100 // which leaves room for arithmetic with the result
		return types.NumericOf(wholeDigits+places, places)
	}

	return types.NumericOf(t.Precision-t.Scale+1+places, places)
}

func toWhole(ofDouble func(float64) float64, mode types.Rounding) []*Variant {
	return []*Variant{
		variant("x DOUBLE -> DOUBLE", withOne(ofDouble)),
		variant("x DECIMAL -> NUMERIC", withCall(func(c *Call, args []any) (any, error) {
			return args[0].(types.Decimal).Round(0, mode).Fit(c.Result)
		})).returning(func(args []types.Type) types.Type { return roundedType(args[0], 0) }),
	}
}

func toPlaces(mode types.Rounding) []*Variant {
	placesOf := func(v any) int { return int(min(max(v.(int32), -types.MaxPrecision), types.MaxPrecision)) }

	ofDecimal := variant("x NUMERIC, places INTEGER -> NUMERIC", withCall(func(c *Call, args []any) (any, error) {
		return args[0].(types.Decimal).Round(placesOf(args[1]), mode).Fit(c.Result)
	}))
	ofDecimal.resultFor = func(c *Call) types.Type {
		if places, isLiteral := c.given[1].Value.(int32); isLiteral {
			return roundedType(c.Args[0], placesOf(places))
		}
		return types.Numeric()
	}

	ofDouble := variant("x DOUBLE, places INTEGER -> DOUBLE", withTwo(func(x float64, places any) float64 {
		d, err := types.DecimalFromFloat(x)
		if err != nil {
			return x
		}
		return d.Round(min(placesOf(places), d.Scale), mode).Float()
	}))

	return []*Variant{ofDecimal, ofDouble}
}

func widthBucket(args []any) (any, error) {
	x, n := args[0].(float64), args[3].(int32)
	low, high := args[1].(float64), args[2].(float64)

	bucket := math.Floor(float64(n) * (x - low) / (high - low))
	if n < 1 || n == math.MaxInt32 || low == high || math.IsNaN(bucket) {
		return nil, errors.New("it needs different bounds, and at least one bucket")
	}

	return int32(min(max(bucket, -1), float64(n))) + 1, nil
}

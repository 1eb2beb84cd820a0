package function

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// countDigits is how many digits a sum can have in addition to its values.
const countDigits = 19

func defineStandardSums(s section) {
	sumType := func(args []types.Type) types.Type {
		if args[0].IsUnconstrained() {
			return args[0]
		}

		t := args[0].AsDecimal()
		return types.NumericOf(t.Precision+countDigits, t.Scale)
	}

	s.add("SUM", "Adds the values exactly, unless they are of the type DOUBLE. The sum of no values is NULL.",
		aggregate("value INTEGER -> BIGINT", summing(integerTotals(), total)),
		aggregate("value BIGINT -> NUMERIC", summing(integerTotals(), total)).returning(sumType),
		aggregate("value NUMERIC -> NUMERIC", summingDecimals(total)).returning(sumType),
		aggregate("value DOUBLE -> DOUBLE", summingDoubles(total)),
		aggregate("value INTERVAL -> INTERVAL", summingIntervals(total)))

	s.add("AVG", "Returns the mean, or NULL for no values.",
		aggregate("value BIGINT -> NUMERIC", summing(integerTotals(), average)),
		aggregate("value NUMERIC -> NUMERIC", summingDecimals(average)),
		aggregate("value DOUBLE -> DOUBLE", summingDoubles(average)),
		aggregate("value INTERVAL -> INTERVAL", summingIntervals(average)))
}

// totals keeps the count and the sum of some values in a state. It never fails, because no value may stop a
// persistent query, and later rows can bring a sum back into its range.
type totals struct {
	// add adds a value with the sign 1, and takes it back with -1. The state may be nil.
	add   func(state, v any, sign int64) any
	merge func(a, b any) any
	read  func(state any) (count int64, sum any)
	exact bool
}

// finisher returns the result for a count that is not 0, and a sum.
type finisher func(count int64, sum any) (any, error)

// summing returns an aggregate whose result follows from its totals.
func summing(t totals, finish finisher) func(*Call) (*Aggregator, error) {
	step := func(sign int64) func(any, []any) (any, error) {
		return func(state any, args []any) (any, error) {
			if args[0] == nil {
				return state, nil
			}
			return t.add(state, args[0], sign), nil
		}
	}

	return func(c *Call) (*Aggregator, error) {
		merge := func(a, b any) (any, error) { return t.merge(a, b), nil }
		a := &Aggregator{Add: step(1), Remove: step(-1), Merge: merge, Commutative: t.exact}

		return a.finishing(func(state any) (any, error) {
			count, sum := t.read(state)
			if count == 0 {
				return nil, nil
			}

			v, err := finish(count, sum)
			if _, isDecimal := v.(types.Decimal); isDecimal {
				return types.CastNumber(v, c.Result)
			}
			return v, err
		}), nil
	}
}

// finishing sets Finish, Result and Check for a result that can fail. The result of no rows is NULL.
func (a *Aggregator) finishing(result func(state any) (any, error)) *Aggregator {
	a.Finish = func(state any) (any, error) {
		if state == nil {
			return nil, nil
		}
		return result(state)
	}

	a.Check = func(state any) error {
		_, err := a.Finish(state)
		return err
	}

	a.Result = func(state any) any {
		if v, err := a.Finish(state); err == nil { // Check reports a failure
			return v
		}
		return nil
	}

	return a
}

func total(_ int64, sum any) (any, error) { return sum, nil }

func average(count int64, sum any) (any, error) {
	switch sum := sum.(type) {
	case float64:
		return sum / float64(count), nil
	case types.Interval:
		return sum.Scale(1, float64(count))
	}

	return sum.(types.Decimal).Divide(types.DecimalFromInt(count)), nil
}

// words is a state of bytes that holds 64-bit numbers. It changes in place, so a row allocates nothing.
type words []byte

func (w words) at(i int) uint64 { return binary.LittleEndian.Uint64(w[8*i:]) }

func (w words) set(i int, n uint64) { binary.LittleEndian.PutUint64(w[8*i:], n) }

// integerTotals has the words count, low half and high half of the sum.
func integerTotals() totals {
	add := func(state any, count, low, high uint64) any {
		if state == nil {
			state = make([]byte, 24)
		}

		w := words(state.([]byte))
		low, carry := bits.Add64(w.at(1), low, 0)
		w.set(0, w.at(0)+count)
		w.set(1, low)
		w.set(2, w.at(2)+high+carry)
		return state
	}

	return totals{
		exact: true,
		add: func(state, v any, sign int64) any {
			n, _ := types.Int(v)
			low, high := uint64(n), uint64(n>>63)
			if sign < 0 {
				var borrow uint64
				low, borrow = bits.Sub64(0, low, 0)
				high = -high - borrow
			}
			return add(state, uint64(sign), low, high)
		},
		merge: func(a, b any) any {
			w := words(b.([]byte))
			return add(a, w.at(0), w.at(1), w.at(2))
		},
		read: func(state any) (int64, any) {
			w := words(state.([]byte))
			if low := int64(w.at(1)); int64(w.at(2)) == low>>63 {
				return int64(w.at(0)), types.DecimalFromInt(low)
			}

			sum := big.NewInt(int64(w.at(2)))
			sum.Lsh(sum, 64).Add(sum, new(big.Int).SetUint64(w.at(1)))
			return int64(w.at(0)), types.Decimal{Unscaled: sum}
		},
	}
}

// doubleTotals has the words count and sum.
func doubleTotals() totals {
	read := func(state any) (int64, float64) {
		w := words(state.([]byte))
		return int64(w.at(0)), math.Float64frombits(w.at(1))
	}

	add := func(state any, count int64, f float64) any {
		if state == nil {
			state = make([]byte, 16)
		}

		before, sum := read(state)
		sum += f
		if before+count == 0 {
			sum = 0 // rounding errors end with the last row
		}

		w := words(state.([]byte))
		w.set(0, uint64(before+count))
		w.set(1, math.Float64bits(sum))
		return state
	}

	return totals{
		add: func(state, v any, sign int64) any { return add(state, sign, float64(sign)*v.(float64)) },
		merge: func(a, b any) any {
			count, sum := read(b)
			return add(a, count, sum)
		},
		read: func(state any) (int64, any) { return read(state) },
	}
}

// partTotals adds each of the n parts of the values by itself. Its state is an array of the count and the sums, and its
// sum is an array too.
func partTotals(n int, part func(v any, i int) types.Decimal) totals {
	add := func(state any, count int64, amount func(i int) types.Decimal) any {
		if state == nil {
			state = append([]any{int64(0)}, slices.Repeat([]any{types.DecimalFromInt(0)}, n)...)
		}

		fields := state.([]any)
		fields[0] = fields[0].(int64) + count
		for i, sum := range fields[1:] {
			fields[1+i] = sum.(types.Decimal).Add(amount(i))
		}
		return state
	}

	return totals{
		exact: true,
		add: func(state, v any, sign int64) any {
			return add(state, sign, func(i int) types.Decimal {
				if sign < 0 {
					return part(v, i).Neg()
				}
				return part(v, i)
			})
		},
		merge: func(a, b any) any {
			return add(a, asList(b)[0].(int64), func(i int) types.Decimal { return asList(b)[1+i].(types.Decimal) })
		},
		read: func(state any) (int64, any) { return asList(state)[0].(int64), asList(state)[1:] },
	}
}

func summingDoubles(finish finisher) func(*Call) (*Aggregator, error) {
	return func(c *Call) (*Aggregator, error) {
		a, err := summing(doubleTotals(), finish)(c)
		result := func(m *sums) any {
			if m.n == 0 {
				return nil
			}

			v, _ := finish(int64(m.n), m.x) // doubles always fit
			return v
		}

		a.InPlace = doubleSumInPlace(result)
		a.Exact = exactMoments(sumX, result)
		return a, err
	}
}

// decimalAt returns one of the sums of partTotals. Without a declared scale, it drops the zeros at its end: they may come from
// a row that is gone, and would give a quotient more digits.
func (c *Call) decimalAt(sums any, i int) types.Decimal {
	sum := asList(sums)[i].(types.Decimal)
	if c.Args[0].IsUnconstrained() {
		return sum.Trimmed()
	}
	return sum
}

func summingDecimals(finish finisher) func(*Call) (*Aggregator, error) {
	t := partTotals(1, func(v any, _ int) types.Decimal { return v.(types.Decimal) })
	return func(c *Call) (*Aggregator, error) {
		return summing(t, func(count int64, sums any) (any, error) { return finish(count, c.decimalAt(sums, 0)) })(c)
	}
}

func summingIntervals(finish finisher) func(*Call) (*Aggregator, error) {
	t := partTotals(3, func(v any, i int) types.Decimal {
		span := v.(types.Interval)
		return types.DecimalFromInt([]int64{int64(span.Months), int64(span.Days), span.Micros}[i])
	})

	return summing(t, func(count int64, sums any) (any, error) {
		var parts [3]int64
		for i, sum := range asList(sums) {
			n := sum.(types.Decimal).Unscaled
			if !n.IsInt64() {
				return nil, types.RangeError(types.Of(types.KindInterval))
			}
			parts[i] = n.Int64()
		}

		span, err := types.IntervalOf(parts[0], parts[1], parts[2])
		if err != nil {
			return nil, err
		}
		return finish(count, span)
	})
}

package function

import (
	"fmt"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// Aggregator folds the rows of a group into a state. A state is a value, so it can be stored, and it starts as NULL. The functions
// may change a state in place, except for the second one of Merge. After an error, the caller keeps the old state. Stored states
// must stay readable, so their layouts never change.
type Aggregator struct {
	// Add adds the arguments of a row.
	Add func(state any, args []any) (any, error)
	// Remove takes back a row that was added. It is nil if the function cannot do that, and so cannot aggregate a table.
	Remove func(state any, args []any) (any, error)
	// Merge joins the states of two sessions, the earlier one first. Neither is NULL.
	Merge func(a, b any) (any, error)
	// Result returns the value of the function. It shares no memory that Add or Remove would change.
	Result func(state any) any
	// Check returns an error if the result of a state does not fit its type. It is nil if all results fit.
	Check func(state any) error
	// Finish, unless it is nil, returns both Result and Check for the work of one. Its value means nothing after an error.
	Finish func(state any) (any, error)
	// Grows says that the size of a state depends on the rows.
	Grows bool
	// Keeps is nil unless the state grows with every row. It returns the least memory that a row's arguments add to it, in bytes.
	Keeps func(args []any) int
	// Limit is nil unless the result has a limit that it approaches with every row.
	Limit *ResultLimit
	// Commutative says that Merge gives exactly the result of Add, however the rows were divided and ordered.
	Commutative bool
	// InPlace may be nil. It gives the same results without allocating for each row, but cannot store or remove anything.
	InPlace *Aggregator
	// Exact is nil unless Remove can leave traces of a row, such as rounding errors. It is the form for tables, with another
	// state, whose result depends only on the rows that are present. It cannot merge.
	Exact *Aggregator
}

// ResultLimit tells from the rows alone that Check will fail, so that a query need not read or store the rest of its input.
type ResultLimit struct {
	// Weight returns what a row's arguments add to the result at least. The row that comes first may add only least of that.
	Weight func(args []any) (weight, least int)
	// Max is the greatest sum of weights that can have a result.
	Max int
	// Err is the error beyond that.
	Err error
}

// Tally adds up the rows of one result for a ResultLimit. It needs no order. The zero value has no rows.
type Tally struct {
	weight   int
	discount int // the most that any row would add less if it came first
}

// Add adds the arguments of a row.
func (t *Tally) Add(l *ResultLimit, args []any) {
	weight, least := l.Weight(args)
	t.weight += weight
	t.discount = max(t.discount, weight-least)
}

// Exceeds reports whether the result of the rows so far, and of any further ones, is beyond the limit.
func (t *Tally) Exceeds(l *ResultLimit) bool { return t.weight-t.discount > l.Max }

// CopyState returns a state that the functions of an Aggregator can change without changing the original.
func CopyState(state any) any {
	switch state := state.(type) {
	case []byte:
		return slices.Clone(state)
	case []any:
		return slices.Clone(state)
	case types.Map:
		return slices.Clone(state)
	}

	return state
}

func aggregate(signature string, bind func(*Call) (*Aggregator, error)) *Variant {
	v := parseSignature(signature)
	v.aggregate = bind
	return v
}

func defineAggregates(s section) {
	s.add("COUNT", "Counts the rows in which a value is not NULL. COUNT(*) counts all rows.", aggregate("value ANY? -> BIGINT", count))
	s.add("COUNT_DISTINCT", "Counts the different values. The result is exact up to 2,048 values, and beyond that usually within 2 %.",
		aggregate("value ANY -> BIGINT", countDistinct))
	s.add("SUM", "Adds the values. The sum has their type, and is 0 if all are NULL. An integer wraps around, and a DECIMAL that overflows "+
		"is NULL, which the query reports, so cast the values to a wider type if needed.",
		aggregate("value NUMBER -> NUMBER", sum))
	s.add("SUM_LIST", "Adds the elements of all arrays, as SUM does.", aggregate("values ARRAY<NUMBER> -> NUMBER", sum))
	s.add("AVG", "Returns the mean, or 0 if all values are NULL.", aggregate("value DOUBLE -> DOUBLE", meanOf))
	s.add("MIN", "Returns the lowest value.", aggregate("value ORDERED -> ORDERED", extreme(-1)))
	s.add("MAX", "Returns the highest value.", aggregate("value ORDERED -> ORDERED", extreme(1)))
	s.add("STDDEV_SAMPLE", "Returns the standard deviation of a sample, or 0 for fewer than two values.",
		aggregate("value DOUBLE -> DOUBLE", moments(1, func(m *sums) any { return math.Sqrt(variance(m)) })))
	s.add("STDDEV_SAMP", "Returns the variance of a sample, despite its name, because ksqlDB does. See STDDEV_SAMPLE.",
		aggregate("value DOUBLE -> DOUBLE", moments(1, func(m *sums) any { return variance(m) })),
	).Warning = "STDDEV_SAMP returns the variance, as it does in ksqlDB; for the standard deviation, use STDDEV_SAMPLE"
	s.add("CORRELATION", "Returns Pearson's coefficient for the rows that have both values, or NaN if it is undefined.",
		aggregate("x DOUBLE, y DOUBLE -> DOUBLE", moments(2, func(m *sums) any { return correlation(m) })))
}

func count(*Call) (*Aggregator, error) { return RowCounter(), nil }

// RowCounter returns the code of COUNT. Its state is the count.
func RowCounter() *Aggregator {
	step := func(by int64) func(any, []any) (any, error) {
		return func(state any, args []any) (any, error) {
			if len(args) > 0 && args[0] == nil {
				return state, nil
			}
			n, _ := state.(int64)
			return n + by, nil
		}
	}
	return &Aggregator{
		Add: step(1), Remove: step(-1), Result: orElse(int64(0)), Commutative: true, InPlace: countInPlace(),
		Merge: func(a, b any) (any, error) { return a.(int64) + b.(int64), nil },
	}
}

func orElse(empty any) func(any) any {
	return func(state any) any {
		if state == nil {
			return empty
		}
		return state
	}
}

// sum's state is the sum. A decimal stays exact beyond the precision of its type, because later rows may bring it back.
func sum(c *Call) (*Aggregator, error) {
	zero, err := types.Cast(types.Of(types.KindInt), c.Result)(int32(0))
	total := orElse(zero)
	add := func(a, b any) (any, error) {
		switch a := a.(type) {
		case int32:
			return addIntegers(c, a, b.(int32)), nil
		case int64:
			return addIntegers(c, a, b.(int64)), nil
		case float64:
			return a + b.(float64), nil
		}
		return a.(types.Decimal).Add(b.(types.Decimal)), nil
	}
	step := func(sign func(any) any) func(any, []any) (any, error) {
		return func(state any, args []any) (_ any, err error) {
			if c.Args[0].Kind == types.KindArray {
				args, _ = args[0].([]any)
			}
			for _, v := range args {
				if v != nil && err == nil {
					state, err = add(total(state), sign(v))
				}
			}
			return state, err
		}
	}

	a := &Aggregator{Add: step(func(v any) any { return v }), Remove: step(Negate), Merge: add, Result: total}
	a.InPlace = sumInPlace(c)
	if c.Result.Kind == types.KindDouble {
		a.Exact = exactTotal(c.Args[0])
	}
	a.Commutative = c.Result.Kind == types.KindInt || c.Result.Kind == types.KindBigInt
	if c.Result.Kind == types.KindDecimal {
		a.Check = func(state any) error {
			_, err := total(state).(types.Decimal).Fit(c.Result)
			return err
		}
	}
	return a, err
}

// addIntegers returns a sum that wraps around, and warns if it does.
func addIntegers[T int32 | int64](c *Call, a, b T) T {
	sum := a + b
	if sum > a != (b > 0) && c.OnWarning != nil {
		c.OnWarning(fmt.Errorf("%s %w", c.Name, types.ErrOverflowed))
	}

	return sum
}

// extreme's state is the result.
func extreme(sign int) func(*Call) (*Aggregator, error) {
	choose := func(a, b any) (any, error) {
		if a == nil || b != nil && types.Compare(b, a)*sign > 0 {
			return b, nil
		}
		return a, nil
	}
	return func(*Call) (*Aggregator, error) {
		add := func(state any, args []any) (any, error) { return choose(state, args[0]) }
		return &Aggregator{Add: add, Merge: choose, Result: orElse(nil), Commutative: true}, nil
	}
}

// sums describes pairs of values by their number, their sums, and the sums of the products of their distances from the means. The
// distances keep the digits that the squares of large values would lose. As a state, it is an array of the six numbers.
type sums struct{ n, x, y, xx, yy, xy float64 }

func sumsOf(state any) *sums {
	v, _ := state.([]any)
	if v == nil {
		return &sums{}
	}
	return &sums{v[0].(float64), v[1].(float64), v[2].(float64), v[3].(float64), v[4].(float64), v[5].(float64)}
}

// merge returns the state after add.
func (s *sums) merge(o *sums) any {
	s.add(o)
	if s.n == 0 {
		return nil
	}
	return []any{s.n, s.x, s.y, s.xx, s.yy, s.xy}
}

// add adds other pairs, or takes them back if their numbers are negative.
func (s *sums) add(o *sums) {
	if s.n == 0 {
		*s = *o
		return
	}

	n := s.n + o.n
	dx, dy, divisor := o.x*s.n-s.x*o.n, o.y*s.n-s.y*o.n, s.n*o.n*n
	*s = sums{n, s.x + o.x, s.y + o.y, s.xx + o.xx + dx*dx/divisor, s.yy + o.yy + dy*dy/divisor, s.xy + o.xy + dx*dy/divisor}
}

func moments(arity int, result func(*sums) any) func(*Call) (*Aggregator, error) {
	step := func(sign float64) func(any, []any) (any, error) {
		return func(state any, args []any) (any, error) {
			if args[0] == nil || args[arity-1] == nil {
				return state, nil
			}
			return sumsOf(state).merge(&sums{n: sign, x: sign * args[0].(float64), y: sign * optional(args, 1, 0.0)}), nil
		}
	}
	last := sumXX
	if arity == 2 {
		last = sumXY
	}

	return func(*Call) (*Aggregator, error) {
		return &Aggregator{
			Add: step(1), Remove: step(-1), InPlace: momentsInPlace(result),
			Merge:  func(a, b any) (any, error) { return sumsOf(a).merge(sumsOf(b)), nil },
			Result: func(state any) any { return result(sumsOf(state)) },
			Exact:  exactMoments(last, result),
		}, nil
	}
}

func mean(s *sums) any { return s.x / max(s.n, 1) }

func variance(s *sums) float64 {
	if s.n < 2 {
		return 0
	}
	return max(s.xx, 0) / (s.n - 1)
}

func correlation(s *sums) float64 {
	if s.n < 2 {
		return math.NaN()
	}
	return s.xy / math.Sqrt(s.xx*s.yy)
}

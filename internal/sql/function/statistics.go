package function

import (
	"math"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

func defineStatistics(s section) {
	for _, f := range []struct {
		names, doc string
		spread
	}{
		{"VAR_SAMP VARIANCE", "variance of a sample", spread{lost: 1}},
		{"VAR_POP", "variance of a population", spread{}},
		{"STDDEV_SAMP STDDEV", "standard deviation of a sample", spread{lost: 1, root: true}},
		{"STDDEV_POP", "standard deviation of a population", spread{root: true}},
	} {
		s.addNames(f.names, "Returns the "+f.doc+", or NULL for too few values.", cost{},
			aggregate("value NUMERIC -> NUMERIC", f.ofDecimals),
			aggregate("value DOUBLE -> DOUBLE", ofMoments(1, f.ofDoubles)))
	}

	const pair = "y DOUBLE, x DOUBLE -> DOUBLE"
	s.add("CORR", "Returns Pearson's coefficient, or NULL if it is undefined.",
		aggregate(pair, ofMoments(2, func(m *sums) (float64, bool) { return correlation(m), m.xx > 0 && m.yy > 0 })))
	s.add("COVAR_SAMP", "Returns the covariance of a sample.",
		aggregate(pair, ofMoments(2, func(m *sums) (float64, bool) { return m.xy / (m.n - 1), m.n > 1 })))
	s.add("COVAR_POP", "Returns the covariance of a population.",
		aggregate(pair, ofMoments(2, func(m *sums) (float64, bool) { return m.xy / m.n, true })))

	const fraction = ", fraction const DOUBLE, descending const BOOLEAN? -> "
	s.add("PERCENTILE_CONT", "Returns the value at a fraction of the sorted values, between two of them if needed. "+
		"Write PERCENTILE_CONT(0.5) WITHIN GROUP (ORDER BY value).",
		aggregate("value DOUBLE"+fraction+"DOUBLE", percentile(interpolated)),
		aggregate("value INTERVAL"+fraction+"INTERVAL", percentile(interpolated)))
	s.add("PERCENTILE_DISC", "Returns the first of the sorted values that reaches a fraction. It is written like "+
		"PERCENTILE_CONT.", aggregate("value ORDERED"+fraction+"ORDERED", percentile(nearestRank)))
	s.add("MODE", "Returns the most frequent value. Write MODE() WITHIN GROUP (ORDER BY value).",
		aggregate("value ORDERED, descending const BOOLEAN? -> ORDERED", func(c *Call) (*Aggregator, error) {
			return ofSorted(c, mostFrequent), nil
		}))
}

// spread is a variance or its root. lost is 1 for a sample.
type spread struct {
	lost int64
	root bool
}

func (s spread) ofDoubles(m *sums) (float64, bool) {
	v := max(m.xx, 0) / (m.n - float64(s.lost))
	if s.root {
		v = math.Sqrt(v)
	}

	return v, m.n > float64(s.lost)
}

// ofDecimals is exact until its last step. It adds the values and their squares.
func (s spread) ofDecimals(c *Call) (*Aggregator, error) {
	t := partTotals(2, func(v any, i int) types.Decimal {
		if i == 0 {
			return v.(types.Decimal)
		}
		return v.(types.Decimal).Mul(v.(types.Decimal))
	})

	return summing(t, func(count int64, pair any) (any, error) {
		if count <= s.lost {
			return nil, nil
		}

		n, sum := types.DecimalFromInt(count), c.decimalAt(pair, 0)
		dividend := n.Mul(c.decimalAt(pair, 1)).Add(sum.Mul(sum).Neg())
		v := dividend.Divide(n.Mul(types.DecimalFromInt(count - s.lost)))
		if s.root {
			v = v.Sqrt(v.Scale)
		}
		return v, nil
	})(c)
}

// ofMoments is moments for a result that is NULL unless it is defined.
func ofMoments(arity int, result func(*sums) (v float64, defined bool)) func(*Call) (*Aggregator, error) {
	return moments(arity, func(m *sums) any {
		if v, defined := result(m); defined && m.n > 0 {
			return v
		}
		return nil
	})
}

// ofSorted returns an aggregate whose state is an array of all values.
func ofSorted(c *Call, result func(sorted []any) (any, error)) *Aggregator {
	order := types.Compare
	if c.isDescending() {
		order = func(a, b any) int { return types.Compare(b, a) }
	}

	a := listAggregator(appendUnlessNull)
	a.Commutative = true
	a.Keeps = sizeUnlessNull

	return a.finishing(func(state any) (any, error) {
		if len(asList(state)) == 0 {
			return nil, nil
		}

		slices.SortFunc(asList(state), order)
		return result(asList(state))
	})
}

// isDescending reports whether the last argument of an aggregate of sorted values is TRUE.
func (c *Call) isDescending() bool {
	last := len(c.given) - 1
	return last > 0 && c.given[last].Value == true
}

func appendUnlessNull(list []any, v any) []any {
	if v == nil {
		return list
	}

	return append(list, v)
}

func mostFrequent(sorted []any) (best any, _ error) {
	longest, start := 0, 0
	for i, v := range sorted {
		if !types.Equal(v, sorted[start]) {
			start = i
		}
		if run := i - start + 1; run > longest {
			best, longest = v, run
		}
	}

	return best, nil
}

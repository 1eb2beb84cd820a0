package function

import (
	"math"
	"math/big"

	"github.com/klamm/klamm/internal/sql/types"
)

// The sums that an exact aggregate can keep, in the order of its state. Each function keeps the first few.
const (
	sumX = iota
	sumXX
	sumY
	sumYY
	sumXY
	sumCount
)

// exactMoments returns the Exact form of a function of doubles, which needs the sums up to last. Its state is the number of
// rows, followed by the sums. result gets them rounded once.
func exactMoments(last int, result func(*sums) any) *Aggregator {
	step := func(sign int64) func(any, []any) (any, error) {
		return func(state any, args []any) (any, error) {
			if args[0] == nil || last >= sumY && args[1] == nil {
				return state, nil
			}

			x, y := args[0].(float64), optional(args, 1, 0.0)
			factors := [sumCount][2]float64{sumX: {x, 1}, sumXX: {x, x}, sumY: {y, 1}, sumYY: {y, y}, sumXY: {x, y}}

			n, kept := loadExactSums(state)
			changed := append(make([]any, 0, last+2), n+sign)
			for i, f := range factors[:last+1] {
				changed = append(changed, kept[i].addProduct(f[0], f[1], sign).stored())
			}
			return changed, nil
		}
	}

	return &Aggregator{Add: step(1), Remove: step(-1), Result: func(state any) any {
		n, kept := loadExactSums(state)
		m := &sums{n: float64(n), x: kept[sumX].float()}
		if n > 0 && last >= sumXX {
			m.xx = centered(n, kept[sumXX], kept[sumX], kept[sumX])
		}
		if n > 0 && last >= sumXY {
			m.y = kept[sumY].float()
			m.yy = centered(n, kept[sumYY], kept[sumY], kept[sumY])
			m.xy = centered(n, kept[sumXY], kept[sumX], kept[sumY])
		}
		return result(m)
	}}
}

// exactTotal returns the Exact form of SUM and SUM_LIST.
func exactTotal(arg types.Type) *Aggregator {
	a := exactMoments(sumX, func(m *sums) any { return m.x })
	if arg.Kind != types.KindArray {
		return a
	}

	forElements := func(step func(any, []any) (any, error)) func(any, []any) (any, error) {
		return func(state any, args []any) (any, error) {
			for _, v := range asList(args[0]) {
				state, _ = step(state, []any{v}) // it cannot fail
			}
			return state, nil
		}
	}
	a.Add, a.Remove = forElements(a.Add), forElements(a.Remove)
	return a
}

// centered returns the sum of the products of two variables' distances from their means.
func centered(n int64, products, a, b exactSum) float64 {
	if !products.isFinite() {
		return math.NaN()
	}

	count := dyadic{mantissa: big.NewInt(n)}
	dividend := products.finite.mul(count).add(a.finite.mul(b.finite).mul(dyadic{mantissa: big.NewInt(-1)}))

	const doubleBits = 53
	quotient, _ := new(big.Float).SetPrec(doubleBits).Quo(dividend.big(), count.big()).Float64()
	return quotient
}

// exactSum is a sum of products of doubles that has lost no digit. It counts the terms that are not finite, so that they
// can be taken back too.
type exactSum struct {
	finite                   dyadic
	nans, positive, negative int64
}

func loadExactSums(state any) (rows int64, kept [sumCount]exactSum) {
	fields := asList(state)
	for i := range kept {
		if i+1 >= len(fields) {
			kept[i].finite.mantissa = new(big.Int)
			continue
		}

		parts := asList(fields[i+1])
		kept[i] = exactSum{
			finite:   dyadic{parts[0].(types.Decimal).Unscaled, parts[1].(int64)},
			nans:     parts[2].(int64),
			positive: parts[3].(int64),
			negative: parts[4].(int64),
		}
	}

	return optional(fields, 0, int64(0)), kept
}

func (s exactSum) stored() any {
	return []any{types.Decimal{Unscaled: s.finite.mantissa}, s.finite.exponent, s.nans, s.positive, s.negative}
}

// addProduct adds a term with the sign 1, and takes it back with -1.
func (s exactSum) addProduct(a, b float64, sign int64) exactSum {
	isFinite := func(f float64) bool { return math.Abs(f) <= math.MaxFloat64 }

	switch product := a * b; {
	case isFinite(a) && isFinite(b):
		s.finite = s.finite.add(dyadicOf(float64(sign) * a).mul(dyadicOf(b)))
	case product > 0:
		s.positive += sign
	case product < 0:
		s.negative += sign
	default:
		s.nans += sign
	}
	return s
}

func (s exactSum) isFinite() bool { return s.nans == 0 && s.positive == 0 && s.negative == 0 }

// float returns the nearest double.
func (s exactSum) float() float64 {
	switch {
	case s.isFinite():
		f, _ := s.finite.big().Float64()
		return f
	case s.nans == 0 && s.negative == 0:
		return math.Inf(1)
	case s.nans == 0 && s.positive == 0:
		return math.Inf(-1)
	}
	return math.NaN()
}

// dyadic is the number mantissa × 2^exponent. The range of doubles limits a sum of their products to about 530 bytes.
type dyadic struct {
	mantissa *big.Int // never changes
	exponent int64
}

func dyadicOf(f float64) dyadic {
	const bits = 53

	fraction, exponent := math.Frexp(f)
	return dyadic{big.NewInt(int64(fraction * (1 << bits))), int64(exponent - bits)}
}

func (d dyadic) mul(e dyadic) dyadic {
	return dyadic{new(big.Int).Mul(d.mantissa, e.mantissa), d.exponent + e.exponent}
}

// add returns the shortest form, so that a state shrinks when a tiny value is taken back.
func (d dyadic) add(e dyadic) dyadic {
	if d.exponent < e.exponent {
		d, e = e, d
	}

	sum := new(big.Int).Lsh(d.mantissa, uint(d.exponent-e.exponent))
	if sum.Add(sum, e.mantissa).Sign() == 0 {
		return dyadic{mantissa: sum}
	}

	zeros := sum.TrailingZeroBits()
	return dyadic{sum.Rsh(sum, zeros), e.exponent + int64(zeros)}
}

func (d dyadic) big() *big.Float {
	f := new(big.Float).SetInt(d.mantissa)
	return f.SetMantExp(f, int(d.exponent))
}

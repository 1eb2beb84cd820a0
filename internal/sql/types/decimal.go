package types

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
)

// Decimal is the exact number Unscaled × 10^-Scale. Its scale is never negative.
type Decimal connect.Decimal

// Rounding says what happens to the digits that a lower scale drops.
type Rounding int

// The ways to round.
const (
	HalfUp        Rounding = iota // to the nearest, and a half away from zero
	HalfToCeiling                 // to the nearest, and a half towards positive infinity
	Down                          // towards zero
	Floor                         // towards negative infinity
	Ceiling                       // towards positive infinity
)

var errNotANumber = errors.New("the text is not a number")

// NewDecimal returns unscaled × 10^-scale.
func NewDecimal(unscaled int64, scale int) Decimal {
	if bits.UintSize < 64 || unscaled <= 0 {
		return Decimal{big.NewInt(unscaled), scale}
	}

	// big.NewInt allocates the number and its digits separately.
	n := new(struct {
		big.Int
		digits [1]big.Word
	})
	n.digits[0] = big.Word(unscaled)
	return Decimal{n.SetBits(n.digits[:]), scale}
}

// DecimalFromInt returns n with the scale 0.
func DecimalFromInt(n int64) Decimal { return NewDecimal(n, 0) }

// DecimalFromFloat returns the shortest decimal that reads as f.
func DecimalFromFloat(f float64) (Decimal, error) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return Decimal{}, errors.New("NaN and infinity are not decimals")
	}
	return ParseDecimal(strconv.FormatFloat(f, 'e', -1, 64))
}

// ParseDecimal reads a number such as -1.50 or 2e3. It keeps zeros at the end.
func ParseDecimal(text string) (Decimal, error) {
	exponent := 0
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		var err error
		if exponent, err = strconv.Atoi(text[i+1:]); err != nil {
			return Decimal{}, errNotANumber
		}
		text = text[:i]
	}
	if len(text) > 2*MaxPrecision || exponent > MaxPrecision || exponent < -MaxPrecision {
		return Decimal{}, fmt.Errorf("the number has more than %d digits", MaxPrecision)
	}
	whole, fraction, _ := strings.Cut(text, ".")
	unscaled, ok := new(big.Int).SetString(whole+fraction, 10)
	if !ok || strings.ContainsAny(fraction, "+-") {
		return Decimal{}, errNotANumber
	}
	d := Decimal{unscaled, len(fraction) - exponent}
	return d.Round(max(d.Scale, 0), Down), nil
}

// String returns the number with all its digits and no exponent.
func (d Decimal) String() string { return connect.Decimal(d).String() }

// Type returns the narrowest DECIMAL that holds the number, with a digit before the point.
func (d Decimal) Type() Type { return DecimalOf(max(d.digits(), d.Scale+1), d.Scale) }

// Float returns the nearest DOUBLE.
func (d Decimal) Float() float64 {
	const exactBits, exactPowers = 53, 22
	if d.Unscaled.BitLen() <= exactBits && d.Scale <= exactPowers { // both are exact, so the quotient is the nearest
		return float64(d.Unscaled.Int64()) / math.Pow10(d.Scale)
	}

	f, _ := strconv.ParseFloat(d.String(), 64) // too large a number becomes infinite
	return f
}

// Int drops the fraction, and keeps the low 64 bits.
func (d Decimal) Int() int64 {
	mask := new(big.Int).SetUint64(math.MaxUint64)
	return int64(mask.And(mask, d.Round(0, Down).Unscaled).Uint64())
}

// Compare returns -1, 0 or 1.
func (d Decimal) Compare(e Decimal) int {
	if a, b, _, ok := alignSmall(d, e); ok {
		return cmp.Compare(a, b)
	}

	a, b, _ := align(d, e)
	return a.Cmp(b)
}

// Neg returns -d.
func (d Decimal) Neg() Decimal { return Decimal{new(big.Int).Neg(d.Unscaled), d.Scale} }

// Add returns the sum, with the larger scale.
func (d Decimal) Add(e Decimal) Decimal {
	if a, b, scale, ok := alignSmall(d, e); ok {
		return NewDecimal(a+b, scale)
	}

	a, b, scale := align(d, e)
	return Decimal{new(big.Int).Add(a, b), scale}
}

// Sub returns the difference, with the larger scale.
func (d Decimal) Sub(e Decimal) Decimal {
	if a, b, scale, ok := alignSmall(d, e); ok {
		return NewDecimal(a-b, scale)
	}
	return d.Add(e.Neg())
}

// Mul returns the product, with the sum of the scales.
func (d Decimal) Mul(e Decimal) Decimal {
	if d.Unscaled.BitLen()+e.Unscaled.BitLen() <= smallBits {
		return NewDecimal(d.Unscaled.Int64()*e.Unscaled.Int64(), d.Scale+e.Scale)
	}
	return Decimal{new(big.Int).Mul(d.Unscaled, e.Unscaled), d.Scale + e.Scale}
}

// Rem returns the remainder of a division by e, which is not zero. It has the sign of d.
func (d Decimal) Rem(e Decimal) Decimal {
	a, b, scale := align(d, e)
	return Decimal{new(big.Int).Rem(a, b), scale}
}

// Quo divides by e, which is not zero, and reports whether the scale is enough for the exact quotient.
func (d Decimal) Quo(e Decimal, scale int) (Decimal, bool) {
	a, b, _ := align(d, e)
	quotient, rest := new(big.Int).QuoRem(new(big.Int).Mul(a, pow10(scale)), b, new(big.Int))
	return Decimal{quotient, scale}, rest.Sign() == 0
}

// Round returns the number with another scale. A negative scale rounds to tens, hundreds and so on, and the result has the scale 0.
func (d Decimal) Round(scale int, mode Rounding) Decimal {
	switch {
	case scale == d.Scale:
		return d
	case scale > d.Scale:
		if n, ok := d.smallAt(scale); ok {
			return NewDecimal(n, scale)
		}
		return Decimal{new(big.Int).Mul(d.Unscaled, pow10(scale-d.Scale)), scale}
	}
	unit := pow10(d.Scale - scale)
	kept, rest := new(big.Int).QuoRem(d.Unscaled, unit, new(big.Int))
	sign := rest.Sign()
	half := rest.Lsh(rest, 1).CmpAbs(unit)
	var away bool
	switch mode {
	case HalfUp:
		away = half >= 0
	case HalfToCeiling:
		away = half > 0 || half == 0 && sign > 0
	case Floor:
		away = sign < 0
	case Ceiling:
		away = sign > 0
	}
	if away {
		kept.Add(kept, big.NewInt(int64(sign)))
	}
	if scale < 0 {
		return Decimal{Unscaled: kept.Mul(kept, pow10(-scale))}
	}
	return Decimal{kept, scale}
}

// Fit rounds the number half up to a DECIMAL type. It fails if the digits before the point do not fit.
func (d Decimal) Fit(t Type) (Decimal, error) {
	if t.IsUnconstrained() {
		return d.unconstrained()
	}
	if d = d.Round(t.Scale, HalfUp); d.digits() > t.Precision {
		return Decimal{}, fmt.Errorf("the number is too large for %s", t)
	}
	return d, nil
}

// FitExactly is Fit that fails instead of rounding.
func (d Decimal) FitExactly(t Type) (Decimal, error) {
	fitted, err := d.Fit(t)
	if err == nil && d.Scale > t.Scale && fitted.Compare(d) != 0 {
		err = fmt.Errorf("the number has more digits after the point than %s", t)
	}
	return fitted, err
}

func (d Decimal) digits() int {
	if !d.Unscaled.IsInt64() {
		return len(strings.TrimPrefix(d.Unscaled.String(), "-"))
	}
	digits := 1
	for n := d.Unscaled.Int64() / 10; n != 0; n /= 10 {
		digits++
	}
	return digits
}

// smallBits limits the numbers that are computed as int64, so that the sum of two fits too.
const smallBits = 62

// smallAt returns the unscaled number for a scale that is not lower than its own, if that has at most smallBits.
func (d Decimal) smallAt(scale int) (n int64, ok bool) {
	const bitsPerDigit = 4

	if d.Unscaled.BitLen()+bitsPerDigit*(scale-d.Scale) > smallBits {
		return 0, false
	}

	n = d.Unscaled.Int64()
	for range scale - d.Scale {
		n *= 10
	}
	return n, true
}

// alignSmall is align without allocations, for most numbers.
func alignSmall(d, e Decimal) (a, b int64, scale int, ok bool) {
	scale = max(d.Scale, e.Scale)
	a, isSmall := d.smallAt(scale)
	b, ok = e.smallAt(scale)
	return a, b, scale, ok && isSmall
}

func align(d, e Decimal) (a, b *big.Int, scale int) {
	scale = max(d.Scale, e.Scale)
	return d.Round(scale, Down).Unscaled, e.Round(scale, Down).Unscaled, scale
}

func pow10(n int) *big.Int {
	if n <= 18 {
		return big.NewInt(int64(math.Pow10(n)))
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

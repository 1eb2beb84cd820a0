package types

import (
	"fmt"
	"math/big"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// The classes of errors that Postgres's clients tell apart. Longer errors wrap them.
var (
	ErrDivisionByZero = sqlstate.DivisionByZero.Errorf("division by zero")
	ErrOutOfRange     = sqlstate.NumericValueOutOfRange.Errorf("the result is out of range")
	ErrInvalidText    = sqlstate.InvalidTextRepresentation.Errorf("the text is not")
)

var errNumericRange = fmt.Errorf("%w for NUMERIC, which has up to %d digits", ErrOutOfRange, MaxPrecision)

// Numeric returns the NUMERIC without a precision. Its values have their own scales, and no zeros at the end of their
// fractions, so that equal ones have equal bytes.
func Numeric() Type { return Of(KindDecimal) }

// NumericOf is DecimalOf for the result of arithmetic, which may ask for more digits than a DECIMAL can have.
func NumericOf(precision, scale int) Type {
	if scale > MaxPrecision/2 {
		return Numeric()
	}

	return DecimalOf(min(precision, MaxPrecision), scale)
}

// Trimmed returns the number without zeros at the end of its fraction.
func (d Decimal) Trimmed() Decimal {
	if d.Scale == 0 || d.Unscaled.Bit(0) == 1 {
		return d
	}
	if d.Unscaled.Sign() == 0 {
		return DecimalFromInt(0)
	}

	digits := d.Unscaled.String()
	zeros := 0
	for zeros < d.Scale && digits[len(digits)-1-zeros] == '0' {
		zeros++
	}

	return d.Round(d.Scale-zeros, Down)
}

// unconstrained returns the number as a value of Numeric.
func (d Decimal) unconstrained() (Decimal, error) {
	whole := max(d.digits()-d.Scale, 0)
	if whole > MaxPrecision {
		return Decimal{}, errNumericRange
	}

	return d.Round(min(d.Scale, MaxPrecision-whole), HalfUp).Trimmed(), nil
}

// Divide divides by e, which is not zero, and rounds to QuotientScale.
func (d Decimal) Divide(e Decimal) Decimal {
	scale := d.QuotientScale(e)
	quotient, _ := d.Quo(e, scale+1)

	return quotient.Round(scale, HalfUp)
}

// QuotientScale returns the scale that Postgres gives to a quotient: at least 16 significant digits, counted in its
// groups of four, and no less than either operand has.
func (d Decimal) QuotientScale(e Decimal) int {
	const significant = 16

	dividendWeight, dividendGroup := d.leadingGroup()
	divisorWeight, divisorGroup := e.leadingGroup()

	weight := dividendWeight - divisorWeight
	if dividendGroup <= divisorGroup {
		weight--
	}

	return min(max(significant-4*weight, d.Scale, e.Scale, 0), MaxPrecision)
}

// leadingGroup returns the first digit of the number in base 10,000, and its power.
func (d Decimal) leadingGroup() (weight int, group int64) {
	if d.Unscaled.Sign() == 0 {
		return 0, 0
	}

	weight = (d.digits() - d.Scale - 1) >> 2
	shifted := Decimal{Unscaled: new(big.Int).Abs(d.Unscaled), Scale: d.Scale + 4*weight}

	return weight, shifted.Round(0, Down).Unscaled.Int64()
}

// Sqrt returns the square root of a number that is not negative, rounded to a scale.
func (d Decimal) Sqrt(scale int) Decimal {
	root := new(big.Int).Sqrt(d.Round(2*(scale+1), Down).Unscaled)
	return Decimal{Unscaled: root, Scale: scale + 1}.Round(scale, HalfUp)
}

package jsontree

import (
	"cmp"
	"math/big"
	"strconv"
	"strings"
)

// Decimal is the exact value of a JSON number: Digits times ten to the power of Exp. Equal numbers have equal Decimals.
// Its methods never expand the exponent, so 1e999999999 costs as little as 1.
type Decimal struct {
	Negative bool
	Digits   string // without leading and trailing zeros, so empty for zero
	Exp      int64
}

// Decimal returns the value of a number.
func (v *Value) Decimal() Decimal {
	var d Decimal
	text, negative := strings.CutPrefix(v.Text, "-")
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		d.Exp, _ = strconv.ParseInt(text[i+1:], 10, 48) // saturates
		text = text[:i]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	digits := strings.TrimLeft(whole+fraction, "0")
	if digits == "" {
		return Decimal{}
	}
	d.Negative = negative
	d.Digits = strings.TrimRight(digits, "0")
	d.Exp += int64(len(digits) - len(d.Digits) - len(fraction))
	return d
}

// Int returns the value of a whole number that fits in 64 bits, however it is written. v may be nil.
func (v *Value) Int() (int64, bool) {
	if !v.Is(Number) {
		return 0, false
	}
	if n, err := strconv.ParseInt(v.Text, 10, 64); err == nil {
		return n, true
	}
	n, ok := v.Decimal().Scaled(0, 19)
	if !ok || !n.IsInt64() {
		return 0, false
	}
	return n.Int64(), true
}

// Sign returns -1, 0 or 1.
func (d Decimal) Sign() int {
	if d.Negative {
		return -1
	}
	return min(len(d.Digits), 1)
}

// Compare returns -1, 0 or 1 if d is less than, equal to or greater than e.
func (d Decimal) Compare(e Decimal) int {
	if d.Sign() != e.Sign() {
		return cmp.Compare(d.Sign(), e.Sign())
	}
	magnitude := cmp.Compare(int64(len(d.Digits))+d.Exp, int64(len(e.Digits))+e.Exp)
	return d.Sign() * cmp.Or(magnitude, strings.Compare(d.Digits, e.Digits))
}

// Scaled returns d times ten to the power of scale, if that is a whole number of at most precision digits.
func (d Decimal) Scaled(scale, precision int) (*big.Int, bool) {
	if d.Digits == "" {
		return new(big.Int), true
	}
	zeros := d.Exp + int64(scale)
	if zeros < 0 || zeros+int64(len(d.Digits)) > int64(precision) {
		return nil, false
	}
	n, _ := new(big.Int).SetString(d.Digits+strings.Repeat("0", int(zeros)), 10)
	if d.Negative {
		n.Neg(n)
	}
	return n, true
}

// MultipleOf reports whether d is a whole multiple of e, which must not be zero.
func (d Decimal) MultipleOf(e Decimal) bool {
	if d.Digits == "" {
		return true
	}
	if d.Exp < e.Exp {
		return false
	}
	n, _ := new(big.Int).SetString(d.Digits, 10)
	divisor, _ := new(big.Int).SetString(e.Digits, 10)
	n.Mul(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(d.Exp-e.Exp), divisor))
	return n.Mod(n, divisor).Sign() == 0
}

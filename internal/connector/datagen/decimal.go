package datagen

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"sync"
)

// decimalPattern leaves out what else big.Rat reads: fractions, other bases, and exponents that would take long.
// It is compiled on first use, because its repetitions take more than a megabyte.
var decimalPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[-+]?\d{1,1000}(\.\d{1,1000})?([eE][-+]?\d{1,3})?$`)
})

// compileDecimal gives values of up to 15 digits.
func compileDecimal(t *avroType) (generator, error) {
	const maxDigits = 15

	largest := math.Pow10(min(t.precision, maxDigits))
	unscaled := span{0, int64(largest)}
	if t.properties["range"] != nil {
		low, high, err := realRange(t.properties)
		if err != nil {
			return nil, err
		}

		low, high = math.Ceil(low*math.Pow10(t.scale)), math.Ceil(high*math.Pow10(t.scale))
		if low <= -largest || high > largest || !(low < high) {
			return nil, fmt.Errorf("range: it must fit in %d digits, with %d after the point", min(t.precision, maxDigits), t.scale)
		}
		unscaled = span{int64(low), int64(high)}
	}

	return func(d *datum) {
		if !t.writeUnscaled(d, big.NewInt(unscaled.pick(d))) && d.err == nil {
			d.err = fmt.Errorf("a decimal of %d digits does not fit in %d bytes; raise the size of %s", t.precision, t.size, t.name)
		}
	}, nil
}

func (t *avroType) isDecimal() bool {
	return t.logical == "decimal" && (t.kind == "bytes" || t.kind == "fixed")
}

// writeDecimal adds the decimal that an option spells, and reports whether it fits.
func (t *avroType) writeDecimal(d *datum, text string) bool {
	if !decimalPattern().MatchString(text) {
		return false
	}

	number, isNumber := new(big.Rat).SetString(text)
	factor, hasFactor := new(big.Rat).SetString(fmt.Sprint("1e", t.scale))
	if !isNumber || !hasFactor || !number.Mul(number, factor).IsInt() {
		return false
	}

	digits := len(new(big.Int).Abs(number.Num()).String())
	return digits <= t.precision && t.writeUnscaled(d, number.Num())
}

// writeUnscaled adds the digits of a decimal in two's complement, and reports whether they fit.
func (t *avroType) writeUnscaled(d *datum, unscaled *big.Int) bool {
	size := t.size
	if t.kind == "bytes" {
		size = unscaled.BitLen()/8 + 1
		d.long(int64(size))
	}
	if unscaled.BitLen() >= 8*size || !d.hasRoom(size) {
		return false
	}

	if unscaled.Sign() < 0 {
		modulus := new(big.Int).Lsh(big.NewInt(1), uint(8*size))
		unscaled = modulus.Add(modulus, unscaled)
	}
	d.raw(unscaled.FillBytes(make([]byte, size)))
	return true
}

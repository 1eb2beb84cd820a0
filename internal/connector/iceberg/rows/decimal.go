package rows

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/big"
	"strconv"
	"sync"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/values"
)

// The most digits of a decimal in Iceberg, and of one that Parquet stores as an integer.
const (
	maxDigits      = 38
	maxInt32Digits = 9
	maxInt64Digits = 18
)

// powersOfTen returns the powers up to maxDigits, which nobody changes.
var powersOfTen = sync.OnceValue(func() (powers []*big.Int) {
	for exponent := range int64(maxDigits + 1) {
		powers = append(powers, new(big.Int).Exp(big.NewInt(10), big.NewInt(exponent), nil))
	}
	return powers
})

// decimalScratch holds a number while it is converted, and keeps its memory for the next one.
type decimalScratch struct{ digits, product, rest big.Int }

func (e *Encoder) putDecimal(c *column, s *connect.Schema, v any, at levels) error {
	scale, ok := e.decimal.set(s, v)
	if !ok {
		return errMismatch(c, s, v)
	}

	digits := &e.decimal.digits
	if !e.decimal.rescale(scale, c.scale) || digits.CmpAbs(powersOfTen()[maxDigits]) >= 0 {
		return c.errorf("the number has more than %d digits before the point or %d after it; %s",
			maxDigits-c.scale, c.scale, remedy)
	}
	if digits.CmpAbs(powersOfTen()[c.precision]) >= 0 {
		return errWider(c)
	}

	if c.precision <= maxInt64Digits {
		e.putNumber(c, digits.Int64(), at)
		return nil
	}
	value := wideBytes(digits)
	e.putBytes(c, value[len(value)-c.width:], at)
	return nil
}

// set stores a number's digits, and returns its scale.
// A float gives the shortest digits that identify it, which are the ones that JSON had.
func (d *decimalScratch) set(s *connect.Schema, v any) (scale int, ok bool) {
	switch v := v.(type) {
	case connect.Decimal:
		d.digits.Set(v.Unscaled)
		return v.Scale, true
	case float64:
		return d.setFloat(v, 64)
	case float32:
		return d.setFloat(float64(v), 32)
	case *connect.Struct:
		own, hasScale := v.Get("scale").(int32)
		data, _ := v.Get("value").([]byte)
		if logicalOf(v.Schema).kind != kindDecimal || !hasScale || len(data) == 0 {
			return 0, false
		}
		d.setBytes(data)
		return int(own), own <= format.MaxScale && own >= -format.MaxScale
	}

	n, ok := values.Int(v)
	d.digits.SetInt64(n)
	return 0, ok && logicalOf(s).kind == kindUnknown
}

// printedFloat returns the float that a JSON number was printed from. A program may print more digits than the fewest
// that identify it, such as 0.10000000000000001, and the converter then turns it into a decimal.
func printedFloat(s *connect.Schema, v any) (f float64, ok bool) {
	d, isDecimal := v.(connect.Decimal)
	if s != nil || !isDecimal || d.Scale <= 0 {
		return 0, false
	}

	text := d.String()
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil && strconv.FormatFloat(f, 'f', d.Scale, 64) == text
}

func (d *decimalScratch) setFloat(f float64, bits int) (scale int, ok bool) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, false
	}

	var buffer [32]byte
	mantissa, exponent, _ := bytes.Cut(strconv.AppendFloat(buffer[:0], math.Abs(f), 'e', -1, bits), []byte("e"))
	power, _ := strconv.Atoi(string(exponent))

	var n int64
	for i, digit := range mantissa {
		if digit != '.' {
			n = n*10 + int64(digit-'0')
		}
		if i > 1 {
			scale++
		}
	}
	if f < 0 {
		n = -n
	}
	d.digits.SetInt64(n)
	return scale - power, true
}

// setBytes reads big-endian two's complement.
func (d *decimalScratch) setBytes(data []byte) {
	d.digits.SetBytes(data)
	if int8(data[0]) < 0 {
		d.rest.Lsh(d.rest.SetInt64(1), uint(8*len(data)))
		d.digits.Sub(&d.digits, &d.rest)
	}
}

// rescale changes the scale of the digits. It reports false if that would round them, or if no column could hold them.
func (d *decimalScratch) rescale(from, to int) bool {
	if from == to || d.digits.Sign() == 0 {
		return true
	}
	if to-from > maxDigits {
		return false
	}
	if to > from {
		d.digits.Set(d.product.Mul(&d.digits, powersOfTen()[to-from]))
		return true
	}

	for ; from > to; from -= maxDigits {
		d.product.QuoRem(&d.digits, powersOfTen()[min(from-to, maxDigits)], &d.rest)
		if d.rest.Sign() != 0 {
			return false
		}
		d.digits.Set(&d.product)
	}
	return true
}

// exceedsIceberg reports whether a decimal's schema has more digits than a column can. Its values are then kept as text.
func exceedsIceberg(s *connect.Schema) bool {
	precision, _ := declaredDecimal(s)
	return precision > maxDigits
}

// wideBytes returns a number of at most maxDigits in big-endian two's complement.
func wideBytes(n *big.Int) (value [16]byte) {
	n.FillBytes(value[:])
	if n.Sign() >= 0 {
		return value
	}

	high, low := ^binary.BigEndian.Uint64(value[:]), -binary.BigEndian.Uint64(value[8:])
	if low == 0 {
		high++
	}
	binary.BigEndian.PutUint64(value[:], high)
	binary.BigEndian.PutUint64(value[8:], low)
	return value
}

// shortest removes the bytes that only repeat the sign from big-endian two's complement.
func shortest(value []byte) []byte {
	for len(value) > 1 && value[0] == byte(int8(value[1])>>7) {
		value = value[1:]
	}
	return value
}

// numberOf reads a cell's value of four or eight bytes.
func numberOf(value []byte) int64 {
	if len(value) == 4 {
		return int64(int32(binary.LittleEndian.Uint32(value)))
	}
	return int64(binary.LittleEndian.Uint64(value))
}

// floatOf reads a cell's value of four or eight bytes.
func floatOf(value []byte) float64 {
	if len(value) == 4 {
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(value)))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(value))
}

// appendSingleValue appends a cell's value in Iceberg's "single-value serialization", which differs only for decimals.
func appendSingleValue(dst []byte, c *column, value []byte) []byte {
	switch {
	case c.kind != kindDecimal:
		return append(dst, value...)
	case c.precision > maxInt64Digits:
		return append(dst, shortest(value)...)
	}

	var wide [8]byte
	binary.BigEndian.PutUint64(wide[:], uint64(numberOf(value)))
	return append(dst, shortest(wide[:])...)
}

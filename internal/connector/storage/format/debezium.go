package format

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectvalue"
	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/data/values"
)

// KeyVariableScale is the setting behind [Parquet.VariableScale].
const KeyVariableScale = "klamm.parquet.variable.scale"

// Debezium has numbers from these on, and as far below zero, for infinity. Parquet's readers take the largest number of
// a type, and its negative.
const (
	InfiniteDays  = 2146033979
	InfiniteUnits = 9223372036825200000
)

const (
	day = 24 * time.Hour
	// MaxScale is PostgreSQL's limit. It keeps a record from asking for a number with billions of zeros.
	MaxScale = 131072
)

// decoder turns a value, which has the type of its schema, into the physical value of its column.
type decoder func(any) (any, error)

// debeziumLeaf returns the column for one of Debezium's dates, times, timestamps or decimals, and nil for other
// schemas.
func (c *column) debeziumLeaf(scale int) (parquet.Node, decoder) {
	name, ok := strings.CutPrefix(c.schema.Name, "io.debezium.")
	if !ok {
		return nil, nil
	}

	const local, utc = false, true
	switch name + " " + string(c.schema.Type) {
	case "time.Date int32":
		return parquet.Date(), withInfinity[int32](InfiniteDays, math.MaxInt32)
	case "time.IsoDate string":
		return parquet.Date(), isoDate
	case "time.Time int32":
		return parquet.TimeAdjusted(parquet.Millisecond, local), withinDay(time.Millisecond)
	case "time.MicroTime int64":
		return parquet.TimeAdjusted(parquet.Microsecond, local), withinDay(time.Microsecond)
	case "time.NanoTime int64":
		return parquet.TimeAdjusted(parquet.Nanosecond, local), withinDay(time.Nanosecond)
	case "time.IsoTime string":
		return parquet.TimeAdjusted(parquet.Microsecond, local), isoTime
	case "time.ZonedTime string":
		return parquet.TimeAdjusted(parquet.Microsecond, utc), isoTime
	case "time.Timestamp int64":
		return parquet.TimestampAdjusted(parquet.Millisecond, local), withInfinity[int64](InfiniteUnits, math.MaxInt64)
	case "time.MicroTimestamp int64":
		return parquet.TimestampAdjusted(parquet.Microsecond, local), withInfinity[int64](InfiniteUnits, math.MaxInt64)
	case "time.NanoTimestamp int64":
		return parquet.TimestampAdjusted(parquet.Nanosecond, local), withInfinity[int64](InfiniteUnits, math.MaxInt64)
	case "time.IsoTimestamp string":
		return parquet.TimestampAdjusted(parquet.Microsecond, local), isoTimestamp
	case "time.ZonedTimestamp string":
		return parquet.TimestampAdjusted(parquet.Microsecond, utc), isoTimestamp
	case "data.VariableScaleDecimal struct":
		return c.sizedDecimal(scale, defaultPrecision), c.withScale(scale)
	}
	return nil, nil
}

func withInfinity[T int32 | int64](from, infinity T) decoder {
	return func(v any) (any, error) {
		switch n := v.(T); {
		case n >= from:
			return infinity, nil
		case n <= -from:
			return -infinity, nil
		}
		return v, nil
	}
}

func withinDay(unit time.Duration) decoder {
	return func(v any) (any, error) {
		if n, _ := connectvalue.Int(v); n < 0 || n >= int64(day/unit) {
			return nil, errors.New("the time is negative or reaches 24 hours; make it a number with the transform Cast")
		}
		return v, nil
	}
}

func isoDate(v any) (any, error) {
	switch micros, err := ISOMicros(v.(string)); micros {
	case math.MaxInt64, -math.MaxInt64:
		return int32(micros / math.MaxInt64 * math.MaxInt32), err
	default:
		return int32(time.UnixMicro(micros).Round(day).UnixMicro() / day.Microseconds()), err
	}
}

// isoTime starts from the second day, so that no offset makes the count negative.
func isoTime(v any) (any, error) {
	micros, err := ISOMicros("1970-01-02T" + v.(string))
	return micros % day.Microseconds(), err
}

func isoTimestamp(v any) (any, error) { return ISOMicros(v.(string)) }

// ISOMicros returns the microseconds since 1970 of Debezium's text for a date or a timestamp, which has an offset. For
// infinity it returns the largest number, or its negative.
func ISOMicros(text string) (int64, error) {
	switch text {
	case "infinity":
		return math.MaxInt64, nil
	case "-infinity":
		return -math.MaxInt64, nil
	}

	t, ok := timeformat.ParseISO(text)
	if !ok || !time.UnixMicro(t.UnixMicro()).Equal(t) {
		return 0, errors.New("the value is not ISO 8601, or a count of microseconds cannot hold it; " +
			"make it plain text with the transform Cast")
	}
	return t.UnixMicro(), nil
}

// withScale gives decimals one scale, and refuses those that would lose digits.
func (c *column) withScale(scale int) decoder {
	whole, scaled := connect.DecimalSchema(0), connect.DecimalSchema(scale)

	return func(v any) (any, error) {
		own, hasScale := v.(*connect.Struct).Get("scale").(int32)
		data, _ := v.(*connect.Struct).Get("value").([]byte)
		digits, err := values.Logical(whole, data)
		if err != nil || !hasScale || own > MaxScale || own < -MaxScale {
			return nil, errors.New("the decimal lacks a value or a valid scale")
		}

		n := new(big.Int).Mul(digits.(connect.Decimal).Unscaled, powerOfTen(max(scale-int(own), 0)))
		n, rest := n.QuoRem(n, powerOfTen(max(int(own)-scale, 0)), new(big.Int))
		if rest.Sign() != 0 || n.CmpAbs(c.decimalLimit) >= 0 {
			return nil, fmt.Errorf("the decimal has more than %d digits before the point or %d after it; change %s",
				defaultPrecision-scale, scale, KeyVariableScale)
		}

		d := connect.Decimal{Unscaled: n, Scale: scale}
		physical, err := connectvalue.Physical(scaled, d)
		if err != nil {
			return nil, err
		}
		return c.padDecimal(d, physical.([]byte))
	}
}

func powerOfTen(exponent int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(exponent)), nil)
}

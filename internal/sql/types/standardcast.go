package types

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// StandardCast returns the conversion of CAST in the standard dialect, or nil if there is none between the types. It
// rounds where Cast truncates, and fails where Cast wraps around or guesses.
func StandardCast(from, to Type) Conversion {
	switch {
	case from.Kind == KindNull || from.Equal(to):
		return Cast(from, to)
	case to.Kind == KindString:
		return func(v any) (any, error) { return StandardText(v, &from), nil }
	case from.Kind == KindString && (!to.IsNested() || to.Kind == KindArray && !to.Elem.IsNested()):
		return func(v any) (any, error) { return parseStandard(v.(string), to) }
	case from.IsNumber() && to.IsNumber():
		return func(v any) (any, error) { return CastNumber(v, to) }
	case from.Kind == KindInt && to.Kind == KindBoolean:
		return func(v any) (any, error) { return v != int32(0), nil }
	case from.Kind == KindBoolean && to.Kind == KindInt:
		return func(v any) (any, error) { return int32(compareBools(v.(bool), false)), nil }
	case from.Kind == KindTime && to.Kind == KindInterval:
		return func(v any) (any, error) { return Interval{Micros: GoTime(v).UnixMicro()}, nil }
	case from.Kind == KindInterval && to.Kind == KindTime:
		return func(v any) (any, error) { return MicroTimestamp(v.(Interval).Micros % DayMicros).As(&to) }
	case from.Kind == KindJSON && (to.IsNumber() || to.Kind == KindBoolean):
		return func(v any) (any, error) { return castJSON(v.(string), to) }
	case from.IsNested() && to.Kind == KindJSON:
		return func(v any) (any, error) { return ToJSON(v, &from) }
	case from.Kind == KindArray && to.Kind == KindArray:
		return castArray(StandardCast(*from.Elem, *to.Elem))
	case from.Kind == KindMap && to.Kind == KindMap:
		return castMap(StandardCast(*from.Key, *to.Key), StandardCast(*from.Elem, *to.Elem))
	case from.Kind == KindStruct && to.Kind == KindStruct:
		return castStruct(from, to, StandardCast)
	}

	return Cast(from, to)
}

// RangeError returns the error for a result that does not fit a type.
func RangeError(t Type) error { return fmt.Errorf("%w for %s", ErrOutOfRange, t) }

// CastNumber is StandardCast from any number to a type of numbers.
func CastNumber(v any, to Type) (any, error) {
	switch to.Kind {
	case KindDouble:
		f := Float(v)
		if _, isDecimal := v.(Decimal); isDecimal && math.IsInf(f, 0) {
			return nil, RangeError(to)
		}
		return f, nil
	case KindDecimal:
		return castStandardDecimal(v, to)
	}

	n, fits := Int(v)
	switch v := v.(type) {
	case float64: // a half goes to the even number
		rounded := math.RoundToEven(v)
		n, fits = int64(rounded), rounded >= math.MinInt64 && rounded < math.MaxInt64
	case Decimal:
		rounded := v.Round(0, HalfUp).Unscaled
		n, fits = rounded.Int64(), rounded.IsInt64()
	}

	switch {
	case fits && to.Kind == KindBigInt:
		return n, nil
	case fits && n == int64(int32(n)):
		return int32(n), nil
	}
	return nil, RangeError(to)
}

func castStandardDecimal(v any, to Type) (any, error) {
	const reliableDigits = 15 // of a double

	if f, isDouble := v.(float64); isDouble {
		d, err := ParseDecimal(strconv.FormatFloat(f, 'g', reliableDigits, 64))
		if err != nil {
			return nil, RangeError(to)
		}
		v = d
	}

	d, err := exact(v).Fit(to)
	if err != nil {
		return nil, RangeError(to)
	}
	return d, nil
}

func castJSON(text string, to Type) (any, error) {
	isBoolean := text == "true" || text == "false"
	isNumber := strings.IndexAny(text, "-0123456789") == 0

	switch {
	case to.Kind == KindBoolean && isBoolean:
		return text == "true", nil
	case to.IsNumber() && isNumber:
		if d, err := ParseDecimal(text); err == nil {
			return CastNumber(d, to)
		}
	}

	return nil, sqlstate.InvalidParameterValue.Errorf(
		"%w JSON of the type %s; use ->> to cast a string or null", ErrInvalidText, to)
}

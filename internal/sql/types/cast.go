package types

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Conversion turns a value that is not NULL into one of another type. Its errors never show the value, which may be confidential.
type Conversion func(v any) (any, error)

// Apply converts a value, and leaves NULL as it is.
func (c Conversion) Apply(v any) (any, error) {
	if v == nil {
		return nil, nil
	}
	return c(v)
}

// Cast returns the conversion of CAST, or nil if there is none between the types.
func Cast(from, to Type) Conversion {
	switch {
	case from.IsTemporal() && to.IsTemporal() && !from.Equal(to) &&
		(from.Micro || to.Micro || !from.zone.IsUTC() || !to.zone.IsUTC()):
		return castTime(from, to)
	case from.Kind == KindNull || from.Equal(to) || from.Kind == KindTimestamp && to.Kind == KindTimestamp:
		return func(v any) (any, error) { return v, nil }
	case to.Kind == KindString && from.Kind != KindBytes:
		return func(v any) (any, error) { return Text(v, from), nil }
	case from.Kind == KindString && !to.IsNested() && to.Kind != KindBytes:
		return func(v any) (any, error) { return parse(strings.TrimSpace(v.(string)), to) }
	case from.IsNumber() && to.IsNumber():
		return func(v any) (any, error) { return castNumber(v, to) }
	case from.Kind == KindDate && to.Kind == KindTimestamp:
		return func(v any) (any, error) { return Timestamp(Millis(v)), nil }
	case from.Kind == KindTimestamp && to.Kind == KindDate:
		return func(v any) (any, error) { return v.(Timestamp).Date(), nil }
	case from.Kind == KindTimestamp && to.Kind == KindTime:
		return func(v any) (any, error) { return v.(Timestamp).Time(), nil }
	case from.Kind != to.Kind:
		return nil
	case to.Kind == KindArray:
		return castArray(Cast(*from.Elem, *to.Elem))
	case to.Kind == KindMap:
		return castMap(Cast(*from.Key, *to.Key), Cast(*from.Elem, *to.Elem))
	}
	return castStruct(from, to, Cast)
}

// ParseBoolean reads any beginning of true, yes, false or no, in any case.
func ParseBoolean(text string) (value, ok bool) {
	text = strings.ToLower(text)
	begins := func(word string) bool { return text != "" && strings.HasPrefix(word, text) }
	value = begins("true") || begins("yes")
	return value, value || begins("false") || begins("no")
}

// ParseDouble reads a DOUBLE. Too large a number is an error.
func ParseDouble(text string) (float64, error) {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || strings.ContainsAny(text, "_xX") {
		return 0, fmt.Errorf("%w a DOUBLE", ErrInvalidText)
	}
	return f, nil
}

func parse(text string, to Type) (v any, err error) {
	if to.Micro || to.zone != nil {
		return parseLenientTime(text, &to)
	}

	switch to.Kind {
	case KindBoolean:
		v, _ = ParseBoolean(text)
	case KindInt, KindBigInt:
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || to.Kind == KindInt && n != int64(int32(n)) {
			return nil, fmt.Errorf("the text is not a whole number that fits %s", to)
		}
		return castNumber(n, to)
	case KindDouble:
		v, err = ParseDouble(text)
	case KindDecimal:
		if v, err = ParseDecimal(text); err == nil {
			return castNumber(v, to)
		}
	case KindDate:
		v, err = ParseDate(text)
	case KindTime:
		v, err = ParseTime(text)
	case KindTimestamp:
		v, err = ParseTimestamp(text)
	case KindInterval, KindJSON, KindUUID:
		v, err = parseStandard(text, to)
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

// castNumber follows Java: an integer keeps its low bits, and a DOUBLE stops at the limits of the type.
func castNumber(v any, to Type) (any, error) {
	f, isFloat := v.(float64)
	switch to.Kind {
	case KindDouble:
		return Float(v), nil
	case KindDecimal:
		var err error
		if isFloat {
			if v, err = DecimalFromFloat(f); err != nil {
				return nil, err
			}
		}
		if v, err = exact(v).Fit(to); err != nil {
			return nil, err
		}
		return v, nil
	}
	n, _ := Int(v)
	if d, ok := v.(Decimal); ok {
		n = d.Int()
	} else if isFloat && to.Kind == KindInt {
		n = min(max(Truncate(f), math.MinInt32), math.MaxInt32)
	} else if isFloat {
		n = Truncate(f)
	}
	if to.Kind == KindInt {
		return int32(n), nil
	}
	return n, nil
}

// Truncate returns the BIGINT of a DOUBLE as Java does: NaN becomes 0, and large numbers become the limits of the type.
func Truncate(f float64) int64 {
	switch {
	case math.IsNaN(f):
		return 0
	case f >= math.MaxInt64:
		return math.MaxInt64
	case f <= math.MinInt64:
		return math.MinInt64
	}
	return int64(f)
}

func castArray(elem Conversion) Conversion {
	if elem == nil {
		return nil
	}
	return func(v any) (_ any, err error) {
		out := make([]any, len(v.([]any)))
		for i, item := range v.([]any) {
			if out[i], err = elem.Apply(item); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
}

func castMap(key, value Conversion) Conversion {
	if key == nil || value == nil {
		return nil
	}
	return func(v any) (_ any, err error) {
		out := make(Map, len(v.(Map)))
		for i, e := range v.(Map) {
			if out[i].Key, err = key.Apply(e.Key); err != nil {
				return nil, err
			}
			if out[i].Value, err = value.Apply(e.Value); err != nil {
				return nil, err
			}
		}
		return out.Distinct(), nil
	}
}

// castStruct matches fields by name. It drops the ones that the target lacks, and makes the new ones NULL.
func castStruct(from, to Type, cast func(from, to Type) Conversion) Conversion {
	sources, conversions := make([]int, len(to.Fields)), make([]Conversion, len(to.Fields))
	indexOf := from.fieldIndexes()
	for i, f := range to.Fields {
		if sources[i] = indexOf(f.Name); sources[i] < 0 {
			continue
		}
		if conversions[i] = cast(from.Fields[sources[i]].Type, f.Type); conversions[i] == nil {
			return nil
		}
	}
	return func(v any) (_ any, err error) {
		out := make(Struct, len(sources))
		for i, source := range sources {
			if source < 0 {
				continue
			}
			if out[i], err = conversions[i].Apply(v.(Struct)[source]); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
}

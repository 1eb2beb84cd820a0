// Package values has the operations on Connect's values that converters and transforms share: the stored form of logical types,
// and Java's ways to print and parse values.
package values

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/schema"
)

const (
	millisPerDay = 24 * 60 * 60 * 1000
	// MaxScale limits the scale of a decimal, whose text could otherwise have any length. It is PostgreSQL's limit on digits.
	MaxScale = 131072
)

// IsLogical reports whether a schema has one of the four logical types. The schema may be nil.
func IsLogical(s *connect.Schema) bool {
	if s == nil {
		return false
	}
	switch s.Name {
	case connect.DecimalName:
		return s.Type == connect.TypeBytes
	case connect.DateName, connect.TimeName:
		return s.Type == connect.TypeInt32
	case connect.TimestampName:
		return s.Type == connect.TypeInt64
	}
	return false
}

// Scale returns the scale of a decimal schema.
func Scale(s *connect.Schema) (int, error) {
	scale, err := strconv.Atoi(s.Parameters["scale"])
	if err != nil || scale > MaxScale || scale < -MaxScale {
		return 0, fmt.Errorf("a decimal's schema needs the parameter scale, with a whole number between %d and %d", -MaxScale, MaxScale)
	}
	return scale, nil
}

// Physical returns a value in the Go type of its schema's Type: a date becomes its number of days, for example. It returns an
// error if the value does not have the Go type that the schema demands. v is not nil.
func Physical(s *connect.Schema, v any) (any, error) {
	if !IsLogical(s) {
		if t := TypeOf(v); t != s.Type {
			return nil, Mismatch(s, v)
		}
		return v, nil
	}
	if d, ok := v.(connect.Decimal); ok && s.Name == connect.DecimalName {
		if scale, err := Scale(s); err != nil || scale != d.Scale {
			return nil, fmt.Errorf("the decimal has the scale %d, and its schema has the scale %q", d.Scale, s.Parameters["scale"])
		}
		return schema.TwosComplement(d.Unscaled, 0), nil
	}
	t, ok := v.(time.Time)
	switch millis := t.UnixMilli(); {
	case !ok || s.Name == connect.DecimalName:
		return nil, Mismatch(s, v)
	case s.Name == connect.TimestampName:
		return millis, nil
	case s.Name == connect.DateName && millis%millisPerDay == 0:
		return int32(millis / millisPerDay), nil
	case s.Name == connect.TimeName && millis >= 0 && millis <= millisPerDay:
		return int32(millis), nil
	}
	return nil, fmt.Errorf("a Date must be at midnight UTC, and a Time on 1 January 1970; use a Timestamp instead of %s", s.Name)
}

// Logical is the reverse of Physical. v has the Go type of the schema's Type.
func Logical(s *connect.Schema, v any) (any, error) {
	if !IsLogical(s) {
		return v, nil
	}
	switch s.Name {
	case connect.DecimalName:
		scale, err := Scale(s)
		return connect.Decimal{Unscaled: schema.FromTwosComplement(v.([]byte)), Scale: scale}, err
	case connect.DateName:
		return time.UnixMilli(int64(v.(int32)) * millisPerDay).UTC(), nil
	case connect.TimeName:
		if millis := v.(int32); millis < 0 || millis > millisPerDay {
			return nil, fmt.Errorf("a Time must be between 0 and %d milliseconds", millisPerDay)
		}
		return time.UnixMilli(int64(v.(int32))).UTC(), nil
	}
	return time.UnixMilli(v.(int64)).UTC(), nil
}

// FitsFloat reports whether a type of floats can hold f without making it infinite.
func FitsFloat(t connect.Type, f float64) bool {
	return t != connect.TypeFloat32 || math.IsInf(float64(float32(f)), 0) == math.IsInf(f, 0)
}

// TypeOf returns the type of a value, or "" for null, for logical types and for Go types that Connect does not have.
func TypeOf(v any) connect.Type {
	switch v.(type) {
	case int8:
		return connect.TypeInt8
	case int16:
		return connect.TypeInt16
	case int32:
		return connect.TypeInt32
	case int64:
		return connect.TypeInt64
	case float32:
		return connect.TypeFloat32
	case float64:
		return connect.TypeFloat64
	case bool:
		return connect.TypeBoolean
	case string:
		return connect.TypeString
	case []byte:
		return connect.TypeBytes
	case []any:
		return connect.TypeArray
	case map[string]any, connect.Map:
		return connect.TypeMap
	case *connect.Struct:
		return connect.TypeStruct
	}
	return ""
}

// Describe names the type of a value for an error. It never shows the value, which may be confidential.
func Describe(v any) string {
	if v == nil {
		return "null"
	}
	if t := TypeOf(v); t != "" {
		return string(t)
	}
	return fmt.Sprintf("%T", v)
}

// Mismatch returns the error for a value that does not have its schema's type.
func Mismatch(s *connect.Schema, v any) error {
	if IsLogical(s) {
		return fmt.Errorf("expected %s, found %s", s.Name, Describe(v))
	}
	return fmt.Errorf("expected %s, found %s", s.Type, Describe(v))
}

// Int returns the value of any of the four integer types.
func Int(v any) (n int64, ok bool) {
	switch v := v.(type) {
	case int8:
		return int64(v), true
	case int16:
		return int64(v), true
	case int32:
		return int64(v), true
	case int64:
		return v, true
	}
	return 0, false
}

// Narrow returns n in the Go type of an integer type, and whether it fits. If it does not, the result has its low bits.
func Narrow(t connect.Type, n int64) (v any, fits bool) {
	switch t {
	case connect.TypeInt8:
		return int8(n), n == int64(int8(n))
	case connect.TypeInt16:
		return int16(n), n == int64(int16(n))
	case connect.TypeInt32:
		return int32(n), n == int64(int32(n))
	}
	return n, true
}

// HasStringKeys reports whether the values of a map schema have the Go type map[string]any.
func HasStringKeys(s *connect.Schema) bool {
	return s.Key.Type == connect.TypeString && !s.Key.Optional
}

// Entries returns the entries of either Go type of a map. String keys are sorted, so that equal maps give equal bytes.
func Entries(v any) connect.Map {
	m, ok := v.(map[string]any)
	if !ok {
		entries, _ := v.(connect.Map)
		return entries
	}
	entries := make(connect.Map, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		entries = append(entries, connect.MapEntry{Key: key, Value: m[key]})
	}
	return entries
}

// MapOf returns entries in the Go type of a map schema.
func MapOf(s *connect.Schema, entries connect.Map) any {
	if !HasStringKeys(s) {
		return entries
	}
	m := make(map[string]any, len(entries))
	for _, e := range entries {
		m[e.Key.(string)] = e.Value
	}
	return m
}

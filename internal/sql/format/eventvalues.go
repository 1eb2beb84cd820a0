package format

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/sql/types"
)

// The names of Debezium's logical types that need more than a unit.
const (
	variableDecimal = "io.debezium.data.VariableScaleDecimal"
	debeziumDate    = "io.debezium.time.Date"
	microDuration   = "io.debezium.time.MicroDuration"
)

// Debezium writes these numbers for infinity. The ones for timestamps are the same in every unit.
const (
	infiniteDay, negativeInfiniteDay   = 2146033979, -2147472691
	infiniteTime, negativeInfiniteTime = 9223372036825200000, -9223372036832400000
)

// The values of Spec.TimeUnit.
const (
	Milliseconds = "MILLISECONDS"
	Microseconds = "MICROSECONDS"
)

// eventValues converts the values of change events, with Debezium's logical types.
type eventValues struct {
	timeUnit string // see Spec.TimeUnit
	// onlyText says that a STRING may be one for want of a type, so that it must not take other values.
	onlyText bool
}

// convert returns a value of Connect as a value of a type. Without a schema, the type says what the value means.
func (c eventValues) convert(v any, s *connect.Schema, t *types.Type) (any, error) {
	switch v.(type) {
	case nil:
		return nil, nil
	case []any, map[string]any, connect.Map, *connect.Struct:
		return c.nested(v, s, t)
	}

	if t.IsNested() {
		return nil, errOtherType(v, t)
	}
	return c.scalar(v, s, t)
}

func errOtherType(v any, t *types.Type) error {
	return fmt.Errorf("the type %s does not fit the event's %s", t.Kind, values.TypeOf(v))
}

func (c eventValues) scalar(v any, s *connect.Schema, t *types.Type) (any, error) {
	switch v := v.(type) {
	case string:
		if s == nil && t.Kind == types.KindDecimal {
			return decimalFromText(v, t)
		}
		return parseScalar(strings.Clone(v), t)
	case float32: // with the digits that the database shows
		return parseScalar(strconv.FormatFloat(float64(v), 'g', -1, 32), t)
	case float64:
		if t.Kind == types.KindDecimal {
			return parseScalar(strconv.FormatFloat(v, 'g', -1, 64), t)
		}
	case connect.Decimal:
		return fromDecimal(v, t)
	case time.Time:
		if s.Name == connect.DateName && t.IsTemporal() {
			return fromDays(types.FloorDiv(v.UnixMilli(), types.DayMillis), t)
		}
		if isInfinite(v.UnixMilli()) {
			return infinity(v.UnixMilli(), t)
		}
	}

	switch n, isInt := values.Int(v); {
	case isInt && t.IsTemporal():
		return c.temporal(n, s, t)
	case isInt && t.Kind == types.KindInterval && (s == nil || s.Name == microDuration):
		return types.IntervalOf(0, n/types.DayMicros, n%types.DayMicros)
	case isInt && t.Kind == types.KindBoolean && (n == 0 || n == 1): // MySQL's
		return n == 1, nil
	case c.onlyText && t.Kind == types.KindString:
		return nil, fmt.Errorf("%w; drop the table, and declare it again", errUntyped)
	case s == nil:
		s = &connect.Schema{Type: values.TypeOf(v)}
	}

	return scalarFromConnect(v, s, t)
}

func (c eventValues) nested(v any, s *connect.Schema, t *types.Type) (_ any, err error) {
	key, element := values.Children(s)
	items, isArray := v.([]any)
	_, isStruct := v.(*connect.Struct)

	switch {
	case isArray && t.Kind == types.KindArray:
		out := make([]any, len(items))
		for i := 0; i < len(out) && err == nil; i++ {
			out[i], err = c.convert(items[i], element, t.Elem)
		}
		return out, err
	case isArray:
	case t.IsNumber():
		return fromVariableDecimal(v, t)
	case t.Kind == types.KindStruct:
		out := make(types.Struct, len(t.Fields))
		for i := 0; i < len(out) && err == nil; i++ {
			member, inner := memberOf(v, t.Fields[i].Name)
			out[i], err = c.convert(member, inner, &t.Fields[i].Type)
		}
		return out, err
	case t.Kind == types.KindMap && !isStruct:
		entries := values.Entries(v)
		out := make(types.Map, len(entries))
		for i := 0; i < len(out) && err == nil; i++ {
			if out[i].Key, err = c.convert(entries[i].Key, key, t.Key); err == nil {
				out[i].Value, err = c.convert(entries[i].Value, element, t.Elem)
			}
		}
		return out.Distinct(), err
	}

	return nil, errOtherType(v, t)
}

// memberOf returns a field of a struct with its schema, or a member of an object without one.
func memberOf(v any, name string) (any, *connect.Schema) {
	switch v := v.(type) {
	case *connect.Struct:
		if i := fieldIndex(v.Schema, name); i >= 0 {
			return v.Values[i], v.Schema.Fields[i].Schema
		}
	case map[string]any:
		if member, found := v[name]; found {
			return member, nil
		}
		return v[strings.ToLower(name)], nil
	}

	return nil, nil
}

func (c eventValues) temporal(n int64, s *connect.Schema, t *types.Type) (any, error) {
	switch {
	case s == nil && t.Kind == types.KindDate, s != nil && s.Name == debeziumDate:
		return fromDays(n, t)
	case isInfinite(n):
		return infinity(n, t)
	case s != nil:
		return scalarFromConnect(n, s, t)
	}

	// The unit depends on the digits of the database's column. Most microseconds are too many to be milliseconds.
	const year10000 = 253402300800000
	limit := int64(year10000)
	if t.Kind == types.KindTime {
		limit = types.DayMillis
	}

	switch size := max(n, -n); {
	case size > 1000*limit:
		return nil, fmt.Errorf("the number does not fit %s; declare the column as BIGINT", t)
	case size > limit || size == 0 || c.timeUnit == Microseconds:
		return timeUnit{t.Kind, 1000}.read(n, t)
	case c.timeUnit == Milliseconds:
		return timeUnit{t.Kind, 1}.read(n, t)
	}

	return nil, errors.New("without a schema, the number can count milliseconds or microseconds; declare the table " +
		"with TIME_UNIT='MILLISECONDS' if the database's column has up to 3 digits, or else 'MICROSECONDS'")
}

func fromDays(n int64, t *types.Type) (any, error) {
	if n >= infiniteDay || n <= negativeInfiniteDay {
		return infinity(n, t)
	}
	if t.Kind == types.KindTime {
		return nil, errors.New("the schema has a date, which is no TIME; declare the column as DATE")
	}

	return timeUnit{types.KindTimestamp, 1}.read(n*types.DayMillis, t)
}

func isInfinite(n int64) bool { return n >= infiniteTime || n <= negativeInfiniteTime }

func infinity(sign int64, t *types.Type) (any, error) {
	switch {
	case t.Kind != types.KindTimestamp || !t.Micro:
		return nil, fmt.Errorf("%s cannot be infinite; declare the column as a timestamp of the standard dialect", t)
	case sign < 0:
		return types.NegativeInfinity, nil
	}

	return types.Infinity, nil
}

func fromDecimal(d connect.Decimal, t *types.Type) (any, error) {
	switch {
	case t.Kind == types.KindDecimal && d.Scale >= 0:
		return types.Decimal(d).FitExactly(*t)
	case t.IsNumber() || t.Kind == types.KindString:
		return parseScalar(d.String(), t)
	}

	return nil, fmt.Errorf("the type %s does not fit a decimal", t.Kind)
}

// fromUnscaled reads the two's complement of a decimal's digits.
func fromUnscaled(data []byte, scale int, t *types.Type) (any, error) {
	v, err := values.Logical(connect.DecimalSchema(scale), data)
	if err != nil {
		return nil, err
	}

	return fromDecimal(v.(connect.Decimal), t)
}

func fromVariableDecimal(v any, t *types.Type) (any, error) {
	member, _ := memberOf(v, "scale")
	scale, hasScale := values.Int(member)

	member, _ = memberOf(v, "value")
	data, hasDigits := member.([]byte)
	if text, ok := member.(string); ok {
		decoded, err := base64.StdEncoding.DecodeString(text)
		data, hasDigits = decoded, err == nil
	}

	if !hasScale || !hasDigits {
		return nil, fmt.Errorf("the type %s does not fit a struct that is no decimal", t.Kind)
	}
	return fromUnscaled(data, int(scale), t)
}

// decimalFromText reads a decimal without a schema, in base64 or, with decimal.handling.mode=string, in digits.
func decimalFromText(text string, t *types.Type) (any, error) {
	data, err := base64.StdEncoding.DecodeString(text)
	isDigits := strings.Trim(text, "0123456789") == ""

	switch {
	case err != nil, isDigits && t.IsUnconstrained():
		return parseScalar(text, t)
	case t.IsUnconstrained():
		return nil, errors.New("without a schema, the decimal has no scale; declare the database's precision and scale")
	}

	v, err := fromUnscaled(data, t.Scale, t)
	switch {
	case !isDigits || t.Scale > 0: // digits would have a point
		return v, err
	case err != nil:
		return parseScalar(text, t)
	}

	return nil, errors.New("without a schema, the decimal can be digits or base64; for digits, declare it as NUMERIC")
}

package transform

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

func castPlugins() []Plugin {
	return keyAndValue("Cast", newCast, useDefaultsKey(), requiredKey("spec", connect.KeyList,
		"Pairs of field:type, or one type for the whole. The types are int8 to int64, float32, float64, boolean and string."))
}

func newCast(config settings) (partTransform, error) {
	if spec := config.List("spec"); len(spec) == 1 && !strings.Contains(spec[0], ":") {
		c, err := castTo(spec[0], true)
		whole := c.whole()
		return func(r *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
			if v == nil {
				return s, nil, nil
			}
			return whole(r, s, v)
		}, err
	}
	types, err := pairs(config, "spec")
	conversions := map[string]conversion{}
	for name, t := range types {
		if conversions[name], err = castTo(t, false); err != nil {
			break
		}
	}
	return convertFields(conversions, config.defaults), err
}

// castTo returns the conversion to a type. If keepName is set, the new schema has the name of the old one, unless that is logical.
func castTo(name string, keepName bool) (conversion, error) {
	t := connect.Type(strings.ToLower(name))
	if !isNumber(t) && t != connect.TypeBoolean && t != connect.TypeString {
		reason := fmt.Sprintf("the type %q is unknown; use int8, int16, int32, int64, float32, float64, boolean or string", name)
		return conversion{}, &connect.KeyError{Key: "spec", Reason: reason}
	}
	return conversion{
		schema: func(s *connect.Schema) (*connect.Schema, error) {
			if keepName && !values.IsLogical(s) {
				return &connect.Schema{Type: t, Name: s.Name, Version: s.Version, Doc: s.Doc, Parameters: s.Parameters}, nil
			}
			return &connect.Schema{Type: t}, nil
		},
		value: func(s *connect.Schema, v any) (any, error) { return cast(s, v, t) },
	}, nil
}

func isNumber(t connect.Type) bool {
	switch t {
	case connect.TypeInt8, connect.TypeInt16, connect.TypeInt32, connect.TypeInt64:
		return true
	}
	return isFloat(t)
}

func isFloat(t connect.Type) bool { return t == connect.TypeFloat32 || t == connect.TypeFloat64 }

// cast converts a value as Java does: a number that is too large for the type loses its upper bits, and text must fit.
func cast(s *connect.Schema, v any, t connect.Type) (any, error) {
	switch v := v.(type) {
	case []any, map[string]any, connect.Map, *connect.Struct:
	case string:
		return parse(v, t)
	case time.Time:
		if t == connect.TypeString {
			return values.FormatTime(v), nil
		}
		if !values.IsLogical(s) {
			s = connect.TimestampSchema()
		}
		n, err := values.Physical(s, v)
		if err != nil {
			return nil, err
		}
		return castNumber(n, t), nil
	default:
		if t == connect.TypeString {
			return values.String(v), nil
		}
		if values.TypeOf(v) != connect.TypeBytes {
			return castNumber(v, t), nil
		}
	}
	return nil, fmt.Errorf("a value of type %s cannot be cast to %s", values.Describe(v), t)
}

// castNumber converts a boolean or a number to a boolean or a number.
func castNumber(v any, t connect.Type) any {
	n, _ := values.Int(v)
	f := float64(n)
	switch v := v.(type) {
	case bool:
		if v {
			n, f = 1, 1
		}
	case float32:
		n, f = saturate(float64(v), t), float64(v)
	case float64:
		n, f = saturate(v, t), v
	case connect.Decimal:
		exact := new(big.Rat).Quo(new(big.Rat).SetInt(v.Unscaled), powerOfTen(v.Scale))
		whole := new(big.Int).Quo(exact.Num(), exact.Denom())
		n = int64(whole.And(whole, new(big.Int).SetUint64(math.MaxUint64)).Uint64())
		f, _ = exact.Float64()
	}
	switch t {
	case connect.TypeBoolean:
		return n != 0
	case connect.TypeFloat32:
		return float32(f)
	case connect.TypeFloat64:
		return f
	}
	narrow, _ := values.Narrow(t, n)
	return narrow
}

// saturate cuts off the fraction of f, and limits it to 64 bits, or to 32 bits for a smaller type.
func saturate(f float64, t connect.Type) int64 {
	switch {
	case math.IsNaN(f):
		return 0
	case t != connect.TypeInt64 && t != connect.TypeBoolean:
		return int64(max(math.MinInt32, min(f, math.MaxInt32)))
	case f >= math.MaxInt64:
		return math.MaxInt64
	}
	return int64(max(f, math.MinInt64))
}

func powerOfTen(exponent int) *big.Rat {
	power := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(exponent, -exponent))), nil))
	if exponent < 0 {
		return power.Inv(power)
	}
	return power
}

func parse(text string, t connect.Type) (any, error) {
	switch {
	case t == connect.TypeString:
		return text, nil
	case t == connect.TypeBoolean:
		return parseBoolean(text)
	case isFloat(t):
		f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err == nil && values.FitsFloat(t, f) {
			return castNumber(f, t), nil
		}
	default:
		n, err := strconv.ParseInt(text, 10, 64)
		if v, fits := values.Narrow(t, n); err == nil && fits {
			return v, nil
		}
	}
	return nil, fmt.Errorf("the string is no number of type %s", t)
}

// parseBoolean differs from Java, which makes false of every text except "true", and so of "yes" and "1".
func parseBoolean(text string) (any, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0", "":
		return false, nil
	}

	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return false, nil // other codes keep Java's result
	}
	return nil, errors.New("the string is no boolean such as true, no or 1")
}

package convert

import (
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/protocol/schema/jsontree"
	"github.com/klamm/klamm/internal/service/connect/values"
)

// jsonCodec converts between values and JSON, for JsonConverter and JsonSchemaConverter.
type jsonCodec struct {
	numericDecimals bool
	useDefaults     bool // a default replaces null
	entryObjects    bool // an entry of a map with other keys than strings is {"key":…,"value":…}, and not a pair
}

func jsonCodecKeys() []connect.Key {
	return []connect.Key{
		{Name: "decimal.format", Default: "BASE64", Values: []string{"BASE64", "NUMERIC"}, Importance: connect.Low,
			Doc: "How to write decimals. Both forms can be read."},
		{Name: "replace.null.with.default", Type: connect.KeyBoolean, Default: "true", Importance: connect.Low,
			Doc: "Whether the default of an optional field replaces null."},
	}
}

func newJSONCodec(config connect.Config) jsonCodec {
	return jsonCodec{numericDecimals: config.String("decimal.format") == "NUMERIC", useDefaults: config.Bool("replace.null.with.default")}
}

// append appends a value as JSON. The schema may be nil.
func (c jsonCodec) append(dst []byte, s *connect.Schema, v any) ([]byte, error) {
	v, err := orDefault(s, v, c.useDefaults)
	if v == nil {
		return append(dst, "null"...), err
	}
	if s != nil {
		decimal, isDecimal := v.(connect.Decimal)
		if v, err = values.Physical(s, v); err != nil {
			return nil, err
		}
		if isDecimal && c.numericDecimals {
			v = decimal
		}
	}
	switch v := v.(type) {
	case string:
		return jsontree.AppendString(dst, v), nil
	case bool:
		return strconv.AppendBool(dst, v), nil
	case float32:
		return appendJSONFloat(dst, float64(v), 32), nil
	case float64:
		return appendJSONFloat(dst, v, 64), nil
	case []byte:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), v), '"'), nil
	case connect.Decimal:
		return append(dst, v.String()...), nil
	case time.Time:
		return strconv.AppendInt(dst, v.UnixMilli(), 10), nil
	case []any:
		return c.appendArray(dst, s, v)
	case map[string]any, connect.Map:
		return c.appendMap(dst, s, values.Entries(v))
	case *connect.Struct:
		return c.appendStruct(dst, v)
	}
	if n, ok := values.Int(v); ok {
		return strconv.AppendInt(dst, n, 10), nil
	}
	return nil, fmt.Errorf("the Go type %T is not one of Connect's types", v)
}

func appendJSONFloat(dst []byte, f float64, bits int) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return jsontree.AppendFloat(dst, f, bits)
	}
	return values.AppendFloat(dst, f, bits)
}

func (c jsonCodec) appendArray(dst []byte, s *connect.Schema, items []any) (_ []byte, err error) {
	_, element := children(s)
	dst = append(dst, '[')
	for i, item := range items {
		if dst, err = c.append(appendComma(dst, i), element, item); err != nil {
			return nil, err
		}
	}
	return append(dst, ']'), nil
}

func (c jsonCodec) appendMap(dst []byte, s *connect.Schema, entries connect.Map) (_ []byte, err error) {
	key, value := children(s)
	// The text around the map, and before the key, before the value and after the value of each entry.
	form := [5]string{"{", "}", "", ":", ""}
	switch {
	case !c.isObject(key, entries) && c.entryObjects:
		form = [5]string{"[", "]", `{"key":`, `,"value":`, "}"}
	case !c.isObject(key, entries):
		form = [5]string{"[", "]", "[", ",", "]"}
	}
	dst = append(dst, form[0]...)
	for i, e := range entries {
		if dst, err = c.append(append(appendComma(dst, i), form[2]...), key, e.Key); err != nil {
			return nil, err
		}
		if dst, err = c.append(append(dst, form[3]...), value, e.Value); err != nil {
			return nil, err
		}
		dst = append(dst, form[4]...)
	}
	return append(dst, form[1]...), nil
}

// isObject reports whether a map with these keys is written as an object.
func (c jsonCodec) isObject(key *connect.Schema, entries connect.Map) bool {
	if key != nil && (key.Type != connect.TypeString || key.Optional && c.entryObjects) {
		return false
	}
	return !slices.ContainsFunc(entries, func(e connect.MapEntry) bool { return values.TypeOf(e.Key) != connect.TypeString })
}

func (c jsonCodec) appendStruct(dst []byte, v *connect.Struct) (_ []byte, err error) {
	dst = append(dst, '{')
	for i, f := range v.Schema.Fields {
		dst = append(jsontree.AppendString(appendComma(dst, i), f.Name), ':')
		if dst, err = c.append(dst, f.Schema, v.Values[i]); err != nil {
			return nil, inField(f.Name, err)
		}
	}
	return append(dst, '}'), nil
}

// children returns the schemas of the keys and the values in a map or array, whose own schema may be nil.
func children(s *connect.Schema) (key, value *connect.Schema) {
	if s == nil {
		return nil, nil
	}
	return s.Key, s.Value
}

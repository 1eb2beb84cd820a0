// Package mapping has what the converters share when they map Connect's schemas and values to a format.
package mapping

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
)

// MaxSchemaNodes limits the types in a schema once each use of a named type is expanded, as Connect's schemas do.
const MaxSchemaNodes = 100_000

// ErrSchemaTooLarge means that a schema has more than MaxSchemaNodes.
var ErrSchemaTooLarge = fmt.Errorf("the schema expands to more than %d types", MaxSchemaNodes)

// PrecisionKey is the parameter in which Confluent's converters keep the precision of a decimal.
const PrecisionKey = "connect.decimal.precision"

// EnvelopeTypeName returns the name of a type in the schema of an envelope.
func EnvelopeTypeName(t connect.Type) string {
	switch t {
	case connect.TypeFloat32:
		return "float"
	case connect.TypeFloat64:
		return "double"
	}
	return string(t)
}

// AppendMember appends a comma and a member with a string, unless the string is empty.
func AppendMember(dst []byte, key, value string) []byte {
	if value == "" {
		return dst
	}
	return jsontree.AppendString(fmt.Appendf(dst, `,"%s":`, key), value)
}

// AppendParameters appends a comma and a member with a schema's parameters, unless it has none.
func AppendParameters(dst []byte, key string, parameters map[string]string) []byte {
	if len(parameters) == 0 {
		return dst
	}
	dst = fmt.Appendf(dst, `,"%s":{`, key)
	for i, name := range slices.Sorted(maps.Keys(parameters)) {
		dst = jsontree.AppendString(append(jsontree.AppendString(values.AppendComma(dst, i), name), ':'), parameters[name])
	}
	return append(dst, '}')
}

// NumberBits returns the bits of a number or a boolean.
func NumberBits(v any) uint64 {
	switch v := v.(type) {
	case float32:
		return uint64(math.Float32bits(v))
	case float64:
		return math.Float64bits(v)
	case bool:
		if v {
			return 1
		}
	}
	n, _ := values.Int(v)
	return uint64(n)
}

// DecodeLatin1 returns the string that data is in ISO 8859-1. It never fails.
func DecodeLatin1(data []byte) (any, error) {
	runes := make([]rune, len(data))
	for i, b := range data {
		runes[i] = rune(b)
	}
	return string(runes), nil
}

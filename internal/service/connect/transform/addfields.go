package transform

import (
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// addFieldPlugins returns the common transforms that copy something into a new field.
func addFieldPlugins() []Plugin {
	return slices.Concat(
		keyAndValue("ExtractNestedField", extractNestedField,
			requiredKey("input.outer.field.name", connect.KeyString, "The field that holds a struct."),
			requiredKey("input.inner.field.name", connect.KeyString, "The field of that struct to copy."),
			requiredKey("output.field.name", connect.KeyString, "The new field."), useDefaultsKey()),
		keyAndValue("TopicNameToField", topicNameToField,
			requiredKey("field", connect.KeyString, "The new field."), useDefaultsKey()),
		keyAndValue("HeaderToField", headerToField,
			requiredKey("header.mappings", connect.KeyList, "HEADER:TYPE or HEADER:TYPE:FIELD. "+headerTypes),
			useDefaultsKey()),
	)
}

const headerTypes = "Types look like STRING, INT32, INT64(Timestamp) and BYTES(Decimal[scale=2])."

// setter sets a field. It ignores one that a struct lacks.
type setter func(name string, value any)

// setFields returns a transform that copies a struct into a derived schema, or copies a map. change then reads the
// copy, which has the old values by their names, and sets fields.
func setFields(
	config settings,
	derive func(*connect.Schema) (*connect.Schema, error),
	change func(r *connect.Record, v any, set setter) error,
) partTransform {
	copyStruct := projecting(func(s *connect.Schema) (p projection, err error) {
		if p.schema, err = derive(s); err != nil {
			return p, err
		}
		for _, f := range p.schema.Fields {
			p.sources = append(p.sources, s.FieldIndex(f.Name))
		}
		return p, checkFieldNames(p.schema.Fields)
	}, config.defaults)

	return byShape(func(r *connect.Record, v *connect.Struct) (*connect.Struct, error) {
		result, err := copyStruct(r, v)
		if err != nil {
			return nil, err
		}
		return result, change(r, result, func(name string, value any) {
			if i := result.Schema.FieldIndex(name); i >= 0 {
				result.Values[i] = value
			}
		})
	}, func(r *connect.Record, v map[string]any) (map[string]any, error) {
		result := make(map[string]any, len(v)+1)
		maps.Copy(result, v)
		return result, change(r, result, func(name string, value any) { result[name] = value })
	})
}

// namedLike copies a struct schema without its version, doc and parameters, as some of the common transforms do.
func namedLike(s *connect.Schema) *connect.Schema {
	return &connect.Schema{Type: s.Type, Name: s.Name, Optional: s.Optional, Fields: slices.Clone(s.Fields)}
}

// withFields copies a struct schema without its default, and appends fields.
func withFields(s *connect.Schema, more ...connect.Field) *connect.Schema {
	derived := *s
	derived.Default = nil
	derived.Fields = slices.Concat(s.Fields, more)
	return &derived
}

func extractNestedField(config settings) (partTransform, error) {
	outer := config.String("input.outer.field.name")
	inner := config.String("input.inner.field.name")
	output := config.String("output.field.name")

	derive := func(s *connect.Schema) (*connect.Schema, error) {
		nested := fieldSchema(fieldSchema(s, outer), inner)
		if nested == nil {
			return nil, errNoField(outer + "." + inner)
		}
		return withFields(namedLike(s), connect.Field{Name: output, Schema: nested}), nil
	}

	return setFields(config, derive, func(r *connect.Record, v any, set setter) error {
		parent, _ := values.Field(v, outer, nil)
		value, found := values.Field(parent, inner, config.defaults)
		if !found {
			return errNoField(outer + "." + inner)
		}

		set(output, value)
		return config.checkAvailable(r, inner, nil) // a copy keeps a placeholder, but not a mark by name
	}), nil
}

func topicNameToField(config settings) (partTransform, error) {
	field := connect.Field{
		Name:   config.String("field"),
		Schema: &connect.Schema{Type: connect.TypeString, Doc: "Topic name"},
	}

	derive := func(s *connect.Schema) (*connect.Schema, error) { return withFields(s, field), nil }
	return setFields(config, derive, func(r *connect.Record, _ any, set setter) error {
		set(field.Name, r.Topic)
		return nil
	}), nil
}

func headerToField(config settings) (partTransform, error) {
	var headers []string
	var fields []connect.Field
	for _, mapping := range config.List("header.mappings") {
		parts := strings.Split(mapping, ":")
		if len(parts) == 2 {
			parts = append(parts, parts[0])
		}
		if len(parts) != 3 || headerSchema(parts[1]) == nil {
			reason := fmt.Sprintf("%q is not HEADER:TYPE or HEADER:TYPE:FIELD. %s", mapping, headerTypes)
			return nil, &connect.KeyError{Key: "header.mappings", Reason: reason}
		}

		field := connect.Field{Name: strings.TrimSpace(parts[2]), Schema: headerSchema(parts[1])}
		field.Schema.Optional = true
		headers = append(headers, strings.TrimSpace(parts[0]))
		fields = append(fields, field)
	}

	derive := func(s *connect.Schema) (*connect.Schema, error) { return withFields(s, fields...), nil }
	return setFields(config, derive, func(r *connect.Record, _ any, set setter) error {
		for i, f := range fields {
			value, err := convertHeader(values.LastHeader(r.Headers, headers[i]), f.Schema)
			if err != nil {
				return fmt.Errorf("header %s: %w", headers[i], err)
			}
			set(f.Name, value)
		}
		return nil
	}), nil
}

// headerSchema returns nil for an unknown type.
func headerSchema(name string) *connect.Schema {
	name = strings.Replace(strings.ToLower(strings.TrimSpace(name)), "org.apache.kafka.connect.data.", "", 1)
	var scale uint8
	if _, err := fmt.Sscanf(name, "bytes(decimal[scale=%d])", &scale); err == nil {
		return connect.DecimalSchema(int(scale))
	}

	switch name {
	case "int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string", "bytes":
		return &connect.Schema{Type: connect.Type(name)}
	case "int64(timestamp)":
		return connect.TimestampSchema()
	case "int32(date)":
		return connect.DateSchema()
	case "int32(time)":
		return connect.TimeSchema()
	}
	return nil
}

// convertHeader goes by the header's text, so that the result does not depend on the type that a converter has guessed.
func convertHeader(v any, s *connect.Schema) (any, error) {
	if v == nil {
		return nil, nil
	}

	text := textOf(v)
	switch {
	case s.Name == connect.DecimalName:
		return parseDecimal(text, s)
	case s.Name != "":
		return parseLogicalTime(text, s)
	case s.Type == connect.TypeBytes:
		return []byte(text), nil
	}

	if at, ok := v.(time.Time); ok && s.Type == connect.TypeInt64 {
		return at.UnixMilli(), nil
	}
	return parse(text, s.Type)
}

func parseDecimal(text string, s *connect.Schema) (any, error) {
	scale, _ := values.Scale(s) // headerSchema has set it

	// The check as a float keeps out fractions and huge exponents.
	_, err := strconv.ParseFloat(text, 64)
	n := new(big.Rat)
	if err == nil && n.UnmarshalText([]byte(text)) == nil && n.Mul(n, powerOfTen(scale)).IsInt() {
		return connect.Decimal{Unscaled: n.Num(), Scale: scale}, nil
	}
	return nil, fmt.Errorf("it is no number with at most %d digits after the point", scale)
}

func parseLogicalTime(text string, s *connect.Schema) (any, error) {
	if n, err := parse(text, s.Type); err == nil {
		return values.Logical(s, n)
	}

	_, parsed := values.Parse(text)
	at, ok := parsed.(time.Time)
	if !ok && at.UnmarshalText([]byte(text)) != nil {
		return nil, errors.New("it is neither a number nor a time such as 2026-01-31T12:00:00.000Z")
	}
	return timestampConverter{target: shortName(s.Name)}.convert(nil, at.Truncate(time.Millisecond))
}

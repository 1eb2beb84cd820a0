package format

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/sql/types"
)

// fieldMatcher remembers where the fields of a type are in the structs of a schema.
type fieldMatcher map[typeAndSchema][]fieldSource

type typeAndSchema struct {
	t *types.Type
	s *connect.Schema
}

// fieldSource says where a field of a type gets its value.
type fieldSource struct {
	// index is the field of the record's schema, or -1.
	index int
	// fallback is the reader's field if the record has none, and the reader's has a default.
	fallback *connect.Schema
}

// match follows Avro's schema resolution: a field is found by its name or by the reader's aliases, or else has the reader's
// default. A column also finds a field that a later schema has renamed.
func (c *schemaCodec) match(t *types.Type, s *connect.Schema) []fieldSource {
	sources, known := c.fields[typeAndSchema{t, s}]
	if known {
		return sources
	}

	for _, f := range t.Fields {
		source := fieldSource{index: fieldIndex(s, f.Name)}
		if wanted := readerField(c.expected[t], f.Name); source.index < 0 && wanted != nil {
			source.index = slices.IndexFunc(s.Fields, func(written connect.Field) bool {
				return written.Name == wanted.Name || slices.Contains(aliasesOf(*wanted), written.Name)
			})
			if source.index < 0 && wanted.Schema.Default != nil {
				source.fallback = wanted.Schema
			}
		}
		sources = append(sources, source)
	}

	if c.fields == nil {
		c.fields = fieldMatcher{}
	}
	c.fields[typeAndSchema{t, s}] = sources
	return sources
}

// fieldIndex finds a field by its name, then by its name in upper case, and then by its aliases.
func fieldIndex(s *connect.Schema, name string) int {
	if i := s.FieldIndex(name); i >= 0 {
		return i
	}

	isName := func(other string) bool { return other == name || strings.ToUpper(other) == name }
	if i := slices.IndexFunc(s.Fields, func(f connect.Field) bool { return isName(f.Name) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(s.Fields, func(f connect.Field) bool { return slices.ContainsFunc(aliasesOf(f), isName) })
}

func aliasesOf(f connect.Field) []string {
	if names := f.Schema.Parameters[convert.AliasesParameter]; names != "" {
		return strings.Split(names, ",")
	}
	return nil
}

// readerField returns a field of a schema, or nil. The schema may be nil.
func readerField(s *connect.Schema, name string) *connect.Field {
	if s == nil {
		return nil
	}
	if i := fieldIndex(s, name); i >= 0 {
		return &s.Fields[i]
	}
	return nil
}

// lacksFields reports whether a type has a field, at any depth, that a schema does not have.
func lacksFields(s *connect.Schema, t *types.Type) bool {
	if t.Elem != nil && s.Value != nil {
		return lacksFields(elementOf(s, t), t.Elem)
	}

	for i := range t.Fields {
		f := readerField(s, t.Fields[i].Name)
		if f == nil || lacksFields(f.Schema, &t.Fields[i].Type) {
			return true
		}
	}
	return false
}

// elementOf returns the schema for the elements of an ARRAY, or for the values of a MAP.
func elementOf(s *connect.Schema, t *types.Type) *connect.Schema {
	if t.Kind == types.KindMap && isEntryList(s) {
		return s.Value.Fields[1].Schema
	}
	return s.Value
}

// loadReaderSchema finds the Avro schema that has the defaults and the aliases of the columns. It fails only for an outage,
// because a topic needs no subject.
func (c *schemaCodec) loadReaderSchema(ctx context.Context) (err error) {
	id := cmp.Or(c.SchemaID, c.ReaderID)
	if id == 0 {
		id, err = c.Registry.Latest(ctx, c.Subject())
	}

	var reader *schemaWriter
	if err == nil {
		reader, err = c.Spec.lookUp(ctx, c.Registry, id)
	}
	if IsOutage(err) {
		return fmt.Errorf("subject %s: %w", c.Subject(), err)
	}

	c.expected = map[*types.Type]*connect.Schema{}
	c.fields, c.columnsOf = nil, nil
	if err == nil {
		c.expect(c.json.read.t, reader.schema)
	}
	return nil
}

// expect notes the reader's schema for a type and for its parts.
func (c *schemaCodec) expect(t *types.Type, s *connect.Schema) {
	c.expected[t] = s
	if t.Elem != nil && s.Value != nil {
		c.expect(t.Elem, elementOf(s, t))
	}

	for i := range t.Fields {
		if f := readerField(s, t.Fields[i].Name); f != nil {
			c.expect(&t.Fields[i].Type, f.Schema)
		}
	}
}

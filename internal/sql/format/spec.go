// Package format reads and writes the keys and values of records as rows, in ksqlDB's formats, and finds the columns of a topic
// from its schema or its records.
package format

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Format is the name of a format. Stored plans contain these names.
type Format string

// The formats.
const (
	None         Format = "NONE"
	Kafka        Format = "KAFKA"
	Delimited    Format = "DELIMITED"
	JSON         Format = "JSON"
	JSONSchema   Format = "JSON_SR"
	Avro         Format = "AVRO"
	Protobuf     Format = "PROTOBUF"
	ProtobufNoSR Format = "PROTOBUF_NOSR"
	// Debezium has the change events of a table, as JSON or Avro. It can only be read.
	Debezium Format = "DEBEZIUM"
)

// Parse returns a format by its name, in any case.
func Parse(name string) (Format, error) {
	known := []string{"JSON", "AVRO", "PROTOBUF", "JSON_SR", "PROTOBUF_NOSR", "DEBEZIUM", "DELIMITED", "KAFKA", "NONE"}
	if name = strings.ToUpper(name); !slices.Contains(known, name) {
		return "", fmt.Errorf("the format %s is unknown; %s", syntax.Shorten(name), syntax.Suggest(name, known, "use "+syntax.Alternatives(known)))
	}
	return Format(name), nil
}

// Of returns the format for a type of registered schemas.
func Of(t schema.Type) Format {
	return map[schema.Type]Format{schema.Avro: Avro, schema.Protobuf: Protobuf, schema.JSON: JSONSchema}[t]
}

// UsesRegistry reports whether records name a schema in the registry.
func (f Format) UsesRegistry() bool { return f == Avro || f == Protobuf || f == JSONSchema }

// IsProtobuf reports whether it is one of the two Protobuf formats.
func (f Format) IsProtobuf() bool { return f == Protobuf || f == ProtobufNoSR }

// CanWrap reports whether the format has records with named fields.
func (f Format) CanWrap() bool { return f != Kafka && f != Delimited && f != None }

// CanUnwrap reports whether the format can write a single column without a record around it.
func (f Format) CanUnwrap() bool { return !f.IsProtobuf() && f != None && f != Debezium }

// How Protobuf keeps NULL apart from zero. By default it does not.
const (
	NullsAsOptional = "OPTIONAL"
	NullsAsWrapper  = "WRAPPER"
)

// Spec is a format with its options.
type Spec struct {
	Format Format `json:"format"`
	// Unwrapped says that the only column is written without a record around it.
	Unwrapped bool `json:"unwrapped,omitempty"`
	// Delimiter separates the fields of DELIMITED; "" means a comma.
	Delimiter string `json:"delimiter,omitempty"`
	// FullName names the Avro record or the Protobuf message.
	FullName string `json:"fullName,omitempty"`
	// SchemaID is the registered schema to write with, or 0.
	SchemaID int `json:"schemaId,omitempty"`
	// KeepsUnits says that no statement has named SchemaID: it is the columns' schema with the SubjectUnits.
	KeepsUnits bool `json:"keepsUnits,omitempty"`
	// ReaderID is the Avro schema whose defaults and aliases apply to records that lack a field. 0 means SchemaID, or else the
	// latest schema of the subject.
	ReaderID int `json:"readerId,omitempty"`
	// Nulls is NullsAsOptional, NullsAsWrapper or empty.
	Nulls string `json:"nulls,omitempty"`
	// TimeUnit is what the times of change events without a schema count, where their size does not tell. It may be empty.
	TimeUnit string `json:"timeUnit,omitempty"`
	// Strict makes a JSON number with a fraction unreadable as an integer. Inferred types need that, since a sample may have had none.
	// It also lets a member in any case fill a field, whose name is only the first spelling in the sample.
	Strict bool `json:"strict,omitempty"`
	// Untyped has the inferred fields that were NULL in the whole sample. They are STRING for want of a type, and hold only text.
	Untyped Names `json:"untyped,omitempty"`
	// Lossless lets JSON hold every value of every type, as the result of a materialized view needs.
	Lossless bool `json:"lossless,omitempty"`
	// FineTimes says that the sample had times with digits below a millisecond, which an inferred TIMESTAMP loses. The
	// planner warns about that once, instead of the codec for each record.
	FineTimes bool `json:"fineTimes,omitempty"`
}

// SameBytes reports whether two formats write the same rows alike.
func (s Spec) SameBytes(other Spec) bool {
	return s.asDeclared() == other.asDeclared()
}

// asDeclared returns the format without what was taken from its subject.
func (s Spec) asDeclared() Spec {
	if s.KeepsUnits {
		s.SchemaID = 0
	}

	s.KeepsUnits = false
	s.ReaderID = 0
	s.Untyped = ""
	return s
}

// IsNull reports whether a row is written as a null key or value.
func (s Spec) IsNull(row types.Row) bool {
	return len(row) == 0 || len(row) == 1 && row[0] == nil && (s.Unwrapped || s.Format == Kafka)
}

// Check returns an error if the format cannot hold the columns.
func (s Spec) Check(columns []types.Field) error {
	switch {
	case s.Format == None && len(columns) > 0:
		return fmt.Errorf("the format NONE holds no columns, but there is %s; choose another format", syntax.Spell(columns[0].Name))
	case s.Format == Kafka && len(columns) > 1:
		return fmt.Errorf("the format KAFKA holds only one column, but there are %d; choose another format, such as JSON", len(columns))
	}
	for _, c := range columns {
		if err := s.checkColumn(c); err != nil {
			return fmt.Errorf("the format %s cannot hold the column %s: %w", s.Format, syntax.Shorten(c.String()), err)
		}
	}
	return nil
}

func (s Spec) checkColumn(c types.Field) error {
	isPlain := slices.Contains([]types.Kind{types.KindInt, types.KindBigInt, types.KindDouble, types.KindString, types.KindBytes}, c.Type.Kind)
	hasBadName := func(t types.Type) bool {
		return slices.ContainsFunc(t.Fields, func(f types.Field) bool { return !isIdentifier(f.Name) })
	}
	hasCollections := func(t types.Type) bool {
		return t.Kind == types.KindArray && (t.Elem.Kind == types.KindArray || t.Elem.Kind == types.KindMap)
	}
	switch {
	case s.Lossless:
		return nil
	case s.Format == JSONSchema && c.Type.Has(types.KindJSON):
		return errors.New("a schema needs a type for it; use a STRUCT, TEXT, or the format JSON")
	case s.Format == Kafka && !isPlain && c.Type.Kind != types.KindUUID:
		return errors.New("it only has INTEGER, BIGINT, DOUBLE, STRING and BYTES; choose another format, such as JSON")
	case s.Format == Delimited && c.Type.IsNested():
		return errors.New("it has no arrays, maps or structs; choose another format, such as JSON")
	case c.Type.Contains(func(t types.Type) bool { return t.Key != nil && t.Key.Kind != types.KindString }):
		return errors.New("the keys of a map must be of type STRING; add a CAST")
	case s.Format.IsProtobuf() && c.Type.Contains(hasCollections):
		return errors.New("an array cannot contain arrays or maps directly; put them in a STRUCT")
	case (s.Format == Avro || s.Format.IsProtobuf()) && (!s.Unwrapped && !isIdentifier(c.Name) || c.Type.Contains(hasBadName)):
		return errors.New("a name may only have letters, digits and underscores, and no digit first; rename it with AS")
	}
	return nil
}

func isIdentifier(name string) bool {
	return name != "" && name[0] > '9' && !strings.ContainsFunc(name, func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
	})
}

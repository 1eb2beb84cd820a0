// Package schema is what Avro, Protobuf and JSON Schema have in common: the interface of a parsed schema, the limits on
// untrusted input, and the conventions of Confluent's serializers. Each format is a subpackage, and package formats selects
// one by name. This package imports only the standard library, so a program links only the formats that it uses.
package schema

import (
	"crypto/sha256"
	"slices"
)

// Type is a schema format, by its name in the registry's API.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Import is a schema that another schema references. Parsers take the transitive set, dependencies first.
type Import struct {
	Name string // a full name in Avro, an import path in Protobuf, the target of $ref in JSON Schema
	Text string
}

// Schema is a parsed schema. It is safe for concurrent use.
//
// A payload is the part of a record that follows the magic byte and the schema id. A Protobuf payload begins with the
// message indexes. The Append methods return dst unchanged when they fail.
type Schema interface {
	// Type returns the format.
	Type() Type
	// Name returns the name that subject naming strategies use: the full name of the record or of the first message, or
	// the title. It is empty if the schema has none.
	Name() string
	// Canonical returns the text that a registry stores and returns. Parsing it gives the same text again.
	Canonical() string
	// Normalized returns the canonical text with everything sorted whose order has no meaning.
	Normalized() string
	// Resolution identifies what the names in the text stand for. Two schemas with the same text and the same imports can still
	// differ in it, because the order of the imports decides which wins when two define the same name.
	Resolution() [sha256.Size]byte
	// Changes lists the differences from old to this schema. A breaking change keeps this schema from reading data that
	// was written with old, by Confluent's rules for the level BACKWARD.
	Changes(old Schema, o Options) []Change
	// Validate checks a payload. The error is a *FieldError if one field is at fault.
	Validate(payload []byte) error
	// ValidateSteps is Validate, and also returns how many steps it took.
	ValidateSteps(payload []byte) (int, error)
	// AppendJSON appends a payload as one line of plain JSON. 64-bit numbers keep their digits.
	AppendJSON(dst, payload []byte) ([]byte, error)
	// AppendPayload is the reverse of AppendJSON. For Protobuf, message names the message; "" is the first.
	AppendPayload(dst, json []byte, message string) ([]byte, error)
	// FieldKinds returns the kinds of JSON that AppendPayload expects in each top-level field, for input that has no types, such
	// as CSV. message is as above.
	FieldKinds(message string) map[string]Kinds
}

// Options adjusts a comparison of schemas. The zero value means Confluent's defaults.
type Options struct {
	// Lenient selects the compatibility policy LENIENT, which affects only JSON Schema.
	Lenient bool
	// Metadata and OldMetadata are the metadata properties of the new and the old schema. Only ReservedProperty has an
	// effect. Confluent's registry checks it only if validateFields is set.
	Metadata, OldMetadata map[string]string
}

// ReservedProperty is the metadata property that lists, with commas, names that no top-level field may have.
const ReservedProperty = "confluent:reserved"

// Change is one difference between two schemas.
type Change struct {
	Rule     string // Confluent's name, such as READER_FIELD_MISSING_DEFAULT_VALUE
	Path     string // the field
	Message  string // a sentence that says what changed and, for a breaking change, what to do
	Breaking bool
}

// Rules that apply to every format. Both are breaking.
const (
	// RuleTypeChanged means that the two schemas have different formats.
	RuleTypeChanged = "SCHEMA_TYPE_CHANGED"
	// RuleTooComplex means that the comparison reached MaxCompareSteps or MaxCompareDepth before it had a verdict.
	RuleTooComplex = "TOO_COMPLEX"
)

// Breaking returns the breaking changes in a new slice.
func Breaking(changes []Change) []Change {
	return slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return !c.Breaking })
}

// FieldError is a fault in one field of a payload.
type FieldError struct {
	Path string // such as items[2].price
	Err  error
}

// Error names the field and the fault.
func (e *FieldError) Error() string { return "field " + e.Path + ": " + e.Err.Error() }

// Unwrap returns the fault.
func (e *FieldError) Unwrap() error { return e.Err }

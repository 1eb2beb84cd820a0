package connect

import (
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// Type is the type of a schema.
type Type string

// The types, each with the Go type of its values.
const (
	TypeInt8    Type = "int8"    // int8
	TypeInt16   Type = "int16"   // int16
	TypeInt32   Type = "int32"   // int32
	TypeInt64   Type = "int64"   // int64
	TypeFloat32 Type = "float32" // float32
	TypeFloat64 Type = "float64" // float64
	TypeBoolean Type = "boolean" // bool
	TypeString  Type = "string"  // string
	TypeBytes   Type = "bytes"   // []byte
	TypeArray   Type = "array"   // []any
	TypeMap     Type = "map"     // map[string]any if the keys are strings and not optional, otherwise Map
	TypeStruct  Type = "struct"  // *Struct
)

// The names of the logical types, each with the type of its schema and the Go type of its values.
const (
	DecimalName   = "org.apache.kafka.connect.data.Decimal"   // bytes with the parameter "scale"; Decimal
	DateName      = "org.apache.kafka.connect.data.Date"      // int32; time.Time at midnight UTC
	TimeName      = "org.apache.kafka.connect.data.Time"      // int32; time.Time on 1 January 1970 in UTC, to the millisecond
	TimestampName = "org.apache.kafka.connect.data.Timestamp" // int64; time.Time, to the millisecond
)

// Schema describes a key, a value or a part of one. The constants of [Type] and the logical types list the Go type of each value;
// null is an untyped nil. A schema with any other name has the Go type of its Type. A value without a schema may have any of these
// Go types except *Struct, and so may its elements.
//
// Do not change a schema once a record uses it. Converters and transforms cache their work by its address, so reuse it.
type Schema struct {
	// Type is the type of the values.
	Type Type
	// Optional allows null.
	Optional bool
	// Default is the value that replaces null, or nil.
	Default any
	// Name names a struct or a logical type.
	Name string
	// Version is the schema's version, or 0 if it has none.
	Version int
	// Doc describes the schema to people.
	Doc string
	// Parameters hold details of a logical type.
	Parameters map[string]string
	// Fields are the fields of a struct, in order.
	Fields []Field
	// Key describes the keys of a map.
	Key *Schema
	// Value describes the values of a map or the elements of an array.
	Value *Schema
}

// Field is a field of a struct.
type Field struct {
	// Name is unique in its struct.
	Name string
	// Schema describes the field's values.
	Schema *Schema
}

// DecimalSchema returns a new schema for decimals with scale digits after the point.
func DecimalSchema(scale int) *Schema {
	return &Schema{Type: TypeBytes, Name: DecimalName, Version: 1, Parameters: map[string]string{"scale": strconv.Itoa(scale)}}
}

// DateSchema returns a new schema for calendar days.
func DateSchema() *Schema { return &Schema{Type: TypeInt32, Name: DateName, Version: 1} }

// TimeSchema returns a new schema for times of day.
func TimeSchema() *Schema { return &Schema{Type: TypeInt32, Name: TimeName, Version: 1} }

// TimestampSchema returns a new schema for points in time.
func TimestampSchema() *Schema { return &Schema{Type: TypeInt64, Name: TimestampName, Version: 1} }

// FieldIndex returns the index of a field in Fields, or -1.
func (s *Schema) FieldIndex(name string) int {
	return slices.IndexFunc(s.Fields, func(f Field) bool { return f.Name == name })
}

// Struct is a value of a schema of [TypeStruct].
type Struct struct {
	// Schema lists the fields.
	Schema *Schema
	// Values holds one value for each field, in the schema's order.
	Values []any
}

// NewStruct returns a struct whose fields are all null.
func NewStruct(schema *Schema) *Struct {
	return &Struct{Schema: schema, Values: make([]any, len(schema.Fields))}
}

// Get returns the value of a field. It returns nil if the field is null, whatever its default, or does not exist.
func (s *Struct) Get(name string) any {
	if i := s.Schema.FieldIndex(name); i >= 0 {
		return s.Values[i]
	}
	return nil
}

// Set sets a field and returns s. It panics if the schema has no such field.
func (s *Struct) Set(name string, value any) *Struct {
	i := s.Schema.FieldIndex(name)
	if i < 0 {
		panic(fmt.Sprintf("connect: struct %q has no field %q", s.Schema.Name, name))
	}
	s.Values[i] = value
	return s
}

// Map is a map whose keys are not all strings. Its keys are unique.
type Map []MapEntry

// MapEntry is one entry of a [Map].
type MapEntry struct {
	// Key is the entry's key.
	Key any
	// Value is the entry's value.
	Value any
}

// Decimal is the exact number Unscaled × 10^-Scale.
type Decimal struct {
	// Unscaled holds the digits. It is never nil, and never changed.
	Unscaled *big.Int
	// Scale is the number of digits after the point. It equals the scale of the value's schema.
	Scale int
}

// String returns the number with all its digits and no exponent, such as "-0.50".
func (d Decimal) String() string {
	digits, negative := strings.CutPrefix(d.Unscaled.String(), "-")
	switch {
	case d.Scale > 0:
		digits = strings.Repeat("0", max(0, d.Scale+1-len(digits))) + digits
		digits = digits[:len(digits)-d.Scale] + "." + digits[len(digits)-d.Scale:]
	case digits != "0":
		digits += strings.Repeat("0", -d.Scale)
	}
	if negative {
		return "-" + digits
	}
	return digits
}

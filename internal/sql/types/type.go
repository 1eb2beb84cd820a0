// Package types has SQL's types and values: how they compare, how they convert, and how they are stored.
//
// A value is an `any` with the Go type that its [Kind] names, and NULL is nil. Values never change once they are built.
package types

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Kind is a type without its parameters. Stored plans contain these names.
type Kind string

// The kinds, with the Go types of their values.
const (
	KindNull      Kind = "NULL"      // only nil; the type of the literal NULL
	KindBoolean   Kind = "BOOLEAN"   // bool
	KindInt       Kind = "INTEGER"   // int32
	KindBigInt    Kind = "BIGINT"    // int64
	KindDecimal   Kind = "DECIMAL"   // Decimal, with the scale of its type
	KindDouble    Kind = "DOUBLE"    // float64
	KindString    Kind = "STRING"    // string
	KindBytes     Kind = "BYTES"     // []byte
	KindDate      Kind = "DATE"      // Date
	KindTime      Kind = "TIME"      // Time, or MicroTime if the type is Micro
	KindTimestamp Kind = "TIMESTAMP" // Timestamp, or MicroTimestamp if the type is Micro
	KindArray     Kind = "ARRAY"     // []any
	KindMap       Kind = "MAP"       // Map
	KindStruct    Kind = "STRUCT"    // Struct
	KindInterval  Kind = "INTERVAL"  // Interval
	KindJSON      Kind = "JSON"      // string, as CanonicalJSON writes it
	KindUUID      Kind = "UUID"      // string, as UUIDOf writes it
	KindUnit      Kind = "UNIT"      // int64, the milliseconds in a unit such as DAYS
)

// MaxPrecision is the most digits that a DECIMAL can have.
const MaxPrecision = 1000

// Type is the type of a column or an expression.
type Type struct {
	Kind Kind `json:"kind"`
	// Precision and Scale are the digits of a DECIMAL: all of them, and the ones after the point.
	Precision int `json:"precision,omitempty"`
	Scale     int `json:"scale,omitempty"`
	// Local marks a TIMESTAMP that shows a wall clock, as Postgres's timestamp without time zone does. Others are
	// instants.
	Local bool `json:"local,omitempty"`
	// Micro marks a TIME or a TIMESTAMP with microseconds. Others have milliseconds.
	Micro bool `json:"micro,omitempty"`
	// Object marks a BIGINT that identifies something in Postgres's catalog, and is shown as its name. It is not
	// stored, and Equal ignores it.
	Object Object `json:"-"`
	// IsOID marks such a BIGINT even if it is shown as a number. It is not stored either.
	IsOID bool `json:"-"`
	// Key is the type of a map's keys. Elem is the type of its values, or of an array's elements.
	Key  *Type `json:"key,omitempty"`
	Elem *Type `json:"elem,omitempty"`
	// Fields are the fields of a struct.
	Fields []Field `json:"fields,omitempty"`

	zone *Zone // see In
}

// Field is a field of a struct, or a column.
type Field struct {
	Name string `json:"name"`
	Type Type   `json:"type"`
}

// Of returns the type of a kind that has no parameters.
func Of(k Kind) Type { return Type{Kind: k} }

// DecimalOf returns a DECIMAL type.
func DecimalOf(precision, scale int) Type {
	return Type{Kind: KindDecimal, Precision: precision, Scale: scale}
}

// LocalTimestamp returns the TIMESTAMP with milliseconds and without a time zone.
func LocalTimestamp() Type { return Type{Kind: KindTimestamp, Local: true} }

// ArrayOf returns an ARRAY type.
func ArrayOf(elem Type) Type { return Type{Kind: KindArray, Elem: &elem} }

// MapOf returns a MAP type.
func MapOf(key, value Type) Type { return Type{Kind: KindMap, Key: &key, Elem: &value} }

// StructOf returns a STRUCT type.
func StructOf(fields ...Field) Type { return Type{Kind: KindStruct, Fields: fields} }

// String returns the type as a statement writes it.
func (t Type) String() string {
	switch t.Kind {
	case KindDecimal:
		if t.IsUnconstrained() {
			return "NUMERIC"
		}
		return fmt.Sprintf("DECIMAL(%d, %d)", t.Precision, t.Scale)
	case KindArray:
		return "ARRAY<" + t.Elem.String() + ">"
	case KindMap:
		return "MAP<" + t.Key.String() + ", " + t.Elem.String() + ">"
	case KindStruct:
		fields := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			fields[i] = f.String()
		}
		return "STRUCT<" + strings.Join(fields, ", ") + ">"
	}
	return string(t.Kind)
}

// String returns the field as a statement declares it.
func (f Field) String() string { return Quote(f.Name) + " " + f.Type.String() }

// Quote returns a name in backticks.
func Quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// Equal reports whether two types are the same, including the names of their fields.
func (t Type) Equal(u Type) bool {
	return t.Kind == u.Kind && t.Precision == u.Precision && t.Scale == u.Scale && t.Local == u.Local &&
		t.Micro == u.Micro && (t.Key == nil || t.Key.Equal(*u.Key)) && (t.Elem == nil || t.Elem.Equal(*u.Elem)) &&
		slices.EqualFunc(t.Fields, u.Fields, Field.Equal)
}

// Equal reports whether two fields have the same name and type.
func (f Field) Equal(g Field) bool { return f.Name == g.Name && f.Type.Equal(g.Type) }

// IsNumber reports whether the type is one of the four numeric ones.
func (t Type) IsNumber() bool { return t.numberRank() >= 0 }

// IsTemporal reports whether the type is DATE, TIME or TIMESTAMP.
func (t Type) IsTemporal() bool {
	return t.Kind == KindDate || t.Kind == KindTime || t.Kind == KindTimestamp
}

// IsText reports whether the type is STRING, or UUID, which can stand wherever text can.
func (t Type) IsText() bool { return t.Kind == KindString || t.Kind == KindUUID }

// IsNested reports whether the type is an ARRAY, a MAP or a STRUCT.
func (t Type) IsNested() bool {
	return t.Kind == KindArray || t.Kind == KindMap || t.Kind == KindStruct
}

// Contains reports whether match is true for the type or for a type inside it.
func (t Type) Contains(match func(Type) bool) bool {
	return match(t) || t.Key != nil && t.Key.Contains(match) || t.Elem != nil && t.Elem.Contains(match) ||
		slices.ContainsFunc(t.Fields, func(f Field) bool { return f.Type.Contains(match) })
}

// Rewrite returns a copy in which replace has replaced each type that is not nested.
func (t Type) Rewrite(replace func(Type) Type) Type {
	if !t.IsNested() {
		return replace(t)
	}

	if t.Key != nil {
		t.Key = new(t.Key.Rewrite(replace))
	}
	if t.Elem != nil {
		t.Elem = new(t.Elem.Rewrite(replace))
	}

	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		t.Fields[i].Type = f.Type.Rewrite(replace)
	}
	return t
}

// IsPrecise reports whether the type has microseconds or a UUID in it.
func (t Type) IsPrecise() bool { return t.HasMicros() || t.Has(KindUUID) }

// Coarse returns the type with milliseconds in place of microseconds, and text in place of UUIDs.
func (t Type) Coarse() Type {
	return t.Rewrite(func(t Type) Type {
		t.Micro = false
		if t.Kind == KindUUID {
			t.Kind = KindString
		}
		return t
	})
}

// IsExtended reports whether the type has a part that ksqlDB's types lack.
func (t Type) IsExtended() bool {
	return t.IsPrecise() || t.Has(KindInterval) || t.Has(KindJSON) || t.Contains(Type.IsUnconstrained)
}

// IsUnconstrained reports whether the type is the NUMERIC without a precision.
func (t Type) IsUnconstrained() bool { return t.Kind == KindDecimal && t.Precision == 0 }

// CheckStorable returns an error if the columns of a topic cannot have the type in ksqlDB's dialect.
func (t Type) CheckStorable() error {
	switch {
	case t.Has(KindInterval):
		return errors.New("a topic cannot hold an INTERVAL; store its text, or EXTRACT(EPOCH FROM value)")
	case t.Has(KindJSON):
		return errors.New("a topic cannot hold the type JSON; store it as TEXT, on which -> and ->> work too")
	case t.Contains(Type.IsUnconstrained):
		return errors.New("a topic cannot hold a NUMERIC without a precision, such as a quotient or a mean; " +
			"use a type such as NUMERIC(18, 4) or DOUBLE PRECISION, with a CAST in a query")
	}

	return nil
}

// Has reports whether the type, or a type inside it, has a kind.
func (t Type) Has(k Kind) bool { return t.Contains(func(t Type) bool { return t.Kind == k }) }

// FieldIndex returns the index of the field with exactly this name, or -1.
func (t Type) FieldIndex(name string) int {
	return slices.IndexFunc(t.Fields, func(f Field) bool { return f.Name == name })
}

// fieldIndexes returns FieldIndex for many calls.
func (t Type) fieldIndexes() func(name string) int {
	const linearUpTo = 16
	if len(t.Fields) <= linearUpTo {
		return t.FieldIndex
	}

	positions := make(map[string]int, len(t.Fields)) // counted from 1
	for i, f := range slices.Backward(t.Fields) {
		positions[f.Name] = i + 1
	}

	return func(name string) int { return positions[name] - 1 }
}

// AsDecimal returns the DECIMAL that holds all values of an integer type. It returns other types as they are.
func (t Type) AsDecimal() Type {
	switch t.Kind {
	case KindInt:
		return DecimalOf(10, 0)
	case KindBigInt:
		return DecimalOf(19, 0)
	}
	return t
}

// Widening returns how many steps a number takes to become the kind to, in the order INTEGER, BIGINT, DECIMAL, DOUBLE. It returns a
// negative number if there is no such way.
func (t Type) Widening(to Kind) int {
	if !t.IsNumber() {
		return -1
	}
	return Of(to).numberRank() - t.numberRank()
}

func (t Type) numberRank() int {
	return slices.Index([]Kind{KindInt, KindBigInt, KindDecimal, KindDouble}, t.Kind)
}

// Common returns the narrowest type that holds the values of both types, if there is one. Two structs give the fields of both.
func Common(a, b Type) (Type, bool) {
	switch {
	case a.Kind == KindNull:
		return b, true
	case b.Kind == KindNull:
		return a, true
	case a.IsNumber() && b.IsNumber():
		return commonNumber(a, b), true
	case a.Kind == KindDate && b.Kind == KindTimestamp:
		return b, true
	case a.Kind == KindTimestamp && b.Kind == KindDate:
		return a, true
	case a.IsText() && b.IsText() && a.Kind != b.Kind:
		return Of(KindString), true
	case a.Kind != b.Kind:
		return Type{}, false
	case a.Kind == KindArray:
		elem, ok := Common(*a.Elem, *b.Elem)
		return ArrayOf(elem), ok
	case a.Kind == KindMap:
		key, keyOK := Common(*a.Key, *b.Key)
		value, valueOK := Common(*a.Elem, *b.Elem)
		return MapOf(key, value), keyOK && valueOK
	case a.Kind == KindStruct:
		return commonStruct(a, b)
	}

	a.Local = a.Local && b.Local
	a.Micro = a.Micro || b.Micro
	return a, true
}

func commonNumber(a, b Type) Type {
	if a.numberRank() < b.numberRank() {
		a, b = b, a
	}
	if a.Kind != KindDecimal {
		return a
	}
	if a.IsUnconstrained() || b.IsUnconstrained() {
		return Numeric()
	}
	b = b.AsDecimal()
	scale := max(a.Scale, b.Scale)
	return DecimalOf(max(a.Precision-a.Scale, b.Precision-b.Scale)+scale, scale)
}

func commonStruct(a, b Type) (Type, bool) {
	common := StructOf(slices.Clone(a.Fields)...)
	indexOf := a.fieldIndexes()
	for _, f := range b.Fields {
		i := indexOf(f.Name)
		if i < 0 {
			common.Fields = append(common.Fields, f)
			continue
		}
		var ok bool
		if common.Fields[i].Type, ok = Common(a.Fields[i].Type, f.Type); !ok {
			return Type{}, false
		}
	}
	return common, true
}

// CatalogName returns the short name that Postgres has for the type, or for its elements.
func (t Type) CatalogName() string {
	switch t.Kind {
	case KindArray:
		return t.Elem.CatalogName()
	case KindBoolean:
		return "bool"
	case KindInt:
		return "int4"
	case KindBigInt:
		return "int8"
	case KindDecimal:
		return "numeric"
	case KindDouble:
		return "float8"
	case KindString:
		return "text"
	case KindBytes:
		return "bytea"
	case KindJSON:
		return "jsonb"
	case KindTimestamp:
		if t.Local {
			return "timestamp"
		}
		return "timestamptz"
	}

	return strings.ToLower(string(t.Kind))
}

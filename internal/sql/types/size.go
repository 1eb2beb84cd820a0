package types

import (
	"strings"
	"unicode/utf8"
)

// Sizer is the state of an aggregate that is not a value, and whose memory depends on its rows.
type Sizer interface {
	// Size estimates the bytes of that memory.
	Size() int
}

// Size estimates the bytes of memory that a value takes.
func Size(v any) int {
	const word, slice = 16, 40 // an interface, and one that holds a slice
	switch v := v.(type) {
	case nil, bool:
		return word
	case string:
		return 2*word + len(v)
	case []byte:
		return slice + len(v)
	case Decimal:
		return 2*slice + v.Unscaled.BitLen()/8
	case []any:
		return slice + RowSize(v)
	case Struct:
		return slice + RowSize(v)
	case Map:
		size := slice
		for _, e := range v {
			size += Size(e.Key) + Size(e.Value)
		}
		return size
	case int32, int64, float64:
	case Sizer:
		return word + v.Size()
	}
	return word + 8
}

// RowSize is Size for the values of a row.
func RowSize(row Row) (size int) {
	for _, v := range row {
		size += Size(v)
	}
	return size
}

// TextSize returns an upper bound for the bytes of a value as JSON or as Text. That can be far more than its Size, because
// characters are escaped, and each struct repeats the names of its fields.
func TextSize(v any, t *Type) int {
	const (
		punctuation = 4  // quotes and separators
		scalar      = 28 // a BIGINT, a DOUBLE or a time
	)

	size := punctuation
	switch v := v.(type) {
	case nil, bool:
		size += len("false")
	case int32:
		size += len("-2147483648")
	case string:
		size += escapedSize(v)
	case []byte:
		size += (len(v) + 2) / 3 * 4
	case Timestamp, MicroTimestamp:
		size += len("-292277-12-31T23:59:01.123456+00:53:28")
	case Interval:
		size += len("-178956970 years -11 mons -2147483648 days -2562047788:00:54.775808")
	case Decimal:
		size += len("-0.") + max(v.Unscaled.BitLen()/3+1, v.Scale)
	case []any:
		for _, item := range v {
			size += TextSize(item, t.Elem)
		}
	case Map:
		for _, e := range v {
			size += TextSize(e.Key, t.Key) + TextSize(e.Value, t.Elem)
		}
	case Struct:
		size += len("Struct{}")
		for i, field := range v {
			size += nameSize(t.Fields[i].Name) + punctuation + TextSize(field, &t.Fields[i].Type)
		}
	default:
		size += scalar
	}

	return size
}

// nameSize is escapedSize for the name of a field. It does not read a long name, which a large array has many times.
func nameSize(name string) int {
	const longName = 256

	if len(name) > longName {
		return len(`\u0000`) * len(name)
	}

	return escapedSize(name)
}

// escapedSize returns an upper bound for the length of a text in a JSON string.
func escapedSize(text string) int {
	size := len(text)
	for _, r := range text {
		switch {
		case r == '"' || r == '\\' || r == '\n':
			size++
		case r < ' ' || r == utf8.RuneError:
			size += len(`\u0000`) - 1
		}
	}

	return size
}

// CastSize returns about the memory that a value takes once it is cast to another type.
func CastSize(v any, from, to *Type) int {
	size := Size(nil)
	switch v := v.(type) {
	case nil:
		return size
	case []any:
		for i := 0; i < len(v) && to.Kind == KindArray; i++ {
			size += CastSize(v[i], from.Elem, to.Elem)
		}
	case Map:
		for i := 0; i < len(v) && to.Kind == KindMap; i++ {
			size += CastSize(v[i].Key, from.Key, to.Key) + CastSize(v[i].Value, from.Elem, to.Elem)
		}
	case Struct:
		size += Size(nil) * len(to.Fields)
		for i, field := range v {
			if field != nil {
				size += structFieldCastSize(field, &from.Fields[i], to, i)
			}
		}
	}

	switch to.Kind {
	case KindString, KindJSON:
		return size + TextSize(v, from)
	case KindDecimal:
		return size + Size(DecimalFromInt(0)) + to.Precision/2
	}

	return size + Size(int64(0))
}

// structFieldCastSize is CastSize for the field at an index of a struct. The target has it at the same index, or at another, or
// not at all.
func structFieldCastSize(v any, from *Field, to *Type, index int) int {
	if index >= len(to.Fields) || to.Fields[index].Name != from.Name {
		index = to.FieldIndex(from.Name)
	}
	if index < 0 {
		return 0
	}

	return CastSize(v, &from.Type, &to.Fields[index].Type)
}

// Size estimates the bytes that a type takes when it is written out.
func (t Type) Size() int {
	const part = 32

	size := part
	if t.Key != nil {
		size += t.Key.Size()
	}
	if t.Elem != nil {
		size += t.Elem.Size()
	}
	for _, f := range t.Fields {
		size += len(f.Name) + f.Type.Size()
	}

	return size
}

// HasFixedSize reports whether all values of a type take about the same memory.
func (t Type) HasFixedSize() bool {
	return !t.IsNested() && t.Kind != KindString && t.Kind != KindBytes && t.Kind != KindJSON
}

// HasRepeatedStruct reports whether a type has a struct inside an array or a map.
func (t Type) HasRepeatedStruct() bool {
	return t.Contains(func(t Type) bool { return t.Elem != nil && t.Elem.Kind == KindStruct })
}

// Detach returns a copy of a value whose text shares no memory with other values. A part of a text keeps the whole in memory.
func Detach(v any) any {
	switch v := v.(type) {
	case string:
		return strings.Clone(v)
	case []any:
		return detachAll(v)
	case Struct:
		return Struct(detachAll(v))
	case Map:
		entries := make(Map, len(v))
		for i, e := range v {
			entries[i] = Entry{Key: Detach(e.Key), Value: Detach(e.Value)}
		}
		return entries
	}

	return v
}

func detachAll(values []any) []any {
	copies := make([]any, len(values))
	for i, v := range values {
		copies[i] = Detach(v)
	}

	return copies
}

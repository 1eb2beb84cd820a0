// Package jsontree holds a JSON text as a tree. Unlike the maps of encoding/json, it keeps the order of members, which is
// part of a schema's canonical text, and it limits depth and size while it reads.
package jsontree

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/jsonscan"
)

// Kind is the type of a JSON value.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Bool
	Number
	String
	Array
	Object
)

// String returns the name that JSON Schema has for the kind.
func (k Kind) String() string {
	return [...]string{"null", "boolean", "number", "string", "array", "object"}[k]
}

// Value is a JSON value.
type Value struct {
	Kind  Kind
	Key   string  // its name, if it is a member of an object
	Text  string  // the content of a string, or the literal of another scalar
	Items []Value // the items of an array, or the members of an object, whose keys are distinct
}

// Get returns a member of an object, or nil. It takes linear time, and v may be nil.
func (v *Value) Get(key string) *Value {
	if v == nil || v.Kind != Object {
		return nil
	}
	for i := range v.Items {
		if v.Items[i].Key == key {
			return &v.Items[i]
		}
	}
	return nil
}

// Is reports whether v exists and has the kind.
func (v *Value) Is(k Kind) bool { return v != nil && v.Kind == k }

// Str returns the content of a string, and "" for nil and for other values.
func (v *Value) Str() string {
	if !v.Is(String) {
		return ""
	}
	return v.Text
}

// Describe names a value for an error about a payload. It never shows the content, which may be confidential.
func (v *Value) Describe() string {
	return [...]string{"null", "a boolean", "a number", "a string", "an array", "an object"}[v.Kind]
}

// Sorted returns a copy of v in which the members of every object are sorted by key.
func (v *Value) Sorted() Value {
	c := *v
	c.Items = slices.Clone(v.Items)
	for i := range c.Items {
		c.Items[i] = c.Items[i].Sorted()
	}
	if c.Kind == Object {
		slices.SortStableFunc(c.Items, func(a, b Value) int { return strings.Compare(a.Key, b.Key) })
	}
	return c
}

// Append appends v as compact JSON.
func (v *Value) Append(dst []byte) []byte {
	switch v.Kind {
	case String:
		return AppendString(dst, v.Text)
	case Array, Object:
		brackets := "[]"
		if v.Kind == Object {
			brackets = "{}"
		}
		dst = append(dst, brackets[0])
		for i := range v.Items {
			if i > 0 {
				dst = append(dst, ',')
			}
			if v.Kind == Object {
				dst = append(AppendString(dst, v.Items[i].Key), ':')
			}
			dst = v.Items[i].Append(dst)
		}
		return append(dst, brackets[1])
	}
	return append(dst, v.Text...)
}

// String returns v as compact JSON.
func (v *Value) String() string { return string(v.Append(nil)) }

// AppendString appends s as a JSON string. It escapes what Java's Jackson escapes, and replaces invalid UTF-8.
func AppendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	if jsonscan.PlainPrefix(s) == len(s) && utf8.ValidString(s) {
		return append(append(dst, s...), '"')
	}
	for _, r := range s {
		dst = AppendRune(dst, r)
	}
	return append(dst, '"')
}

// AppendRune appends one character of a JSON string.
func AppendRune(dst []byte, r rune) []byte {
	if r >= ' ' && r != '"' && r != '\\' {
		return utf8.AppendRune(dst, r)
	}
	if i := strings.IndexRune("\"\\\b\f\n\r\t", r); i >= 0 {
		return append(dst, '\\', `"\bfnrt`[i])
	}
	return append(dst, '\\', 'u', '0', '0', byte('0'+r>>4), "0123456789ABCDEF"[r&15])
}

// AppendFloat appends a number of 32 or 64 bits. NaN and the infinities become strings, as in Avro's and Protobuf's JSON.
func AppendFloat(dst []byte, f float64, bits int) []byte {
	switch abs := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case abs != 0 && (abs < 1e-6 || abs >= 1e21):
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

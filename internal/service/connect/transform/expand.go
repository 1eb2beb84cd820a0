package transform

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/jsonscan"
)

// maxExpandedDepth is the nesting beyond which a payload stays text.
const maxExpandedDepth = 64

// schemaSet gives equal schemas one address, by which converters cache their work.
type schemaSet map[string]*connect.Schema

func (set schemaSet) intern(s *connect.Schema) *connect.Schema {
	text, err := json.Marshal(s)
	if err != nil {
		return s
	}
	if set[string(text)] == nil {
		if len(set) >= cacheSize {
			clear(set)
		}
		set[string(text)] = s
	}
	return set[string(text)]
}

// expandJSON turns a JSON object or array into a value with a schema. Members that are null or empty arrays have no type, and are
// left out. It fails for other text, and for an array whose elements have different types.
func (set schemaSet) expandJSON(text, name string) (s *connect.Schema, v any, ok bool) {
	scanner := &jsonscan.Scanner{Data: []byte(text), MaxDepth: maxExpandedDepth}
	v, ok = inferJSON(scanner, &s, name)
	if !ok || scanner.End() != nil || s == nil || s.Type != connect.TypeStruct && s.Type != connect.TypeArray {
		return nil, nil, false
	}

	s = set.intern(s)
	return s, conform(s, v), true
}

// inferJSON reads a value, and widens *s to hold it.
func inferJSON(scanner *jsonscan.Scanner, s **connect.Schema, name string) (v any, ok bool) {
	switch scanner.Peek() {
	case '{':
		return inferObject(scanner, s, name)
	case '[':
		return inferArray(scanner, s, name)
	case '"':
		return string(scanner.Text()), widen(s, connect.TypeString)
	}

	literal := string(scanner.Literal())
	switch literal {
	case "null":
		return nil, true
	case "true", "false":
		return literal == "true", widen(s, connect.TypeBoolean)
	}

	number := json.Number(literal)
	n, err := number.Int64()
	switch {
	case err == nil && n == int64(int32(n)):
		return number, widen(s, connect.TypeInt32)
	case err == nil:
		return number, widen(s, connect.TypeInt64)
	}

	// A longer integer would lose digits.
	_, err = number.Float64()
	return number, err == nil && strings.ContainsAny(literal, ".eE") && widen(s, connect.TypeFloat64)
}

func inferArray(scanner *jsonscan.Scanner, s **connect.Schema, name string) (any, bool) {
	var element *connect.Schema
	if *s != nil {
		element = (*s).Value
	}
	elements := []any{}
	for scanner.More(len(elements), ']') {
		v, ok := inferJSON(scanner, &element, name)
		if !ok {
			return nil, false
		}
		elements = append(elements, v)
	}
	if element == nil {
		return nil, true
	} else if !widen(s, connect.TypeArray) {
		return nil, false
	}
	(*s).Value = element
	return elements, true
}

func inferObject(scanner *jsonscan.Scanner, s **connect.Schema, name string) (any, bool) {
	if !widen(s, connect.TypeStruct) {
		return nil, false
	}
	object, members := *s, map[string]any{}
	object.Name = name
	for n := 0; scanner.More(n, '}'); n++ {
		key := string(scanner.Key())
		var field *connect.Schema
		i := object.FieldIndex(key)
		if i >= 0 {
			field = object.Fields[i].Schema
		}
		v, ok := inferJSON(scanner, &field, name+"."+key)
		if !ok {
			return nil, false
		}
		members[key] = v
		if i < 0 && field != nil {
			object.Fields = append(object.Fields, connect.Field{Name: key, Schema: field})
		}
	}
	return members, true
}

func widen(s **connect.Schema, t connect.Type) bool {
	if *s == nil {
		*s = &connect.Schema{Type: t, Optional: true}
	}
	numbers := []connect.Type{connect.TypeInt32, connect.TypeInt64, connect.TypeFloat64}
	if has, needs := slices.Index(numbers, (*s).Type), slices.Index(numbers, t); has >= 0 && needs >= 0 {
		(*s).Type = numbers[max(has, needs)]
		return true
	}
	return (*s).Type == t
}

// conform gives a value the Go types of its final schema.
func conform(s *connect.Schema, v any) any {
	switch v := v.(type) {
	case json.Number:
		n, _ := v.Int64()
		f, _ := v.Float64()
		return map[connect.Type]any{connect.TypeInt32: int32(n), connect.TypeInt64: n, connect.TypeFloat64: f}[s.Type]
	case []any:
		for i := range v {
			v[i] = conform(s.Value, v[i])
		}
	case map[string]any:
		object := connect.NewStruct(s)
		for i, f := range s.Fields {
			object.Values[i] = conform(f.Schema, v[f.Name])
		}
		return object
	}
	return v
}

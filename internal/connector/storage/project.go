package storage

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectvalue"
)

// canProject reports whether each value of one schema can be written with another, without losing anything.
func canProject(from, to *connect.Schema) bool {
	if from == nil || to == nil || from.Optional && !to.Optional || from.Name != to.Name || from.Version > to.Version {
		return false
	}
	if connectvalue.IsLogical(from) && (from.Type != to.Type || !maps.Equal(from.Parameters, to.Parameters)) {
		return false
	}
	if from.Type != to.Type {
		integers := []connect.Type{connect.TypeInt8, connect.TypeInt16, connect.TypeInt32, connect.TypeInt64}
		width := slices.Index(integers, from.Type)
		widens := width >= 0 && width < slices.Index(integers, to.Type) || from.Type == connect.TypeFloat32 && to.Type == connect.TypeFloat64
		return widens && !connectvalue.IsLogical(to)
	}
	switch from.Type {
	case connect.TypeArray:
		return canProject(from.Value, to.Value)
	case connect.TypeMap:
		return canProject(from.Key, to.Key) && canProject(from.Value, to.Value)
	}
	for _, f := range from.Fields {
		if i := to.FieldIndex(f.Name); i < 0 || !canProject(f.Schema, to.Fields[i].Schema) {
			return false
		}
	}
	return !slices.ContainsFunc(to.Fields, func(f connect.Field) bool {
		return from.FieldIndex(f.Name) < 0 && !f.Schema.Optional && f.Schema.Default == nil
	})
}

// project returns a value in a schema that canProject has accepted. New fields get their defaults.
func project(value any, to *connect.Schema) any {
	if n, ok := connectvalue.Int(value); ok {
		switch to.Type {
		case connect.TypeInt16:
			return int16(n)
		case connect.TypeInt32:
			return int32(n)
		case connect.TypeInt64:
			return n
		}
	}
	switch v := value.(type) {
	case float32:
		if to.Type == connect.TypeFloat64 {
			return float64(v)
		}
	case []any:
		elements := make([]any, len(v))
		for i := range v {
			elements[i] = project(v[i], to.Value)
		}
		return elements
	case map[string]any, connect.Map:
		entries := connect.Map{}
		for _, e := range connectvalue.Entries(v) {
			entries = append(entries, connect.MapEntry{Key: project(e.Key, to.Key), Value: project(e.Value, to.Value)})
		}
		return entries
	case *connect.Struct:
		projected := connect.NewStruct(to)
		for i, f := range to.Fields {
			projected.Values[i] = f.Schema.Default
			if j := v.Schema.FieldIndex(f.Name); j >= 0 {
				projected.Values[i] = project(v.Values[j], f.Schema)
			}
		}
		return projected
	}
	return value
}

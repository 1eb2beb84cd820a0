package transform

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// fieldPlugins returns the transforms that select, rename, wrap and mask fields.
func fieldPlugins() []Plugin {
	list := func(name, doc string) connect.Key { return connect.Key{Name: name, Type: connect.KeyList, Doc: doc} }
	return slices.Concat(
		keyAndValue("ExtractField", extractField, requiredKey("field", connect.KeyString, "The field that replaces the whole."),
			connect.Key{Name: "field.syntax.version", Default: "V1", Values: []string{"V1", "V2"},
				Doc: "With V2, dots lead into nested fields, and backticks quote a name."},
			useDefaultsKey()),
		keyAndValue("HoistField", hoistField, requiredKey("field", connect.KeyString, "The only field of the new struct or map.")),
		keyAndValue("MaskField", maskField, requiredKey("fields", connect.KeyList, "The fields to mask."),
			connect.Key{Name: "replacement", Doc: "The new value of strings and numbers. The default is the type's zero."},
			useDefaultsKey(), optionalFieldsKey()),
		keyAndValue("ReplaceField", replaceField, list("exclude", "The fields to drop."), list("include", "The only fields to keep."),
			list("renames", "Pairs of old:new."), list("blacklist", "The former name of exclude."),
			list("whitelist", "The former name of include."), useDefaultsKey(), optionalFieldsKey()),
		keyAndValue("SetSchemaMetadata", setSchemaMetadata, connect.Key{Name: "schema.name", Doc: "The schema's new name."},
			connect.Key{Name: "schema.version", Type: connect.KeyInt, Doc: "The schema's new version."}, useDefaultsKey()),
		[]Plugin{newPlugin("ValueToKey", valueToKey, requiredKey("fields", connect.KeyList, "The fields of the new key."), useDefaultsKey())},
	)
}

func extractField(config settings) (partTransform, error) {
	path, defaults := []string{config.String("field")}, config.defaults
	if config.String("field.syntax.version") == "V2" {
		var ok bool
		if path, ok = splitPath(path[0]); !ok {
			return nil, &connect.KeyError{Key: "field", Reason: "a backtick is not closed"}
		}
	}
	return func(_ *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
		for _, name := range path {
			parent, isStruct := v.(*connect.Struct)
			members, isMap := v.(map[string]any)
			switch {
			case v != nil && !isStruct && (!isMap || s != nil):
				return nil, nil, errNoFields(v)
			case s == nil && !isStruct:
				v = members[name]
				continue
			case isStruct:
				s = parent.Schema
			}
			i := s.FieldIndex(name)
			if i < 0 {
				return nil, nil, errNoField(name)
			}
			if s = s.Fields[i].Schema; isStruct {
				v = defaults.Field(parent, i)
			}
		}
		return s, v, nil
	}, nil
}

// splitPath splits a path at its dots. A name in backticks may have dots.
func splitPath(text string) (path []string, ok bool) {
	for more := true; more; {
		var name string
		if quoted, isQuoted := strings.CutPrefix(text, "`"); !isQuoted {
			name, text, more = strings.Cut(text, ".")
		} else if name, text, more = strings.Cut(quoted, "`."); !more {
			if name, ok = strings.CutSuffix(quoted, "`"); !ok {
				return nil, false
			}
		}
		path = append(path, name)
	}
	return path, true
}

func hoistField(config settings) (partTransform, error) {
	name := config.String("field")
	schemaFor := memo(func(s *connect.Schema) (*connect.Schema, error) {
		return structOf(&connect.Schema{}, []connect.Field{{Name: name, Schema: s}})
	})
	return func(_ *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
		if s == nil {
			return nil, map[string]any{name: v}, nil
		}
		s, err := schemaFor(s)
		return s, &connect.Struct{Schema: s, Values: []any{v}}, err
	}, nil
}

// projection is a struct schema that has some fields of another one.
type projection struct {
	schema  *connect.Schema
	sources []int // the index of each field in the other schema, or -1 for a new one
}

// projecting returns a function that gives each struct the projection that derive returns for its schema.
func projecting(derive func(*connect.Schema) (projection, error), defaults *connect.Defaults) structTransform {
	projectionFor := memo(derive)
	return func(_ *connect.Record, v *connect.Struct) (*connect.Struct, error) {
		p, err := projectionFor(v.Schema)
		if err != nil {
			return nil, err
		}
		result := connect.NewStruct(p.schema)
		for i, source := range p.sources {
			if source >= 0 {
				result.Values[i] = defaults.Field(v, source)
			}
		}
		return result, nil
	}
}

// project returns the fields of s for which rename returns a name.
func project(s *connect.Schema, rename func(name string) string) (p projection, err error) {
	var fields []connect.Field
	for i, f := range s.Fields {
		if f.Name = rename(f.Name); f.Name != "" {
			fields, p.sources = append(fields, f), append(p.sources, i)
		}
	}
	p.schema, err = structOf(s, fields)
	return p, err
}

// renameFields returns a transform that keeps the fields for which rename returns a name.
func renameFields(rename func(name string) string, defaults *connect.Defaults) partTransform {
	ofStruct := projecting(func(s *connect.Schema) (projection, error) { return project(s, rename) }, defaults)
	return byShape(ofStruct, func(_ *connect.Record, v map[string]any) (map[string]any, error) {
		renamed := make(map[string]any, len(v))
		for name, value := range v {
			// A renamed field replaces one that already has its new name.
			newName := rename(name)
			if _, taken := renamed[newName]; newName != "" && (!taken || newName != name) {
				renamed[newName] = value
			}
		}
		return renamed, nil
	})
}

func replaceField(config settings) (partTransform, error) {
	exclude, include := append(config.List("exclude"), config.List("blacklist")...), append(config.List("include"), config.List("whitelist")...)
	renames, err := pairs(config, "renames")
	replacing := renameFields(func(name string) string {
		if slices.Contains(exclude, name) || len(include) > 0 && !slices.Contains(include, name) {
			return ""
		}
		return cmp.Or(renames[name], name)
	}, config.defaults)

	// With include, a field of any other name is dropped anyway.
	if len(include) > 0 {
		return replacing, err
	}

	return hiding(config, exclude, replacing), err
}

func setSchemaMetadata(config settings) (partTransform, error) {
	name, version, defaults := config.String("schema.name"), int(config.Int("schema.version")), config.defaults
	if name == "" && version == 0 {
		return nil, &connect.KeyError{Key: "schema.name", Reason: "set schema.name, schema.version or both"}
	}
	schemaFor := memo(func(s *connect.Schema) (*connect.Schema, error) {
		changed := *s
		changed.Name, changed.Version = cmp.Or(name, s.Name), cmp.Or(version, s.Version)
		return &changed, nil
	})
	return func(_ *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
		if s == nil && v != nil {
			return nil, nil, errors.New("the record has no schema; choose a converter that reads one")
		} else if s == nil {
			return nil, nil, nil
		}
		changed, err := schemaFor(s)
		if old, ok := v.(*connect.Struct); ok {
			v = &connect.Struct{Schema: changed, Values: fieldValues(old, defaults)}
		} else if v != nil && values.IsLogical(s) != values.IsLogical(changed) {
			// The name decides the Go type of the value.
			if v, err = values.Physical(s, v); err == nil {
				v, err = values.Logical(changed, v)
			}
		}
		return changed, v, err
	}, nil
}

func valueToKey(config settings) (transform, error) {
	names, defaults := config.List("fields"), config.defaults
	ofStruct := projecting(func(s *connect.Schema) (p projection, err error) {
		var fields []connect.Field
		for _, name := range names {
			i := s.FieldIndex(name)
			if i < 0 {
				return p, errNoField(name)
			}
			fields, p.sources = append(fields, s.Fields[i]), append(p.sources, i)
		}
		p.schema, err = structOf(&connect.Schema{}, fields)
		return p, err
	}, defaults)
	keyOf := byShape(ofStruct, func(_ *connect.Record, v map[string]any) (map[string]any, error) {
		key := make(map[string]any, len(names))
		for _, name := range names {
			key[name] = v[name]
		}
		return key, nil
	})
	return func(r *connect.Record) (_ bool, err error) {
		if r.Value == nil {
			return false, errors.New("a tombstone has no fields; add the predicate RecordIsTombstone with negate=true")
		}
		r.KeySchema, r.Key, err = keyOf(r, r.ValueSchema, r.Value)
		return true, err
	}, nil
}

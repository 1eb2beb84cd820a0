package transform

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// cacheSize is how many schemas a transform remembers.
const cacheSize = 256

// partTransform returns the new key or value of a record, and its schema.
type partTransform func(r *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error)

// keyAndValue returns the two plugins of a transform, name$Key and name$Value.
func keyAndValue(name string, open func(settings) (partTransform, error), keys ...connect.Key) []Plugin {
	plugin := func(suffix string, part func(*connect.Record) (**connect.Schema, *any)) Plugin {
		return newPlugin(name+suffix, func(config settings) (transform, error) {
			change, err := open(config)
			return func(r *connect.Record) (_ bool, err error) {
				s, v := part(r)
				*s, *v, err = change(r, *s, *v)
				return true, err
			}, err
		}, keys...)
	}
	return []Plugin{
		plugin("$Key", func(r *connect.Record) (**connect.Schema, *any) { return &r.KeySchema, &r.Key }),
		plugin("$Value", func(r *connect.Record) (**connect.Schema, *any) { return &r.ValueSchema, &r.Value }),
	}
}

// partReader is a transform that goes by a record's key or value, and leaves that alone.
type partReader func(r *connect.Record, s *connect.Schema, v any) (keep bool, err error)

// readingKeyOrValue is like keyAndValue, for a partReader.
func readingKeyOrValue(name string, open func(settings) (partReader, error), keys ...connect.Key) []Plugin {
	return []Plugin{
		newPlugin(name+"$Key", func(config settings) (transform, error) {
			read, err := open(config)
			return func(r *connect.Record) (bool, error) { return read(r, r.KeySchema, r.Key) }, err
		}, keys...),
		newPlugin(name+"$Value", func(config settings) (transform, error) {
			read, err := open(config)
			return func(r *connect.Record) (bool, error) { return read(r, r.ValueSchema, r.Value) }, err
		}, keys...),
	}
}

// inPackage moves plugins from Kafka's Java package to another.
func inPackage(prefix string, groups ...[]Plugin) []Plugin {
	plugins := slices.Concat(groups...)
	for i := range plugins {
		plugins[i].Class = prefix + shortName(plugins[i].Class)
	}
	return plugins
}

func newPlugin(name string, open func(settings) (transform, error), keys ...connect.Key) Plugin {
	return Plugin{Definition: connect.Definition{Class: transformPackage + name, Keys: keys}, newTransform: open}
}

func requiredKey(name string, t connect.KeyType, doc string) connect.Key {
	return connect.Key{Name: name, Type: t, Required: true, Importance: connect.High, Doc: doc}
}

// choiceKey returns a key whose default is the first of its values.
func choiceKey(name, doc string, choices ...string) connect.Key {
	return connect.Key{Name: name, Default: choices[0], Values: choices, Doc: doc}
}

const keyUseDefaults = "replace.null.with.default"

func useDefaultsKey() connect.Key {
	return connect.Key{Name: keyUseDefaults, Type: connect.KeyBoolean, Default: "false", Doc: "Whether a field's default replaces null."}
}

// The two shapes of a value with fields.
type (
	structTransform func(*connect.Record, *connect.Struct) (*connect.Struct, error)
	mapTransform    func(*connect.Record, map[string]any) (map[string]any, error)
)

// byShape returns a transform that leaves null alone, and otherwise calls the function for a struct or for a map.
func byShape(ofStruct structTransform, ofMap mapTransform) partTransform {
	return func(r *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
		switch v := v.(type) {
		case nil:
			return s, nil, nil
		case *connect.Struct:
			changed, err := ofStruct(r, v)
			if err != nil {
				return nil, nil, err
			}
			return changed.Schema, changed, nil
		case map[string]any:
			if s == nil {
				changed, err := ofMap(r, v)
				return nil, changed, err
			}
		}
		return nil, nil, errNoFields(v)
	}
}

func errNoFields(v any) error {
	return fmt.Errorf("expected a struct or a map without a schema, found %s; check the converter, or add HoistField", values.Describe(v))
}

func errNoField(name string) error {
	return fmt.Errorf("the record has no field %q; correct the name, or add a predicate", name)
}

// memo returns a function that calls derive once for each schema, so that records with one schema get one new schema.
func memo[T any](derive func(*connect.Schema) (T, error)) func(*connect.Schema) (T, error) {
	cache := map[*connect.Schema]T{}
	return func(s *connect.Schema) (T, error) {
		if known, ok := cache[s]; ok {
			return known, nil
		}
		derived, err := derive(s)
		if err == nil {
			if len(cache) >= cacheSize {
				clear(cache)
			}
			cache[s] = derived
		}
		return derived, err
	}
}

// structOf returns a struct schema with the name, version, doc and parameters of s. It refuses two fields with one name.
func structOf(s *connect.Schema, fields []connect.Field) (*connect.Schema, error) {
	if err := checkFieldNames(fields); err != nil {
		return nil, err
	}
	return &connect.Schema{
		Type: connect.TypeStruct, Name: s.Name, Version: s.Version, Doc: s.Doc, Parameters: s.Parameters, Fields: fields,
	}, nil
}

func checkFieldNames(fields []connect.Field) error {
	seen := map[string]bool{}
	for _, f := range fields {
		if seen[f.Name] {
			return errTwoFields(f.Name)
		}
		seen[f.Name] = true
	}
	return nil
}

func errTwoFields(name string) error {
	return fmt.Errorf("the result would have two fields named %q; rename one", name)
}

// fieldSchema returns nil if s is nil or lacks the field.
func fieldSchema(s *connect.Schema, name string) *connect.Schema {
	if s == nil || s.FieldIndex(name) < 0 {
		return nil
	}
	return s.Fields[s.FieldIndex(name)].Schema
}

// fieldValues returns a copy of a struct's values.
func fieldValues(v *connect.Struct, defaults *connect.Defaults) []any {
	all := slices.Clone(v.Values)
	for i := range all {
		all[i] = defaults.Field(v, i)
	}
	return all
}

// pairs reads a list such as a:b,c:d.
func pairs(config settings, key string) (map[string]string, error) {
	found := map[string]string{}
	for _, entry := range config.List(key) {
		parts := strings.Split(entry, ":")
		if len(parts) != 2 {
			return nil, &connect.KeyError{Key: key, Reason: fmt.Sprintf("%q is not two names with a colon between them", entry)}
		}
		found[strings.TrimSpace(parts[0])] = strings.TrimSpace(parts[1])
	}
	return found, nil
}

package transform

import (
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/service/connect/transform/jsonpath"
)

const (
	confluentPackage = "io.confluent.connect.transforms."
	keyMissing       = "missing.or.null.behavior"
)

// confluentPlugins returns the transforms that follow the documentation of Confluent's.
func confluentPlugins() []Plugin {
	filterType := requiredKey("filter.type", connect.KeyString, "What happens to the records that match.")
	filterType.Values = []string{"include", "exclude"}

	return inPackage(confluentPackage,
		readingKeyOrValue("Filter", pathFilter,
			requiredKey("filter.condition", connect.KeyString, "A JSONPath, such as $[?(@.amount > 100)]."),
			filterType,
			choiceKey(keyMissing, "What happens if a field is missing or null.", "fail", "include", "exclude"),
			useDefaultsKey()),
		keyAndValue("Drop", dropPart,
			choiceKey("schema.behavior", "What happens to the schema.", "nullify", "retain", "validate", "force_optional")),
		[]Plugin{newPlugin("TombstoneHandler", tombstoneHandler,
			choiceKey("behavior", "Whether a tombstone is dropped, or is a bad record.", "warn", "ignore", "fail"))},
		contentRouterPlugins(),
	)
}

func pathFilter(config settings) (partReader, error) {
	selectFrom, err := pathReader(config, "filter.condition")
	includes := config.String("filter.type") == "include"
	ifMissing := config.String(keyMissing)

	return func(r *connect.Record, _ *connect.Schema, v any) (bool, error) {
		result, err := selectFrom(r, v)
		if err != nil {
			return false, err
		}

		keep := includes == (len(result.Values) > 0)
		switch {
		case !result.Missing:
			return keep, nil
		case ifMissing == "fail":
			return false, errors.New("a field of filter.condition is missing or null; set " + keyMissing)
		case ifMissing == "exclude" && keep && v != nil:
			config.warn("dropped a record that lacks a field of filter.condition, although the condition alone " +
				"would keep it; to keep such records, set " + keyMissing + "=include")
		}
		return ifMissing == "include", nil
	}, err
}

// pathReader returns a function that applies the JSONPath in a key. A result with only nulls is missing.
func pathReader(config settings, key string) (func(*connect.Record, any) (jsonpath.Result, error), error) {
	path, err := jsonpath.Compile(config.String(key))
	if err != nil {
		return nil, &connect.KeyError{Key: key, Reason: err.Error()}
	}

	return func(r *connect.Record, v any) (jsonpath.Result, error) {
		if v == nil {
			return jsonpath.Result{Missing: true}, nil
		}
		if _, isArray := v.([]any); !isArray && !values.HasFields(v) {
			return jsonpath.Result{}, errNoFields(v)
		}

		result, err := path.Select(v, jsonpath.Options{
			Defaults: config.defaults,
			Check:    func(name string, value any) error { return config.checkAvailable(r, name, value) },
		})
		if len(result.Values) > 0 && !slices.ContainsFunc(result.Values, func(v any) bool { return v != nil }) {
			result = jsonpath.Result{Missing: true}
		}
		return result, err
	}, nil
}

func dropPart(config settings) (partTransform, error) {
	behavior := config.String("schema.behavior")
	schemaFor := memo(func(s *connect.Schema) (*connect.Schema, error) {
		switch {
		case s == nil || behavior == "nullify":
			return nil, nil
		case s.Optional || behavior == "retain":
			return s, nil
		case behavior == "validate":
			return nil, fmt.Errorf("the schema of type %s is not optional; set schema.behavior=force_optional", s.Type)
		}

		optional := *s
		optional.Optional = true
		return &optional, nil
	})

	return func(_ *connect.Record, s *connect.Schema, _ any) (*connect.Schema, any, error) {
		s, err := schemaFor(s)
		return s, nil, err
	}, nil
}

func tombstoneHandler(config settings) (transform, error) {
	behavior := config.String("behavior")
	return func(r *connect.Record) (bool, error) {
		switch {
		case r.Value != nil:
			return true, nil
		case behavior == "fail":
			return false, errors.New("the record is a tombstone; to drop those, set behavior=ignore")
		case behavior == "warn":
			config.warn("dropped a tombstone; to do that without a warning, set behavior=ignore")
		}
		return false, nil
	}, nil
}

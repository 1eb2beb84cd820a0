package transform

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// chronoUnits are the units of Java's ChronoUnit that have an exact length.
var chronoUnits = map[string]time.Duration{
	"NANOS": time.Nanosecond, "MICROS": time.Microsecond, "MILLIS": time.Millisecond, "SECONDS": time.Second,
	"MINUTES": time.Minute, "HOURS": time.Hour, "HALF_DAYS": 12 * time.Hour, "DAYS": 24 * time.Hour,
}

// recordTimePlugins returns the common transforms that set a record's time, or add the current one.
func recordTimePlugins() []Plugin {
	unit := choiceKey("add.chronounit", "The unit of add.amount.", slices.Sorted(maps.Keys(chronoUnits))...)
	unit.Default = "DAYS"

	return slices.Concat(
		readingKeyOrValue("ExtractTimestamp", extractTimestamp,
			requiredKey("field.name", connect.KeyString, "A field with a timestamp or Unix milliseconds."),
			useDefaultsKey()),
		[]Plugin{newPlugin("TimestampNow", timestampNow)},
		keyAndValue("TimestampNowField", timestampNowField,
			requiredKey("fields", connect.KeyList, "The fields that get the current time."),
			choiceKey("target.type", "Whether they get a timestamp or Unix seconds.", "DATE", "UNIX"),
			connect.Key{Name: "add.amount", Type: connect.KeyLong, Default: "0", Doc: "What is added to the time."},
			unit, useDefaultsKey()),
	)
}

func extractTimestamp(config settings) (partReader, error) {
	name := config.String("field.name")
	return func(r *connect.Record, s *connect.Schema, v any) (_ bool, err error) {
		if v == nil {
			return true, nil
		}
		if v, err = config.readField(r, v, name); err != nil {
			return false, err
		}

		at, err := instantOf(s, name, v)
		if err != nil {
			return false, values.InField(name, err)
		}
		if at.UnixMilli() < 0 {
			return false, fmt.Errorf("the field %s is before 1970, which a record's timestamp cannot be", name)
		}
		r.Timestamp = at.Truncate(time.Millisecond)
		return true, nil
	}, nil
}

// instantOf reads the value of a field of s as a time. A number counts milliseconds, unless its schema says otherwise.
func instantOf(s *connect.Schema, name string, v any) (time.Time, error) {
	var logical string
	if field := fieldSchema(s, name); field != nil {
		logical = field.Name
	}

	switch v := v.(type) {
	case time.Time:
		if logical != connect.TimeName {
			return v, nil
		}
	case int64:
		switch logical {
		case "io.debezium.time.MicroTimestamp":
			return time.UnixMicro(v), nil
		case "io.debezium.time.NanoTimestamp":
			return time.Unix(0, v), nil
		}
		return time.UnixMilli(v), nil
	}
	return time.Time{}, fmt.Errorf("expected a timestamp or an int64, found %s", values.Describe(v))
}

func timestampNow(settings) (transform, error) {
	return func(r *connect.Record) (bool, error) {
		r.Timestamp = time.Now().Truncate(time.Millisecond)
		return true, nil
	}, nil
}

func timestampNowField(config settings) (partTransform, error) {
	names := config.List("fields")
	amount := time.Duration(config.Int("add.amount"))
	unit := chronoUnits[config.String("add.chronounit")]
	if amount.Abs() > math.MaxInt64/unit {
		return nil, &connect.KeyError{Key: "add.amount", Reason: "expected less than 292 years"}
	}

	target := connect.TimestampSchema()
	if config.String("target.type") == "UNIX" {
		target = &connect.Schema{Type: connect.TypeInt64}
	}

	// A field of the right type stays in its place, and the others go to the end.
	derive := func(s *connect.Schema) (*connect.Schema, error) {
		derived := withFields(s)
		derived.Fields = slices.DeleteFunc(derived.Fields, func(f connect.Field) bool {
			return slices.Contains(names, f.Name) && (f.Schema.Type != target.Type || f.Schema.Name != target.Name)
		})
		for _, name := range names {
			if derived.FieldIndex(name) < 0 {
				derived.Fields = append(derived.Fields, connect.Field{Name: name, Schema: target})
			}
		}
		return derived, nil
	}

	return setFields(config, derive, func(_ *connect.Record, _ any, set setter) error {
		now := time.Now().Add(amount * unit)
		var value any = now.Truncate(time.Millisecond).UTC()
		if target.Name == "" {
			value = now.Unix()
		}

		for _, name := range names {
			set(name, value)
		}
		return nil
	}), nil
}

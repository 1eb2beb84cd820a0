package transform

import (
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/data/values"
)

func timestampPlugins() []Plugin {
	target := requiredKey("target.type", connect.KeyString, "The form to convert to.")
	target.Values = []string{"string", "unix", "Date", "Time", "Timestamp"}
	return keyAndValue("TimestampConverter", newTimestampConverter, target,
		connect.Key{Name: "field", Doc: "The field to convert. Without it, the whole is converted."},
		connect.Key{Name: "format", Doc: "The pattern of strings, as in Java's SimpleDateFormat.", Validate: validatePattern},
		connect.Key{Name: "unix.precision", Default: "milliseconds", Values: []string{"seconds", "milliseconds", "microseconds", "nanoseconds"},
			Doc: "The unit of Unix times.", Importance: connect.Low},
		useDefaultsKey())
}

func validatePattern(text string) error {
	_, err := timeformat.SimpleDateFormat.Compile(text)
	return err
}

// timestampConverter converts between the forms of a point in time. As in Java, it keeps milliseconds.
type timestampConverter struct {
	target  string
	pattern *timeformat.Pattern // nil without a format
	unit    time.Duration
}

func newTimestampConverter(config settings) (partTransform, error) {
	t := timestampConverter{target: config.String("target.type"), unit: map[string]time.Duration{
		"seconds": time.Second, "milliseconds": time.Millisecond, "microseconds": time.Microsecond, "nanoseconds": time.Nanosecond,
	}[config.String("unix.precision")]}
	if format := config.String("format"); format != "" {
		t.pattern, _ = timeformat.SimpleDateFormat.Compile(format) // the key has checked it
	} else if t.target == "string" {
		return nil, &connect.KeyError{Key: "format", Reason: "target.type=string needs a pattern, such as yyyy-MM-dd"}
	}
	c := conversion{schema: t.schema, value: t.convert}
	if field := config.String("field"); field != "" {
		return convertFields(map[string]conversion{field: c}, config.defaults), nil
	}
	return c.whole(), nil
}

func (t timestampConverter) schema(*connect.Schema) (*connect.Schema, error) {
	switch t.target {
	case "string":
		return &connect.Schema{Type: connect.TypeString}, nil
	case "unix":
		return &connect.Schema{Type: connect.TypeInt64}, nil
	case "Date":
		return connect.DateSchema(), nil
	case "Time":
		return connect.TimeSchema(), nil
	}
	return connect.TimestampSchema(), nil
}

func (t timestampConverter) convert(_ *connect.Schema, v any) (any, error) {
	at, err := t.read(v)
	if err != nil {
		return nil, err
	}
	midnight := at.UTC().Truncate(24 * time.Hour)
	switch t.target {
	case "string":
		return t.pattern.Format(at.UTC()), nil
	case "unix":
		if t.unit == time.Second {
			return at.UnixMilli() / 1000, nil
		}
		return at.UnixMilli() * int64(time.Millisecond/t.unit), nil
	case "Date":
		return midnight, nil
	case "Time":
		return time.UnixMilli(at.Sub(midnight).Milliseconds()).UTC(), nil
	}
	return at.UTC(), nil
}

func (t timestampConverter) read(v any) (time.Time, error) {
	switch v := v.(type) {
	case time.Time:
		return v, nil
	case int64:
		if t.unit == time.Second {
			return time.Unix(v, 0), nil
		}
		return time.UnixMilli(v / int64(time.Millisecond/t.unit)), nil
	case string:
		if t.pattern == nil {
			return time.Time{}, errors.New("the value is a string; set the key format")
		}
		at, err := t.pattern.ParseInRange(v, time.UTC)
		if errors.Is(err, timeformat.ErrRange) {
			return at, fmt.Errorf("the text does not match the format %q: %w", t.pattern, err)
		}
		if err != nil {
			return at, fmt.Errorf("the text does not match the format %q", t.pattern)
		}
		return at.UTC(), nil
	}
	return time.Time{}, fmt.Errorf("expected a string, an int64, a date, a time or a timestamp, found %s; add a Cast", values.Describe(v))
}

// Package connectvalue helps connectors that write Connect's values in a format of their own.
package connectvalue

import (
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/data/values"
)

// Physical returns a value in the Go type of its schema's Type: a date becomes its number of days, and a decimal its digits in
// big-endian two's complement. It returns an error if the value does not fit the schema. Neither may be nil.
func Physical(s *connect.Schema, v any) (any, error) { return values.Physical(s, v) }

// IsLogical reports whether a schema is a decimal, a date, a time or a timestamp. The schema may be nil.
func IsLogical(s *connect.Schema) bool { return values.IsLogical(s) }

// Int returns the value of any of the four integer types.
func Int(v any) (n int64, ok bool) { return values.Int(v) }

// Entries returns the entries of either Go type of a map. String keys are sorted.
func Entries(v any) connect.Map { return values.Entries(v) }

// Describe names the type of a value for an error. It never shows the value, which may be confidential.
func Describe(v any) string { return values.Describe(v) }

// JodaPattern is a date pattern of Joda-Time, such as 'year'=YYYY/'month'=MM, as Confluent's connectors take it.
type JodaPattern struct{ pattern *timeformat.Pattern }

// ParseJodaPattern parses a pattern. It refuses eras, zones and fractions of seconds.
func ParseJodaPattern(text string) (*JodaPattern, error) {
	pattern, err := timeformat.Joda.Compile(text)
	if err != nil {
		return nil, err
	}
	return &JodaPattern{pattern}, nil
}

// Format returns t in UTC, with English names.
func (p *JodaPattern) Format(t time.Time) string { return p.pattern.Format(t.UTC()) }

// HasNames reports whether the pattern has names of months, days or halves of the day.
func (p *JodaPattern) HasNames() bool { return p.pattern.HasNames() }

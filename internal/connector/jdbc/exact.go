package jdbc

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// inexact is a way in which a source's field would differ from its column.
type inexact struct{ event, problem, remedy string }

// checkExact returns an error if the value for column i of the current row differs from the database's, unless the user accepts
// that.
func (r *result) checkExact(i int, value any) error {
	found := r.findInexact(i, value)
	if found == nil {
		return nil
	}
	if !allowsRounding(r.config) {
		return fmt.Errorf("%s; %s, or accept the change with %s=warn", found.problem, found.remedy, keyRounding)
	}

	column := r.schema.Fields[i].Name
	if count, warn := r.changed.Add(column); warn {
		r.env.Warn(found.problem+"; "+found.remedy, "event", found.event, "source", r.name, "column", column, "count", count)
	}

	return nil
}

func (r *result) findInexact(i int, value any) *inexact {
	schema := r.schema.Fields[i].Schema
	text, _ := value.(string)
	f, isFloat := r.raw[i].(float64)

	switch {
	case value == nil:
		return nil
	case !utf8.ValidString(text): // SQLite allows that
		return &inexact{
			event:   "connect_text_invalid",
			problem: "text is not UTF-8, so a converter may replace some of its bytes",
			remedy:  "correct it, or select it as hex in a query",
		}
	case isFloat && schema.Name == connect.DecimalName && exceedsScale(schema, f): // and that
		return &inexact{
			event:   "connect_decimal_rounded",
			problem: "values have more digits than their column declares, and are rounded",
			remedy:  "convert the column in a query",
		}
	}

	unit, remedy := r.timeUnit(i)
	if unit == 0 {
		return nil
	}

	// Time zones differ by whole seconds, and dates have none.
	if t, err := database.ParseTime(r.raw[i], time.UTC); err != nil || t.Truncate(unit).Equal(t) {
		return nil
	}

	return &inexact{event: "connect_time_cut", problem: "a time has more digits than its field holds", remedy: remedy}
}

// timeUnit returns what column i's field is a multiple of, and how to keep more. It returns 0 if there is nothing to check.
func (r *result) timeUnit(i int) (unit time.Duration, remedy string) {
	const convert = "convert the column to text in a query"

	switch name := r.schema.Fields[i].Schema.Name; {
	case r.precise[i] && strings.HasPrefix(string(r.granularity()), "micros"):
		return time.Microsecond, "choose nanoseconds in " + keyGranularity
	case name == connect.TimestampName && !r.config.IsSet(keyGranularity):
		return time.Millisecond, "set " + keyGranularity + " to micros_long or micros_iso_datetime_string to keep them in another " +
			"type, or to connect_logical to cut them"
	case name == connect.TimeName:
		return time.Millisecond, convert
	case name == connect.DateName:
		return 24 * time.Hour, convert
	}

	return 0, ""
}

func exceedsScale(decimal *connect.Schema, f float64) bool {
	const noise = 1e-13 // of calculations with floats

	scale, _ := strconv.Atoi(decimal.Parameters["scale"])
	scaled := math.Abs(f) * math.Pow10(scale)
	return math.Abs(scaled-math.Round(scaled)) > noise*scaled
}

package database

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectvalue"
	"github.com/klamm/klamm/internal/data/columntype"
	"github.com/klamm/klamm/internal/data/timeformat"
)

// timeKind is what one of Debezium's types for time means.
type timeKind string

const (
	kindDate           timeKind = "date"
	kindTime           timeKind = "time"
	kindZonedTime      timeKind = "time with a zone"
	kindTimestamp      timeKind = "timestamp" // the reading of a local clock
	kindZonedTimestamp timeKind = "timestamp with a zone"
	kindDuration       timeKind = "duration"
)

const day = 24 * time.Hour

// Debezium has numbers from these on, and as far below zero, for infinity.
const (
	infiniteDays  = 2146033979
	infiniteUnits = 9223372036825200000
)

// timeType is one of Debezium's types for time. Its values count units, or are ISO 8601 if it has no unit.
type timeType struct {
	kind timeKind
	unit time.Duration
}

func timeTypeOf(s *connect.Schema) (t timeType, ok bool) {
	if s.Parameters[columntype.Parameter] == columntype.TimestampTZ {
		return timeType{kindZonedTimestamp, time.Microsecond}, true
	}

	name, ok := strings.CutPrefix(s.Name, "io.debezium.time.")
	if !ok {
		return t, false
	}

	t.unit = time.Millisecond
	for _, prefix := range []struct {
		text string
		unit time.Duration
	}{{"Micro", time.Microsecond}, {"Nano", time.Nanosecond}, {"Iso", 0}} {
		if rest, found := strings.CutPrefix(name, prefix.text); found {
			name = rest
			t.unit = prefix.unit
		}
	}

	switch name {
	case "Date":
		return timeType{kindDate, day}, true
	case "Time":
		return timeType{kindTime, t.unit}, true
	case "Timestamp":
		return timeType{kindTimestamp, t.unit}, true
	case "Duration":
		return timeType{kindDuration, t.unit}, true
	case "Interval":
		return timeType{kind: kindDuration}, true
	case "ZonedTime":
		return timeType{kind: kindZonedTime}, true
	case "ZonedTimestamp":
		return timeType{kind: kindZonedTimestamp}, true
	}
	return t, false
}

// timeParameter returns the text of a date, a time or a duration that Debezium has encoded. It converts nothing for a column of
// numbers, which holds the encoded value.
func (db *DB) timeParameter(s *connect.Schema, v any, columnType string) (text string, converted bool, err error) {
	holdsDays := holdsDays(columnType)
	holdsClock := holdsClock(columnType)

	t, known := timeTypeOf(s)
	n, isNumber := connectvalue.Int(v)
	iso, isISO := v.(string)
	switch {
	case !known && isNumber && (holdsDays || holdsClock):
		return "", false, db.checkNumberAsTime(n, holdsDays)
	case !known || !isNumber && !isISO || isNumber && t.unit == 0:
		return "", false, nil
	case !holdsDays && !holdsClock && columnType != "interval" && !(db.logical && isText(columnType) && isNumber):
		return "", false, nil
	}

	hasDays := t.kind == kindDate || t.kind == kindTimestamp || t.kind == kindZonedTimestamp
	switch {
	case hasDays != holdsDays && !isText(columnType):
		return "", false, fmt.Errorf("a %s does not fit a column of the type %s", t.kind, columnType)
	case hasDays && isNumber:
		text, err = db.countedInstant(t, n, columnType)
	case hasDays:
		text, err = db.spelledInstant(t, iso, columnType)
	case isNumber:
		text = clockText(n, t.unit) + db.utcSuffix(columnType)
		if holdsClock {
			err = db.checkClock(n, t.unit)
		}
	case t.kind == kindDuration && columnType != "interval":
		err = errors.New("an interval in ISO 8601 needs a column of the type interval or text")
	case t.kind == kindDuration || columnType == "timetz":
		text = iso
	default:
		text = strings.TrimSuffix(iso, "Z")
	}
	return text, true, err
}

// checkClock refuses a count of units that a column for times cannot hold. The server's own error does not name the column.
func (db *DB) checkClock(n int64, unit time.Duration) error {
	const mysqlLimit = 839 * time.Hour

	switch {
	case db.millis != nil:
		return nil
	case db.bindsText && (n < 0 || n > int64(day/unit)):
		return errors.New("the time is negative or longer than a day; change the column's type to interval")
	case n >= int64(mysqlLimit/unit) || n <= -int64(mysqlLimit/unit):
		return errors.New("the time is beyond 838:59:59; change the column's type to bigint")
	}
	return nil
}

// checkNumberAsTime refuses a plain number that a server would take for the digits of another date: MySQL reads the day 20101 as
// 2002-01-01. SQLite stores numbers as they are.
func (db *DB) checkNumberAsTime(n int64, holdsDays bool) error {
	if db.millis != nil {
		return nil
	}

	digits := strconv.FormatInt(n, 10)
	for _, layout := range []string{"20060102", "20060102150405"} {
		if _, err := time.Parse(layout, digits); err == nil && holdsDays {
			return nil
		}
	}
	return errors.New("the value is a number without a unit; use the transform TimestampConverter")
}

func (db *DB) countedInstant(t timeType, n int64, columnType string) (string, error) {
	limit := int64(infiniteUnits)
	if t.kind == kindDate {
		limit = infiniteDays
	}

	switch {
	case n >= limit:
		return db.infinity("infinity")
	case n <= -limit:
		return db.infinity("-infinity")
	case t.kind == kindDate:
		return db.instantText(t.kind, time.Unix(n*int64(day/time.Second), 0), columnType)
	}

	perSecond := int64(time.Second / t.unit)
	return db.instantText(t.kind, time.Unix(n/perSecond, n%perSecond*int64(t.unit)), columnType)
}

func (db *DB) spelledInstant(t timeType, iso, columnType string) (string, error) {
	if strings.TrimPrefix(iso, "-") == "infinity" {
		return db.infinity(iso)
	}

	instant, ok := timeformat.ParseISO(iso)
	if !ok {
		return "", fmt.Errorf("the value is no %s in ISO 8601", t.kind)
	}
	return db.instantText(t.kind, instant, columnType)
}

func (db *DB) infinity(text string) (string, error) {
	if !db.bindsText {
		return "", fmt.Errorf("%s has no infinite dates", db.Name)
	}
	return text, nil
}

// instantText takes the reading of a local clock as a time in UTC.
func (db *DB) instantText(kind timeKind, t time.Time, columnType string) (string, error) {
	t = t.UTC()
	zoned := db.IsZoned(columnType)
	switch {
	case kind == kindZonedTimestamp && !zoned:
		t = t.In(db.Zone)
	case kind != kindZonedTimestamp && strings.EqualFold(columnType, db.zonedType):
		t = time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), db.Zone).UTC()
		kind = kindTimestamp
	}

	layout := time.DateTime + ".999999999"
	if kind == kindDate {
		layout = time.DateOnly
	}
	if zoned {
		t = t.In(db.sessionOffset())
	}

	if year := t.Year(); (year < 0 || year > 9999) && !db.bindsText {
		return "", fmt.Errorf("%s has only the years up to 9999, and none before Christ", db.Name)
	}
	return db.formatWithEra(t, layout, db.utcSuffix(columnType)), nil
}

// clockText spells a count of units as hours, minutes and seconds. It may be negative, or longer than a day.
func clockText(n int64, unit time.Duration) string {
	sign, count := "", uint64(n)
	if n < 0 {
		sign = "-"
		count = -count
	}

	perSecond := uint64(time.Second / unit)
	seconds := count / perSecond
	fraction := strings.TrimRight(fmt.Sprintf(".%09d", count%perSecond*uint64(unit)), "0")
	return fmt.Sprintf("%s%02d:%02d:%02d%s", sign, seconds/3600, seconds/60%60, seconds%60, strings.TrimSuffix(fraction, "."))
}

func holdsDays(columnType string) bool {
	return columnType == "date" || columnType == "datetime" || strings.HasPrefix(columnType, "timestamp")
}

func holdsClock(columnType string) bool { return columnType == "time" || columnType == "timetz" }

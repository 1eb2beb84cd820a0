package database

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// SchemaOf returns a new schema for a column of a result. Types that Connect lacks, such as uuid, json and arrays, become strings.
func (d *Dialect) SchemaOf(c *sql.ColumnType) *connect.Schema {
	name, size, _ := strings.Cut(strings.ToUpper(c.DatabaseTypeName()), "(")
	switch name = strings.TrimSpace(name); name {
	case "DATE":
		return connect.DateSchema()
	case "TIME":
		return connect.TimeSchema()
	case "TIMESTAMP", "TIMESTAMPTZ", "DATETIME":
		return connect.TimestampSchema()
	case "UNSIGNED BIGINT":
		return decimalSchema(20, 0)
	case "DECIMAL", "NUMERIC":
		precision, scale, known := c.DecimalSize()
		if n, _ := fmt.Sscanf(strings.ReplaceAll(size, " ", ""), "%d,%d", &precision, &scale); known || n > 0 {
			return decimalSchema(precision, scale)
		}
		return &connect.Schema{Type: connect.TypeString} // each value has its own scale
	}
	return &connect.Schema{Type: d.typeOf(name)}
}

// PrecisionParameter is the parameter of a decimal's schema that holds its number of digits.
const PrecisionParameter = "connect.decimal.precision"

func decimalSchema(precision, scale int64) *connect.Schema {
	s := connect.DecimalSchema(int(scale))
	s.Parameters[PrecisionParameter] = strconv.FormatInt(precision, 10)
	return s
}

// serverType is Dialect.typeOf for the names that the drivers of PostgreSQL and MySQL report.
func serverType(name string) connect.Type {
	switch name {
	case "BOOL":
		return connect.TypeBoolean
	case "TINYINT":
		return connect.TypeInt8
	case "INT2", "SMALLINT", "UNSIGNED TINYINT":
		return connect.TypeInt16
	case "INT4", "INT", "MEDIUMINT", "UNSIGNED MEDIUMINT", "UNSIGNED SMALLINT", "YEAR":
		return connect.TypeInt32
	case "INT8", "BIGINT", "UNSIGNED INT", "OID":
		return connect.TypeInt64
	case "FLOAT4", "FLOAT":
		return connect.TypeFloat32
	case "FLOAT8", "DOUBLE":
		return connect.TypeFloat64
	case "BYTEA", "BINARY", "VARBINARY", "TINYBLOB", "BLOB", "MEDIUMBLOB", "LONGBLOB", "BIT", "GEOMETRY", "VECTOR":
		return connect.TypeBytes
	}
	return connect.TypeString
}

// Value converts what a driver has returned to a value of the schema. zone is the time zone of a timestamp without one. An error
// does not show the value.
func Value(s *connect.Schema, v any, zone *time.Location) (any, error) {
	if data, ok := v.([]byte); ok {
		if s.Type == connect.TypeBytes && s.Name == "" {
			return data, nil
		}
		v = string(data)
	}
	switch {
	case v == nil:
		return nil, nil
	case s.Name == connect.DecimalName:
		return decimalValue(s, textOf(v))
	case s.Name != "":
		return timeValue(s, v, zone)
	}
	if n, ok := v.(int64); ok {
		if s.Type == connect.TypeInt64 {
			return v, nil
		}
		if s.Type == connect.TypeInt32 && n == int64(int32(n)) {
			return int32(n), nil
		}
	}
	v, err := parseValue(s.Type, textOf(v))
	if err != nil {
		return nil, fmt.Errorf("a value is no %s; correct it, or convert the column in a query", s.Type)
	}
	return v, nil
}

func textOf(v any) string {
	if text, ok := v.(string); ok {
		return text
	}
	return fmt.Sprint(v)
}

func parseValue(t connect.Type, text string) (any, error) {
	switch t {
	case connect.TypeBoolean:
		return strconv.ParseBool(text)
	case connect.TypeInt8:
		n, err := strconv.ParseInt(text, 10, 8)
		return int8(n), err
	case connect.TypeInt16:
		n, err := strconv.ParseInt(text, 10, 16)
		return int16(n), err
	case connect.TypeInt32:
		n, err := strconv.ParseInt(text, 10, 32)
		return int32(n), err
	case connect.TypeInt64:
		return strconv.ParseInt(text, 10, 64)
	case connect.TypeFloat32:
		f, err := strconv.ParseFloat(text, 32)
		return float32(f), err
	case connect.TypeFloat64:
		return strconv.ParseFloat(text, 64)
	case connect.TypeBytes:
		return []byte(text), nil
	}
	return text, nil
}

func decimalValue(s *connect.Schema, text string) (any, error) {
	scale, _ := strconv.Atoi(s.Parameters["scale"])
	whole, fraction, _ := strings.Cut(text, ".")
	if unscaled, ok := new(big.Int).SetString(whole+fraction, 10); ok && len(fraction) == scale {
		return connect.Decimal{Unscaled: unscaled, Scale: scale}, nil
	}
	// SQLite stores decimals as floats, and PostgreSQL has NaN and negative scales.
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		if r, ok := new(big.Rat).SetString(text); ok {
			factor, _ := new(big.Rat).SetString(fmt.Sprint("1e", scale))
			unscaled, _ := new(big.Int).SetString(r.Mul(r, factor).FloatString(0), 10)
			return connect.Decimal{Unscaled: unscaled, Scale: scale}, nil
		}
	}
	return nil, errors.New("a value is no decimal; correct it, or convert the column in a query")
}

// ReadTime applies the connection's parameters to what a driver has returned for a date or a timestamp.
func (db *DB) ReadTime(v any) (any, error) {
	if n, ok := v.(int64); ok && db.unit != 0 {
		return time.UnixMilli(n * db.unit.Milliseconds()).UTC(), nil
	}

	if text, _ := v.([]byte); bytes.HasPrefix(text, []byte("0000-00-00")) {
		switch db.zeroDates {
		case "round":
			return "0001-01-01", nil
		case "exception", "":
			return nil, errors.New("the date is zero; correct it, or set zeroDateTimeBehavior=CONVERT_TO_NULL")
		}
	}
	return v, nil
}

func timeValue(s *connect.Schema, v any, zone *time.Location) (any, error) {
	if text, ok := v.(string); ok && strings.HasPrefix(text, "0000-00-00") && s.Optional {
		return nil, nil // MySQL's way to have no date
	}
	if s.Name != connect.TimestampName {
		zone = time.UTC
	}
	t, err := ParseTime(v, zone)
	switch {
	case err != nil:
		return nil, err
	case s.Name == connect.DateName:
		return t.Truncate(24 * time.Hour), nil
	case s.Name == connect.TimeName:
		return time.UnixMilli(t.Sub(t.Truncate(24 * time.Hour)).Milliseconds()).UTC(), nil
	}
	return t.Truncate(time.Millisecond), nil
}

// ParseTime converts what a driver has returned to a time in UTC, with all its digits. zone is the time zone of a time without one.
func ParseTime(v any, zone *time.Location) (time.Time, error) {
	switch v := v.(type) {
	case time.Time:
		if zone != time.UTC { // the driver has labelled the reading of a local clock as UTC
			v = time.Date(v.Year(), v.Month(), v.Day(), v.Hour(), v.Minute(), v.Second(), v.Nanosecond(), zone)
		}
		return v.UTC(), nil
	case int64:
		if max(v, -v) < maxUnixSeconds {
			return time.Unix(v, 0).UTC(), nil
		}
		return time.UnixMilli(v).UTC(), nil
	case []byte:
		return ParseTime(string(v), zone)
	case string:
		for _, layout := range []string{time.DateTime, time.DateOnly, time.TimeOnly, "15:04", time.RFC3339} {
			if t, err := time.ParseInLocation(layout, v, zone); err == nil {
				return t.UTC(), nil
			}
		}
	}
	return time.Time{}, errors.New("a value is no date or time of day that Connect can hold; correct it, or convert the column in a query")
}

package format

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	saved "github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/sql/types"
)

// parseScalar reads the text of a value that is not nested. Times are numbers, or ISO 8601.
func parseScalar(text string, t *types.Type) (any, error) {
	if t.Kind == types.KindString {
		return text, nil
	}
	switch text = strings.TrimSpace(text); t.Kind {
	case types.KindBoolean:
		if v, ok := types.ParseBoolean(text); ok || text == "0" || text == "1" {
			return v || text == "1", nil
		}
		return nil, errors.New("the text is not a BOOLEAN")
	case types.KindDouble:
		return types.ParseDouble(text)
	case types.KindDecimal:
		d, err := types.ParseDecimal(text)
		if err != nil {
			return nil, err
		}
		return d.FitExactly(*t)
	case types.KindBytes:
		data, err := base64.RawStdEncoding.Strict().DecodeString(strings.TrimRight(text, "="))
		if err != nil {
			return nil, errors.New("the text is not base64")
		}
		return data, nil
	case types.KindUUID, types.KindInterval, types.KindJSON:
		return types.StandardCast(types.Of(types.KindString), *t)(text)
	}
	if t.Micro {
		return parseMicroTime(text, t)
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		if t.Kind == types.KindDate && saved.SpellsDate(n) {
			return nil, errors.New("the number would count days since 1970; write a date such as 2026-12-31")
		}
		return fromInteger(n, t)
	}
	return types.Cast(types.Of(types.KindString), *t)(text)
}

// fromInteger returns a whole number as an integer, a date, a time or a timestamp. Unlike Java, it lets no number wrap around.
func fromInteger(n int64, t *types.Type) (any, error) {
	fits32 := n >= math.MinInt32 && n <= math.MaxInt32
	switch {
	case t.Kind == types.KindBigInt:
		return n, nil
	case t.Micro && n > math.MinInt64/1000 && n < math.MaxInt64/1000:
		return fromMicros(1000*n, t)
	case t.Micro:
	case t.Kind == types.KindTimestamp:
		return types.Timestamp(n), nil
	case t.Kind == types.KindInt && fits32:
		return int32(n), nil
	case t.Kind == types.KindDate && fits32:
		return types.Date(n), nil
	case t.Kind == types.KindTime && n >= 0 && n < types.DayMillis:
		return types.Time(n), nil
	}
	return nil, fmt.Errorf("the number does not fit %s", t)
}

// parseMicroTime reads a time or a timestamp with microseconds. One with an offset becomes the time in UTC.
func parseMicroTime(text string, t *types.Type) (any, error) {
	if strings.Trim(strings.TrimPrefix(text, "-"), "0123456789.") == "" {
		return parseMillis(text, t)
	}

	iso, general := text, types.Instant()
	if t.Kind == types.KindTime {
		iso, general = "1970-01-01T"+text, *t
	}

	if at, err := types.ParseISO8601(iso); err == nil {
		return types.MicroTimestamp(at.UnixMicro()).As(t)
	}
	return types.StandardCast(types.Of(types.KindString), general)(text)
}

// parseMillis reads milliseconds with a fraction as a time or a timestamp with microseconds.
func parseMillis(text string, t *types.Type) (any, error) {
	millis, err := types.ParseDecimal(text)
	if err != nil {
		return nil, err
	}

	micros := millis.Round(3, types.HalfUp).Unscaled
	if !micros.IsInt64() {
		return nil, fmt.Errorf("the number does not fit %s", t)
	}
	return fromMicros(micros.Int64(), t)
}

// fromMicros returns a value of a type with microseconds.
func fromMicros(n int64, t *types.Type) (any, error) {
	switch {
	case t.Kind == types.KindTimestamp:
		return types.MicroTimestamp(n), nil
	case n >= 0 && n <= types.DayMicros:
		return types.MicroTime(n), nil
	}

	return nil, fmt.Errorf("the number does not fit %s", t)
}

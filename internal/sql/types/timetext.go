package types

import (
	"cmp"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

var (
	errNotATime = sqlstate.InvalidDatetimeFormat.Errorf(
		"%w a date or a time such as 2026-12-31 23:59:01", ErrInvalidText)

	errNoSuchTime = sqlstate.DatetimeFieldOverflow.Errorf(
		"%w a date or a time such as 2026-12-31 23:59:01, because a field is out of range", ErrInvalidText)
)

// timestampText writes a timestamp as Postgres does.
func timestampText(v any, t *Type) string {
	if at, ok := v.(MicroTimestamp); ok && at.IsInfinite() {
		return at.String()
	}

	at := GoTime(v)
	if t.zone != nil {
		at = at.In(t.zone.location)
	}

	text := at.Format("2006-01-02 15:04:05.999999")
	if t.Local {
		return text
	}

	_, east := at.Zone()
	return text + OffsetText(east)
}

// isoText writes a time or a timestamp as Postgres's JSON does.
func isoText(v any, t *Type) string {
	text := strings.Replace(StandardText(v, t), " ", "T", 1)
	if sign := text[len(text)-len("+01")]; sign == '+' || sign == '-' {
		text += ":00"
	}

	return text
}

// The parts of the text of a time.
var (
	datePattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:\d{4}[-/]\d\d?[-/]\d\d?|\d{8}|\d\d?/\d\d?/\d{4}|` +
			`[A-Za-z]{3,9} \d\d?,? \d{4}|\d\d?[ -][A-Za-z]{3,9}[ -]\d{4})`)
	})
	clockPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^[T ]*(\d\d?)(?::(\d\d?)(?::(\d\d?(?:[.,]\d*)?))?)? *(?:([AP])M\b)?`)
	})
)

// parseZonedTime reads a date, a time or a timestamp as Postgres does. Only an instant takes a zone in the text into
// account, and without one, it is in the zone of its type.
func parseZonedTime(text string, to *Type) (any, error) {
	const longest = 128
	if len(text) > longest {
		return nil, errNotATime
	}

	switch strings.ToLower(text) {
	case "epoch":
		return MicroTimestamp(0).As(to)
	case "infinity", "+infinity":
		return Infinity.As(to)
	case "-infinity":
		return NegativeInfinity.As(to)
	}

	date := datePattern().FindString(text)
	if to.Kind == KindTime && !strings.Contains(text, ":") || to.Kind != KindTime && date == "" {
		return nil, errNotATime
	}

	day, dateErr := parseDay(date)
	clock, rest, clockErr := cutClock(text[len(date):])
	zone, zoneErr := parseZone(strings.TrimSpace(rest), to.zone)

	switch err := cmp.Or(dateErr, clockErr, zoneErr); {
	case err != nil:
		return nil, err
	case to.Kind == KindDate:
		return day.Date(), nil
	case to.Kind == KindTime && to.Micro:
		return MicroTime(clock), nil
	case to.IsInstant():
		return zone.Instant(day + clock).As(to)
	}
	return (day + clock).As(to)
}

// parseLenientTime is parseZonedTime for the text in records, which may end after the year or the month.
func parseLenientTime(text string, to *Type) (any, error) {
	if len(text) < len("2026-1-1") && to.Kind != KindTime {
		if date, err := ParseDate(text); err == nil {
			text = date.String()
		}
	}

	return parseZonedTime(text, to)
}

// parseDay reads what datePattern has found. No text is the first day of 1970.
func parseDay(text string) (MicroTimestamp, error) {
	if text == "" {
		return 0, nil
	}

	isSeparator := func(r rune) bool { return strings.ContainsRune("-/, ", r) }
	text = strings.Join(strings.FieldsFunc(text, isSeparator), " ")

	layouts := []string{
		"2006 1 2", "20060102", "1 2 2006", "Jan 2 2006", "January 2 2006", "2 Jan 2006", "2 January 2006",
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil && t.Year() > 0 {
			return MicroTimestamp(t.UnixMicro()), nil
		}
	}

	return 0, errNoSuchTime
}

// cutClock reads the time of day at the start of a text, if there is one.
func cutClock(text string) (clock MicroTimestamp, rest string, err error) {
	match := clockPattern().FindStringSubmatch(text)
	if match == nil {
		return 0, text, nil
	}

	// A missing field is 0.
	hour, _ := strconv.ParseInt(match[1], 10, 64)
	minute, _ := strconv.ParseInt(match[2], 10, 64)
	whole, digits, _ := strings.Cut(strings.Replace(match[3], ",", ".", 1), ".")
	second, _ := strconv.ParseInt(whole, 10, 64)
	fraction, _ := strconv.ParseFloat("0."+digits, 64)

	if half := strings.ToUpper(match[4]); half != "" {
		if hour > 12 {
			return 0, "", errNoSuchTime
		}

		hour %= 12
		if half == "P" {
			hour += 12
		}
	}

	micros := hour*HourMicros + minute*MinuteMicros + second*SecondMicros
	micros += int64(math.RoundToEven(fraction * SecondMicros))
	if minute > 59 || second > 60 || micros > DayMicros {
		return 0, "", errNoSuchTime
	}
	return MicroTimestamp(micros), text[len(match[0]):], nil
}

// parseZone reads what follows a time. Unlike in the name of a zone, an offset counts eastwards.
func parseZone(text string, otherwise *Zone) (*Zone, error) {
	switch {
	case text == "":
		return otherwise, nil
	case text == "Z":
		return utc, nil
	case text[0] == '+' || text[0] == '-':
		if east, ok := parseOffset(text); ok {
			return &Zone{location: time.FixedZone("", east)}, nil
		}
	case unicode.IsLetter(rune(text[0])):
		if zone, err := FindZoneOrAbbreviation(text); err == nil {
			return zone, nil
		}
	}

	return nil, errNotATime
}

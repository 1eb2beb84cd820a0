package types

import (
	"math"
	"strconv"
	"strings"
	"unicode"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

var errNotAnInterval = sqlstate.InvalidDatetimeFormat.Errorf(
	"%w an interval such as '3 days' or '1 hour 30 minutes'", ErrInvalidText)

// TimeUnit returns the usual name of a unit of time in any of Postgres's spellings, such as "minute" for MINS. It
// returns other words in lower case.
func TimeUnit(word string) string {
	switch word = strings.ToLower(word); word {
	case "us", "usec", "usecs", "microseconds":
		return "microsecond"
	case "ms", "msec", "msecs", "milliseconds":
		return "millisecond"
	case "s", "sec", "secs", "seconds":
		return "second"
	case "m", "min", "mins", "minutes":
		return "minute"
	case "h", "hr", "hrs", "hours":
		return "hour"
	case "d", "days":
		return "day"
	case "w", "weeks":
		return "week"
	case "mon", "mons", "months":
		return "month"
	case "qtr":
		return "quarter"
	case "y", "yr", "yrs", "years":
		return "year"
	case "decades":
		return "decade"
	case "centuries":
		return "century"
	case "millennia":
		return "millennium"
	}

	return word
}

// UnitInterval returns the length of a unit from TimeUnit, or the zero Interval.
func UnitInterval(unit string) Interval {
	switch unit {
	case "microsecond":
		return Interval{Micros: 1}
	case "millisecond":
		return Interval{Micros: 1000}
	case "second":
		return Interval{Micros: SecondMicros}
	case "minute":
		return Interval{Micros: MinuteMicros}
	case "hour":
		return Interval{Micros: HourMicros}
	case "day":
		return Interval{Days: 1}
	case "week":
		return Interval{Days: 7}
	case "month":
		return Interval{Months: 1}
	case "quarter":
		return Interval{Months: 3}
	case "year":
		return Interval{Months: 12}
	case "decade":
		return Interval{Months: 120}
	case "century":
		return Interval{Months: 1200}
	case "millennium":
		return Interval{Months: 12000}
	}

	return Interval{}
}

// Truncate drops the parts that are smaller than a unit. A week is no such unit.
func (i Interval) Truncate(unit Interval) Interval {
	switch {
	case unit.Months != 0:
		return Interval{Months: i.Months - i.Months%unit.Months}
	case unit.Days != 0:
		i.Micros = 0
	default:
		i.Micros -= i.Micros % unit.Micros
	}

	return i
}

// ParseInterval reads text such as 1 day 2 hours ago, 3 04:05:06, 1-6 or P1DT2H. A last number without a unit has
// the given one.
func ParseInterval(text, unit string) (sum Interval, err error) {
	const longest = 256
	if len(text) > longest {
		return sum, errNotAnInterval
	}

	text, isPast := strings.CutSuffix(strings.ToLower(strings.TrimSpace(text)), " ago")
	words := intervalWords(strings.TrimPrefix(fromISO8601(text), "@"))
	if len(words) == 0 {
		return sum, errNotAnInterval
	}

	for len(words) > 0 {
		part, used, err := intervalPart(words, unit)
		if err != nil {
			return sum, err
		}

		words = words[used:]
		if sum, err = sum.Add(part); err != nil {
			return sum, err
		}
	}

	if isPast {
		return sum.Neg()
	}
	return sum, nil
}

// fromISO8601 spells out a duration such as p1mt2m, and returns other text as it is.
func fromISO8601(text string) string {
	duration, isISO := strings.CutPrefix(text, "p")
	if !isISO {
		return text
	}

	date, clock, _ := strings.Cut(duration, "t")
	return strings.ReplaceAll(date, "m", "mon") + " " + clock
}

// intervalWords splits a text at spaces and commas, and between numbers and units.
func intervalWords(text string) []string {
	var spaced strings.Builder
	inWord := false
	for _, r := range strings.ReplaceAll(text, ",", " ") {
		if unicode.IsLetter(r) != inWord {
			spaced.WriteByte(' ')
			inWord = !inWord
		}
		spaced.WriteRune(r)
	}

	return strings.Fields(spaced.String())
}

// intervalPart reads the first part of an interval, and returns how many words it has.
func intervalPart(words []string, lastUnit string) (part Interval, used int, err error) {
	switch first := words[0]; {
	case strings.Contains(first, ":"):
		part, err = joinedAmounts(first, ":", "hour", "minute", "second")
	case strings.Contains(first[1:], "-"):
		part, err = joinedAmounts(first, "-", "year", "month")
	case len(words) == 1:
		part, err = amount(first, lastUnit)
	case strings.Contains(words[1], ":"):
		part, err = amount(first, "day")
	default:
		part, err = amount(first, TimeUnit(words[1]))
		return part, 2, err
	}

	return part, 1, err
}

// joinedAmounts reads numbers with a separator between them. The sign of the first applies to all.
func joinedAmounts(text, separator string, units ...string) (sum Interval, err error) {
	text, isNegative := strings.CutPrefix(text, "-")
	numbers := strings.Split(text, separator)
	if len(numbers) > len(units) {
		return sum, errNotAnInterval
	}
	if len(numbers) == 2 && len(units) == 3 && strings.Contains(numbers[1], ".") {
		units = units[1:] // minutes and seconds
	}

	for i, number := range numbers {
		part, err := amount(number, units[i])
		if err != nil {
			return sum, err
		}

		if i > 0 && (strings.ContainsAny(number, "+-") || part.Compare(UnitInterval(units[i-1])) >= 0) {
			return sum, errNotAnInterval
		}
		if sum, err = sum.Add(part); err != nil {
			return sum, err
		}
	}

	if isNegative {
		return sum.Neg()
	}
	return sum, nil
}

// amount returns a number of units. A fraction of a year counts in whole months.
func amount(number, unit string) (Interval, error) {
	length := UnitInterval(unit)
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || length == (Interval{}) {
		return Interval{}, errNotAnInterval
	}

	if whole, err := strconv.ParseInt(number, 10, 64); err == nil {
		return length.times(whole)
	}
	if length.Months > 1 {
		return Interval{Months: 1}.Scale(math.RoundToEven(n*float64(length.Months)), 1)
	}
	return length.Scale(n, 1)
}

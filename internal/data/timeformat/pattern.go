// Package timeformat writes and reads times in the patterns of Java's DateTimeFormatter, such as yyyy-MM-dd'T'HH:mm:ssXXX, with
// English names. Unlike the SimpleDateFormat of Connect's transforms, these patterns are strict, and know time zones.
package timeformat

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zone files
)

// Pattern is a parsed pattern.
type Pattern struct{ parts []part }

// part is a run of one letter, literal text, or an optional section.
type part struct {
	letter   byte
	count    int
	literal  string
	optional []part
}

const (
	numberLetters = "yuYMLdDHkKhmsSnw"
	otherLetters  = "EaXxZzVG"
	maxPattern    = 200
)

// Compile parses a pattern.
func Compile(text string) (*Pattern, error) {
	if len(text) > maxPattern {
		return nil, fmt.Errorf("the pattern has more than %d bytes", maxPattern)
	}
	parts, rest, err := compile(text)
	if err == nil && rest != "" {
		err = errors.New("the pattern has a ] without a [")
	}
	return &Pattern{parts}, err
}

// compile reads up to the end of the text or of an optional section.
func compile(text string) (parts []part, rest string, err error) {
	for text != "" && text[0] != ']' {
		var p part
		switch c := text[0]; {
		case c == '[':
			if p.optional, text, err = compile(text[1:]); err != nil {
				return nil, "", err
			}
			text = strings.TrimPrefix(text, "]")
		case c == '\'':
			var closed bool
			if p.literal, text, closed = strings.Cut(text[1:], "'"); !closed {
				return nil, "", errors.New("the pattern lacks a closing quote")
			}
			if p.literal == "" || strings.HasPrefix(text, "'") {
				p.literal += "'"
			}
		case c|0x20 >= 'a' && c|0x20 <= 'z':
			if !strings.ContainsRune(numberLetters+otherLetters, rune(c)) {
				return nil, "", fmt.Errorf("the pattern has the unknown letter %c; put text in single quotes", c)
			}
			rest := strings.TrimLeft(text, text[:1])
			p.letter, p.count, text = c, len(text)-len(rest), rest
		default:
			p.literal, text = text[:1], text[1:]
		}
		parts = append(parts, p)
	}
	return parts, text, nil
}

func (p part) isNumber() bool {
	return p.letter != 0 && strings.IndexByte(numberLetters, p.letter) >= 0 && !(p.count > 2 && (p.letter == 'M' || p.letter == 'L'))
}

func (p part) isYear() bool { return p.letter == 'y' || p.letter == 'u' || p.letter == 'Y' }

// Format returns t in its own zone.
func (p *Pattern) Format(t time.Time) string { return string(appendParts(nil, p.parts, t)) }

func appendParts(dst []byte, parts []part, t time.Time) []byte {
	for _, p := range parts {
		switch {
		case p.letter == 0:
			dst = appendParts(append(dst, p.literal...), p.optional, t)
		case p.letter == 'S':
			dst = append(dst, fmt.Sprintf("%09d", t.Nanosecond())[:min(p.count, 9)]...)
		case p.isYear() && p.count == 2:
			dst = fmt.Appendf(dst, "%02d", p.number(t)%100)
		case p.isNumber():
			dst = fmt.Appendf(dst, "%0*d", p.count, p.number(t))
		default:
			dst = append(dst, p.text(t)...)
		}
	}
	return dst
}

func (p part) number(t time.Time) int {
	// In the American locale, a week begins on Sunday and belongs to the year of its Saturday.
	saturday := t.AddDate(0, 0, int(time.Saturday-t.Weekday()))
	switch p.letter {
	case 'Y':
		return saturday.Year()
	case 'w':
		return (saturday.YearDay() + 6) / 7
	case 'M', 'L':
		return int(t.Month())
	case 'd':
		return t.Day()
	case 'D':
		return t.YearDay()
	case 'H':
		return t.Hour()
	case 'k':
		return (t.Hour()+23)%24 + 1
	case 'K':
		return t.Hour() % 12
	case 'h':
		return (t.Hour()+11)%12 + 1
	case 'm':
		return t.Minute()
	case 's':
		return t.Second()
	case 'n':
		return t.Nanosecond()
	}
	return t.Year()
}

func (p part) text(t time.Time) string {
	switch p.letter {
	case 'M', 'L':
		return p.shorten(t.Month().String())
	case 'E':
		return p.shorten(t.Weekday().String())
	case 'a':
		return t.Format("PM")
	case 'G':
		return "AD"
	case 'z':
		return t.Format("MST")
	case 'V':
		return t.Location().String()
	case 'Z':
		return t.Format([]string{"-0700", "-0700", "-0700", "GMT-07:00", "Z07:00"}[min(p.count, 5)-1])
	}
	layout := []string{"07", "0700", "07:00", "0700", "07:00"}[min(p.count, 5)-1]
	if _, offset := t.Zone(); offset%3600 != 0 && p.count == 1 {
		layout = "0700"
	}
	if p.letter == 'X' {
		return t.Format("Z" + layout)
	}
	return t.Format("-" + layout)
}

func (p part) shorten(name string) string {
	switch p.count {
	case 4:
		return name
	case 5:
		return name[:1]
	}
	return name[:3]
}

// Zone returns a zone by its name, such as Europe/Berlin, or by its offset, such as +02:00 or UTC-5.
func Zone(name string) (*time.Location, error) {
	offset := strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(name, "GMT"), "UTC"), "UT")
	if name != "" && (offset == "" || strings.EqualFold(offset, "Z")) {
		return time.UTC, nil
	}
	if seconds, size := parseOffset(offset); size > 0 && size == len(offset) {
		return time.FixedZone(name, seconds), nil
	}
	if hours, ok := americanOffset(name); ok {
		return time.FixedZone(name, hours*3600), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" {
		return nil, errors.New("the time zone is unknown; use a name such as Europe/Berlin, or an offset such as +02:00")
	}
	return zone, nil
}

// americanOffset knows the abbreviations that are common in logs, and that the zone files lack.
func americanOffset(name string) (hours int, ok bool) {
	hours, ok = map[string]int{"EDT": -4, "CDT": -5, "CST": -6, "MDT": -6, "PDT": -7, "PST": -8}[name]
	return hours, ok
}

// parseOffset reads +h, +hh, +hhmm or +hh:mm at the start of a text. size is 0 if there is none.
func parseOffset(text string) (seconds, size int) {
	if text == "" || text[0] != '+' && text[0] != '-' {
		return 0, 0
	}
	n := digitsAt(text[1:], 2)
	hours, _ := strconv.Atoi(text[1 : 1+n])
	if n == 0 || hours > 18 {
		return 0, 0
	}
	seconds, size = hours*3600, 1+n
	if rest := strings.TrimPrefix(text[size:], ":"); digitsAt(rest, 2) == 2 {
		minutes, _ := strconv.Atoi(rest[:2])
		seconds, size = seconds+minutes*60, len(text)-len(rest)+2
	}
	if text[0] == '-' {
		seconds = -seconds
	}
	return seconds, size
}

func digitsAt(text string, most int) int {
	return min(len(text)-len(strings.TrimLeft(text, "0123456789")), most)
}

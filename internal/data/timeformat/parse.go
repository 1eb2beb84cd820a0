package timeformat

import (
	"errors"
	"strconv"
	"strings"
	"time"
	"unicode"
)

var errMismatch = errors.New("the text does not match the pattern")

// reader holds the rest of a text, and the fields that it has read.
type reader struct {
	text                                                   string
	year, month, day, yearDay, hour, minute, second, nanos int
	afternoon, lenient                                     bool
	zone                                                   *time.Location
}

// Parse reads a whole text. Missing fields are as in 1970-01-01T00:00 in zone. Names may have any case.
func (p *Pattern) Parse(text string, zone *time.Location) (time.Time, error) {
	return p.parse(reader{text: text, zone: zone})
}

// ParseStart is Parse that ignores text after the pattern's end, and lets numbers lack their leading zeros.
func (p *Pattern) ParseStart(text string, zone *time.Location) (time.Time, error) {
	return p.parse(reader{text: text, zone: zone, lenient: true})
}

func (p *Pattern) parse(r reader) (time.Time, error) {
	r.year, r.month, r.day = 1970, 1, 1
	if !r.read(p.parts) || r.text != "" && !r.lenient {
		return time.Time{}, errMismatch
	}
	if r.afternoon && r.hour < 12 {
		r.hour += 12
	}
	midnight := r.hour == 24 && r.minute+r.second+r.nanos == 0
	if r.month < 1 || r.month > 12 || r.day < 1 || r.day > 31 || r.yearDay > 366 || r.hour > 23 && !midnight || max(r.minute, r.second) > 59 {
		return time.Time{}, errors.New("a field of the time is out of range")
	}
	// As in Java, a day that its month lacks becomes the last one.
	r.day = min(r.day, time.Date(r.year, time.Month(r.month+1), 0, 0, 0, 0, 0, time.UTC).Day())
	if r.yearDay > 0 {
		r.month, r.day = 1, r.yearDay
	}
	return time.Date(r.year, time.Month(r.month), r.day, r.hour, r.minute, r.second, r.nanos, r.zone), nil
}

func (r *reader) read(parts []part) bool {
	for i, p := range parts {
		ok := true
		switch {
		case p.optional != nil:
			if attempt := *r; attempt.read(p.optional) {
				*r = attempt
			}
		case p.letter == 0:
			ok = r.accept(p.literal)
		case p.isNumber():
			reserved := 0 // for the numbers that follow without a separator
			for j := i + 1; j < len(parts) && parts[j].isNumber(); j++ {
				reserved += parts[j].count
			}
			ok = r.number(p, reserved)
		default:
			ok = r.name(p)
		}
		if !ok {
			return false
		}
	}
	return true
}

func (r *reader) accept(word string) bool {
	if len(r.text) < len(word) || !strings.EqualFold(r.text[:len(word)], word) {
		return false
	}
	r.text = r.text[len(word):]
	return true
}

func (r *reader) number(p part, reserved int) bool {
	size := p.count
	if p.letter != 'S' && (p.count == 1 || p.letter == 'D' || p.isYear() && p.count != 2) {
		size = max(min(digitsAt(r.text, 40)-reserved, 9), p.count)
	}
	if r.lenient && !p.isYear() {
		size = max(digitsAt(r.text, size), 1)
	}
	if digitsAt(r.text, size) < size || size > 9 {
		return false
	}
	n, _ := strconv.Atoi(r.text[:size])
	r.text = r.text[size:]
	switch p.letter {
	case 'y', 'u', 'Y':
		if r.year = n; p.count == 2 {
			r.year += 2000
		}
	case 'M', 'L':
		r.month = n
	case 'd':
		r.day = n
	case 'D':
		r.yearDay = n
	case 'H':
		r.hour = n
	case 'k':
		r.hour = n % 24
	case 'h', 'K':
		r.hour = n % 12
		return n <= 12
	case 'm':
		r.minute = n
	case 's':
		r.second = n
	case 'S':
		for r.nanos = n; size < 9; size++ {
			r.nanos *= 10
		}
	case 'n':
		r.nanos = n
	}
	return true
}

func (r *reader) name(p part) bool {
	switch p.letter {
	case 'M', 'L':
		for r.month = 1; r.month <= 12; r.month++ {
			if r.accept(p.shorten(time.Month(r.month).String())) {
				return true
			}
		}
		return false
	case 'E':
		for day := range time.Saturday + 1 {
			if r.accept(p.shorten(day.String())) {
				return true
			}
		}
		return false
	case 'a':
		r.afternoon = r.accept("PM")
		return r.afternoon || r.accept("AM")
	case 'G':
		return r.accept("AD")
	}
	// Every letter for a zone reads every form of one.
	size := len(r.text) - len(strings.TrimLeftFunc(r.text, func(c rune) bool { return unicode.IsLetter(c) || c == '/' || c == '_' }))
	_, offsetSize := parseOffset(r.text[size:])
	zone, err := Zone(r.text[:size+offsetSize])
	r.zone, r.text = zone, r.text[size+offsetSize:]
	return err == nil
}

package timeformat

import (
	"errors"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// ErrRange is the error for a time such as January 32.
var ErrRange = errors.New("a field of the time is out of range")

var errMismatch = errors.New("the text does not match the pattern")

// reader holds the rest of a text, and the fields that it has read.
type reader struct {
	text    string
	simple  bool // the dialect is SimpleDateFormat
	lenient bool // see ParseStart
	inRange bool // see ParseInRange

	year, month, day, yearDay   int
	hour, minute, second, nanos int
	afternoon, hasFullHour      bool
	zone                        *time.Location
}

// Parse reads a time. Missing fields are as in 1970-01-01T00:00 in zone. Names may have any case.
//
// DateTimeFormatter reads the whole text. SimpleDateFormat ignores text after the pattern's end, and carries over a field that is
// too large: January 32 is February 1.
func (p *Pattern) Parse(text string, zone *time.Location) (time.Time, error) {
	return p.parse(reader{text: text, zone: zone})
}

// ParseStart is Parse that ignores text after the pattern's end, and lets numbers lack their leading zeros.
func (p *Pattern) ParseStart(text string, zone *time.Location) (time.Time, error) {
	return p.parse(reader{text: text, zone: zone, lenient: true})
}

// ParseInRange is Parse that returns ErrRange instead of carrying a field over.
func (p *Pattern) ParseInRange(text string, zone *time.Location) (time.Time, error) {
	return p.parse(reader{text: text, zone: zone, inRange: true})
}

func (p *Pattern) parse(r reader) (time.Time, error) {
	r.simple = p.dialect == SimpleDateFormat
	r.year = 1970
	r.month, r.day = 1, 1
	if !r.read(p.parts) || r.text != "" && !r.lenient && !r.simple {
		return time.Time{}, errMismatch
	}

	if r.simple {
		if r.afternoon && !r.hasFullHour {
			r.hour += 12
		}
	} else if err := r.resolveStrictly(); err != nil {
		return time.Time{}, err
	}

	if r.inRange && r.carriesOver() {
		return time.Time{}, ErrRange
	}

	if r.yearDay > 0 {
		r.month, r.day = 1, r.yearDay
	}
	return time.Date(r.year, time.Month(r.month), r.day, r.hour, r.minute, r.second, r.nanos, r.zone), nil
}

// carriesOver reports whether a field is too large or too small. 24:00 and leap seconds are not.
func (r *reader) carriesOver() bool {
	date := time.Date(r.year, time.Month(r.month), r.day, 0, 0, 0, 0, time.UTC)
	badDate := int(date.Month()) != r.month || date.Day() != r.day || r.yearDay > 366
	midnight := r.hour == 24 && r.minute+r.second+r.nanos == 0

	return badDate || r.hour > 23 && !midnight || r.minute > 59 || r.second > 60 || r.nanos >= 1e9
}

// resolveStrictly applies DateTimeFormatter's rules to the fields.
func (r *reader) resolveStrictly() error {
	if r.afternoon && r.hour < 12 {
		r.hour += 12
	}

	midnight := r.hour == 24 && r.minute+r.second+r.nanos == 0
	badDate := r.month < 1 || r.month > 12 || r.day < 1 || r.day > 31 || r.yearDay > 366
	if badDate || r.hour > 23 && !midnight || max(r.minute, r.second) > 59 {
		return ErrRange
	}

	// As in Java, a day that its month lacks becomes the last one.
	r.day = min(r.day, time.Date(r.year, time.Month(r.month+1), 0, 0, 0, 0, 0, time.UTC).Day())
	return nil
}

func (r *reader) read(parts []part) bool {
	for i, p := range parts {
		ok := true
		switch {
		case p.optional != nil:
			if attempt := *r; attempt.read(p.optional) {
				*r = attempt
			}
		case p.letter == 0 && r.simple:
			r.text, ok = strings.CutPrefix(r.text, p.literal)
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

// digits returns how many digits belong to a number. It leaves reserved digits for numbers that follow without a separator.
func (r *reader) digits(p part, reserved int) int {
	switch {
	case r.simple && reserved > 0:
		return digitsAt(r.text, p.count)
	case r.simple:
		return digitsAt(r.text, len(r.text))
	}

	size := p.count
	if p.letter != 'S' && (p.count == 1 || p.letter == 'D' || p.isYear() && p.count != 2) {
		size = max(min(digitsAt(r.text, 40)-reserved, 9), p.count)
	}
	if r.lenient && !p.isYear() {
		size = max(digitsAt(r.text, size), 1)
	}

	if digitsAt(r.text, size) < size || size > 9 {
		return 0
	}
	return size
}

func (r *reader) number(p part, reserved int) bool {
	if r.simple {
		r.text = strings.TrimLeft(r.text, " ")
	}

	size := r.digits(p, reserved)
	parsed, err := strconv.ParseInt(r.text[:size], 10, 32)
	if err != nil {
		return false
	}
	r.text = r.text[size:]

	switch n := int(parsed); p.letter {
	case 'y', 'u', 'Y':
		r.year = r.fullYear(n, p.count, size)
	case 'M', 'L':
		r.month = n
	case 'd':
		r.day = n
	case 'D':
		r.yearDay = n
	case 'H':
		r.hour, r.hasFullHour = n, true
	case 'k':
		r.hour, r.hasFullHour = n%24, true
	case 'h', 'K':
		return r.halfDayHour(p, n)
	case 'm':
		r.minute = n
	case 's':
		r.second = n
	case 'S':
		for r.nanos = n; size < 9; size++ {
			r.nanos *= 10
		}
	case millisecond:
		r.nanos = n * 1e6
	case 'n':
		r.nanos = n
	}
	return true
}

// fullYear adds the century to a year that was read from size digits for count letters.
func (r *reader) fullYear(year, count, size int) int {
	switch {
	case r.simple && count <= 2 && size == 2: // within 80 years before and 20 years after today
		first := time.Now().Year() - 80
		return first + (year-first%100+100)%100
	case !r.simple && count == 2:
		return 2000 + year
	}
	return year
}

// halfDayHour takes the hour of a clock with 12 hours, and reports whether it is valid.
func (r *reader) halfDayHour(p part, hour int) bool {
	switch {
	case r.simple && r.hasFullHour:
	case r.simple && p.letter == 'K':
		r.hour = hour
	default:
		r.hour = hour % 12
	}
	return r.simple || hour <= 12
}

// acceptName reads the name of a month or a day. SimpleDateFormat accepts the full name and the short one for any part.
func (r *reader) acceptName(p part, name string) bool {
	if r.simple {
		return r.accept(name) || r.accept(name[:3])
	}
	return r.accept(p.shorten(name))
}

func (r *reader) name(p part) bool {
	switch p.letter {
	case 'M', 'L':
		for r.month = 1; r.month <= 12; r.month++ {
			if r.acceptName(p, time.Month(r.month).String()) {
				return true
			}
		}
		return false
	case 'E':
		for day := range time.Saturday + 1 {
			if r.acceptName(p, day.String()) {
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

package values

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// patternLetters are the letters of SimpleDateFormat that a DatePattern supports, and jodaLetters are Joda-Time's.
	patternLetters = "yYMLwDdEuaHkKhmsSzZX"
	jodaLetters    = "yYxMwDdEeaHkKhms"
	// isoWeek is Joda-Time's w in a datePart.
	isoWeek = 'V'
)

// DatePattern is a pattern of Java's SimpleDateFormat, such as yyyy-MM-dd'T'HH:mm:ss. It writes UTC, with English names and with
// weeks that begin on Sunday.
type DatePattern struct {
	text  string
	parts []datePart
}

// datePart is a letter that is repeated count times, or a literal if count is 0.
type datePart struct {
	letter  byte
	count   int
	literal string
}

func (p datePart) isNumber() bool {
	return p.count > 0 && !strings.Contains("EazZX", string(p.letter)) && !(p.count >= 3 && (p.letter == 'M' || p.letter == 'L'))
}

// ParseDatePattern parses a pattern.
func ParseDatePattern(text string) (*DatePattern, error) { return parsePattern(text, patternLetters) }

// ParseJodaPattern parses a pattern of Joda-Time, for Format only. There, Y is the calendar year and weeks are ISO's.
func ParseJodaPattern(text string) (*DatePattern, error) {
	p, err := parsePattern(text, jodaLetters)
	if err != nil {
		return nil, err
	}
	for i, part := range p.parts {
		if letter, differs := map[byte]byte{'Y': 'y', 'e': 'u', 'w': isoWeek}[part.letter]; differs {
			p.parts[i].letter = letter
		}
	}
	return p, nil
}

// HasNames reports whether the pattern has a part whose text depends on the language.
func (p *DatePattern) HasNames() bool {
	return slices.ContainsFunc(p.parts, func(part datePart) bool { return part.count > 0 && !part.isNumber() })
}

func parsePattern(text, letters string) (*DatePattern, error) {
	p := &DatePattern{text: text}
	quoted := false
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch isLetter := c|0x20 >= 'a' && c|0x20 <= 'z'; {
		case strings.HasPrefix(text[i:], "''"):
			p.parts = append(p.parts, datePart{literal: "'"})
			i++
		case c == '\'':
			quoted = !quoted
		case quoted || !isLetter:
			p.parts = append(p.parts, datePart{literal: text[i : i+1]})
		case !strings.Contains(letters, string(c)):
			return nil, fmt.Errorf("the letter %c is not supported; use one of %s, and put text in single quotes", c, letters)
		default:
			count := len(text[i:]) - len(strings.TrimLeft(text[i:], string(c)))
			p.parts = append(p.parts, datePart{letter: c, count: count})
			i += count - 1
		}
	}
	if quoted {
		return nil, errors.New("a single quote is not closed")
	}
	return p, nil
}

// Format returns t in the pattern.
func (p *DatePattern) Format(t time.Time) string {
	t = t.UTC()
	var out []byte
	for _, part := range p.parts {
		if part.isNumber() {
			out = fmt.Appendf(out, "%0*d", part.count, part.number(t))
		} else {
			out = append(out, part.name(t)...)
		}
	}
	return string(out)
}

func (p datePart) number(t time.Time) int {
	// A week belongs to the year of its Saturday.
	saturday := t.AddDate(0, 0, int(time.Saturday-t.Weekday()))
	switch p.letter {
	case 'y', 'Y':
		if p.letter == 'Y' {
			t = saturday
		}
		if p.count == 2 {
			return t.Year() % 100
		}
		return t.Year()
	case 'M', 'L':
		return int(t.Month())
	case 'w':
		return (saturday.YearDay() + 6) / 7
	case isoWeek:
		_, week := t.ISOWeek()
		return week
	case 'x':
		year, _ := t.ISOWeek()
		if p.count == 2 {
			return year % 100
		}
		return year
	case 'D':
		return t.YearDay()
	case 'd':
		return t.Day()
	case 'u':
		return (int(t.Weekday())+6)%7 + 1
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
	}
	return t.Nanosecond() / 1e6
}

func (p datePart) name(t time.Time) string {
	var name string
	switch p.letter {
	case 0:
		return p.literal
	case 'a':
		return t.Format("PM")
	case 'Z':
		return "+0000"
	case 'X':
		return "Z"
	case 'z':
		if p.count < 4 {
			return "UTC"
		}
		return "Coordinated Universal Time"
	case 'E':
		name = t.Weekday().String()
	default:
		name = t.Month().String()
	}
	if p.count < 4 {
		return name[:3]
	}
	return name
}

// Parse reads a time in the pattern. As in Java, it ignores text after the pattern's end, and carries over a field that is too
// large: 32 January is 1 February.
func (p *DatePattern) Parse(text string) (time.Time, error) {
	fields := map[byte]int{'y': 1970, 'M': 1, 'd': 1}
	for i, part := range p.parts {
		var ok bool
		if part.isNumber() {
			abuts := i+1 < len(p.parts) && p.parts[i+1].isNumber()
			text, ok = part.readNumber(strings.TrimLeft(text, " "), abuts, fields)
		} else {
			text, ok = part.readName(text, fields)
		}
		if !ok {
			return time.Time{}, fmt.Errorf("the text does not match the format %q", p.text)
		}
	}
	hour, has24 := fields['H']
	if !has24 {
		hour = fields['K'] + 12*fields['a']
	}
	t := time.Date(fields['y'], time.Month(fields['M']), fields['d'], hour, fields['m']-fields['Z'], fields['s'], 0, time.UTC)
	return t.Add(time.Duration(fields['S']) * time.Millisecond), nil
}

// readNumber stores the number at the start of text. If another number follows directly, the part's count limits the digits.
func (p datePart) readNumber(text string, abuts bool, fields map[byte]int) (rest string, ok bool) {
	digits := len(text) - len(strings.TrimLeft(text, "0123456789"))
	if abuts {
		digits = min(digits, p.count)
	}
	parsed, err := strconv.ParseInt(text[:digits], 10, 32)
	switch n := int(parsed); p.letter {
	case 'y', 'Y':
		if p.count <= 2 && digits == 2 { // within 80 years before and 20 years after today
			first := time.Now().Year() - 80
			n = first + (n-first%100+100)%100
		}
		fields['y'] = n
	case 'L':
		fields['M'] = n
	case 'D':
		fields['M'], fields['d'] = 1, n
	case 'k':
		fields['H'] = n % 24
	case 'h':
		fields['K'] = n % 12
	default:
		fields[p.letter] = n
	}
	return text[digits:], err == nil
}

func (p datePart) readName(text string, fields map[byte]int) (rest string, ok bool) {
	var names []string
	switch p.letter {
	case 0:
		return strings.CutPrefix(text, p.literal)
	case 'z', 'Z', 'X':
		fields['Z'], rest, ok = readZone(text)
		return rest, ok
	case 'a':
		names = []string{"AM", "PM"}
	case 'E':
		for day := range time.Weekday(7) {
			names = append(names, day.String())
		}
	default:
		for month := time.January; month <= time.December; month++ {
			names = append(names, month.String())
		}
	}
	for i, name := range names {
		for _, spelling := range []string{name, name[:min(3, len(name))]} {
			if len(text) >= len(spelling) && strings.EqualFold(text[:len(spelling)], spelling) {
				if fields[p.letter] = i; len(names) == 12 {
					fields['M'] = i + 1
				}
				return text[len(spelling):], true
			}
		}
	}
	return "", false
}

// readZone reads Z, UTC, GMT or an offset such as +02, +0200, +02:00 or GMT+02:00.
func readZone(text string) (minutes int, rest string, ok bool) {
	for _, name := range []string{"Z", "UTC", "GMT"} {
		if rest, found := strings.CutPrefix(text, name); found {
			text, ok = rest, true
			break
		}
	}
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if t, err := time.Parse(layout, text[:min(len(layout), len(text))]); err == nil {
			_, seconds := t.Zone()
			return seconds / 60, text[len(layout):], true
		}
	}
	return 0, text, ok
}

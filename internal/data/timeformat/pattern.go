// Package timeformat writes and reads times in Java's patterns, such as yyyy-MM-dd'T'HH:mm:ssXXX, with English names and
// American weeks.
package timeformat

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Dialect is a Java library whose patterns these are. They agree on most letters.
type Dialect uint8

const (
	// DateTimeFormatter is the dialect of java.time, which SQL uses. It has optional sections, and reads strictly.
	DateTimeFormatter Dialect = iota
	// SimpleDateFormat is the dialect of Connect's transforms and of Kafka's tools. S is a number of milliseconds, and u the day
	// of the week.
	SimpleDateFormat
	// Joda is the dialect of Confluent's storage connectors, for Format only. Y is the calendar year, and weeks are ISO's.
	Joda
)

// Pattern is a parsed pattern.
type Pattern struct {
	dialect Dialect
	text    string
	parts   []part
}

// part is a run of one letter, literal text, or an optional section.
type part struct {
	letter   byte // DateTimeFormatter's, one of the constants below, or 0
	count    int
	literal  string
	optional []part
}

// Fields that only the other dialects have. They are no letters, so no pattern has them by mistake.
const (
	isoWeekYear = iota + 1
	isoWeek
	isoWeekday
	millisecond
	longZone
)

// maxPattern limits patterns with optional sections, which users send in queries.
const maxPattern = 200

// Compile parses a pattern.
func (d Dialect) Compile(text string) (*Pattern, error) {
	if d == DateTimeFormatter && len(text) > maxPattern {
		return nil, fmt.Errorf("the pattern has more than %d bytes", maxPattern)
	}

	parts, rest, err := d.compile(text)
	if err != nil {
		return nil, err
	}
	if rest != "" {
		return nil, errors.New("the pattern has a ] without a [")
	}

	return &Pattern{dialect: d, text: text, parts: parts}, nil
}

// String returns the text that the pattern was compiled from.
func (p *Pattern) String() string { return p.text }

// HasNames reports whether the pattern has a part whose text depends on the language.
func (p *Pattern) HasNames() bool {
	return slices.ContainsFunc(p.parts, func(p part) bool { return p.letter != 0 && !p.isNumber() })
}

// compile reads up to the end of the text or of an optional section.
func (d Dialect) compile(text string) (parts []part, rest string, err error) {
	sections := d == DateTimeFormatter

	for text != "" && !(sections && text[0] == ']') {
		var p part
		switch c := text[0]; {
		case c == '[' && sections:
			p.optional, text, err = d.compile(text[1:])
			text = strings.TrimPrefix(text, "]")
		case c == '\'':
			p.literal, text, err = unquote(text)
		case c|0x20 >= 'a' && c|0x20 <= 'z':
			after := strings.TrimLeft(text, text[:1])
			p, err = d.field(c, len(text)-len(after))
			text = after
		default:
			_, size := utf8.DecodeRuneInString(text)
			p.literal, text = text[:size], text[size:]
		}
		if err != nil {
			return nil, "", err
		}

		parts = append(parts, p)
	}

	return parts, text, nil
}

// unquote reads the literal at the start of text, which begins with a quote. Two quotes stand for one, also inside a literal.
func unquote(text string) (literal, rest string, err error) {
	if rest, ok := strings.CutPrefix(text, "''"); ok {
		return "'", rest, nil
	}

	for rest = text; strings.HasPrefix(rest, "'"); {
		piece, after, closed := strings.Cut(rest[1:], "'")
		if !closed {
			return "", "", errors.New("the pattern lacks a closing quote")
		}

		literal += piece
		rest = after
		if strings.HasPrefix(rest, "'") {
			literal += "'"
		}
	}

	return literal, rest, nil
}

// letters returns the letters that the dialect's patterns may have.
func (d Dialect) letters() string {
	switch d {
	case SimpleDateFormat:
		return "yYMLwDdEuaHkKhmsSzZX"
	case Joda:
		return "yYxMwDdEeaHkKhms"
	}
	return "GyuYMLwDdEaHkKhmsSnVzZXx"
}

// field translates a run of a letter into DateTimeFormatter's terms.
func (d Dialect) field(letter byte, count int) (part, error) {
	if !strings.Contains(d.letters(), string(letter)) {
		return part{}, fmt.Errorf("the pattern has the unknown letter %c; use one of %s, and put text in single quotes",
			letter, d.letters())
	}

	p := part{letter: letter, count: count}
	if d == DateTimeFormatter {
		return p, nil
	}

	switch {
	case letter == 'u', letter == 'e':
		p.letter = isoWeekday
	case letter == 'S':
		p.letter = millisecond
	case letter == 'x':
		p.letter = isoWeekYear
	case letter == 'w' && d == Joda:
		p.letter = isoWeek
	case letter == 'Y' && d == Joda:
		p.letter = 'y'
	case letter == 'z' && count >= 4:
		p.letter = longZone
	case letter == 'Z': // it has one form
		p.count = 1
	case !p.isNumber(): // names have no narrow form
		p.count = min(count, 4)
	}

	return p, nil
}

func (p part) isNumber() bool {
	switch p.letter {
	case 'M', 'L':
		return p.count <= 2
	case 0, 'E', 'a', 'G', 'V', 'z', 'Z', 'X', 'x', longZone:
		return false
	}
	return true
}

func (p part) isYear() bool {
	return p.letter == 'y' || p.letter == 'u' || p.letter == 'Y' || p.letter == isoWeekYear
}

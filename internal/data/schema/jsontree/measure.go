package jsontree

import (
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
)

var errSyntax = errors.New("invalid JSON")

// measure checks the syntax and the limits before the tree takes memory, and counts the items so that it takes no more than it
// needs. It accepts what json.Valid accepts, which is several times slower.
func (p *parser) measure() error {
	if err := p.measureValue(0); err != nil {
		return err
	}
	if p.skipSpace(); p.pos < len(p.text) {
		return errSyntax
	}
	p.pos = 0
	return nil
}

// measureValue skips a value that is inside depth arrays and objects.
func (p *parser) measureValue(depth int) error {
	if p.values++; p.values > schema.MaxJSONValues {
		return fmt.Errorf("%w: the JSON has more than %d values", schema.ErrTooLarge, schema.MaxJSONValues)
	}
	var valid bool
	switch p.skipSpace() {
	case '[':
		return p.measureContainer(']', depth+1)
	case '{':
		return p.measureContainer('}', depth+1)
	case '"':
		valid = p.skipString()
	case 'n', 't', 'f':
		valid = p.skipWord("null") || p.skipWord("true") || p.skipWord("false")
	default:
		valid = p.skipNumber()
	}
	if !valid {
		return errSyntax
	}
	return nil
}

func (p *parser) measureContainer(closing byte, depth int) error {
	if depth > p.maxDepth {
		return fmt.Errorf("%w: the JSON is nested more than %d levels deep", schema.ErrTooLarge, p.maxDepth)
	}
	index := len(p.sizes)
	p.sizes = append(p.sizes, 0)
	for p.pos++; !p.skipToken(closing); p.sizes[index]++ {
		if p.sizes[index] > 0 && !p.skipToken(',') {
			return errSyntax
		}
		if closing == '}' && (p.skipSpace() != '"' || !p.skipString() || !p.skipToken(':')) {
			return errSyntax
		}
		if err := p.measureValue(depth); err != nil {
			return err
		}
	}
	return nil
}

// skipSpace returns the byte after any white space, or 0 at the end.
func (p *parser) skipSpace() byte {
	for ; p.pos < len(p.text); p.pos++ {
		if c := p.text[p.pos]; c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			return c
		}
	}
	return 0
}

// skipToken skips white space, and then c if that comes next.
func (p *parser) skipToken(c byte) bool {
	found := p.skipSpace() == c
	if found {
		p.pos++
	}
	return found
}

func (p *parser) skipWord(word string) bool {
	found := strings.HasPrefix(p.text[p.pos:], word)
	if found {
		p.pos += len(word)
	}
	return found
}

// skipOneOf skips the next byte if it is in the set.
func (p *parser) skipOneOf(set string) bool {
	found := p.pos < len(p.text) && strings.IndexByte(set, p.text[p.pos]) >= 0
	if found {
		p.pos++
	}
	return found
}

// skipDigits reports whether there were any.
func (p *parser) skipDigits() bool {
	start := p.pos
	for p.pos < len(p.text) && p.text[p.pos] >= '0' && p.text[p.pos] <= '9' {
		p.pos++
	}
	return p.pos > start
}

func (p *parser) skipNumber() (valid bool) {
	p.skipWord("-")
	if !p.skipWord("0") && !p.skipDigits() || p.skipWord(".") && !p.skipDigits() {
		return false
	}
	if !p.skipWord("e") && !p.skipWord("E") {
		return true
	}
	p.skipOneOf("+-")
	return p.skipDigits()
}

// skipString moves from the opening quote past the closing one.
func (p *parser) skipString() (valid bool) {
	for p.pos++; ; {
		p.pos += plainPrefix(p.text[p.pos:])
		if p.skipWord(`"`) {
			return true
		}
		if !p.skipWord(`\`) || !p.skipEscape() {
			return false
		}
	}
}

// skipEscape skips what follows a backslash.
func (p *parser) skipEscape() (valid bool) {
	const hex = "0123456789abcdefABCDEF"
	if p.skipWord("u") {
		digits := 0
		for digits < 4 && p.skipOneOf(hex) {
			digits++
		}
		return digits == 4
	}
	return p.skipOneOf(`"\/bfnrt`)
}

// plainPrefix returns the number of bytes before the first quote, backslash or control character.
func plainPrefix(s string) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	n := 0
	for ; n+8 <= len(s); n += 8 {
		b := s[n : n+8]
		word := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		// Subtracting k from each byte sets the high bit of a byte that was below k.
		borrows := (word - ' '*ones) | ((word ^ '"'*ones) - ones) | ((word ^ '\\'*ones) - ones)
		if borrows&^word&highBits != 0 {
			break
		}
	}
	for n < len(s) && s[n] >= ' ' && s[n] != '"' && s[n] != '\\' {
		n++
	}
	return n
}

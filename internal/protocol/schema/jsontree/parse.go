package jsontree

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/protocol/schema"
	"github.com/klamm/klamm/internal/protocol/schema/internal/walk"
)

// ByteOrderMark may precede a text, and is ignored.
const ByteOrderMark = "\uFEFF"

// maxNumber limits the characters of a number, because exact arithmetic takes quadratic time.
const maxNumber = 1000

// ParseSchema reads the text of a schema. If a key is repeated, the last value wins, as in Confluent's registry.
func ParseSchema(text string) (*Value, error) {
	return parse([]byte(text), parser{maxDepth: schema.MaxSchemaDepth, lastWins: true})
}

// ParsePayload reads a payload. A repeated key is an error, because readers disagree about which value counts.
func ParsePayload(text []byte) (*Value, error) {
	if len(text) > schema.MaxJSONSize {
		return nil, walk.ErrSize
	}
	return parse(text, parser{maxDepth: schema.MaxPayloadDepth})
}

// parser builds the tree of a text that encoding/json has found valid.
type parser struct {
	maxDepth int
	lastWins bool

	text  string
	pos   int
	sizes []int32 // the items in each array and object that begins after pos
}

func parse(text []byte, p parser) (*Value, error) {
	text = bytes.TrimPrefix(text, []byte(ByteOrderMark))
	if !utf8.Valid(text) {
		return nil, errors.New("invalid JSON: the text is not UTF-8")
	}
	if !json.Valid(text) {
		return nil, p.syntaxError(text)
	}
	p.text = string(text)
	if err := p.measure(); err != nil {
		return nil, err
	}
	v, err := p.value()
	return &v, err
}

// measure checks the limits before the tree takes memory, and counts the items so that it takes no more than it needs.
func (p *parser) measure() error {
	var open []int // positions in sizes
	for values := 1; p.pos < len(p.text); p.pos++ {
		switch p.text[p.pos] {
		case '"':
			p.skipString()
		case ',':
			p.sizes[open[len(open)-1]]++
			values++
		case ']', '}':
			open = open[:len(open)-1]
		case '[', '{':
			open, p.sizes = append(open, len(p.sizes)), append(p.sizes, 0)
			p.pos++
			if c := p.peek(); c != ']' && c != '}' {
				p.sizes[len(p.sizes)-1]++
				values++
			}
			p.pos--
		}
		if len(open) > p.maxDepth {
			return p.depthError()
		}
		if values > schema.MaxJSONValues {
			return fmt.Errorf("%w: the JSON has more than %d values", schema.ErrTooLarge, schema.MaxJSONValues)
		}
	}
	p.pos = 0
	return nil
}

func (p *parser) syntaxError(text []byte) error {
	err := json.Unmarshal(text, new(json.RawMessage))
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return fmt.Errorf("invalid JSON: %w", err)
	}
	if strings.Contains(err.Error(), "exceeded max depth") {
		return p.depthError()
	}
	before := text[:syntax.Offset]
	line := bytes.Count(before, []byte("\n")) + 1
	column := utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("invalid JSON at line %d, column %d: %w", line, column, err)
}

func (p *parser) depthError() error {
	return fmt.Errorf("%w: the JSON is nested more than %d levels deep", schema.ErrTooLarge, p.maxDepth)
}

// peek skips to the next value or closing bracket, and returns its first byte.
func (p *parser) peek() byte {
	for {
		switch c := p.text[p.pos]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
			p.pos++
		default:
			return c
		}
	}
}

func (p *parser) value() (Value, error) {
	kind := Number
	switch p.peek() {
	case '"':
		return Value{Kind: String, Text: p.string()}, nil
	case '[':
		return p.container(Array)
	case '{':
		return p.container(Object)
	case 'n':
		kind = Null
	case 't', 'f':
		kind = Bool
	}
	literal := p.text[p.pos:]
	if end := strings.IndexAny(literal, ",]} \t\r\n"); end >= 0 {
		literal = literal[:end]
	}
	if len(literal) > maxNumber {
		return Value{}, fmt.Errorf("%w: a number has more than %d characters", schema.ErrTooLarge, maxNumber)
	}
	p.pos += len(literal)
	return Value{Kind: kind, Text: literal}, nil
}

// skipString moves from the opening to the closing quote.
func (p *parser) skipString() (escaped bool) {
	for p.pos++; p.text[p.pos] != '"'; p.pos++ {
		if p.text[p.pos] == '\\' {
			escaped = true
			p.pos++
		}
	}
	return escaped
}

func (p *parser) string() string {
	start := p.pos
	escaped := p.skipString()
	p.pos++
	if !escaped {
		return p.text[start+1 : p.pos-1]
	}
	var s string
	_ = json.Unmarshal([]byte(p.text[start:p.pos]), &s) // the text is valid
	return s
}

func (p *parser) container(kind Kind) (Value, error) {
	v := Value{Kind: kind, Items: make([]Value, 0, p.sizes[0])}
	p.sizes = p.sizes[1:]
	var index map[string]int // of the keys, if there are too many to search
	if kind == Object && cap(v.Items) > 16 {
		index = make(map[string]int, cap(v.Items))
	}
	p.pos++
	for c := p.peek(); c != ']' && c != '}'; c = p.peek() {
		var key string
		if kind == Object {
			key = p.string()
		}
		item, err := p.value()
		if err != nil {
			return item, err
		}
		item.Key = key
		switch earlier := v.find(key, index); {
		case earlier == nil:
			if index != nil {
				index[key] = len(v.Items)
			}
			v.Items = append(v.Items, item)
		case p.lastWins:
			*earlier = item
		default:
			return v, fmt.Errorf("the key %q appears twice in one object; remove one", walk.Clip(key))
		}
	}
	p.pos++
	return v, nil
}

// find is Get with an optional index.
func (v *Value) find(key string, index map[string]int) *Value {
	if index == nil {
		return v.Get(key)
	}
	if i, ok := index[key]; ok {
		return &v.Items[i]
	}
	return nil
}

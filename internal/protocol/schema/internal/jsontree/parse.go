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

	text   string
	pos    int
	values int
	stack  []Value // the items of the open arrays and objects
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
	v, err := p.value(0)
	return &v, err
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

func (p *parser) value(depth int) (Value, error) {
	if p.values++; p.values > schema.MaxJSONValues {
		return Value{}, fmt.Errorf("%w: the JSON has more than %d values", schema.ErrTooLarge, schema.MaxJSONValues)
	}
	kind := Number
	switch p.peek() {
	case '"':
		return Value{Kind: String, Text: p.string()}, nil
	case '[':
		return p.container(Array, depth+1)
	case '{':
		return p.container(Object, depth+1)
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

func (p *parser) string() string {
	start, escaped := p.pos, false
	for p.pos++; p.text[p.pos] != '"'; p.pos++ {
		if p.text[p.pos] == '\\' {
			escaped = true
			p.pos++
		}
	}
	p.pos++
	if !escaped {
		return p.text[start+1 : p.pos-1]
	}
	var s string
	_ = json.Unmarshal([]byte(p.text[start:p.pos]), &s) // the text is valid
	return s
}

func (p *parser) container(kind Kind, depth int) (Value, error) {
	if depth > p.maxDepth {
		return Value{}, p.depthError()
	}
	start := len(p.stack)
	p.pos++
	for c := p.peek(); c != ']' && c != '}'; c = p.peek() {
		var key string
		if kind == Object {
			key = p.string()
		}
		item, err := p.value(depth)
		if err != nil {
			return item, err
		}
		item.Key = key
		p.stack = append(p.stack, item)
	}
	p.pos++
	items := p.stack[start:]
	p.stack = p.stack[:start]
	if kind == Array {
		return Value{Kind: kind, Items: append([]Value(nil), items...)}, nil
	}
	return p.object(items)
}

func (p *parser) object(members []Value) (Value, error) {
	v := Value{Kind: Object, Items: make([]Value, 0, len(members))}
	index := make(map[string]int, len(members))
	for _, m := range members {
		i, repeated := index[m.Key]
		switch {
		case !repeated:
			index[m.Key] = len(v.Items)
			v.Items = append(v.Items, m)
		case p.lastWins:
			v.Items[i] = m
		default:
			return v, fmt.Errorf("the key %q appears twice in one object; remove one", walk.Clip(m.Key))
		}
	}
	return v, nil
}

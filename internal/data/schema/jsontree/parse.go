package jsontree

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// ByteOrderMark may precede a text, and is ignored.
const ByteOrderMark = "\uFEFF"

// maxNumber limits the characters of a number, because exact arithmetic takes quadratic time.
const maxNumber = 1000

// ParseSchema reads the text of a schema. If a key is repeated, the last value wins, as in Confluent's registry.
func ParseSchema(text string) (*Value, error) {
	v, err := parse([]byte(text), parser{maxDepth: schema.MaxSchemaDepth, lastWins: true})
	if err != nil {
		return nil, err
	}
	return &v, nil
}

// ParsePayload reads a payload. A repeated key is an error, because readers disagree about which value counts.
func ParsePayload(text []byte) (*Value, error) {
	v, err := ReadPayload(text)
	if err != nil {
		return nil, err
	}
	return &v, nil
}

// ReadPayload is ParsePayload without the allocation of the root.
func ReadPayload(text []byte) (Value, error) {
	if len(text) > schema.MaxJSONSize {
		return Value{}, walk.ErrSize
	}
	return parse(text, parser{maxDepth: schema.MaxPayloadDepth})
}

// parser reads a text twice: measure checks it, and value builds its tree.
type parser struct {
	maxDepth int
	lastWins bool

	text   string
	pos    int
	values int     // how many measure has seen
	sizes  []int32 // the items in each array and object that begins after pos
}

func parse(text []byte, p parser) (Value, error) {
	text = bytes.TrimPrefix(text, []byte(ByteOrderMark))
	if !utf8.Valid(text) {
		return Value{}, errors.New("invalid JSON: the text is not UTF-8")
	}
	p.text = string(text)
	if err := p.measure(); err != nil {
		if errors.Is(err, errSyntax) {
			err = syntaxError(text)
		}
		return Value{}, err
	}
	return p.value()
}

// syntaxError leaves the wording to encoding/json.
func syntaxError(text []byte) error {
	err := json.Unmarshal(text, new(json.RawMessage))
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return fmt.Errorf("invalid JSON: %w", err)
	}
	before := text[:syntax.Offset]
	line := bytes.Count(before, []byte("\n")) + 1
	column := utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("invalid JSON at line %d, column %d: %w", line, column, err)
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

func (p *parser) string() string {
	start := p.pos
	content := p.text[start+1:]
	if content = content[:strings.IndexByte(content, '"')]; strings.IndexByte(content, '\\') < 0 {
		p.pos += len(content) + 2
		return content
	}
	p.skipString()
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

package jsontree

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/jsonscan"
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

	// A line of text needs no parser.
	if bytes.HasPrefix(text, []byte(`"`)) && jsonscan.PlainEnd(text, 1) == len(text) {
		return Value{Kind: String, Text: string(text[1 : len(text)-1])}, nil
	}
	return parse(text, parser{maxDepth: schema.MaxPayloadDepth})
}

// parser reads a text twice: measure checks it, and value builds its tree.
type parser struct {
	maxDepth int
	lastWins bool

	scanner jsonscan.Scanner
	text    string  // a copy of the scanner's data, which the strings of the tree share
	values  int     // how many measure has seen
	sizes   []int32 // the items in each array and object that value has not begun
}

func parse(text []byte, p parser) (Value, error) {
	text = bytes.TrimPrefix(text, []byte(ByteOrderMark))
	if !utf8.Valid(text) {
		return Value{}, errors.New("invalid JSON: the text is not UTF-8")
	}

	p.scanner = jsonscan.Scanner{Data: text, MaxDepth: p.maxDepth}
	p.measure()
	switch err := p.scanner.End(); {
	case errors.Is(err, jsonscan.ErrTooDeep):
		return Value{}, fmt.Errorf("%w: the JSON is nested more than %d levels deep", schema.ErrTooLarge, p.maxDepth)
	case errors.Is(err, schema.ErrTooLarge):
		return Value{}, err
	case err != nil:
		return Value{}, syntaxError(text)
	}

	p.scanner.Pos = 0
	p.text = string(text)
	return p.value()
}

// measure skips a value. It checks the syntax and the limits before the tree takes memory, and counts the items so that the
// tree takes no more than it needs.
func (p *parser) measure() {
	s := &p.scanner
	p.values++
	if p.values > schema.MaxJSONValues {
		s.Fail(fmt.Errorf("%w: the JSON has more than %d values", schema.ErrTooLarge, schema.MaxJSONValues))
	}

	switch s.Peek() {
	case '"':
		s.Quoted()
	case '[':
		p.measureItems(']')
	case '{':
		p.measureItems('}')
	default:
		s.Literal()
	}
}

func (p *parser) measureItems(closing byte) {
	at := len(p.sizes)
	p.sizes = append(p.sizes, 0)

	for i := 0; p.scanner.More(i, closing); i++ {
		if closing == '}' {
			p.scanner.Quoted()
			p.scanner.Colon()
		}
		p.measure()
		p.sizes[at]++
	}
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

func (p *parser) value() (Value, error) {
	kind := Number
	switch p.scanner.Peek() {
	case '"':
		return Value{Kind: String, Text: p.string()}, nil
	case '[':
		return p.container(Array, ']')
	case '{':
		return p.container(Object, '}')
	case 'n':
		kind = Null
	case 't', 'f':
		kind = Bool
	}

	start := p.scanner.Pos
	if len(p.scanner.Literal()) > maxNumber {
		return Value{}, fmt.Errorf("%w: a number has more than %d characters", schema.ErrTooLarge, maxNumber)
	}
	return Value{Kind: kind, Text: p.text[start:p.scanner.Pos]}, nil
}

func (p *parser) string() string {
	quoted, escaped := p.scanner.Quoted()
	if escaped {
		return jsonscan.Unquote(quoted)
	}

	end := p.scanner.Pos
	return p.text[end-len(quoted)+1 : end-1]
}

func (p *parser) container(kind Kind, closing byte) (Value, error) {
	v := Value{Kind: kind, Items: make([]Value, 0, p.sizes[0])}
	p.sizes = p.sizes[1:]

	var index map[string]int // of the keys, if there are too many to search
	if kind == Object && cap(v.Items) > 16 {
		index = make(map[string]int, cap(v.Items))
	}

	for i := 0; p.scanner.More(i, closing); i++ {
		var key string
		if kind == Object {
			key = p.string()
			p.scanner.Colon()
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

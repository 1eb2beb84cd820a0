package otlpdata

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/foundation/text"
)

// transcodedCopies covers a request that grows while it becomes UTF-8.
const transcodedCopies = 6

// readJSON decodes a request, and checks the syntax of all of it.
func (d *Decoder) readJSON(data []byte, m *message) (any, error) {
	data, err := d.toUTF8(data)
	if err != nil {
		return nil, err
	}

	input := newScanner(data)
	request, err := d.readJSONMessage(input, m)
	syntax, malformed := errors.AsType[*jsonscan.SyntaxError](input.Err)

	switch {
	case malformed && syntax.Offset == len(data):
		return nil, io.ErrUnexpectedEOF
	case errors.Is(input.Err, jsonscan.ErrTooDeep):
		return nil, errTooDeep
	case err == nil && input.End() != nil:
		return nil, errors.New("text follows the request")
	}
	return request, err
}

func (d *Decoder) toUTF8(data []byte) ([]byte, error) {
	if utf8.Valid(data) {
		return bytes.TrimPrefix(data, []byte("\ufeff")), nil
	}
	if err := d.hold(transcodedCopies * len(data)); err != nil {
		return nil, err
	}

	data, err := text.Transcode(data)
	return bytes.Map(func(r rune) rune { return r }, data), err // each invalid byte becomes U+FFFD
}

// newScanner leaves room for maxDepth messages. Those that nest without end have an array around every second one.
func newScanner(data []byte) *jsonscan.Scanner {
	const outerLevels = 10
	return &jsonscan.Scanner{Data: data, MaxDepth: outerLevels + maxDepth + maxDepth/2}
}

func (d *Decoder) readJSONMessage(input *jsonscan.Scanner, m *message) (any, error) {
	if input.Peek() != '{' {
		return nil, errors.New("expected an object")
	}
	if err := d.enter(); err != nil {
		return nil, err
	}

	o := Object{}
	start := input.Pos
	for member := 0; input.More(member, '}'); member++ {
		name := input.Key()
		i := slices.IndexFunc(m.fields, func(f field) bool { return f.hasName(name) })

		var err error
		switch {
		case i < 0 && m.shape == shapeRequest && bytes.HasPrefix(name, []byte("resource")):
			err = errors.New("it belongs to another path") // skipping it would lose the whole request
		case i < 0 || input.Peek() == 'n':
			input.Skip()
		case m.fields[i].streamed:
			o[m.fields[i].name] = stream{&m.fields[i], input.Data[start:]}
			input.Skip()
		case m.fields[i].repeated:
			err = eachElement(input, func() error { return d.readJSONValue(input, o, &m.fields[i]) })
		default:
			err = d.readJSONValue(input, o, &m.fields[i])
		}
		if err != nil {
			return nil, fmt.Errorf("%.100s: %w", name, err)
		}
	}
	return d.leave(m, o), input.Err
}

func (d *Decoder) eachJSON(s stream, deliver func(any, error) error) error {
	input := newScanner(s.parent)
	for member := 0; input.More(member, '}'); member++ {
		if !s.field.hasName(input.Key()) || input.Peek() == 'n' {
			input.Skip()
			continue
		}

		err := eachElement(input, func() error { return deliver(d.readJSONMessage(input, s.field.message)) })
		if err != nil {
			return err
		}
	}
	return input.Err
}

func (f *field) hasName(name []byte) bool {
	return string(name) == f.jsonName || string(name) == f.protoName
}

func eachElement(input *jsonscan.Scanner, read func() error) error {
	if input.Peek() != '[' {
		return errors.New("expected an array")
	}

	for i := 0; input.More(i, ']'); i++ {
		if err := read(); err != nil {
			return err
		}
	}
	return input.Err
}

func (d *Decoder) readJSONValue(input *jsonscan.Scanner, o Object, f *field) (err error) {
	var value any
	if f.kind == kindMessage {
		value, err = d.readJSONMessage(input, f.message)
	} else {
		value, err = d.readJSONScalar(input, f.kind)
	}
	if err != nil {
		return err
	}
	return d.set(o, f, value)
}

// readJSONScalar takes a number with or without quotes.
func (d *Decoder) readJSONScalar(input *jsonscan.Scanner, k kind) (any, error) {
	first := input.Peek()
	if first == '{' || first == '[' || first == 'n' {
		return nil, errors.New("expected a string, a number or a boolean")
	}

	literal := input.Skip()
	if err := d.hold(textCopies * len(literal)); err != nil {
		return nil, err
	}
	if first == '"' {
		literal = newScanner(literal).Text()
	}

	value, err := parseScalar(string(literal), k)
	if number, ok := errors.AsType[*strconv.NumError](err); ok {
		// Its own text has the whole literal, which each enclosing message would copy.
		return nil, fmt.Errorf("%.40q: %w", number.Num, number.Err)
	}
	return value, err
}

func parseScalar(literal string, k kind) (any, error) {
	switch k {
	case kindString:
		return literal, nil
	case kindBytes:
		return Base64(literal), nil
	case kindID:
		if _, err := hex.DecodeString(literal); err != nil {
			return nil, errors.New("expected hexadecimal digits")
		}
		return strings.ToLower(literal), nil
	case kindBool:
		return strconv.ParseBool(literal)
	case kindSigned, kindZigZag, kindSignedFixed64:
		return strconv.ParseInt(literal, 10, 64)
	case kindDouble:
		value, err := strconv.ParseFloat(literal, 64)
		return formatDouble(value), err
	}

	bits, err := strconv.ParseUint(literal, 10, 64)
	return k.number(bits), err
}

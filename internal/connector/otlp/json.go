package otlp

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/text"
)

// readJSON decodes a request. It reads tokens, so that the limits apply before memory is used.
func (d *decoder) readJSON(data []byte, m *message) (any, error) {
	data, err := text.Transcode(data)
	if err != nil {
		return nil, err
	}
	input := json.NewDecoder(bytes.NewReader(data))
	input.UseNumber()

	first, err := input.Token()
	if err != nil {
		return nil, err
	}
	request, err := d.readJSONMessage(input, first, m)
	if err != nil {
		return nil, err
	}

	if _, err := input.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("text follows the request")
	}
	return request, nil
}

func (d *decoder) readJSONMessage(input *json.Decoder, first json.Token, m *message) (any, error) {
	if first != json.Delim('{') {
		return nil, errors.New("expected an object")
	}
	if err := d.enter(); err != nil {
		return nil, err
	}

	o := object{}
	for input.More() {
		name, err := input.Token()
		if err != nil {
			return nil, err
		}

		i := slices.IndexFunc(m.fields, func(f field) bool { return name == f.jsonName || name == f.protoName })
		switch {
		case i >= 0:
			err = d.readJSONField(input, o, &m.fields[i])
		case d.depth == 1 && strings.HasPrefix(fmt.Sprint(name), "resource"):
			err = errors.New("it belongs to another path") // skipping it would lose the whole request
		default:
			err = input.Decode(new(json.RawMessage))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}

	_, err := input.Token()
	return d.leave(m, o), err
}

func (d *decoder) readJSONField(input *json.Decoder, o object, f *field) error {
	token, err := input.Token()
	if err != nil || token == nil {
		return err
	}
	if !f.repeated {
		return d.readJSONValue(input, token, o, f)
	}
	if token != json.Delim('[') {
		return errors.New("expected an array")
	}

	for input.More() {
		if token, err = input.Token(); err != nil {
			return err
		}
		if err := d.readJSONValue(input, token, o, f); err != nil {
			return err
		}
	}
	_, err = input.Token()
	return err
}

func (d *decoder) readJSONValue(input *json.Decoder, first json.Token, o object, f *field) (err error) {
	var value any
	if f.kind == kindMessage {
		value, err = d.readJSONMessage(input, first, f.message)
	} else {
		value, err = parseScalar(first, f.kind)
	}
	if err != nil {
		return err
	}
	return d.set(o, f, value)
}

// parseScalar takes a number with or without quotes.
func parseScalar(token json.Token, k kind) (any, error) {
	if _, ok := token.(json.Delim); ok || token == nil {
		return nil, errors.New("expected a string, a number or a boolean")
	}
	literal := fmt.Sprint(token)

	switch k {
	case kindString, kindBytes:
		return literal, nil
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

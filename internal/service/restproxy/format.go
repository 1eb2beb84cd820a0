package restproxy

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
)

// maxDepth limits the nesting of JSON.
const maxDepth = 1000

// format says how the JSON of the API holds keys and values.
type format string

const (
	formatBinary     format = "binary"
	formatJSON       format = "json"
	formatText       format = "text"
	formatAvro       format = "avro"
	formatProtobuf   format = "protobuf"
	formatJSONSchema format = "jsonschema"
	// formatAuto shows each record in the most readable way, and never refuses one. It produces strings as text.
	formatAuto format = "auto"
)

func parseFormat(name string) (format, error) {
	f := format(strings.ToLower(name))
	if !slices.Contains([]format{formatBinary, formatJSON, formatText, formatAuto}, f) && f.schemaType() == "" {
		return "", invalid("%.40q is not a format; use binary, json, text, avro, protobuf, jsonschema or auto", name)
	}
	return f, nil
}

// embeddedFormat returns the name of the format in a media type such as application/vnd.kafka.json.v2+json.
func embeddedFormat(mediaType string) (name string, ok bool) {
	name, prefixed := strings.CutPrefix(mediaType, "application/vnd.kafka.")
	name, suffixed := strings.CutSuffix(name, ".v2+json")
	return name, prefixed && suffixed
}

func (f format) mediaType() string { return "application/vnd.kafka." + string(f) + ".v2+json" }

// schemaType returns "" for a format without a schema.
func (f format) schemaType() schema.Type {
	switch f {
	case formatAvro:
		return schema.Avro
	case formatProtobuf:
		return schema.Protobuf
	case formatJSONSchema:
		return schema.JSON
	}
	return ""
}

// bytes returns the key or value that valid JSON stands for, and may overwrite the JSON. A format with a schema keeps the JSON.
func (f format) bytes(value []byte) ([]byte, error) {
	if len(value) == 0 || string(value) == "null" {
		return nil, nil
	}

	isString := value[0] == '"'
	switch {
	case f == formatBinary && isString:
		return decodeBase64(unquote(value))
	case f == formatBinary:
		return nil, errors.New("the format binary needs a string in base64; for JSON, use the format json")
	case isString && (f == formatText || f == formatAuto):
		return unquote(value), jsonscan.CheckSurrogates(value)
	case f == formatText:
		return nil, errors.New("the format text needs a string; for JSON, use the format json")
	}

	// Keys that differ only in white space must reach the same partition.
	return appendCompact(value[:0], value), nil
}

// unquote returns the content of a valid JSON string. The result may refer to it.
func unquote(quoted []byte) []byte {
	s := jsonscan.Scanner{Data: quoted}
	return s.Text()
}

func decodeBase64(text []byte) ([]byte, error) {
	encoding := base64.StdEncoding
	if len(text)%4 != 0 && !slices.Contains(text, '=') {
		encoding = base64.RawStdEncoding
	}

	decoded, err := encoding.AppendDecode([]byte{}, text)
	if err != nil {
		return nil, errors.New("it is not base64")
	}
	return decoded, nil
}

// appendCompact appends valid JSON without the white space between its tokens. dst may be src[:0].
func appendCompact(dst, src []byte) []byte {
	kept := 0 // where the bytes begin that are yet to be appended
	for i := 0; i < len(src); i++ {
		switch src[i] {
		case '"':
			i = closingQuote(src, i+1)
		case ' ', '\t', '\r', '\n':
			dst = append(dst, src[kept:i]...)
			kept = i + 1
		}
	}
	return append(dst, src[kept:]...)
}

// closingQuote returns the end of a valid JSON string whose content begins at i.
func closingQuote(data []byte, i int) int {
	for data[i] != '"' {
		if data[i] == '\\' {
			i++
		}
		i++
	}
	return i
}

func isJSON(data []byte) bool {
	s := jsonscan.Scanner{Data: data, MaxDepth: maxDepth}
	s.Skip()
	return s.End() == nil
}

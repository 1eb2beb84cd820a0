package records

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/foundation/text"
)

// Shown is how keys and values are shown.
type Shown int8

// The ways to show a key or a value.
const (
	// Text is the unchanged bytes. In JSON, it is a string, or a separate base64 field if the bytes are not UTF-8.
	Text Shown = iota
	// JSON is for objects and arrays, which are compact, or indented on a terminal. Everything else is Text.
	JSON
	// Hex is hexadecimal.
	Hex
	// Base64 is standard base64.
	Base64
	// nested is for text that is known to be JSON of any kind.
	nested
)

// ShownAs returns the names of all Shown values on the command line.
func ShownAs() []string { return []string{"text", "json", "hex", "base64"} }

// ParseShown parses a name of ShownAs.
func ParseShown(s string) (Shown, error) {
	for i, w := range ShownAs() {
		if s == w {
			return Shown(i), nil
		}
	}
	return 0, fmt.Errorf("use one of %s", strings.Join(ShownAs(), ", "))
}

// AppendJSON appends a record as one line of JSON, which consume -f json and topic export print, and produce -f json and
// topic import read. Nothing is lost: bytes that are not UTF-8 become base64 in separate fields (key_base64,
// value_base64), and null stays null.
func AppendJSON(b []byte, r *kgo.Record, key, value Shown) []byte {
	b = append(b, `{"topic":`...)
	b = appendString(b, []byte(r.Topic))
	b = append(b, `,"partition":`...)
	b = strconv.AppendInt(b, int64(r.Partition), 10)
	b = append(b, `,"offset":`...)
	b = strconv.AppendInt(b, r.Offset, 10)
	b = append(b, `,"timestamp":"`...)
	b = appendTime(b, r.Timestamp)
	b = append(b, '"')
	b = appendField(b, "key", r.Key, key)
	b = appendField(b, "value", r.Value, value)
	if len(r.Headers) > 0 {
		b = append(b, `,"headers":[`...)
		for i, h := range r.Headers {
			if i > 0 {
				b = append(b, ',')
			}
			if utf8.ValidString(h.Key) {
				b = append(b, `{"key":`...)
				b = appendString(b, []byte(h.Key))
			} else {
				b = append(b, `{"key_base64":"`...)
				b = base64.StdEncoding.AppendEncode(b, []byte(h.Key))
				b = append(b, '"')
			}
			b = appendField(b, "value", h.Value, Text)
			b = append(b, '}')
		}
		b = append(b, ']')
	}
	return append(b, '}', '\n')
}

// appendTime appends a timestamp in RFC 3339, or in milliseconds if RFC 3339 does not allow the year.
func appendTime(b []byte, t time.Time) []byte {
	ms := t.UnixMilli()
	if t = time.UnixMilli(ms).UTC(); t.Year() < 0 || t.Year() > 9999 {
		return strconv.AppendInt(b, ms, 10)
	}
	return text.AppendMillis(b, t)
}

// appendField appends ,"name":v for text, null and JSON, and ,"name_base64":v or ,"name_hex":v for other bytes.
func appendField(b []byte, name string, v []byte, as Shown) []byte {
	b = append(b, ',', '"')
	b = append(b, name...)
	switch {
	case v == nil:
		return append(b, `":null`...)
	case as == nested:
		return append(append(b, '"', ':'), v...)
	case as == Hex:
		b = append(b, `_hex":"`...)
		b = hex.AppendEncode(b, v)
		return append(b, '"')
	case as == Base64 || !utf8.Valid(v) || outgrowsBase64(v):
		b = append(b, `_base64":"`...)
		b = base64.StdEncoding.AppendEncode(b, v)
		return append(b, '"')
	case as == JSON && isStructure(v):
		return appendCompact(append(b, '"', ':'), v)
	}
	b = append(b, '"', ':')
	return appendString(b, v)
}

// outgrowsBase64 reports whether v is huge, and so full of escapes that its line could exceed MaxLine.
func outgrowsBase64(v []byte) bool {
	return len(v) > MaxLine/16 && len(appendString(nil, v)) > base64.StdEncoding.EncodedLen(len(v))
}

// isStructure reports whether v is a JSON object or array. Strings, numbers and null stay text, because a reader could not
// distinguish "1" from 1.
func isStructure(v []byte) bool {
	t := bytes.TrimLeft(v, " \t\r\n")
	return len(t) > 1 && (t[0] == '{' || t[0] == '[') && IsJSON(v)
}

// appendCompact appends valid JSON without the white space between its tokens.
func appendCompact(b, valid []byte) []byte {
	if bytes.IndexByte(valid, ' ') < 0 && bytes.IndexByte(valid, '\n') < 0 &&
		bytes.IndexByte(valid, '\t') < 0 && bytes.IndexByte(valid, '\r') < 0 {
		return append(b, valid...)
	}

	compact := bytes.NewBuffer(b)
	_ = json.Compact(compact, valid)
	return compact.Bytes()
}

// appendString appends a JSON string. s is UTF-8.
func appendString(b, s []byte) []byte {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080

	b = append(b, '"')
	for len(s) > 0 {
		// Copy a word at once, and keep what comes before its first byte that is DEL, not ASCII, or needs an escape.
		if len(s) >= 8 {
			word := binary.LittleEndian.Uint64(s)
			plain := bits.TrailingZeros64(jsonscan.Stops(word)|(word+ones)&highBits) / 8
			b = binary.LittleEndian.AppendUint64(b, word)[:len(b)+plain]
			s = s[plain:]
			if plain == 8 {
				continue
			}
		}

		size := 1
		switch c := s[0]; {
		case c == '"', c == '\\':
			b = append(b, '\\', c)
		case c < ' ', c == 0x7f:
			b = appendControl(b, c)
		case c < utf8.RuneSelf:
			b = append(b, c)
		case c == 0xc2 && len(s) > 1 && s[1] < 0xa0: // U+0080 to U+009F, which can control a terminal
			b = appendControl(b, s[1])
			size = 2
		default:
			for size < len(s) && s[size] >= utf8.RuneSelf && s[size] != 0xc2 {
				size++
			}
			b = append(b, s[:size]...)
		}
		s = s[size:]
	}
	return append(b, '"')
}

// appendControl appends the escape for a control character.
func appendControl(b []byte, c byte) []byte {
	const digits = "0123456789abcdef"

	if i := strings.IndexByte("\n\r\t", c); i >= 0 {
		return append(b, '\\', "nrt"[i])
	}
	return append(b, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
}

// JSONRecord is a record that was read from a line of JSON.
type JSONRecord struct {
	kgo.Record
	// These report which fields the line had.
	HasTopic, HasPartition, HasOffset, HasTime bool
	// These report whether the key and the value were JSON strings.
	KeyQuoted, ValueQuoted bool
}

// Clone returns a copy of a record that shares no memory with it.
func Clone(r *kgo.Record) *kgo.Record {
	clone := *r
	clone.Key = bytes.Clone(r.Key)
	clone.Value = bytes.Clone(r.Value)
	clone.Headers = client.Map(r.Headers, func(h kgo.RecordHeader) kgo.RecordHeader {
		return kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)}
	})
	return &clone
}

// jsonInput has the fields of a line.
type jsonInput struct {
	Topic       *string         `json:"topic"`
	Partition   *int32          `json:"partition"`
	Offset      *int64          `json:"offset"`
	Timestamp   json.RawMessage `json:"timestamp"`
	Key         json.RawMessage `json:"key"`
	KeyBase64   *string         `json:"key_base64"`
	KeyHex      *string         `json:"key_hex"`
	Value       json.RawMessage `json:"value"`
	ValueBase64 *string         `json:"value_base64"`
	ValueHex    *string         `json:"value_hex"`
	Headers     json.RawMessage `json:"headers"`
}

// jsonHeader is one header of a line.
type jsonHeader struct {
	Key         json.RawMessage `json:"key"`
	KeyBase64   *string         `json:"key_base64"`
	Value       json.RawMessage `json:"value"`
	ValueBase64 *string         `json:"value_base64"`
}

// ParseJSON parses a line that AppendJSON or a person wrote. Every field is optional. Headers can be an object, a timestamp
// can be a number of milliseconds, and a key or value that is not a string means its compact JSON. Unknown fields are
// errors, because they would be lost.
func ParseJSON(line []byte) (*JSONRecord, error) {
	if !utf8.Valid(line) {
		return parseAnyJSON(line)
	}
	return new(scanner).parse(line)
}

// parseAnyJSON is ParseJSON for lines that scanner does not handle.
func parseAnyJSON(line []byte) (*JSONRecord, error) {
	if bytes.HasPrefix(line, []byte("[")) {
		return nil, errors.New("expected one object per line, not an array; jq -c '.[]' converts it")
	}
	if string(bytes.TrimSpace(line)) == "null" {
		return nil, errors.New(`expected an object, found JSON null; for a record without a value, write {"value":null}`)
	}

	var in jsonInput
	if err := strictly(line, &in); err != nil {
		return nil, err
	}
	r := &JSONRecord{HasTopic: in.Topic != nil, HasPartition: in.Partition != nil, HasOffset: in.Offset != nil}
	r.KeyQuoted, r.ValueQuoted = bytes.HasPrefix(in.Key, []byte(`"`)), bytes.HasPrefix(in.Value, []byte(`"`))
	r.Topic, r.Partition, r.Offset = client.Deref(in.Topic), client.Deref(in.Partition), client.Deref(in.Offset)
	if r.Partition < 0 {
		return nil, fmt.Errorf("partition %d: must be 0 or more", r.Partition)
	}
	var err error
	if r.Timestamp, r.HasTime, err = jsonTime(in.Timestamp); err != nil {
		return nil, fmt.Errorf("timestamp: %w", err)
	}
	if r.Key, err = jsonBytes(in.Key, in.KeyBase64, in.KeyHex); err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	if r.Value, err = jsonBytes(in.Value, in.ValueBase64, in.ValueHex); err != nil {
		return nil, fmt.Errorf("value: %w", err)
	}
	if r.Headers, err = jsonHeaders(in.Headers); err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	return r, nil
}

// strictly decodes one JSON value, and refuses unknown fields and further data.
func strictly(b []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()

	switch err := d.Decode(into); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: a brace or a quote is still open; put each record on one line, as jq -c does", err)
	case err != nil:
		return text.ExplainJSON(err)
	}

	if _, err := d.Token(); err == nil {
		return errors.New("the line has more than one value")
	}
	if rest := bytes.TrimSpace(b[d.InputOffset():]); len(rest) > 0 {
		return errors.New("unexpected text after the record")
	}
	return nil
}

// isNull reports whether a field is missing or null.
func isNull(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

// jsonBytes returns a key or value from the one of its fields that is set.
func jsonBytes(raw json.RawMessage, b64, hx *string) ([]byte, error) {
	switch {
	case b64 != nil && hx != nil || !isNull(raw) && (b64 != nil || hx != nil):
		return nil, errors.New("set more than once, as text, base64 or hex")
	case b64 != nil:
		v, err := base64.StdEncoding.DecodeString(*b64)
		return whole(v), err
	case hx != nil:
		v, err := hex.DecodeString(*hx)
		return whole(v), err
	case isNull(raw):
		return nil, nil
	case raw[0] == '"':
		return unquote(raw)
	}
	var b bytes.Buffer
	if err := json.Compact(&b, raw); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// unquote returns the bytes of a JSON string. It refuses half of a surrogate pair, which encoding/json would replace.
func unquote(raw []byte) ([]byte, error) {
	if !utf8.Valid(raw) {
		return nil, errors.New("the string is not UTF-8; use base64 for bytes that are not text")
	}
	if err := jsonscan.CheckSurrogates(raw); err != nil {
		return nil, err
	}

	var s string
	err := json.Unmarshal(raw, &s)
	return []byte(s), err
}

// whole returns b, or an empty slice instead of nil.
func whole(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// jsonTime parses a timestamp in milliseconds or as text.
func jsonTime(raw json.RawMessage) (time.Time, bool, error) {
	if isNull(raw) {
		return time.Time{}, false, nil
	}
	s := string(raw)
	if raw[0] == '"' {
		if err := json.Unmarshal(raw, &s); err != nil {
			return time.Time{}, false, err
		}
	}
	if ms, err := text.ParseInt(s, 64); err == nil {
		return time.UnixMilli(ms), true, nil
	}
	t, err := text.ParseTime(s, time.Local)
	if err != nil && !errors.Is(err, text.ErrAmbiguousDate) {
		err = fmt.Errorf("%.100q is not a time such as 2026-01-31T15:04:05Z or 1767225600000", s)
	}
	return t, err == nil, err
}

// jsonHeaders parses headers from a list, which can repeat a key, or from an object.
func jsonHeaders(raw json.RawMessage) ([]kgo.RecordHeader, error) {
	if isNull(raw) {
		return nil, nil
	}
	var headers []kgo.RecordHeader
	if raw[0] == '{' {
		d := json.NewDecoder(bytes.NewReader(raw))
		_, _ = d.Token()
		for d.More() {
			start := d.InputOffset()
			name, err := d.Token()
			if err == nil {
				err = jsonscan.CheckSurrogates(raw[start:d.InputOffset()])
			}
			if err != nil {
				return nil, err
			}
			var v json.RawMessage
			if err := d.Decode(&v); err != nil {
				return nil, err
			}
			b, err := jsonBytes(v, nil, nil)
			if err != nil {
				return nil, err
			}
			headers = append(headers, kgo.RecordHeader{Key: name.(string), Value: b})
		}
		return headers, nil
	}
	var list []jsonHeader
	if err := strictly(raw, &list); err != nil {
		return nil, err
	}
	for _, h := range list {
		if isNull(h.Key) == (h.KeyBase64 == nil) {
			return nil, errors.New("each header needs one key")
		}
		if !isNull(h.Key) && h.Key[0] != '"' {
			return nil, errors.New("key: expected a string")
		}

		name, err := jsonBytes(h.Key, h.KeyBase64, nil)
		if err != nil {
			return nil, err
		}
		v, err := jsonBytes(h.Value, h.ValueBase64, nil)
		if err != nil {
			return nil, err
		}
		headers = append(headers, kgo.RecordHeader{Key: string(name), Value: v})
	}
	return headers, nil
}

// JSONHeader is a header in the JSON output of other commands.
type JSONHeader struct {
	Key      string  `json:"key"`
	Value    *string `json:"value"`
	ValueB64 string  `json:"value_base64,omitempty"`
}

// TextOrBase64 returns b as text, or in base64 if it is not UTF-8. Both are empty if b is nil.
func TextOrBase64(b []byte) (*string, string) {
	if b == nil {
		return nil, ""
	}
	if !utf8.Valid(b) {
		return nil, base64.StdEncoding.EncodeToString(b)
	}
	s := string(b)
	return &s, ""
}

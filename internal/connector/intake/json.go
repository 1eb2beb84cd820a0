package intake

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"strings"
)

// JSON returns a value as encoding/json writes it, except that <, > and & stay as they are. It panics if JSON cannot
// hold the value.
func JSON(value any) string {
	const usualBytes = 1 << 10
	return string(appendJSON(make([]byte, 0, usualBytes), value))
}

// appendJSON walks maps and lists itself, because reflection takes most of the library's time for them.
func appendJSON(dst []byte, value any) []byte {
	switch v := value.(type) {
	case string:
		return appendString(dst, v)
	case int64:
		return strconv.AppendInt(dst, v, 10)
	case uint64:
		return strconv.AppendUint(dst, v, 10)
	case []any:
		if v != nil {
			return appendList(dst, v)
		}
	case map[string]any:
		if v != nil {
			return appendObject(dst, v)
		}
	}

	return append(dst, marshal(value)...)
}

func appendString(dst []byte, text string) []byte {
	// Only encoding/json escapes U+2028 and U+2029, which begin with these bytes.
	if !strings.Contains(text, "\xe2\x80") {
		if quoted, err := jsontext.AppendQuote(dst, text); err == nil {
			return quoted
		}
	}

	return append(dst, marshal(text)...)
}

func appendList(dst []byte, list []any) []byte {
	dst = append(dst, '[')
	for i, element := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendJSON(dst, element)
	}
	return append(dst, ']')
}

func appendObject(dst []byte, object map[string]any) []byte {
	const usualMembers = 16

	names := make([]string, 0, usualMembers)
	for name := range object {
		names = append(names, name)
	}
	slices.Sort(names)

	dst = append(dst, '{')
	for i, name := range names {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendJSON(append(appendString(dst, name), ':'), object[name])
	}
	return append(dst, '}')
}

func marshal(value any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic("intake: " + err.Error())
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}

package types

import (
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// StandardText returns a value that is not NULL as a cast to text does in Postgres. Maps and structs become JSON.
func StandardText(v any, t *Type) string {
	switch v := v.(type) {
	case float64:
		return doubleText(v)
	case []byte:
		return `\x` + hex.EncodeToString(v)
	case Time:
		return GoTime(v).Format("15:04:05.999")
	case MicroTime:
		return clockText(uint64(v))
	case Timestamp, MicroTimestamp:
		return timestampText(v, t)
	case []any:
		return arrayText(v, t.Elem)
	case Map, Struct:
		return string(TimesAsText.Append(nil, v, t))
	}

	return Text(v, *t)
}

// OutputText is StandardText as Postgres's concat and its arrays have it, with t and f for booleans.
func OutputText(v any, t *Type) string {
	text := StandardText(v, t)
	if t.Kind == KindBoolean {
		return text[:1]
	}

	return text
}

func doubleText(f float64) string {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case size != 0 && size < 1e-4 || size >= 1e15:
		return strconv.FormatFloat(f, 'e', -1, 64)
	}

	return strconv.FormatFloat(f, 'f', -1, 64)
}

func arrayText(elements []any, t *Type) string {
	out := []byte{'{'}
	for i, v := range elements {
		out = separate(out, i, ",")
		if v == nil {
			out = append(out, "NULL"...)
			continue
		}

		text := OutputText(v, t)
		isPlain := text != "" && !strings.EqualFold(text, "NULL") && !strings.ContainsAny(text, "{},\"\\ \t\n\r\v\f")
		if !isPlain && t.Kind != KindArray {
			text = `"` + strings.ReplaceAll(strings.ReplaceAll(text, `\`, `\\`), `"`, `\"`) + `"`
		}
		out = append(out, text...)
	}

	return string(append(out, '}'))
}

// parseStandard reads the text of a value as Postgres does.
func parseStandard(text string, to Type) (any, error) {
	switch to.Kind {
	case KindString:
		return text, nil
	case KindBytes:
		return parseBytes(text)
	case KindUUID:
		return ParseUUID(text)
	}

	text = strings.TrimSpace(text)
	switch to.Kind {
	case KindBoolean:
		return parseStandardBoolean(text)
	case KindInterval:
		return ParseInterval(text, "second")
	case KindArray:
		return parseArray(text, *to.Elem)
	case KindDate, KindTime, KindTimestamp:
		return parseStandardTime(text, to)
	case KindJSON:
		tree, err := ParseJSON(text)
		if err != nil {
			return nil, err
		}
		return CanonicalJSON(tree), nil
	case KindDouble:
		if f, err := ParseDouble(text); err == nil {
			return f, nil
		}
	default:
		d, err := ParseDecimal(text)
		if err == nil && (to.Kind == KindDecimal || !strings.ContainsAny(text, ".eE")) {
			return CastNumber(d, to)
		}
	}

	return nil, fmt.Errorf("%w a number of the type %s", ErrInvalidText, to)
}

func parseStandardBoolean(text string) (any, error) {
	switch strings.ToLower(text) {
	case "1", "on":
		return true, nil
	case "0", "of", "off":
		return false, nil
	}

	if v, ok := ParseBoolean(text); ok {
		return v, nil
	}
	return nil, fmt.Errorf("%w true or false", ErrInvalidText)
}

func parseBytes(text string) (any, error) {
	digits, isHex := strings.CutPrefix(text, `\x`)
	if !isHex && !strings.Contains(text, `\`) {
		return []byte(text), nil
	}

	data, err := hex.DecodeString(digits)
	if err != nil {
		return nil, fmt.Errorf(`%w \x and hexadecimal digits`, ErrInvalidText)
	}
	return data, nil
}

// parseStandardTime reads ISO 8601. Only a timestamp with a time zone takes an offset into account.
func parseStandardTime(text string, to Type) (any, error) {
	const dateSize = len("2026-12-31")

	if to.Micro || to.zone != nil {
		return parseZonedTime(text, &to)
	}

	text = strings.TrimSuffix(text, " UTC")
	if text == "epoch" {
		text = "1970-01-01"
	}
	if to.Kind == KindTime && strings.Index(text, ":") <= len("23") {
		text = "1970-01-01 " + text
	}

	text = withTwoDigits(text)
	t, err := ParseTimestamp(text)
	if err != nil || len(text) < dateSize {
		return nil, errNotATime
	}
	if to.Kind == KindTimestamp && !to.Local {
		return t, nil
	}

	if zone := strings.IndexAny(text[dateSize:], "+-"); zone >= 0 {
		t, _ = ParseTimestamp(text[:dateSize+zone]) // the whole text was valid
	}
	return Cast(Of(KindTimestamp), to)(t)
}

// withTwoDigits turns a date such as 2026-1-5 at the start of a text into 2026-01-05.
func withTwoDigits(text string) string {
	isDigit := func(i int) bool { return i < len(text) && text[i] >= '0' && text[i] <= '9' }

	for _, dash := range []int{len("2026"), len("2026-01")} {
		if isDigit(dash+1) && !isDigit(dash+2) && text[dash] == '-' {
			text = text[:dash+1] + "0" + text[dash+1:]
		}
	}
	return text
}

// parseArray reads an array of one dimension, such as {1,NULL,"a b"}.
func parseArray(text string, elem Type) (any, error) {
	invalid := fmt.Errorf("%w an array such as {1,2,3}", ErrInvalidText)

	rest, opened := strings.CutPrefix(text, "{")
	rest, closed := strings.CutSuffix(rest, "}")
	if !opened || !closed {
		return nil, invalid
	}

	elements := []any{}
	for more := strings.TrimSpace(rest) != ""; more; {
		element, quoted, after := cutElement(strings.TrimSpace(rest))
		rest, more = strings.CutPrefix(strings.TrimSpace(after), ",")
		if !more && rest != "" || !quoted && element == "" {
			return nil, invalid
		}

		if !quoted && strings.EqualFold(element, "NULL") {
			elements = append(elements, nil)
			continue
		}

		v, err := parseStandard(element, elem)
		if err != nil {
			return nil, err
		}
		elements = append(elements, v)
	}

	return elements, nil
}

// cutElement returns the first element in the text of an array, and what follows it.
func cutElement(text string) (element string, quoted bool, after string) {
	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexAny(text, `,{}"\`)
		if end < 0 {
			end = len(text)
		}
		return strings.TrimSpace(text[:end]), false, text[end:]
	}

	var content []byte
	for i := 1; i < len(text); i++ {
		if text[i] == '"' {
			return string(content), true, text[i+1:]
		}
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		content = append(content, text[i])
	}

	return "", false, text
}

package types

import (
	"encoding/base64"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
)

// Text returns a value as a cast to STRING does, which is how Java prints it: 1.0E10, [1, 3], {k=1}, Struct{F=1}. Bytes become base64.
func Text(v any, t Type) string {
	if s, ok := v.(string); ok {
		return s
	}
	return string(appendText(nil, v, &t))
}

func appendText(dst []byte, v any, t *Type) []byte {
	switch v := v.(type) {
	case nil:
		return append(dst, "null"...)
	case string:
		return append(dst, v...)
	case bool:
		return strconv.AppendBool(dst, v)
	case int32:
		return strconv.AppendInt(dst, int64(v), 10)
	case int64:
		return strconv.AppendInt(dst, v, 10)
	case float64:
		return values.AppendFloat(dst, v, 64)
	case []byte:
		return base64.StdEncoding.AppendEncode(dst, v)
	case []any:
		dst = append(dst, '[')
		for i, item := range v {
			dst = appendText(separate(dst, i, ", "), item, t.Elem)
		}
		return append(dst, ']')
	case Map:
		dst = append(dst, '{')
		for i, e := range v {
			dst = appendText(append(appendText(separate(dst, i, ", "), e.Key, t.Key), '='), e.Value, t.Elem)
		}
		return append(dst, '}')
	case Struct:
		dst = append(dst, "Struct{"...)
		written := 0
		for i, field := range v {
			if field != nil {
				dst = append(separate(dst, written, ","), t.Fields[i].Name...)
				dst = appendText(append(dst, '='), field, &t.Fields[i].Type)
				written++
			}
		}
		return append(dst, '}')
	}
	return append(dst, v.(fmt.Stringer).String()...)
}

func separate(dst []byte, i int, separator string) []byte {
	if i == 0 {
		return dst
	}
	return append(dst, separator...)
}

// JSONStyle says how JSON shows dates, times and timestamps.
type JSONStyle int

// The styles.
const (
	TimesAsNumbers JSONStyle = iota // days or milliseconds, as in topics
	TimesAsText                     // ISO 8601, as in the results of queries
	Lossless                        // as TimesAsNumbers, and a map with any key that is no text is an array of pairs
)

// Append appends a value as JSON. Bytes become base64, and the keys of a map become text.
func (s JSONStyle) Append(dst []byte, v any, t *Type) []byte {
	switch v := v.(type) {
	case int64:
		return strconv.AppendInt(dst, v, 10)
	case string:
		if t.Kind == KindJSON {
			return s.appendJSON(dst, v)
		}
		return jsontree.AppendString(dst, v)
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return appendQuoted(dst, v, t)
		}
	case []byte, Interval:
		return appendQuoted(dst, v, t)
	case Date:
		if s == TimesAsText {
			return appendQuoted(dst, v, t)
		}
		return strconv.AppendInt(dst, int64(v), 10)
	case Time, Timestamp, MicroTime, MicroTimestamp:
		return s.appendTime(dst, v, t)
	case []any:
		dst = append(dst, '[')
		for i, item := range v {
			dst = s.Append(separate(dst, i, ","), item, t.Elem)
		}
		return append(dst, ']')
	case Map:
		if s == Lossless && (t.Key.Kind != KindString || slices.ContainsFunc(v, Entry.hasNullKey)) {
			return s.appendPairs(dst, v, t)
		}

		dst = append(dst, '{')
		for i, e := range v {
			dst = s.Append(append(jsontree.AppendString(separate(dst, i, ","), Text(e.Key, *t.Key)), ':'), e.Value, t.Elem)
		}
		return append(dst, '}')
	case Struct:
		return s.AppendObject(dst, v, t.Fields)
	}
	return appendText(dst, v, t)
}

// AppendObject appends a row as a JSON object.
func (s JSONStyle) AppendObject(dst []byte, row Row, columns []Field) []byte {
	dst = append(dst, '{')
	for i := range columns {
		dst = s.Append(append(jsontree.AppendString(separate(dst, i, ","), columns[i].Name), ':'), row[i], &columns[i].Type)
	}
	return append(dst, '}')
}

// AppendArray appends a row as a JSON array.
func (s JSONStyle) AppendArray(dst []byte, row Row, columns []Field) []byte {
	dst = append(dst, '[')
	for i := range columns {
		dst = s.Append(separate(dst, i, ","), row[i], &columns[i].Type)
	}
	return append(dst, ']')
}

// appendTime writes microseconds as a fraction, so a time has the same number in both precisions.
func (s JSONStyle) appendTime(dst []byte, v any, t *Type) []byte {
	switch millis, rest := splitMillis(v); {
	case s == TimesAsText && t.zone != nil:
		return jsontree.AppendString(dst, isoText(v, t))
	case s == TimesAsText || v == Infinity || v == NegativeInfinity:
		return appendQuoted(dst, v, t)
	case rest == 0 || !t.Micro:
		return strconv.AppendInt(dst, millis, 10)
	default:
		return append(dst, Decimal{Unscaled: big.NewInt(1000*millis + rest), Scale: 3}.String()...)
	}
}

func (s JSONStyle) appendJSON(dst []byte, text string) []byte {
	if s != TimesAsText {
		text = wrapJSONNull(text)
	}

	return append(dst, text...)
}

func (s JSONStyle) appendPairs(dst []byte, m Map, t *Type) []byte {
	dst = append(dst, '[')
	for i, e := range m {
		dst = s.Append(append(separate(dst, i, ","), '['), e.Key, t.Key)
		dst = s.Append(append(dst, ','), e.Value, t.Elem)
		dst = append(dst, ']')
	}

	return append(dst, ']')
}

func (e Entry) hasNullKey() bool { return e.Key == nil }

// appendQuoted is for values whose text needs no escapes.
func appendQuoted(dst []byte, v any, t *Type) []byte {
	return append(appendText(append(dst, '"'), v, t), '"')
}

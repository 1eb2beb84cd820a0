package database

import (
	"encoding/hex"
	"fmt"
	"strconv"

	"github.com/klamm/klamm/internal/data/jsonscan"
)

// Argument returns what the driver takes for a result of [DB.Converter].
func (d *Dialect) Argument(parameter any) any {
	switch parameter.(type) {
	case nil, string, []byte:
		return parameter
	}

	if !d.bindsText {
		return parameter
	}

	var buffer [32]byte
	return string(appendScalar(buffer[:0], parameter))
}

// AppendCopyField appends a parameter in the text format of COPY.
func AppendCopyField(dst []byte, parameter any) []byte {
	switch v := parameter.(type) {
	case nil:
		return append(dst, `\N`...)
	case []byte:
		return hex.AppendEncode(append(dst, `\\x`...), v)
	case string:
		return appendCopyText(dst, v)
	}

	return appendScalar(dst, parameter)
}

// AppendElement appends a parameter to the text of an array, which the caller ends with "}". An empty text begins an
// array.
func (b *BulkTraits) AppendElement(array []byte, parameter any) []byte {
	if len(array) == 0 {
		return appendElement(append(array, '{'), parameter)
	}
	return appendElement(append(array, b.delimiter...), parameter)
}

// quoteElement spells a parameter as an element of an array or an hstore.
func quoteElement(parameter any) string { return string(appendElement(nil, parameter)) }

func appendElement(dst []byte, parameter any) []byte {
	if parameter == nil {
		return append(dst, "NULL"...)
	}

	dst = append(dst, '"')
	switch v := parameter.(type) {
	case []byte:
		dst = hex.AppendEncode(append(dst, `\\x`...), v)
	case string:
		dst = appendElementText(dst, v)
	default:
		dst = appendScalar(dst, v)
	}
	return append(dst, '"')
}

// appendElementText and appendCopyText need to escape only characters that JSON escapes too.
func appendElementText(dst []byte, text string) []byte {
	for {
		n := jsonscan.PlainPrefix(text)
		dst = append(dst, text[:n]...)
		if n == len(text) {
			return dst
		}

		if text[n] == '"' || text[n] == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, text[n])
		text = text[n+1:]
	}
}

func appendCopyText(dst []byte, text string) []byte {
	for {
		n := jsonscan.PlainPrefix(text)
		dst = append(dst, text[:n]...)
		if n == len(text) {
			return dst
		}

		switch text[n] {
		case '\\':
			dst = append(dst, `\\`...)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case '\t':
			dst = append(dst, `\t`...)
		default:
			dst = append(dst, text[n])
		}
		text = text[n+1:]
	}
}

// appendScalar is [fmt.Append] for a number or a boolean.
func appendScalar(dst []byte, v any) []byte {
	switch v := v.(type) {
	case int64:
		return strconv.AppendInt(dst, v, 10)
	case int32:
		return strconv.AppendInt(dst, int64(v), 10)
	case float64:
		return strconv.AppendFloat(dst, v, 'g', -1, 64)
	case bool:
		return strconv.AppendBool(dst, v)
	}

	return fmt.Append(dst, v)
}

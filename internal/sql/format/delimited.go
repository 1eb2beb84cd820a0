package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/types"
)

// delimitedCodec has one line of CSV in each record. An empty field is NULL.
type delimitedCodec struct {
	Options
	delimiter string
}

func newDelimitedCodec(o Options) delimitedCodec { return delimitedCodec{o, cmp.Or(o.Delimiter, ",")} }

// Append implements Codec.
func (c delimitedCodec) Append(_ context.Context, dst []byte, row types.Row) ([]byte, error) {
	for i, v := range row {
		if i > 0 {
			dst = append(dst, c.delimiter...)
		}
		t := &c.Columns[i].Type
		if v == nil {
			continue
		}
		text := types.Text(v, *t)
		if t.IsTemporal() {
			text = strings.Trim(string(types.TimesAsNumbers.Append(nil, v, t)), `"`) // infinity is a string
		}
		if c.needsQuotes(text, i == 0) {
			text = `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
		}
		dst = append(dst, text...)
	}
	return dst, nil
}

// needsQuotes quotes the same fields as ksqlDB, so that equal keys stay in the same partition.
func (c delimitedCodec) needsQuotes(text string, isFirst bool) bool {
	if text == "" {
		return isFirst
	}
	first := text[0]
	isAlphanumeric := first >= '0' && first <= '9' || first|0x20 >= 'a' && first|0x20 <= 'z'
	return isFirst && !isAlphanumeric || first <= '#' || text[len(text)-1] <= ' ' || strings.ContainsAny(text, "\"\r\n"+c.delimiter)
}

// Decode implements Codec.
func (c delimitedCodec) Decode(_ context.Context, _, data []byte, into types.Row) (_ bool, err error) {
	if !utf8.Valid(data) {
		return false, errNotUTF8
	}
	line := strings.TrimPrefix(strings.TrimRight(string(data), "\r\n"), "\uFEFF")
	count := 0
	for more := true; more; count++ {
		var field string
		if field, line, more, err = c.cut(line); err != nil {
			return false, err
		}
		if count >= len(c.Columns) || field == "" || c.Positions[count] < 0 {
			continue
		}
		if into[c.Positions[count]], err = parseScalar(field, &c.Columns[count].Type); err != nil {
			return false, inField(c.Columns[count].Name, err)
		}
	}
	if count != len(c.Columns) {
		return false, fmt.Errorf("the line has %d fields instead of %d; check the columns and the delimiter", count, len(c.Columns))
	}
	return true, nil
}

// cut returns the first field of a line, and whether a delimiter follows it.
func (c delimitedCodec) cut(line string) (field, rest string, more bool, err error) {
	if !strings.HasPrefix(line, `"`) {
		field, rest, more = strings.Cut(line, c.delimiter)
		return field, rest, more, nil
	}
	end := 1
	for ; ; end++ {
		i := strings.IndexByte(line[end:], '"')
		if i < 0 {
			return "", "", false, errors.New("a field lacks its closing quote")
		}
		if end += i + 1; !strings.HasPrefix(line[end:], `"`) {
			break
		}
	}
	after, rest, more := strings.Cut(line[end:], c.delimiter)
	if strings.TrimSpace(after) != "" {
		return "", "", false, errors.New("text follows the closing quote of a field")
	}
	return strings.ReplaceAll(line[1:end-1], `""`, `"`), rest, more, nil
}

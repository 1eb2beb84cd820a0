package records

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/table"
	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/foundation/text"
)

// Spreadsheet is the layout of CSV that a spreadsheet opens without running or changing anything. Unlike the layout CSV, it
// takes every record, and cannot be read back.
const Spreadsheet = "spreadsheet"

// maxExactDigits is how many digits of a number a spreadsheet keeps.
const maxExactDigits = 15

// convertible matches text that a spreadsheet would trim, or turn into a number, a date or a truth value.
var convertible = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)^(?:` + strings.Join([]string{
		`\p{Cc}`,
		`[\s\pZ]*[+-]`,
		`[\s$€£(]*[.,]?\d[\d\s.,:/%)TZeE+-]*$`,
		`\s*(true|false)\s*$`,
		`\s*(\d+[ -]?)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[ ,-]*\d[\d ,-]*$`,
	}, "|") + `)`)
})

// mayBeConvertible rules out JSON and most words by their first byte, which is much faster than convertible.
func mayBeConvertible(cell string) bool {
	return cell != "" && strings.IndexByte(`{["bceghiklpqruvwxyzBCEGHIKLPQRUVWXYZ`, cell[0]) < 0
}

// sheet writes the layout Spreadsheet.
type sheet struct {
	fields  []string // paths in the value, which get columns after the others
	started bool
}

func (s *sheet) append(b []byte, r *kgo.Record) []byte {
	if !s.started {
		s.started = true
		names := slices.Concat([]string{"timestamp", "partition", "offset", "key", "value", "headers"}, s.fields)
		for i, name := range names {
			names[i] = textCell([]byte(name))
		}
		b = appendSheetRow(append(b, "\ufeff"...), names)
	}

	cells := []string{
		"'" + string(appendTime(nil, r.Timestamp)), // a spreadsheet would convert it
		strconv.Itoa(int(r.Partition)),
		numberCell(strconv.FormatInt(r.Offset, 10)),
		textCell(r.Key),
		textCell(r.Value),
		headersCell(r.Headers),
	}
	for _, path := range s.fields {
		cells = append(cells, fieldCell(table.Field(r.Value, path)))
	}
	return appendSheetRow(b, cells)
}

func appendSheetRow(b []byte, cells []string) []byte {
	for i, cell := range cells {
		if i > 0 {
			b = append(b, ',')
		}
		b = text.AppendQuotedCell(b, []byte(cell))
	}

	return append(b, "\r\n"...)
}

// textCell has a twin in the console's lib/csv.ts. Both are tested with testdata/cells.json.
func textCell(content []byte) string {
	if !utf8.Valid(content) {
		return "base64:" + base64.StdEncoding.EncodeToString(content)
	}

	cell := text.EscapeFormula(string(content))
	if mayBeConvertible(cell) && convertible().MatchString(cell) {
		return "'" + cell
	}
	return cell
}

func numberCell(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	digits := strings.TrimLeft(strings.Replace(mantissa, ".", "", 1), "-0")
	if len(digits) > maxExactDigits {
		return "'" + number
	}

	return number
}

// fieldCell returns the cell for a value in JSON, which may be missing.
func fieldCell(field []byte) string {
	if len(field) == 0 {
		return ""
	}

	switch field[0] {
	case 'n':
		return ""
	case '"':
		return textCell([]byte(jsonscan.Unquote(field)))
	case '{', '[', 't', 'f':
		return text.EscapeFormula(strings.ToValidUTF8(string(field), "\ufffd"))
	}
	return numberCell(string(field))
}

// headersCell returns headers as the layout json has them.
func headersCell(headers []kgo.RecordHeader) string {
	if len(headers) == 0 {
		return ""
	}
	return textCell(table.Field(AppendJSON(nil, &kgo.Record{Headers: headers}, Text, Text), "headers"))
}

// Package table converts between the rows of CSV and JSON objects. It reads tables as spreadsheets save them, gives all cells of
// a column one type, and refuses what can be read in two ways. Its errors name the command line's flags that decide such cases.
package table

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/text"
)

// maxNamedRows is how many short rows get a message of their own.
const maxNamedRows = 10

// ReadOptions say how to read a table. With the zero value, everything is found out from the text.
type ReadOptions struct {
	// Columns are the names of the columns in a table without a header.
	Columns []string
	// HeaderLine is the line of the header, counted from 1. The lines above it are skipped.
	HeaderLine int
	// Decimal is what separates a number's fraction.
	Decimal Decimal
	// Text names the columns that stay text, whatever they look like.
	Text []string
	// Key names the column that has the records' keys.
	Key string
	// Fields has the kinds of values that a schema accepts, by column.
	Fields map[string]schema.Kinds
	// Zone is for the timestamps of a schema whose cells name no zone. nil means local time.
	Zone *time.Location
	// Note receives messages about what was skipped, changed, or may be misread. It may be nil.
	Note func(format string, args ...any)
}

// Record is a row of a table. Its bytes are valid until the next one.
type Record struct {
	Line  int    // where the row starts, counted from 1
	Key   []byte // nil without ReadOptions.Key
	Value []byte // a JSON object
}

// reader is a table whose header has been found.
type reader struct {
	ReadOptions
	content string
	parts   []text.Part // of the content
	header  text.Row    // its line is 0 if the table has none
	columns []*column
	key     int // the index of the key's column, or -1
}

// Read returns the records of a text that text.DecodeCSV returned. It checks the whole table first, so that
// an error leaves nothing half done.
func Read(content string, o ReadOptions) (iter.Seq[Record], error) {
	if o.Note == nil {
		o.Note = func(string, ...any) {}
	}

	parts, err := text.Parts(content, partBytes)
	if err != nil {
		return nil, err
	}
	r := &reader{ReadOptions: o, content: content, parts: parts, key: -1}

	for _, step := range []func() error{r.findHeader, r.nameColumns, r.scanRows, r.chooseTypes, r.checkCells} {
		if err := step(); err != nil {
			return nil, err
		}
	}

	for _, c := range r.columns {
		c.explain(r.Note)
	}
	return r.records, nil
}

// nameColumns makes a column of each cell of the header, and finds those that the options name.
func (r *reader) nameColumns() error {
	if len(r.header.Cells) == 0 {
		return nil
	}

	positions := map[string]int{}
	for i, cell := range r.header.Cells {
		c := &column{name: text.UnescapeFormula(strings.TrimSpace(cell))}
		if c.name == "" {
			c.name, c.unnamed = fmt.Sprintf("column%d", i+1), true
		}

		field, err := r.fieldName(c.name)
		if err != nil {
			return err
		}
		if _, taken := positions[field]; taken {
			return fmt.Errorf("two columns have the name %.100q; rename one", field)
		}

		positions[c.name] = i // the options may use either name
		positions[field] = i
		c.name = field
		c.member = append(quote(nil, field), ':')
		c.accepts = r.Fields[field].Basic()
		c.times = newTimes(r.Fields[field], cmp.Or(r.Zone, time.Local))
		r.columns = append(r.columns, c)
	}

	for _, name := range r.Text {
		i, ok := positions[name]
		if !ok {
			return r.noColumn("--text-columns", name)
		}
		r.columns[i].keepsText = true
		r.columns[i].times = nil
	}

	if r.Key == "" {
		return nil
	}
	i, ok := positions[r.Key]
	if !ok {
		return r.noColumn("--key-column", r.Key)
	}
	r.key = i
	return nil
}

func (r *reader) noColumn(flag, name string) error {
	return fmt.Errorf("%s %s: the table has no such column, only %.300s", flag, name, strings.Join(r.header.Cells, ", "))
}

// chooseTypes gives each column its type. Numbers that fit both decimal separators follow the others in the table.
func (r *reader) chooseTypes() error {
	usual := r.Decimal
	if usual == Unknown {
		usual = usualDecimal(r.columns)
	}

	hasCommas := text.Delimiter(r.content) == ','
	for _, c := range r.columns {
		if err := c.chooseType(r.Decimal, usual, hasCommas); err != nil {
			return err
		}
	}
	return nil
}

// checkCells refuses the first cell that is no value of its field.
func (r *reader) checkCells() error {
	if !slices.ContainsFunc(r.columns, (*column).canRefuse) {
		return nil
	}

	for row := range r.rows {
		for i, content := range row.Cells {
			c := r.columns[i]
			if content == "" || !c.canRefuse() {
				continue
			}
			if _, err := c.appendValue(nil, cell{row.Line, content}); err != nil {
				return &text.LineError{Line: row.Line, Err: &schema.FieldError{Path: c.name, Err: err}}
			}
		}
	}
	return nil
}

// rows yields the rows below the header.
func (r *reader) rows(yield func(text.Row) bool) {
	for row := range text.Rows(r.content) { // scanRows has seen no error
		if r.isData(row) && !yield(row) {
			return
		}
	}
}

func (r *reader) isData(row text.Row) bool { return row.Line > r.header.Line && !r.repeatsHeader(row) }

// appendObject appends a row as JSON. Once checkCells has run, several goroutines may call it.
func (r *reader) appendObject(b []byte, row text.Row) []byte {
	b = append(b, '{')
	empty := len(b)

	for i, c := range r.columns {
		content := cellAt(row, i)
		if content == "" && c.omitsEmpty() {
			continue
		}

		if len(b) > empty {
			b = append(b, ',')
		}
		b, _ = c.appendValue(append(b, c.member...), cell{row.Line, content}) // checkCells has seen no error
	}
	return append(b, '}')
}

// cellAt returns a cell of a row, which lacks the empty ones at its end.
func cellAt(row text.Row, i int) string {
	if i >= len(row.Cells) {
		return ""
	}
	return row.Cells[i]
}

// quote appends a JSON string. It escapes what encoding/json does, except for HTML.
func quote(b []byte, s string) []byte {
	if isPlain(s) {
		return append(append(append(b, '"'), s...), '"')
	}

	start := len(b)
	b, _ = jsontext.AppendQuote(b, s) // it replaces what is not UTF-8
	if strings.IndexByte(s, 0xe2) < 0 {
		return b
	}

	for _, separator := range [][2]string{{"\u2028", `\u2028`}, {"\u2029", `\u2029`}} {
		if strings.Contains(s, separator[0]) {
			b = append(b[:start], bytes.ReplaceAll(b[start:], []byte(separator[0]), []byte(separator[1]))...)
		}
	}
	return b
}

// isPlain reports whether s is ASCII that needs no escapes in JSON.
func isPlain(s string) bool {
	for _, c := range []byte(s) {
		if c-' ' >= utf8.RuneSelf-' ' || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}

// Package table converts between the rows of CSV and JSON objects. It reads tables as spreadsheets save them, gives all cells of
// a column one type, and refuses what can be read in two ways. Its errors name the command line's flags that decide such cases.
package table

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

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

// Record is a row of a table.
type Record struct {
	Line  int    // where the row starts, counted from 1
	Key   []byte // nil without ReadOptions.Key
	Value []byte // a JSON object
}

// reader is a table whose header has been found.
type reader struct {
	ReadOptions
	content string
	header  text.Row // its line is 0 if the table has none
	columns []*column
	key     int // the index of the key's column, or -1
}

// Read returns the records of a text that text.DecodeCSV returned. It checks the whole table first, so that
// an error leaves nothing half done.
func Read(content string, o ReadOptions) (iter.Seq[Record], error) {
	if o.Note == nil {
		o.Note = func(string, ...any) {}
	}
	r := &reader{ReadOptions: o, content: content, key: -1}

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

// repeatsHeader reports whether a row is the header again, as in files that were joined.
func (r *reader) repeatsHeader(row text.Row) bool {
	return r.header.Line > 0 && len(row.Cells) > 1 && slices.Equal(row.Cells, r.header.Cells)
}

// scanRows checks the rows, and shows each column its cells.
func (r *reader) scanRows() error {
	var repeated, short int
	for row, err := range text.Rows(r.content) {
		switch {
		case err != nil:
			return err
		case row.Line <= r.header.Line:
			continue
		case r.repeatsHeader(row):
			repeated++
			continue
		}

		if err := r.checkRow(row); err != nil {
			return &text.LineError{Line: row.Line, Err: err}
		}
		if row.Width < len(r.columns) {
			short++
			if short <= maxNamedRows {
				r.Note("line %d has only %d of %d cells; the columns from %s on are read as empty",
					row.Line, row.Width, len(r.columns), r.columns[row.Width].name)
			}
		}

		for i, content := range row.Cells {
			r.columns[i].observe(cell{row.Line, content})
		}
	}

	if short > maxNamedRows {
		r.Note("%d rows have too few cells; --dry-run checks a file and writes nothing", short)
	}
	if repeated > 0 {
		r.Note("lines that repeat the header are skipped: %d", repeated)
	}
	return nil
}

func (r *reader) checkRow(row text.Row) error {
	if len(row.Cells) > len(r.columns) {
		return fmt.Errorf("the row has %d cells, and the header %d; put cells that contain a delimiter in quotes, "+
			"or name the header's line with --header-line", len(row.Cells), len(r.columns))
	}
	if r.key >= 0 && cellAt(row, r.key) == "" {
		return fmt.Errorf("the key in column %s is empty; fill it in, or leave out --key-column", r.Key)
	}
	return nil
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
		if row.Line > r.header.Line && !r.repeatsHeader(row) && !yield(row) {
			return
		}
	}
}

func (r *reader) records(yield func(Record) bool) {
	for row := range r.rows {
		record := Record{Line: row.Line, Value: r.object(row)}
		if r.key >= 0 {
			record.Key = []byte(text.UnescapeFormula(row.Cells[r.key]))
		}
		if !yield(record) {
			return
		}
	}
}

func (r *reader) object(row text.Row) []byte {
	b := []byte{'{'}
	for i, c := range r.columns {
		content := cellAt(row, i)
		if content == "" && c.omitsEmpty() {
			continue
		}

		if len(b) > 1 {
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

// quote appends a JSON string.
func quote(b []byte, s string) []byte {
	out := bytes.NewBuffer(b)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(s) // a string always has a JSON form
	return bytes.TrimSuffix(out.Bytes(), []byte{'\n'})
}

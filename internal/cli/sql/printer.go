package sql

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/protocol/text"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// A printer holds this many rows, or bytes of them, to align the columns of a table.
const (
	batchRows  = 1000
	batchBytes = 4 << 20
)

// maxPadding is the widest that a column of a long table becomes. Longer cells push the rest of their row aside.
const maxPadding = 60

// printer is the receiver that writes the outcome of one statement in an output format.
type printer struct {
	*runner
	columns  []column
	live     bool
	warnings []string // which wait for the end of the rows

	batch   []row
	size    int
	started bool  // the beginning of the output is written
	widths  []int // of a table's columns so far
}

func newPrinter(r *runner) *printer { return &printer{runner: r} }

func (p *printer) say(message string) { p.app.Say("%s", message) }

func (p *printer) warn(message string) {
	if p.columns != nil && !p.live {
		p.warnings = append(p.warnings, message)
		return
	}
	p.runner.warn(message)
}

func (p *printer) begin(columns []column, live bool) bool {
	if p.form.String() == "schema" && columns != nil {
		for _, c := range columns {
			fmt.Fprintln(p.app.Out, text.Visible(c.name+"  "+c.typeName))
		}
		return false
	}
	if p.columns, p.live = columns, live; live && p.app.Talking() {
		p.say("Press Ctrl-C to end the query.")
	}
	return true
}

func (p *printer) line(line string) error {
	_, err := fmt.Fprintln(p.app.Out, text.Visible(line))
	return err
}

func (p *printer) row(r row) error {
	p.batch = append(p.batch, r)
	for _, cell := range r.cells {
		p.size += len(cell)
	}
	if len(p.batch) < batchRows && p.size < batchBytes {
		return nil
	}
	return p.flush()
}

func (p *printer) flush() error {
	if len(p.batch) == 0 {
		return nil
	}
	return p.writeBatch()
}

// end writes the rest. A result that is not complete gets no heading for nothing, and its JSON stays open.
func (p *printer) end(complete bool) (err error) {
	defer func() {
		for _, warning := range p.warnings {
			p.runner.warn(warning)
		}
	}()
	switch form := p.form.String(); {
	case p.columns == nil:
		return nil
	case !complete:
		return p.flush()
	case !p.started && len(p.batch) == 0 && (form == "json" || form == "yaml"):
		_, err = io.WriteString(p.app.Out, "[]\n")
	case !p.started && p.form.Human():
		table := app.NewTable(p.app.Out)
		for _, cells := range p.lines(tableCell) {
			table.Row(cells...)
		}
		err = table.Flush()
	default:
		if err = p.writeBatch(); err == nil && form == "json" {
			_, err = io.WriteString(p.app.Out, "\n]\n")
		}
	}
	return err
}

func (p *printer) writeBatch() error {
	defer func() { p.batch, p.size, p.started = p.batch[:0], 0, true }()
	var out bytes.Buffer
	switch p.form.String() {
	case "table", "wide":
		p.align(&out)
	case "csv":
		for _, cells := range p.lines(func(cell json.RawMessage, _ bool) string { return plain(cell) }) {
			for i := range cells {
				cells[i] = text.EscapeFormula(cells[i])
			}
			out.WriteString(text.FormatRow(cells...))
		}
	case "name":
		for _, r := range p.batch {
			out.WriteString(text.Visible(plain(r.cells[0])) + "\n")
		}
	case "jsonl":
		for _, object := range p.objects() {
			out.Write(append(text.VisibleJSON(object), '\n'))
		}
	case "json":
		for i, object := range p.objects() {
			if i == 0 && !p.started {
				out.WriteString("[\n  ")
			} else {
				out.WriteString(",\n  ")
			}
			if err := json.Indent(&out, text.VisibleJSON(object), "  ", "  "); err != nil {
				return err
			}
		}
	default: // lists of YAML add up to one
		if len(p.batch) == 0 {
			return nil
		}
		return app.PrintList(p.app, p.form, app.List[json.RawMessage]{Items: p.objects()})
	}
	_, err := out.WriteTo(p.app.Out)
	return err
}

// align writes the batch as a part of a table, whose columns only ever get wider.
func (p *printer) align(out *bytes.Buffer) {
	if p.widths == nil {
		p.widths = make([]int, len(p.columns))
	}
	lines := p.lines(tableCell)
	for _, cells := range lines {
		for i := range cells {
			cells[i] = text.Visible(cells[i])
			p.widths[i] = max(p.widths[i], min(utf8.RuneCountInString(cells[i]), maxPadding))
		}
	}
	for _, cells := range lines {
		last := len(cells) - 1
		for i, cell := range cells[:last] {
			fmt.Fprintf(out, "%-*s  ", p.widths[i], cell)
		}
		out.WriteString(cells[last] + "\n")
	}
}

// lines returns the batch as text, after the names of the columns if it is the first.
func (p *printer) lines(show func(cell json.RawMessage, deleted bool) string) (lines [][]string) {
	if !p.started {
		names := make([]string, len(p.columns))
		for i, c := range p.columns {
			names[i] = c.name
		}
		lines = append(lines, names)
	}
	for _, r := range p.batch {
		cells := make([]string, len(r.cells))
		for i, cell := range r.cells {
			cells[i] = show(cell, r.deleted)
		}
		lines = append(lines, cells)
	}
	return lines
}

// objects returns the batch as JSON objects.
func (p *printer) objects() []json.RawMessage {
	objects, name := make([]json.RawMessage, len(p.batch)), types.Of(types.KindString)
	for n, r := range p.batch {
		object := []byte{'{'}
		for i, cell := range r.cells {
			if i > 0 {
				object = append(object, ',')
			}
			object = types.TimesAsText.Append(object, p.columns[i].name, &name)
			object = append(append(object, ':'), cell...)
		}
		if r.deleted {
			object = append(object, `,"@tombstone":true`...)
		}
		objects[n] = append(object, '}')
	}
	return objects
}

func tableCell(cell json.RawMessage, deleted bool) string {
	switch {
	case string(cell) != "null":
		return plain(cell)
	case deleted:
		return "<TOMBSTONE>"
	}
	return "NULL"
}

// plain returns a string without its quotes, "" for null, and other values as they are.
func plain(cell json.RawMessage) (s string) {
	if (cell[0] == '"' || cell[0] == 'n') && json.Unmarshal(cell, &s) == nil {
		return s
	}
	return string(cell)
}

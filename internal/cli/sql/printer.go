package sql

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/types"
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
	columns  []sqlclient.Column
	live     bool
	warnings []string // which wait for the end of the rows

	batch   []sqlclient.Row
	size    int
	started bool  // the beginning of the output is written
	widths  []int // of a table's columns so far
}

func newPrinter(r *runner) *printer { return &printer{runner: r} }

func (p *printer) Say(message string) { p.app.Say("%s", message) }

func (p *printer) Warn(message string) {
	if p.columns != nil && !p.live {
		p.warnings = append(p.warnings, message)
		return
	}
	p.runner.warn(message)
}

func (p *printer) Begin(columns []sqlclient.Column, live bool) bool {
	if p.form.String() == "schema" && columns != nil {
		for _, c := range columns {
			fmt.Fprintln(p.app.Out, text.Visible(c.Name+"  "+c.Type))
		}
		return false
	}
	if p.columns, p.live = columns, live; live && p.app.Talking() {
		p.Say("Press Ctrl-C to end the query.")
	}
	return true
}

func (p *printer) Line(line string) error {
	_, err := fmt.Fprintln(p.app.Out, text.Visible(line))
	return err
}

func (p *printer) Row(r sqlclient.Row) error {
	p.batch = append(p.batch, r)
	for _, cell := range r.Cells {
		p.size += len(cell)
	}
	if len(p.batch) < batchRows && p.size < batchBytes {
		return nil
	}
	return p.Flush()
}

func (p *printer) Flush() error {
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
		return p.Flush()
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
		for _, cells := range p.lines(func(cell json.RawMessage, _ bool) string { return sqlclient.Plain(cell) }) {
			for i := range cells {
				cells[i] = text.EscapeFormula(cells[i])
			}
			out.WriteString(text.FormatRow(cells...))
		}
	case "name":
		for _, r := range p.batch {
			out.WriteString(text.Visible(sqlclient.Plain(r.Cells[0])) + "\n")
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
			names[i] = c.Name
		}
		lines = append(lines, names)
	}
	for _, r := range p.batch {
		cells := make([]string, len(r.Cells))
		for i, cell := range r.Cells {
			cells[i] = show(cell, r.Deleted)
		}
		lines = append(lines, cells)
	}
	return lines
}

// objects returns the batch as JSON objects.
func (p *printer) objects() []json.RawMessage {
	objects, name := make([]json.RawMessage, len(p.batch)), types.Of(types.KindString)
	keys := p.keys()
	for n, r := range p.batch {
		object := []byte{'{'}
		for i, cell := range r.Cells {
			if i > 0 {
				object = append(object, ',')
			}
			object = types.TimesAsText.Append(object, keys[i], &name)
			object = append(append(object, ':'), cell...)
		}
		if r.Deleted {
			object = append(object, `,"@tombstone":true`...)
		}
		objects[n] = append(object, '}')
	}
	return objects
}

// keys returns the names of the columns. One that repeats gets a number, because readers of JSON would drop a member.
func (p *printer) keys() []string {
	taken := map[string]bool{}
	for _, c := range p.columns {
		taken[c.Name] = true
	}

	keys := make([]string, len(p.columns))
	uses := map[string]int{}
	for i, c := range p.columns {
		keys[i] = c.Name
		uses[c.Name]++
		for n := uses[c.Name]; n > 1 && taken[keys[i]]; n++ {
			keys[i] = fmt.Sprint(c.Name, "_", n)
		}
		taken[keys[i]] = true
	}

	return keys
}

func tableCell(cell json.RawMessage, deleted bool) string {
	switch {
	case string(cell) != "null":
		return sqlclient.Plain(cell)
	case deleted:
		return "<TOMBSTONE>"
	}
	return "NULL"
}

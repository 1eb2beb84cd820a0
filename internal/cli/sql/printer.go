package sql

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/sqlclient"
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

	// batch has the cells of the rows that wait, and deleted an entry for each of these rows.
	batch   cells
	deleted []bool
	shown   cells  // the batch as the cells of a table
	out     []byte // a buffer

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
	for _, cell := range r.Cells {
		p.batch.add(cell)
	}
	p.deleted = append(p.deleted, r.Deleted)

	if len(p.deleted) < batchRows && len(p.batch.data) < batchBytes {
		return nil
	}
	return p.Flush()
}

func (p *printer) Flush() error {
	if len(p.deleted) == 0 {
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
	case !p.started && len(p.deleted) == 0 && (form == "json" || form == "yaml"):
		_, err = io.WriteString(p.app.Out, "[]\n")
	case !p.started && p.form.Human():
		err = p.writeShortTable()
	default:
		if err = p.writeBatch(); err == nil && form == "json" {
			_, err = io.WriteString(p.app.Out, "\n]\n")
		}
	}
	return err
}

func (p *printer) cell(row, column int) []byte { return p.batch.at(row*len(p.columns) + column) }

func (p *printer) writeBatch() (err error) {
	defer func() {
		p.batch.reset()
		p.deleted, p.started = p.deleted[:0], true
	}()

	out := p.out[:0]
	switch p.form.String() {
	case "table", "wide":
		out = p.appendTable(out)
	case "csv":
		out = p.appendCSV(out)
	case "name":
		for row := range p.deleted {
			out = append(appendVisible(out, plain(p.cell(row, 0))), '\n')
		}
	case "jsonl":
		keys := p.keys()
		for row := range p.deleted {
			start := len(out)
			out = p.appendObject(out, keys, row)
			out = append(append(out[:start], text.VisibleJSON(out[start:])...), '\n')
		}
	case "json":
		if out, err = p.appendIndented(out); err != nil {
			return err
		}
	default:
		return p.printList()
	}

	p.out = out
	if len(out) > 0 {
		_, err = p.app.Out.Write(out)
	}
	return err
}

// printList writes the batch as a list. Lists of YAML add up to one.
func (p *printer) printList() error {
	if len(p.deleted) == 0 {
		return nil
	}

	keys := p.keys()
	objects := make([]json.RawMessage, len(p.deleted))
	for row := range objects {
		objects[row] = p.appendObject(nil, keys, row)
	}
	return app.PrintList(p.app, p.form, app.List[json.RawMessage]{Items: objects})
}

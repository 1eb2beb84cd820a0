package sql

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file writes the batch of a printer in each output format.

// appendCSV appends the batch, after the names of the columns if it is the first.
func (p *printer) appendCSV(out []byte) []byte {
	appendLine := func(cell func(column int) []byte) {
		for column := range p.columns {
			if column > 0 {
				out = append(out, ',')
			}
			out = text.AppendSafeCell(out, cell(column))
		}
		out = append(out, '\n')
	}

	if !p.started {
		appendLine(func(column int) []byte { return []byte(p.columns[column].Name) })
	}
	for row := range p.deleted {
		appendLine(func(column int) []byte { return plain(p.cell(row, column)) })
	}
	return out
}

// writeShortTable writes a table whose rows are all in the batch.
func (p *printer) writeShortTable() error {
	table := app.NewTable(p.app.Out)

	var line []string
	p.eachTableCell(func(cell []byte) {
		if line = append(line, string(cell)); len(line) == len(p.columns) {
			table.Row(line...)
			line = nil
		}
	})
	return table.Flush()
}

// appendTable appends the batch as a part of a table, whose columns only ever get wider.
func (p *printer) appendTable(out []byte) []byte {
	if p.widths == nil {
		p.widths = make([]int, len(p.columns))
	}

	shown := &p.shown
	shown.reset()

	var widths []int
	p.eachTableCell(func(cell []byte) {
		shown.data = appendVisible(shown.data, cell)
		shown.end()

		column, width := len(widths)%len(p.columns), utf8.RuneCount(shown.at(len(widths)))
		p.widths[column] = max(p.widths[column], min(width, maxPadding))
		widths = append(widths, width)
	})

	const gap = 2
	spaces := bytes.Repeat([]byte{' '}, maxPadding+gap)

	for i, width := range widths {
		out = append(out, shown.at(i)...)
		if column := i % len(p.columns); column < len(p.columns)-1 {
			out = append(out, spaces[:max(p.widths[column]-width, 0)+gap]...)
		} else {
			out = append(out, '\n')
		}
	}
	return out
}

// eachTableCell passes the cells of the batch as text, after the names of the columns if it is the first.
func (p *printer) eachTableCell(each func([]byte)) {
	for i := 0; i < len(p.columns) && !p.started; i++ {
		each([]byte(p.columns[i].Name))
	}

	null, tombstone := []byte("NULL"), []byte("<TOMBSTONE>")
	for row, isDeleted := range p.deleted {
		for column := range p.columns {
			switch cell := p.cell(row, column); {
			case string(cell) != "null":
				each(plain(cell))
			case isDeleted:
				each(tombstone)
			default:
				each(null)
			}
		}
	}
}

// appendVisible appends what text.Visible returns. Most cells have no hidden character, and need no copy for that.
func appendVisible(out, cell []byte) []byte {
	isHidden := false
	text.ReplaceHidden(cell, func([]byte, rune, []byte) []byte {
		isHidden = true
		return nil
	})

	if isHidden {
		return append(out, text.Visible(string(cell))...)
	}
	return append(out, cell...)
}

// appendIndented appends the batch as a part of a JSON array.
func (p *printer) appendIndented(out []byte) ([]byte, error) {
	keys := p.keys()
	indented := bytes.NewBuffer(out)

	var object []byte
	for row := range p.deleted {
		if row == 0 && !p.started {
			indented.WriteString("[\n  ")
		} else {
			indented.WriteString(",\n  ")
		}

		object = p.appendObject(object[:0], keys, row)
		if err := json.Indent(indented, text.VisibleJSON(object), "  ", "  "); err != nil {
			return nil, err
		}
	}
	return indented.Bytes(), nil
}

// appendObject appends a row of the batch as a JSON object.
func (p *printer) appendObject(out []byte, keys [][]byte, row int) []byte {
	out = append(out, '{')
	for column, key := range keys {
		if column > 0 {
			out = append(out, ',')
		}
		out = append(append(append(out, key...), ':'), p.cell(row, column)...)
	}

	if p.deleted[row] {
		out = append(out, `,"@tombstone":true`...)
	}
	return append(out, '}')
}

// keys returns the names of the columns in JSON. One that repeats gets a number, because readers of JSON would drop a member.
func (p *printer) keys() [][]byte {
	taken := map[string]bool{}
	for _, c := range p.columns {
		taken[c.Name] = true
	}

	keys, keyType := make([][]byte, len(p.columns)), types.Of(types.KindString)
	uses := map[string]int{}
	for i, c := range p.columns {
		key := c.Name
		uses[c.Name]++
		for n := uses[c.Name]; n > 1 && taken[key]; n++ {
			key = fmt.Sprint(c.Name, "_", n)
		}

		taken[key] = true
		keys[i] = types.TimesAsText.Append(nil, key, &keyType)
	}

	return keys
}

package sql

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/types"
)

// cells is a sequence of texts in one buffer, which is reused.
type cells struct {
	data []byte
	ends []int
}

func (c *cells) add(cell []byte) {
	c.data = append(c.data, cell...)
	c.end()
}

// end makes a cell of what was appended to data.
func (c *cells) end() { c.ends = append(c.ends, len(c.data)) }

func (c *cells) at(i int) []byte {
	start := 0
	if i > 0 {
		start = c.ends[i-1]
	}
	return c.data[start:c.ends[i]:c.ends[i]]
}

func (c *cells) reset() { c.data, c.ends = c.data[:0], c.ends[:0] }

// rowEncoder converts the engine's rows for a receiver.
type rowEncoder struct {
	columns []types.Field
	encoded cells
	row     []json.RawMessage
}

// cellsOf returns the JSON of each value. The result is valid until the next call.
func (e *rowEncoder) cellsOf(values types.Row) []json.RawMessage {
	e.encoded.reset()
	for i := range e.columns {
		e.encoded.data = types.TimesAsText.Append(e.encoded.data, values[i], &e.columns[i].Type)
		e.encoded.end()
	}

	e.row = e.row[:0]
	for i := range e.columns {
		e.row = append(e.row, e.encoded.at(i))
	}
	return e.row
}

// plain is sqlclient.Plain, and refers to the cell if it can.
func plain(cell []byte) []byte {
	switch {
	case cell[0] != '"' && cell[0] != 'n':
		return cell
	case string(cell) == "null":
		return nil
	case cell[0] == '"' && bytes.IndexByte(cell, '\\') < 0 && utf8.Valid(cell):
		return cell[1 : len(cell)-1]
	}
	return []byte(sqlclient.Plain(cell))
}

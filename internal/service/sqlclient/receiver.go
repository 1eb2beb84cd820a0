package sqlclient

import (
	"encoding/json"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/types"
)

// Receiver gets the outcome of a statement.
type Receiver interface {
	// Say takes the message of a statement without rows.
	Say(message string)
	// Warn takes a warning, at any time.
	Warn(message string)
	// Begin comes before the rows, and reports whether they are wanted. live says that they keep coming.
	Begin(columns []Column, live bool) (wanted bool)
	// Row takes a row, with a cell for each column.
	Row(r Row) error
	// Line takes a line of PRINT.
	Line(text string) error
	// Flush says that there are no more rows for the moment.
	Flush() error
}

// Column is a column of a result.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// ColumnsOf returns the columns for the fields of a result.
func ColumnsOf(fields []types.Field) []Column {
	return client.Map(fields, func(f types.Field) Column { return Column{f.Name, f.Type.String()} })
}

// Row is a row of a result. Deleted marks a table's tombstone.
type Row struct {
	Cells   []json.RawMessage
	Deleted bool
}

// Plain returns a string without its quotes, "" for null, and other values as they are.
func Plain(cell json.RawMessage) (s string) {
	if (cell[0] == '"' || cell[0] == 'n') && json.Unmarshal(cell, &s) == nil {
		return s
	}
	return string(cell)
}

// Report passes on the outcome of a statement without rows.
func Report(status *session.Status, to Receiver) {
	for _, warning := range status.Warnings {
		to.Warn(warning)
	}
	to.Say(status.Message)
}

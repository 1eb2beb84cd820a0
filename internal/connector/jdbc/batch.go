package jdbc

import "github.com/klamm/klamm/connect"

// batch holds the rows of one call of Put. The next call reuses its memory.
type batch struct {
	rows []row
	args []any // of the latest rows
	// lastLayout is the layout for records with lastForm, or nil. Most records are like the one before them.
	lastForm   recordForm
	lastLayout *layout
}

// recordForm is all that decides the layout of a record that is no change event.
type recordForm struct {
	topic, origin    string
	key, value, row  *connect.Schema
	hasKey, hasValue bool
}

func formOf(r *connect.Record) recordForm {
	form := recordForm{
		topic:    r.Topic,
		origin:   r.Origin.Topic,
		key:      r.KeySchema,
		value:    r.ValueSchema,
		hasKey:   r.Key != nil,
		hasValue: r.Value != nil,
	}
	if row, ok := r.Value.(*connect.Struct); ok {
		form.row = row.Schema
	}
	return form
}

// newArgs returns an empty slice with room for the n parameters of a row.
func (b *batch) newArgs(n int) []any {
	if len(b.args)+n > cap(b.args) {
		b.args = make([]any, 0, max(2*cap(b.args), n))
	}

	start := len(b.args)
	b.args = b.args[:start+n]
	return b.args[start : start : start+n]
}

// reset lets go of the records.
func (b *batch) reset() {
	clear(b.rows)
	clear(b.args)
	*b = batch{rows: b.rows[:0], args: b.args[:0]}
}

package jdbc

import (
	"fmt"

	"github.com/klamm/klamm/connect"
)

const keyRounding = "klamm.rounded.values"

func roundingKey() connect.Key {
	return connect.Key{
		Name: keyRounding, Default: "fail", Values: []string{"fail", "warn"},
		Doc: "What to do if a column or a field would round, cut or change a value: fail the task, or copy the result and warn.",
	}
}

func allowsRounding(c connect.Config) bool { return c.String(keyRounding) == "warn" }

// rounding handles the values that their columns would round or cut.
type rounding struct {
	env   connect.Env
	tally connect.Tally[tableColumn]
}

type tableColumn struct{ table, column string }

// handle returns the error that stops the task, or counts the value. The error is no bad record: the column is too narrow for most
// records, and errors.tolerance=all would skip them all.
func (r *rounding) handle(l *layout, f *field) error {
	if !allowsRounding(r.env.Config) {
		return fmt.Errorf("column %s of table %s has the type %s, which would round or cut the value of field %s; "+
			"change the column's type, or accept that with %s=warn", f.column.Name, l.table, f.column.Declared, f.name, keyRounding)
	}

	key := tableColumn{l.table.String(), f.column.Name}
	if n, warn := r.tally.Add(key); warn {
		r.env.Warn("a column rounds or cuts values", "event", "connect_values_rounded",
			"table", key.table, "column", key.column, "type", f.column.Declared, "count", n)
	}

	return nil
}

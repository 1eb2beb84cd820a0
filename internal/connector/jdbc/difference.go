package jdbc

import (
	"fmt"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// difference is a way in which a table may differ from its records, although it has taken them.
type difference struct {
	kind    differenceKind
	table   database.Table
	columns string
}

// differenceKind is the text of a warning.
type differenceKind string

const (
	noRow differenceKind = "an update has found no row, so its record is not stored; " +
		"insert.mode=upsert would add it"
	severalRows    differenceKind = "one record has changed several rows, because its key is not unique in the table"
	similarRowKept differenceKind = "a delete has kept a row whose key is equal only by its collation; " +
		keyMatching + "=table would delete it"
	similarRowChanged differenceKind = "a record has changed a row whose key is equal only by its collation, as in " +
		"another letter case; set " + keyMatching + "=table if that is intended, or =exact to keep such keys apart"
	otherGeneratedValue differenceKind = "a generated column has another value than the record"
	paddedKey           differenceKind = "a key's column ignores its trailing spaces, so keys may share a row; " +
		"use varchar"
	numberedZero differenceKind = "an AUTO_INCREMENT column replaces 0 with its next number; " +
		"make the field part of the primary key, or leave it out"
)

// differences counts the differences of a task, and warns of them.
type differences struct {
	env   connect.Env
	tally connect.Tally[difference]
}

func (d *differences) add(found difference) {
	if n, warn := d.tally.Add(found); warn {
		d.env.Warn(string(found.kind), "event", "connect_rows_differ",
			"table", found.table.String(), "columns", found.columns, "count", n)
	}
}

// allow returns an error for a difference that the sink can still avoid, unless the user accepts changed values.
func (d *differences) allow(found difference) error {
	if !allowsRounding(d.env.Config) {
		return fmt.Errorf("column %s of table %s: %s, or accept that with %s=warn", found.columns, found.table, found.kind, keyRounding)
	}

	d.add(found)
	return nil
}

// adapt returns the parameter for field i that the attributes of its column call for.
func (d *differences) adapt(l *layout, i int, arg any) (any, error) {
	f := &l.fields[i]

	// Outside the key, 0 is how a record without nulls asks for a number.
	if f.AutoIncrement && i >= l.keys && l.operation != opUpdate && fmt.Sprint(arg) == "0" {
		return nil, d.allow(l.differenceIn(i, numberedZero))
	}
	if i >= l.keys || !l.options.checksKeys() {
		return arg, nil
	}

	switch v := arg.(type) {
	case string:
		if l.db.LosesSpaces(v, f.column) {
			return arg, d.allow(l.differenceIn(i, paddedKey))
		}
	case int8, int16, int32, int64:
		if database.HoldsText(f.column) { // MySQL would compare numbers, and take "01" for 1
			return fmt.Sprint(v), nil
		}
	}
	return arg, nil
}

func (l *layout) differenceIn(i int, kind differenceKind) difference {
	return difference{kind, l.table, l.fields[i].column.Name}
}

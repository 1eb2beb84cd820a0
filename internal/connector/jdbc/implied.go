package jdbc

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// isImplied reports whether an operation replaces or removes rows although no setting of the user's asks for it. Such an
// operation needs a table with the records' key. Any other table may be a history, whose rows exist nowhere else.
func (o *sinkOptions) isImplied(operation string) bool {
	return operation == opUpsert && o.insertMode == modeAuto ||
		operation == opDelete && o.deletes == undecided ||
		operation == opTruncate && o.truncates == undecided
}

// keyMismatch says why the table does not have the records' key. It returns "" if it does, or will once it is created.
func (t *sinkTask) keyMismatch(ctx context.Context, l *layout, c change, later []connect.Record) (string, error) {
	key := l.keyColumns()
	if c.operation == opTruncate {
		key = t.keyOfTruncation(c, later)
	}

	// A history may number its rows in a column that has the name of the source's key, if the user leaves that field out.
	for _, name := range key {
		if t.keyMode == modeAuto && t.excludes != nil && t.excludes(c.record.Topic, name) {
			return fmt.Sprintf("%s leaves out the key's field %s, so that column may be the table's own", keyExclude, name), nil
		}
	}

	shape, err := t.db.Describe(ctx, t.db, l.table)
	if err != nil || len(shape.Columns) == 0 {
		return "", err
	}

	if len(key) == 0 {
		if t.isKeyedByOneField(shape, c) {
			return "", nil
		}
		return "the sink has seen no key in the topic, and " + describeUniqueKeys(shape), nil
	}

	columns := t.columnsFor(shape, key)
	isSame := func(k database.UniqueKey) bool {
		return !k.Partial && !k.Prefix && containsAll(columns, k.Columns) && containsAll(k.Columns, columns)
	}
	if !slices.ContainsFunc(shape.Keys, isSame) {
		return fmt.Sprintf("the records' key is %s, and %s", database.UniqueKey{Columns: key}, describeUniqueKeys(shape)), nil
	}
	return "", nil
}

// keyOfTruncation returns the names in the key of the topic's other records, or nil. A truncation has no key itself.
func (t *sinkTask) keyOfTruncation(c change, later []connect.Record) []string {
	if key := t.topicKeys[c.record.Topic]; key != nil {
		return key
	}
	if len(t.keyFields) > 0 || t.keyMode != modeAuto && t.keyMode != keyFromKey {
		return t.keyFields
	}

	for i := range later {
		if r := &later[i]; r.Topic == c.record.Topic && hasStructKey(r) {
			return fieldNames(r.KeySchema)
		}
	}
	return nil
}

// isKeyedByOneField reports whether the table's primary key is one field of an event's row. A history has a key of its own, or
// adds a column such as a version to the source's.
func (t *sinkTask) isKeyedByOneField(shape *database.Shape, c change) bool {
	after := c.event.Schema.FieldIndex("after")
	if after < 0 {
		return false
	}

	fields := slices.DeleteFunc(fieldNames(c.event.Schema.Fields[after].Schema), func(name string) bool {
		return !t.writes(c.record.Topic, name)
	})
	key := slices.DeleteFunc(slices.Clone(shape.Columns), func(column database.Column) bool { return !column.IsKey })
	return len(key) == 1 && slices.Contains(t.columnsFor(shape, fields), key[0].Name)
}

// columnsFor returns the names of fields as the table spells them. A field without a column keeps its name.
func (t *sinkTask) columnsFor(shape *database.Shape, fields []string) []string {
	names := slices.Clone(fields)
	for i, name := range names {
		if j := t.db.FindColumn(shape.Columns, name); j >= 0 {
			names[i] = shape.Columns[j].Name
		}
	}
	return names
}

// addsRow reports whether a change is known to be an insert or a row of a snapshot. ExtractNewRecordState can keep that in __op.
func (c change) addsRow() bool {
	var op any
	if c.event != nil {
		op = c.event.Get("op")
	} else if row, ok := c.record.Value.(*connect.Struct); ok {
		op = row.Get("__op")
	}
	return op == "c" || op == "r"
}

// errMismatch stops the task at an implied operation on a table that lacks the records' key.
func (t *sinkTask) errMismatch(l *layout, c change) error {
	what := "a record that may replace an earlier one"
	switch {
	case c.operation == opTruncate:
		return fmt.Errorf("topic %s has a truncation, but table %s may be a history: %s; set %s to false to keep its rows, "+
			"or to true to empty it", c.record.Topic, l.table, l.mismatch, keyTruncates)
	case c.operation == opDelete:
		what = "a delete"
	case c.event != nil:
		what = "an update"
	}

	history := "set insert.mode=insert, and drop tombstones with the transform Filter"
	if t.readsEvents {
		history = "set insert.mode=insert, delete.enabled=false and truncate.enabled=false"
	}
	return fmt.Errorf("topic %s has %s, but table %s may be a history: %s; to append each change, %s; "+
		"to keep a copy, give the table the records' key as its primary key", c.record.Topic, what, l.table, l.mismatch, history)
}

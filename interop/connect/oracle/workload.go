//go:build unix

package main

import (
	"fmt"
	"slices"
	"strings"
)

// table is what the workload knows about a table, whose key is the integer column id.
type table struct {
	name    string
	columns []column
	// through is the table that the application writes to, if that is this partition's parent.
	through string
	// frozen keeps the common workload away from it.
	frozen bool

	ids, deleted []int
	lastID       int
}

// column is a column, and the values that it may get.
type column struct {
	name, definition string
	// values are SQL expressions. A generated column has none.
	values []string
	// plain is set if a document has the same text as the database.
	plain bool
}

func newTable(name string, columns ...column) *table { return &table{name: name, columns: columns} }

func (t *table) newID() int {
	t.lastID++
	return t.lastID
}

func (t *table) writeTo() string {
	if t.through != "" {
		return t.through
	}
	return t.name
}

func (t *table) definition() string {
	parts := []string{"id int PRIMARY KEY"}
	for _, c := range t.columns {
		parts = append(parts, c.name+" "+c.definition)
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

func (t *table) writable() []column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c column) bool { return len(c.values) == 0 })
}

func pick[T any](r *round, choices ...T) T { return choices[r.rng.IntN(len(choices))] }

func (r *round) plainColumns() []column {
	return []column{
		{name: "n", definition: "int", plain: true, values: []string{"0", "1", "-2147483648", "2147483647", "20101"}},
		{name: "note", definition: "text", plain: true, values: []string{"''", "'a'", "'Zoë 🙂'", `'"it''s"'`, "'NULL'", "' x '"}},
	}
}

// noise returns hexadecimal digits, which a database cannot compress enough to keep them in their row.
func (r *round) noise(length int) string {
	var text strings.Builder
	for text.Len() < length {
		fmt.Fprintf(&text, "%016x", r.rng.Uint64())
	}
	return text.String()
}

// create creates a table in the source and in the target.
func (r *round) create(t *table) *table {
	r.execBoth("CREATE TABLE %s %s", t.name, t.definition())
	r.tables = append(r.tables, t)
	return t
}

func (r *round) value(c column) string {
	if r.rng.IntN(6) == 0 {
		return null
	}
	return pick(r, c.values...)
}

// fill inserts a few rows into each table.
func (r *round) fill() {
	for _, t := range r.tables {
		if !t.frozen {
			r.insert(t)
		}
	}
}

// work takes random steps.
func (r *round) work(steps int) {
	for range steps {
		t := pick(r, slices.DeleteFunc(slices.Clone(r.tables), func(t *table) bool { return t.frozen })...)
		switch n := r.rng.IntN(20); {
		case n < 14:
			r.write(t)
		case n < 16:
			r.transact(t)
		case n < 18:
			r.migrate(r.tables[0])
		default:
			r.interrupt()
		}
	}
}

func (r *round) write(t *table) {
	if len(t.ids) < 2 {
		r.insert(t)
		return
	}
	pick(r, r.insert, r.update, r.update, r.updateAll, r.changeKey, r.delete)(t)
}

func (r *round) insert(t *table) {
	r.note("insert " + t.name)
	for range 1 + r.rng.IntN(4) {
		id := t.newID()
		if len(t.deleted) > 0 && pick(r, true, false) {
			id = t.deleted[0]
			t.deleted = t.deleted[1:]
		}
		r.insertRow(t, id, r.value)
	}
}

func (r *round) insertRow(t *table, id int, value func(column) string) {
	names := []string{"id"}
	values := []string{fmt.Sprint(id)}
	for _, c := range t.writable() {
		names = append(names, c.name)
		values = append(values, value(c))
	}

	r.exec("INSERT INTO %s (%s) VALUES (%s)", t.writeTo(), strings.Join(names, ", "), strings.Join(values, ", "))
	t.ids = append(t.ids, id)
}

// insertEachValue inserts as many rows as it takes for each column to get each of its values.
func (r *round) insertEachValue(t *table) {
	r.note("insert each value into " + t.name)
	count := 0
	for _, c := range t.columns {
		count = max(count, len(c.values))
	}
	for i := range count {
		r.insertRow(t, t.newID(), func(c column) string { return c.values[i%len(c.values)] })
	}
}

func (r *round) update(t *table) {
	r.note("update " + t.name)
	c := pick(r, t.writable()...)
	r.exec("UPDATE %s SET %s = %s WHERE id = %d", t.writeTo(), c.name, r.value(c), pick(r, t.ids...))
}

func (r *round) updateAll(t *table) {
	r.note("update all of " + t.name)
	c := t.writable()[0]
	r.exec("UPDATE %s SET %s = %s WHERE id > 0", t.name, c.name, r.value(c))
}

func (r *round) changeKey(t *table) {
	r.note("change a key of " + t.name)
	i := r.rng.IntN(len(t.ids))
	id := t.newID()
	r.exec("UPDATE %s SET id = %d WHERE id = %d", t.writeTo(), id, t.ids[i])
	t.ids[i] = id
}

func (r *round) delete(t *table) {
	r.note("delete from " + t.name)
	i := r.rng.IntN(len(t.ids))
	r.exec("DELETE FROM %s WHERE id = %d", t.writeTo(), t.ids[i])
	t.deleted = append(t.deleted, t.ids[i])
	t.ids = slices.Delete(t.ids, i, i+1)
}

// transact makes several writes in one transaction, and takes some or all of them back.
func (r *round) transact(t *table) {
	undo := func(statement string, writes func()) {
		ids, deleted := slices.Clone(t.ids), slices.Clone(t.deleted)
		writes()
		r.exec("%s", statement)
		t.ids = ids
		t.deleted = deleted
	}

	r.note("begin")
	r.exec("BEGIN")
	if r.rng.IntN(3) == 0 {
		undo("ROLLBACK", func() { r.write(t) })
		r.note("roll back")
		return
	}

	r.write(t)
	r.exec("SAVEPOINT s")
	undo("ROLLBACK TO SAVEPOINT s", func() { r.write(t) })
	r.write(t)
	r.exec("COMMIT")
	r.note("commit")
}

// migrate changes the columns of a table. No log has the values that a new or renamed column has in the existing rows.
func (r *round) migrate(t *table) {
	name := fmt.Sprint("c", t.newID())
	last := len(t.columns) - 1
	added := last >= len(r.plainColumns())

	switch n := r.rng.IntN(5); {
	case n == 0 && added:
		r.note("drop a column")
		r.exec("ALTER TABLE %s DROP COLUMN %s", t.name, t.columns[last].name)
		t.columns = t.columns[:last]
	case n == 1 && added:
		r.note("rename a column")
		r.exec("ALTER TABLE %s RENAME COLUMN %s TO %s", t.name, t.columns[last].name, name)
		t.columns[last].name = name
	case n == 2:
		r.note("add an index")
		r.exec("CREATE INDEX %s ON %s (n)", name, t.name)
	default:
		r.note("add a column")
		r.exec("ALTER TABLE %s ADD %s int %s", t.name, name, pick(r, "", "DEFAULT 7"))
		t.columns = append(t.columns, column{name: name, definition: "int", plain: true, values: []string{"1", "2"}})
		r.insert(t)
	}
}

// unusedValue returns an integer that no row has, because MySQL logs no update that changes nothing.
func (r *round) unusedValue(t *table) string { return fmt.Sprint(1000 + t.newID()) }

// interrupt kills the worker. It may stay down, and then has to catch up with older versions of the tables.
func (r *round) interrupt() {
	if !r.pipeline.worker.running {
		r.note("start the worker")
		r.try(r.pipeline.start)
		return
	}

	// A worker that has only just started has nothing to lose.
	if pick(r, true, false) {
		r.settle()
		r.fill()
	}
	r.killWorker()
	if pick(r, true, false) {
		r.note("start the worker")
		r.try(r.pipeline.start)
	}
}

func (r *round) killWorker() {
	r.note("kill the worker")
	r.pipeline.worker.Kill()
}

// maybeKillWorker lets the seed decide whether the connector sees an event as it happens, or finds it in the log later.
func (r *round) maybeKillWorker() {
	if pick(r, true, false) {
		r.killWorker()
	}
}

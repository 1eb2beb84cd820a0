package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// table is one version of a captured table.
type table struct {
	*server
	oid     uint32
	name    debezium.TableName
	columns []column
	key     []int
	schemas *debezium.Table
	// partitioned is set if the log names the changes of partitions by this table.
	partitioned bool
	// hiddenKey names a column of the primary key whose changes the log does not show, if there is one.
	hiddenKey string
	// deferrable is set if two rows can share a key within a transaction.
	deferrable bool
}

type column struct {
	// Field has no schema, and codec is nil, if events lack the column.
	connect.Field
	codec *codec
	// identity is set if the log has the column's old value.
	identity bool
	// lateDefault is set if the schema's default may be newer than the change.
	lateDefault bool
}

// tuple is a row as the server spells it.
type tuple []cell

type cell struct {
	text string
	null bool
	// The log lacks a large value that is unchanged, and an old value that is absent from the replica identity.
	unchanged, absent bool
}

func (s *server) newTable(ctx context.Context, oid uint32, name debezium.TableName, attributes []attribute, key []string) (*table, error) {
	t := &table{server: s, oid: oid, name: name}
	var all []string
	for _, a := range attributes {
		all = append(all, a.Name)
	}
	key = s.events.KeyColumns(name, all, key)
	for _, a := range attributes {
		c := column{Field: connect.Field{Name: a.Name}}
		if s.events.CapturesColumn(name, a.Name) && !a.withheld || slices.Contains(key, a.Name) {
			var err error
			if c.codec, err = s.codecOf(ctx, a.Type, a.Modifier); err != nil {
				return nil, fmt.Errorf("column %s.%s: %w", name, a.Name, err)
			}
			if c.codec == nil {
				s.warnOnce("events lack a column of an unknown type, because "+debezium.KeyUnknownTypes+" is false",
					"event", "connect_column_dropped", "table", name.String(), "column", a.Name)
			} else {
				c.Schema = new(*c.codec.schema)
				c.Schema.Optional = !a.NotNull || c.codec.isForeign
				c.Schema.Default = c.codec.defaultOf(a.Default)
			}
		}
		t.columns = append(t.columns, c)
	}
	for _, name := range key {
		t.key = append(t.key, t.find(name))
	}

	types := map[string]string{}
	for _, c := range t.columns {
		if c.codec != nil && c.codec.deviant != "" {
			types[c.Name] = c.codec.deviant
		}
	}
	s.events.Describe(name, key, types)

	return t, t.buildSchemas()
}

func (t *table) buildSchemas() (err error) {
	fields := make([]connect.Field, len(t.columns))
	for i, c := range t.columns {
		fields[i] = c.Field
	}
	t.schemas, err = t.events.NewTable(t.name, fields, t.key)
	return err
}

func (t *table) find(name string) int {
	return slices.IndexFunc(t.columns, func(c column) bool { return c.Name == name })
}

func (t *table) keyNames() (names []string) {
	for _, i := range t.key {
		names = append(names, t.columns[i].Name)
	}
	return names
}

// changesKey reports whether the log shows that an update has changed the key.
func (t *table) changesKey(before, after tuple) bool {
	return slices.ContainsFunc(t.key, func(i int) bool { return !before[i].absent && before[i] != after[i] })
}

// selectList returns an expression for each column.
func (t *table) selectList(alias string) (selected []string) {
	for _, c := range t.columns {
		if c.codec == nil {
			selected = append(selected, "NULL")
		} else {
			selected = append(selected, alias+"."+quote(c.Name))
		}
	}
	return selected
}

// tuple returns nil for nil. Unless data is whole, a null outside the replica identity stands for an unknown value.
func (t *table) tuple(data *pglogrepl.TupleData, whole bool) tuple {
	if data == nil {
		return nil
	}
	row := make(tuple, len(t.columns))
	for i, c := range data.Columns[:min(len(row), len(data.Columns))] {
		null := c.DataType == 'n'
		row[i] = cell{text: string(c.Data), null: null, unchanged: c.DataType == 'u', absent: null && !whole && !t.columns[i].identity}
	}
	return row
}

// dropLateDefaults keeps a converter from replacing a null by a default that the column may not have had yet.
func (t *table) dropLateDefaults(row tuple) error {
	for i, cell := range row {
		if c := &t.columns[i]; c.lateDefault && cell.null && !cell.absent {
			c.lateDefault = false
			c.Schema = new(*c.Schema)
			c.Schema.Default = nil
			if err := t.buildSchemas(); err != nil {
				return err
			}
		}
	}
	return nil
}

// append adds the records of a change to a batch.
func (t *table) append(b *debezium.Batch, op debezium.Op, before, after tuple, source *connect.Struct) (err error) {
	if t.events.Skips(op) {
		return nil
	}
	c := debezium.Change{Op: op, Source: source}
	if before != nil {
		if i := slices.IndexFunc(t.key, func(i int) bool { return before[i].absent }); i < 0 {
			c.NewKey = after != nil && t.changesKey(before, after)
		} else if op == debezium.Delete {
			return fmt.Errorf("a delete from %s lacks the key column %q, which is not in the table's replica identity; "+
				"name the identity's columns in message.key.columns, or add d to skipped.operations", t.name, t.columns[t.key[i]].Name)
		}
	}
	if c.Before, err = t.values(before, nil); err != nil {
		return err
	}
	if c.After, err = t.values(after, source); err != nil {
		return err
	}
	b.Records = t.events.Append(b.Records, t.schemas, c)
	t.markGaps(b.Records, after)
	return nil
}

// values converts a row. source is nil for an old row: the task has stopped at its values when they were new, and must not
// stop again at the update that corrects them.
func (t *table) values(row tuple, source *connect.Struct) (values []any, err error) {
	if row == nil {
		return nil, nil
	}
	values = make([]any, len(row))
	for i, cell := range row {
		c := &t.columns[i]
		switch {
		case c.codec == nil:
			continue
		case cell.absent:
			if !c.Schema.Optional {
				values[i] = c.filler()
			}
		case cell.unchanged:
			values[i] = c.codec.placeholder(t.Config.String(debezium.KeyPlaceholder))
		case !cell.null:
			value, problem := c.codec.parse(cell.text)
			values[i] = debezium.Approximation(value, problem)
			if problem != nil && source != nil {
				if err := t.events.Tolerate(t.name, c.Name, source, problem); err != nil {
					return nil, err
				}
			}
		}
		if err := t.admitNull(c, values[i]); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// filler returns what Debezium puts into a required field of an old row that has only its key.
func (c *column) filler() any {
	if c.Schema.Default != nil {
		return c.Schema.Default
	}
	return c.codec.zero
}

// admitNull makes a field optional if its value needs that. The catalog may be newer than the change, and so be stricter.
func (t *table) admitNull(c *column, value any) error {
	if elements, ok := value.([]any); ok && !c.Schema.Value.Optional && slices.Contains(elements, nil) {
		c.Schema = new(*c.Schema)
		c.Schema.Value = optional(c.Schema.Value)
	} else if value == nil && !c.Schema.Optional {
		c.Schema = optional(c.Schema)
		c.Schema.Default = nil
	} else {
		return nil
	}
	return t.buildSchemas()
}

func optional(s *connect.Schema) *connect.Schema {
	s = new(*s)
	s.Optional = true
	return s
}

package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// table is one version of a captured table.
type table struct {
	*description
	events *debezium.Events
	name   debezium.TableName
	// codecs has a zero codec for each column that events lack.
	codecs     []codec
	keyColumns []int
	schemas    *debezium.Table
}

func (s *server) newTable(ctx context.Context, name debezium.TableName, d *description) (t *table, err error) {
	t = &table{description: d, events: s.events, name: name, codecs: make([]codec, len(d.columns))}
	key := s.eventKey(name, d)
	fields := make([]connect.Field, len(d.columns))
	for i, a := range d.columns {
		// The servers add hidden columns for some indexes.
		hidden := strings.HasPrefix(a.Name, "DB_ROW_HASH_") || strings.HasPrefix(a.Name, "!hidden!")
		if !slices.Contains(key, a.Name) && (hidden || a.withheld || !s.events.CapturesColumn(name, a.Name)) {
			continue
		}
		decode, err := s.textDecoder(ctx, a.charset)
		if err != nil {
			return nil, err
		}
		if t.codecs[i], err = newCodec(s.Config, a, decode); err != nil {
			return nil, fmt.Errorf("column %s.%s: %w; add it to column.exclude.list", name, a.Name, err)
		}
		schema := t.codecs[i].schema
		schema.Optional, schema.Default = a.Nullable, defaultOf(s.Config, a)
		fields[i] = connect.Field{Name: a.Name, Schema: schema}
	}
	for _, column := range key {
		t.keyColumns = append(t.keyColumns, d.find(column))
	}
	if len(d.columns) > 0 { // otherwise the table is gone
		s.events.Describe(name, key, nil)
	}

	t.schemas, err = s.events.NewTable(name, fields, t.keyColumns)
	return t, err
}

// eventKey returns the columns in the keys of a table's events.
func (s *server) eventKey(name debezium.TableName, d *description) []string {
	return s.events.KeyColumns(name, d.names(), d.key)
}

// selected returns the expressions that give a row's cells.
func (t *table) selected() (expressions []string) {
	for i, a := range t.columns {
		if t.codecs[i].parse == nil {
			expressions = append(expressions, "NULL")
		} else {
			expressions = append(expressions, a.selected())
		}
	}
	return expressions
}

// append adds the records of a change to a batch.
func (t *table) append(b *debezium.Batch, op debezium.Op, before, after [][]byte, source *connect.Struct) (err error) {
	if t.events.Skips(op) {
		return nil
	}
	c := debezium.Change{Op: op, Source: source}
	c.NewKey = op == debezium.Update && slices.ContainsFunc(t.keyColumns, func(i int) bool {
		return !isSameCell(before[i], after[i])
	})
	if c.Before, err = t.values(b, before, nil); err != nil {
		return err
	}
	if c.After, err = t.values(b, after, source); err != nil {
		return err
	}
	b.Records = t.events.Append(b.Records, t.schemas, c)
	return nil
}

// values converts a row, and adds its size to the batch. source is nil for an old row: the task has stopped at its values when
// they were new, and must not stop again at the update that corrects them.
func (t *table) values(b *debezium.Batch, row [][]byte, source *connect.Struct) (values []any, err error) {
	if row == nil {
		return nil, nil
	}
	values = make([]any, len(t.codecs))
	for i, c := range t.codecs {
		if c.parse == nil || row[i] == nil {
			continue
		}
		b.Bytes += len(row[i])
		value, problem := c.parse(row[i])
		values[i] = debezium.Approximation(value, problem)

		switch name := t.columns[i].Name; {
		case problem == nil:
		case values[i] == nil && !c.schema.Optional:
			return nil, fmt.Errorf("column %s.%s: %w, and it cannot be null; add it to column.exclude.list", t.name, name,
				problem)
		case source != nil:
			if err := t.events.Tolerate(t.name, name, source, problem); err != nil {
				return nil, err
			}
		}
	}
	return values, nil
}

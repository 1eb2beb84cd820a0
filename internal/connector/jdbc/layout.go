package jdbc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// layout says which columns the records with one topic and one pair of schemas fill.
type layout struct {
	db          *database.DB
	table       database.Table
	operation   string  // insert, upsert, update or delete
	fields      []field // the primary key first
	keys        int     // how many fields the primary key has
	useDefaults bool
}

// field is a part of a record that goes into a column.
type field struct {
	column database.Column // has only a name until the table is prepared
	schema *connect.Schema
	value  func(*connect.Record) any
}

func tableFor(db *database.DB, c connect.Config, topic string) database.Table {
	return db.TableNamed(db.Fold(strings.ReplaceAll(c.String("table.name.format"), "${topic}", topic)))
}

func newLayout(db *database.DB, c connect.Config, key layoutKey) (l *layout, err error) {
	l = &layout{db: db, table: tableFor(db, c, key.topic), operation: c.String("insert.mode"), useDefaults: c.Bool("replace.null.with.default")}
	if l.fields, err = keyFields(c, key); err != nil {
		return nil, err
	}
	l.keys = len(l.fields)
	if key.value == nil {
		l.operation = "delete"
	} else {
		wanted := c.List("fields.whitelist")
		for _, f := range structFields(key.value, func(r *connect.Record) any { return r.Value }) {
			if !hasField(l.fields, f.column.Name) && (len(wanted) == 0 || slices.Contains(wanted, f.column.Name)) {
				l.fields = append(l.fields, f)
			}
		}
	}
	if len(l.fields) == 0 || l.operation == "update" && len(l.fields) == l.keys {
		return nil, badRecordf("it has no field to write; check fields.whitelist")
	}
	for _, f := range l.fields {
		if db.ColumnType(f.schema, false) == "" {
			return nil, badRecordf("field %s has the type %s, which no column holds; use the transform Flatten or ReplaceField",
				f.column.Name, f.schema.Type)
		}
		if err := cmp.Or(db.CheckName(f.column.Name), db.CheckName(l.table.Name)); err != nil {
			return nil, badRecord{err}
		}
	}
	return l, nil
}

func hasField(fields []field, name string) bool {
	return slices.ContainsFunc(fields, func(f field) bool { return f.column.Name == name })
}

// structFields returns the fields of the struct that part finds in a record.
func structFields(s *connect.Schema, part func(*connect.Record) any) (fields []field) {
	for i, f := range s.Fields {
		fields = append(fields, field{database.Column{Name: f.Name}, f.Schema, func(r *connect.Record) any {
			if v, ok := part(r).(*connect.Struct); ok {
				return v.Values[i]
			}
			return nil
		}})
	}
	return fields
}

// keyFields returns the fields of the primary key.
func keyFields(c connect.Config, key layoutKey) ([]field, error) {
	names := c.List("pk.fields")
	s, part := key.key, func(r *connect.Record) any { return r.Key }
	switch c.String("pk.mode") {
	case "none":
		return nil, nil
	case "kafka":
		return positionFields(names), nil
	case "record_value":
		s, part = key.value, func(r *connect.Record) any { return r.Value }
	}
	switch {
	case s == nil:
		return nil, badRecordf("its key is null or has no schema, and pk.mode is record_key; check key.converter")
	case s.Type != connect.TypeStruct && len(names) != 1:
		return nil, fmt.Errorf("the keys of topic %s have the type %s; set pk.fields to the name of their column", key.topic, s.Type)
	case s.Type != connect.TypeStruct:
		return []field{{database.Column{Name: names[0]}, s, part}}, nil
	case len(s.Fields) == 0:
		return nil, badRecordf("its primary key has no fields")
	case len(names) == 0:
		return structFields(s, part), nil
	}
	all, fields := structFields(s, part), make([]field, len(names))
	for i, name := range names {
		if !hasField(all, name) {
			return nil, badRecordf("it has no field %q; check pk.fields and pk.mode", name)
		}
		fields[i] = all[s.FieldIndex(name)]
	}
	return fields, nil
}

// positionFields returns the fields for a record's topic, partition and offset.
func positionFields(names []string) []field {
	if len(names) == 0 {
		names = []string{"__connect_topic", "__connect_partition", "__connect_offset"}
	}
	of := func(i int, t connect.Type, value func(*connect.Record) any) field {
		return field{database.Column{Name: names[i]}, &connect.Schema{Type: t}, value}
	}
	return []field{
		of(0, connect.TypeString, func(r *connect.Record) any { return r.Origin.Topic }),
		of(1, connect.TypeInt32, func(r *connect.Record) any { return r.Origin.Partition }),
		of(2, connect.TypeInt64, func(r *connect.Record) any { return r.Origin.Offset }),
	}
}

// rowOf returns the parameters for a record. If values are unavailable, the row has a layout of its own that leaves them alone.
func (l *layout) rowOf(r *connect.Record) (row, error) {
	result := row{layout: l, record: r, args: make([]any, 0, len(l.fields))}
	for i, f := range l.fields {
		v := f.value(r)
		if v == nil && l.useDefaults {
			v = f.schema.Default
		}
		data, _ := v.([]byte)
		switch {
		case v == nil && i < l.keys:
			return row{}, badRecordf("field %s of its primary key is null", f.column.Name)
		case i >= l.keys && (v == debezium.Placeholder || string(data) == debezium.Placeholder):
			result.layout = result.without(len(result.args))
		default:
			result.args = append(result.args, l.db.Bind(f.schema, v, f.column))
		}
	}
	return result, nil
}

// without returns a layout that lacks a field. An upsert becomes an update, because the field may not allow NULL in a new row.
func (l *layout) without(i int) *layout {
	smaller := *l
	if smaller.fields = slices.Delete(slices.Clone(l.fields), i, i+1); l.operation == "upsert" {
		smaller.operation = "update"
	}
	return &smaller
}

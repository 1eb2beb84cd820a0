package debezium

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
)

// Named returns a new schema for one of Debezium's logical types, such as "time.Date".
func Named(t connect.Type, name string) *connect.Schema {
	return &connect.Schema{Type: t, Name: "io.debezium." + name, Version: 1}
}

// Enum returns a new schema for a string with the allowed values, which are separated by commas.
func Enum(allowed string) *connect.Schema {
	s := Named(connect.TypeString, "data.Enum")
	s.Parameters = map[string]string{"allowed": allowed}
	return s
}

// Required returns a field that is never null.
func Required(name string, t connect.Type) connect.Field {
	return connect.Field{Name: name, Schema: &connect.Schema{Type: t}}
}

// Optional returns a field that may be null.
func Optional(name string, t connect.Type) connect.Field {
	return connect.Field{Name: name, Schema: &connect.Schema{Type: t, Optional: true}}
}

func sourceSchema(connector string, own []connect.Field) *connect.Schema {
	snapshot := Enum("true,first,first_in_data_collection,last_in_data_collection,last,false,incremental")
	snapshot.Optional, snapshot.Default = true, "false"
	s := Named(connect.TypeStruct, "connector."+connector+".Source")
	s.Fields = append([]connect.Field{
		Required("version", connect.TypeString), Required("connector", connect.TypeString), Required("name", connect.TypeString),
		Required("ts_ms", connect.TypeInt64), {Name: "snapshot", Schema: snapshot}, Required("db", connect.TypeString),
		Optional("sequence", connect.TypeString), Optional("ts_us", connect.TypeInt64), Optional("ts_ns", connect.TypeInt64),
	}, own...)
	return s
}

// Table has the topic and the schemas for one version of a table. A row has a value for each of the table's columns.
type Table struct {
	name, topic           string
	key                   projection // without a schema if the table has no key
	value                 projection
	envelope, transaction *connect.Schema
}

// projection makes a struct from some columns of a row.
type projection struct {
	schema  *connect.Schema
	columns []int
	masks   []fieldMask
}

// NewTable describes a table. A column without a schema is left out, and key holds the indexes of the key's columns.
func (e *Events) NewTable(name TableName, columns []connect.Field, key []int) (*Table, error) {
	base := e.baseName(name)
	t := &Table{name: name.String(), topic: topicName(base)}
	if e.config.String(keySchemaNames) == "avro" {
		base = avroName(base, ".")
	}
	var captured []int
	for i, c := range columns {
		if c.Schema != nil && e.CapturesColumn(name, c.Name) {
			captured = append(captured, i)
		}
	}
	var err error
	if t.value, err = e.project(base+".Value", columns, captured); err == nil && len(key) > 0 {
		t.key, err = e.project(base+".Key", columns, key)
	}
	if err == nil {
		err = e.applyMasks(name, columns, &t.value)
	}
	for _, i := range key {
		if err == nil {
			err = e.refuseHiddenKey(name, columns[i])
		}
	}
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	e.noteFamilies(name, t.value.schema.Fields)

	t.value.schema.Optional = true
	t.transaction = &connect.Schema{Type: connect.TypeStruct, Optional: true, Name: "event.block", Version: 1, Fields: []connect.Field{
		Required("id", connect.TypeString), Required("total_order", connect.TypeInt64), Required("data_collection_order", connect.TypeInt64),
	}}
	t.envelope = &connect.Schema{Type: connect.TypeStruct, Name: base + ".Envelope", Version: 2, Fields: []connect.Field{
		{Name: "before", Schema: t.value.schema}, {Name: "after", Schema: t.value.schema}, {Name: "source", Schema: e.source},
		{Name: "transaction", Schema: t.transaction}, Required("op", connect.TypeString),
		Optional("ts_ms", connect.TypeInt64), Optional("ts_us", connect.TypeInt64), Optional("ts_ns", connect.TypeInt64),
	}}
	return t, nil
}

func (e *Events) project(name string, columns []connect.Field, indexes []int) (projection, error) {
	p := projection{schema: &connect.Schema{Type: connect.TypeStruct, Name: name}, columns: slices.Clone(indexes)}
	for _, i := range indexes {
		field := columns[i]
		if field.Schema == nil {
			return p, fmt.Errorf("the key column %q has an unknown type; remove %s", field.Name, KeyUnknownTypes)
		}
		if e.config.String(keyFieldNames) == "avro" {
			field.Name = avroName(field.Name, "")
		}
		if p.schema.FieldIndex(field.Name) >= 0 {
			return p, fmt.Errorf("two columns would become the field %q; add one to column.exclude.list", field.Name)
		}
		p.schema.Fields = append(p.schema.Fields, field)
	}
	return p, nil
}

// of returns a struct, or an untyped nil.
func (p projection) of(row []any) any {
	if row == nil || p.schema == nil {
		return nil
	}
	values := make([]any, len(p.columns))
	for i, column := range p.columns {
		values[i] = row[column]
	}
	for _, m := range p.masks {
		values[m.field] = m.apply(values[m.field])
	}
	return &connect.Struct{Schema: p.schema, Values: values}
}

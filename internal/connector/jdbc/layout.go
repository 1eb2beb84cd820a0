package jdbc

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// layout says which columns the changes with one layoutKey fill.
type layout struct {
	db        *database.DB
	options   *sinkOptions
	table     database.Table
	operation string
	fields    []field // the primary key first
	keys      int     // how many fields the primary key has
	// shape, fit and method are known once the table is prepared.
	shape  *database.Shape
	fit    keyFit
	method method
	// hasWritten is set once an insert or an upsert has succeeded.
	hasWritten bool
	// mismatch says why the table does not suit an implied operation. Such a layout is not prepared, and writes nothing.
	mismatch string
	// anySpelling is set in the copies that inAnySpelling makes.
	anySpelling bool
}

// layoutKey is what decides the columns of a change.
type layoutKey struct {
	topic, table, operation string
	key, value              *connect.Schema
	headers                 string // the names and types of those in the primary key
}

// field is a part of a record that goes into a column.
type field struct {
	database.Traits
	name      string
	column    database.Column // has only a name until the table is prepared
	precision database.Precision
	convert   func(any) (any, error) // turns a value into a parameter for the column
	schema    *connect.Schema
	value     func(*connect.Record) any
}

func newField(name string, schema *connect.Schema, value func(*connect.Record) any) field {
	return field{name: name, column: database.Column{Name: name}, schema: schema, value: value}
}

func (f field) isUpdatable() bool { return !f.Generated && !f.Identity }

func (o *sinkOptions) layoutKeyOf(c change) layoutKey {
	key := layoutKey{topic: c.record.Topic, table: c.table, operation: c.operation, key: c.record.KeySchema}
	if row, ok := c.record.Value.(*connect.Struct); ok {
		key.value = row.Schema
	}
	if o.keyMode == keyFromHeaders {
		for _, f := range headerFields(c.record) {
			key.headers += fmt.Sprintf("%q %s %s,", f.name, f.schema.Type, f.schema.Name)
		}
	}
	return key
}

func newLayout(db *database.DB, o *sinkOptions, c change) (l *layout, err error) {
	l = &layout{db: db, options: o, table: db.TableNamed(db.Fold(c.table)), operation: c.operation}
	if err := db.CheckName(l.table.Name); err != nil {
		return nil, badRecord{err}
	}
	if err := db.CheckName(l.table.Schema); err != nil && l.table.Schema != "" {
		return nil, badRecord{err}
	}
	if c.operation == opTruncate {
		return l, nil
	}

	if l.fields, err = o.primaryKey(c.record); err != nil {
		return nil, err
	}
	l.keys = len(l.fields)
	if row, ok := c.record.Value.(*connect.Struct); ok {
		for _, f := range structFields(row.Schema, valueOf) {
			if !hasField(l.fields, f.name) && o.writes(c.record.Topic, f.name) {
				l.fields = append(l.fields, f)
			}
		}
	}
	if len(l.fields) == 0 || l.operation == opUpdate && len(l.fields) == l.keys {
		return nil, badRecordf("it has no field to write; check %s", o.names.fields)
	}

	for _, f := range l.fields {
		if db.NewColumnType(f.schema, false) == "" {
			return nil, badRecordf("field %s has the type %s, which no column holds; use the transform Flatten or ReplaceField",
				f.name, f.schema.Type)
		}
		if err := db.CheckName(f.name); err != nil {
			return nil, badRecord{err}
		}
	}
	return l, nil
}

// rowOf returns the parameters for a record, which it appends to args. If values are unavailable, the row has a layout
// of its own that leaves them alone.
func (l *layout) rowOf(
	r *connect.Record, args []any, gaps unavailable.Gaps, rounded *rounding, found *differences,
) (row, error) {
	if value, ok := r.Value.(*connect.Struct); ok {
		if err := gaps.CheckNames(func() []string { return fieldNames(value.Schema) }); err != nil {
			return row{}, badRecord{err}
		}
	}

	result := row{layout: l, args: args}
	for i := range l.fields {
		f := &l.fields[i]
		v := f.value(r)
		if v == nil {
			v = l.options.defaults.For(connect.Field{Name: f.name, Schema: f.schema})
		}

		isClear := gaps.IsClear(v)
		switch missing := !isClear && gaps.Has(f.name, v); {
		case v == nil && i < l.keys:
			return row{}, badRecordf("field %s of its primary key is null", f.name)
		case missing && i >= l.keys && f.Generated:
			v = nil
		case missing && (i < l.keys || l.operation == opInsert):
			return row{}, badRecord{unavailable.Error(f.name, "only an upsert or an update of another column can do without it")}
		case missing:
			result.whole = l
			result.layout = result.without(len(result.args))
			continue
		}

		if !isClear {
			if _, inside := gaps.FindInside(v); inside {
				return row{}, badRecord{unavailable.Error(f.name, "the sink cannot keep a part of a column")}
			}
		}

		arg, err := f.convert(v)
		if err != nil {
			return row{}, badRecordf("column %s of table %s cannot hold field %s: %w", f.column.Name, l.table, f.name, err)
		}
		if i < l.keys {
			arg = l.db.Argument(arg) // the sink compares keys as the database gets them
		}
		if f.precision.Cuts(arg) {
			if err := rounded.handle(l, f); err != nil {
				return row{}, err
			}
		}
		if arg, err = found.adapt(l, i, arg); err != nil {
			return row{}, err
		}
		result.args = append(result.args, arg)
	}
	return result, nil
}

// without returns a layout that lacks a field. It updates a row, because a new one would have no value there.
func (l *layout) without(i int) *layout {
	smaller := *l
	smaller.fields = slices.Delete(slices.Clone(l.fields), i, i+1)
	smaller.operation = opUpdate
	return &smaller
}

// primaryKey returns the fields of the primary key.
func (o *sinkOptions) primaryKey(r *connect.Record) ([]field, error) {
	var all []field
	row, hasRow := r.Value.(*connect.Struct)

	// A delete has only a key. The old row in a change event may have made-up values in its other fields.
	switch {
	case o.keyMode == keyFromNothing:
		return nil, nil
	case o.keyMode == keyFromPosition:
		return positionFields(o.keyFields), nil
	case o.keyMode == keyFromHeaders:
		all = headerFields(r)
	case o.keyMode == keyFromValue && hasRow:
		all = structFields(row.Schema, valueOf)
	case r.KeySchema == nil:
		return nil, badRecordf("its key is null or has no schema, and %s needs it; check key.converter", o.names.keyMode)
	case r.KeySchema.Type == connect.TypeStruct:
		all = structFields(r.KeySchema, keyOf)
	case len(o.keyFields) != 1:
		return nil, fmt.Errorf("the keys of topic %s have the type %s; set %s to the name of their column",
			r.Topic, r.KeySchema.Type, o.names.keyFields)
	default:
		return []field{newField(o.keyFields[0], r.KeySchema, keyOf)}, nil
	}

	if len(all) == 0 {
		return nil, badRecordf("its primary key has no fields")
	}
	if len(o.keyFields) == 0 {
		return all, nil
	}

	var chosen []field
	for _, name := range o.keyFields {
		i := slices.IndexFunc(all, func(f field) bool { return f.name == name })
		if i < 0 {
			return nil, badRecordf("it has no field %q; check %s and %s", name, o.names.keyFields, o.names.keyMode)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

func keyOf(r *connect.Record) any   { return r.Key }
func valueOf(r *connect.Record) any { return r.Value }

func hasField(fields []field, name string) bool {
	return slices.ContainsFunc(fields, func(f field) bool { return f.name == name })
}

func fieldNames(s *connect.Schema) (names []string) {
	for _, f := range s.Fields {
		names = append(names, f.Name)
	}
	return names
}

// structFields returns the fields of the struct that part finds in a record.
func structFields(s *connect.Schema, part func(*connect.Record) any) (fields []field) {
	for i, f := range s.Fields {
		fields = append(fields, newField(f.Name, f.Schema, func(r *connect.Record) any {
			if v, ok := part(r).(*connect.Struct); ok {
				return v.Values[i]
			}
			return nil
		}))
	}
	return fields
}

// headerFields returns a field for each header, except those that change data capture adds by itself.
func headerFields(r *connect.Record) (fields []field) {
	for _, h := range r.Headers {
		if unavailable.IsCaptureHeader(h.Key) || hasField(fields, h.Key) {
			continue
		}

		// A header's converter gives a number the smallest type that holds it, and the next one may be larger.
		schema := cmp.Or(h.Schema, &connect.Schema{Type: connect.TypeString})
		switch h.Value.(type) {
		case int8, int16, int32:
			schema = &connect.Schema{Type: connect.TypeInt64}
		}

		fields = append(fields, newField(h.Key, schema, func(r *connect.Record) any {
			for _, other := range slices.Backward(r.Headers) {
				if other.Key == h.Key {
					return other.Value
				}
			}
			return nil
		}))
	}
	return fields
}

// positionFields returns the fields for a record's topic, partition and offset.
func positionFields(names []string) []field {
	if len(names) == 0 {
		names = []string{"__connect_topic", "__connect_partition", "__connect_offset"}
	}
	return []field{
		newField(names[0], &connect.Schema{Type: connect.TypeString}, func(r *connect.Record) any { return r.Origin.Topic }),
		newField(names[1], &connect.Schema{Type: connect.TypeInt32}, func(r *connect.Record) any { return r.Origin.Partition }),
		newField(names[2], &connect.Schema{Type: connect.TypeInt64}, func(r *connect.Record) any { return r.Origin.Offset }),
	}
}

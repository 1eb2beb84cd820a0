package rows

import (
	"errors"
	"maps"
	"slices"
	"unicode/utf8"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

const (
	// MaxInferredColumns is how many columns, nested ones included, a table may reach through values without a schema.
	// It stops objects whose members' names are data.
	MaxInferredColumns = 1000
	// MaxColumns is how many columns a table may reach through schemas.
	MaxColumns = 10_000

	maxNameBytes = 255
	// placeholderName is the only field of a struct whose schema has none, which Parquet cannot store.
	placeholderName = "_empty"
)

// evolution changes a table's columns until a record fits. New columns have the field id 0 until it ends.
type evolution struct {
	root    *column
	options Options
	columns int
	probe   Encoder // tries values against leaves
}

// Evolve returns a schema in which inputs[0] fits, or the reason why that record is bad. The schema is nil for a new
// table. The result has the id of the old schema, and its new fields have ids above lastColumnID.
//
// The other inputs only choose between the numeric types of new columns for values without a schema.
func Evolve(schema *ice.Schema, lastColumnID int, inputs []Input, o Options) (*ice.Schema, error) {
	root, err := newRoot(schema, o.Types)
	if err != nil {
		return nil, err
	}
	if schema == nil {
		schema = ice.NewSchema(0)
	}

	ev := &evolution{root: root, options: o}
	root.walk(func(*column) { ev.columns++ })
	if err := ev.mergeRecord(&inputs[0]); err != nil {
		return nil, err
	}
	if err := ev.check(schema); err != nil {
		return nil, err
	}
	number(root, new(max(lastColumnID, schema.HighestFieldID())))

	// A bad record must not cost a pass over the others.
	if _, err := ev.verified(schema, &inputs[0]); err != nil {
		return nil, err
	}
	for i := range inputs[1:] {
		refineRecord(root, &inputs[1+i])
	}
	return ev.verified(schema, &inputs[0])
}

// verified returns the current columns as a schema, if an encoder takes the record. So the encoder alone decides what
// fits, and merging can leave alone whatever it cannot repair.
func (ev *evolution) verified(old *ice.Schema, in *Input) (*ice.Schema, error) {
	schema := ice.NewSchemaWithIdentifiers(old.ID, old.IdentifierFieldIDs, ev.root.icebergFields()...)
	e, err := NewEncoder(schema, ice.PartitionSpec{}, ev.options)
	if err != nil {
		return nil, err
	}

	err = e.Encode(in, &Row{})
	if errors.Is(err, ErrEvolve) {
		// The caller must not evolve again.
		refused, _ := errors.AsType[pathError](err)
		return nil, pathError{
			error: errors.New(err.Error() + ", and Iceberg does not allow that change; " + remedy),
			path:  refused.path,
		}
	}
	return schema, err
}

func (ev *evolution) mergeRecord(in *Input) error {
	fields, err := ev.topFields(in)
	if err != nil {
		return err
	}

	for _, f := range fields {
		if ev.root.find(f.name) < 0 && isReserved(f.name) && ev.hasType(ev.root, f) {
			return errReserved(f.name)
		}
	}

	// The metadata columns count as present, so that they stay required if they are.
	metadata := findMetadata(ev.root)
	for i, c := range ev.root.children {
		if metadata.has(i) && (i != metadata.timestamp || !in.Timestamp.IsZero()) {
			fields = append(fields, field{name: c.field.Name, gap: true})
		}
	}
	if err := ev.mergeFields(ev.root, fields); err != nil {
		return err
	}

	ev.addMetadata(ColumnPartition, kindInt)
	ev.addMetadata(ColumnOffset, kindLong)
	ev.addMetadata(ColumnTimestamp, kindTimestampTz)
	return nil
}

func (ev *evolution) addMetadata(name string, k kind) {
	if ev.root.find(name) < 0 {
		ev.root.add(&column{field: ice.NestedField{Name: name}, path: name, kind: k, nesting: 1})
	}
}

// field is a field of a record, with its name.
type field struct {
	name   string
	schema *connect.Schema // may be nil
	value  any
	gap    bool // the value is unknown
}

// topFields returns what a record stores in top-level columns, in the order of a new table.
func (ev *evolution) topFields(in *Input) ([]field, error) {
	var fields []field
	for _, name := range ev.options.Key {
		part, err := keyPart(in, ev.options, name)
		if err != nil {
			return nil, err
		}
		if !ev.options.KeyFromValue || in.Value == nil {
			fields = append(fields, field{name: name, schema: part.schema, value: part.value})
		}
	}

	switch {
	case hasFields(in.Value):
		for _, f := range fieldsOf(in.Schema, in.Value) {
			if slices.Contains(in.Unavailable, f.name) {
				f.value, f.gap = nil, true
			}
			if in.Ignore == "" || f.name != in.Ignore {
				fields = append(fields, f)
			}
		}
	case in.Value != nil:
		fields = append(fields, field{name: ColumnValue, schema: in.Schema, value: in.Value})
	}

	if len(ev.options.Key) == 0 && in.Key != nil {
		fields = append(fields, field{name: ColumnKey, schema: in.KeySchema, value: in.Key})
	}
	return fields, nil
}

// fieldsOf returns the fields of a struct in their order, or the members of an object by name.
func fieldsOf(s *connect.Schema, v any) []field {
	var fields []field
	switch v := v.(type) {
	case *connect.Struct:
		for i, f := range v.Schema.Fields[:min(len(v.Values), len(v.Schema.Fields))] {
			fields = append(fields, field{name: f.Name, schema: f.Schema, value: v.Values[i]})
		}
	case map[string]any:
		_, memberSchema := values.Children(s)
		for _, name := range slices.Sorted(maps.Keys(v)) {
			fields = append(fields, field{name: name, schema: memberSchema, value: v[name]})
		}
	default:
		for _, f := range s.Fields {
			fields = append(fields, field{name: f.Name, schema: f.Schema, gap: true})
		}
	}
	return fields
}

// mergeFields makes a struct column take these fields, and lack the others.
func (ev *evolution) mergeFields(c *column, fields []field) error {
	seen := map[*column]bool{}
	for _, f := range fields {
		i := c.find(f.name)
		if i < 0 && !ev.hasType(c, f) {
			continue
		}
		if i < 0 {
			i = len(c.children)
			if err := ev.addChild(c, f); err != nil {
				return err
			}
		}

		seen[c.children[i]] = true
		if err := ev.merge(c.children[i], f); err != nil {
			return err
		}
	}

	for _, child := range c.children {
		child.field.Required = child.field.Required && seen[child]
	}
	return nil
}

// hasType reports whether anything says which type a new column of a struct would have.
func (ev *evolution) hasType(c *column, f field) bool {
	return f.schema != nil || showsType(f.value) || pinnedType(ev.options.Types, c.pathOf(f.name)) != ""
}

// addChild adds an optional column, which has no type yet unless the user gave it one.
func (ev *evolution) addChild(c *column, f field) error {
	switch path := c.pathOf(f.name); {
	case f.name == "" || len(f.name) > maxNameBytes || !utf8.ValidString(f.name):
		return fieldError(path, "a column's name needs 1 to %d bytes of UTF-8; rename the field with the transform "+
			"ReplaceField, or make the object around it a map or a string in %s", maxNameBytes, KeyTypes)
	case slices.Contains(ev.options.PartitionNames, path):
		return errReserved(path)
	case f.schema == nil && ev.columns >= MaxInferredColumns:
		return fieldError(path, "values without a schema may give a table %d columns; make objects with changing "+
			"members a map or a string in %s, or add the column yourself", MaxInferredColumns, KeyTypes)
	case ev.columns >= MaxColumns:
		return fieldError(path, "a table may have %d columns; drop fields with the transform ReplaceField", MaxColumns)
	}

	child, err := c.newChild(ice.NestedField{Name: f.name}, ev.options.Types)
	if err != nil {
		return err
	}
	if f.schema != nil {
		child.field.Doc = f.schema.Doc
	}
	c.add(child)
	ev.columns++

	if !child.pinned {
		return nil
	}
	declared, _, _ := cutEncoding(pinnedType(ev.options.Types, child.path))
	t := parseType(declared, 0)
	if t == nil {
		return child.errorf("its type in %s is not valid", KeyTypes)
	}
	return child.setType(t, ev.options.Types)
}

// merge makes a column take a field's schema and value, as far as Iceberg allows.
func (ev *evolution) merge(c *column, f field) error {
	s := f.schema
	if f.value == nil && !f.gap && s != nil && !s.Optional {
		f.value = s.Default
	}
	if f.value == nil && !f.gap {
		c.field.Required = false
	}

	if c.kind == kindUnknown {
		if err := ev.infer(c, s, f.value); err != nil {
			return err
		}
	}

	switch {
	case c.kind == kindStruct && hasFields(f.value):
		return ev.mergeStruct(c, s, f.value)
	case c.kind == kindStruct && f.value == nil && s != nil && s.Type == connect.TypeStruct:
		return ev.mergeStruct(c, s, nil)
	case c.kind == kindList || c.kind == kindMap:
		return ev.mergeElements(c, s, f.value)
	case c.isLeaf():
		ev.widen(c, s, f.value)
	}
	return nil
}

func (ev *evolution) mergeStruct(c *column, s *connect.Schema, v any) error {
	if err := ev.mergeFields(c, fieldsOf(s, v)); err != nil {
		return err
	}
	if len(c.children) > 0 {
		return nil
	}

	placeholder := field{name: placeholderName, schema: &connect.Schema{Type: connect.TypeBoolean, Optional: true}}
	return ev.mergeFields(c, []field{placeholder})
}

// mergeElements merges what the schema of a list or a map declares, and then each element.
func (ev *evolution) mergeElements(c *column, s *connect.Schema, v any) error {
	keySchema, valueSchema := values.Children(s)
	valueColumn := c.children[len(c.children)-1]

	var keys, elements []field
	if keySchema != nil {
		keys = append(keys, field{schema: keySchema, gap: true})
	}
	if valueSchema != nil {
		elements = append(elements, field{schema: valueSchema, gap: true})
	}

	list, _ := v.([]any)
	for _, element := range list {
		elements = append(elements, field{schema: valueSchema, value: element})
	}
	for _, entry := range values.Entries(v) {
		keys = append(keys, field{schema: keySchema, value: entry.Key, gap: entry.Key == nil})
		elements = append(elements, field{schema: valueSchema, value: entry.Value})
	}

	for _, element := range elements {
		if err := ev.merge(valueColumn, element); err != nil {
			return err
		}
	}
	if c.kind != kindMap {
		return nil
	}

	// Iceberg does not allow the keys of an existing map to change.
	if key := c.children[0]; key.field.ID == 0 {
		for _, f := range keys {
			if err := ev.merge(key, f); err != nil {
				return err
			}
		}
		key.field.Required = true
	}
	return nil
}

// widen promotes the type of a leaf if the schema or the value needs it.
func (ev *evolution) widen(c *column, s *connect.Schema, v any) {
	if s == nil {
		refine(c, v)
	}

	if declaresWider(c, s) {
		if c.kind == kindDecimal {
			c.precision = declaredPrecision(c, s)
		} else {
			c.promote()
		}
	}
	if v == nil || c.kind == kindUnknown {
		return
	}

	c.width = c.valueWidth()
	ev.probe.data = ev.probe.data[:0]
	if errors.Is(ev.probe.putLeaf(c, s, v, levels{}), ErrEvolve) {
		c.promote()
	}
}

func (c *column) promote() {
	switch c.kind {
	case kindInt:
		c.kind = kindLong
	case kindFloat:
		c.kind = kindDouble
	case kindDecimal:
		c.precision = maxDigits
	}
}

// check checks what Java's library demands of a schema.
func (ev *evolution) check(old *ice.Schema) (err error) {
	byPath := map[string]*column{}
	ev.root.walk(func(c *column) {
		if other := byPath[c.path]; other != nil && (c.field.ID == 0 || other.field.ID == 0) {
			err = c.errorf("a nested field and a field with a dot in its name would share this name; " +
				"rename one with the transform ReplaceField")
		}
		byPath[c.path] = c

		if c.kind == kindUnknown {
			err = c.errorf("nothing shows its type; give it one in %s", KeyTypes)
		}
		if !c.field.Required && c.containsAny(old.IdentifierFieldIDs) {
			err = c.errorf("it identifies the table's rows, and must not be null or missing")
		}
	})
	return err
}

// containsAny reports whether c or a column below it has one of these field ids.
func (c *column) containsAny(ids []int) bool {
	inChild := func(child *column) bool { return child.containsAny(ids) }
	return slices.Contains(ids, c.field.ID) || slices.ContainsFunc(c.children, inChild)
}

// number numbers the fields of a struct before those inside them, as catalogs do when they create a table.
func number(c *column, lastID *int) {
	for _, child := range c.children {
		if child.field.ID == 0 {
			*lastID++
			child.field.ID = *lastID
		}
	}
	for _, child := range c.children {
		number(child, lastID)
	}
}

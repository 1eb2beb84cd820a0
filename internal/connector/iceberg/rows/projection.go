package rows

import (
	"slices"

	"github.com/parquet-go/parquet-go"
	parquetformat "github.com/parquet-go/parquet-go/format"
)

// forbiddenLevel stands for a null in a column that the table requires.
const forbiddenLevel = 0xff

// projectFields appends a cursor for each leaf of a struct's fields, which it finds in a group of a file by their ids.
//
// A column may have been required when the file was written, so the levels differ. definitions has the table's
// definition level for each of the file's, up to the one at which the group is not null.
func projectFields(cursors []*cursor, fields []*column, group *parquet.Column, definitions []byte) (_ []*cursor, err error) {
	byID := map[int]*parquet.Column{}
	for _, stored := range group.Columns() {
		if stored.ID() <= 0 || byID[stored.ID()] != nil {
			return nil, fieldError(stored.Name(), "%w: the column has no field id of its own", ErrForeign)
		}
		byID[stored.ID()] = stored
	}

	for _, c := range fields {
		if stored := byID[c.field.ID]; stored != nil {
			cursors, err = project(cursors, c, stored, definitions)
		} else {
			cursors, err = projectMissing(cursors, c, group, definitions)
		}
		if err != nil {
			return nil, err
		}
	}
	return cursors, nil
}

func project(cursors []*cursor, c *column, stored *parquet.Column, definitions []byte) ([]*cursor, error) {
	if stored.Repeated() || stored.Leaf() != c.isLeaf() {
		return nil, errStoredType(c)
	}

	definitions = slices.Clone(definitions)
	last := len(definitions) - 1
	if stored.Optional() {
		if c.field.Required {
			definitions[last] = forbiddenLevel
		}
		definitions = append(definitions, c.definition)
	} else {
		definitions[last] = c.definition
	}

	switch {
	case c.isLeaf():
		convert, ok := conversionOf(c, stored.Type())
		if !ok {
			return nil, errStoredType(c)
		}
		return append(cursors, &cursor{
			leaf:        c,
			source:      stored.Index(),
			repeated:    c.depth > 0,
			depth:       c.depth,
			definitions: definitions,
			conversion:  convert,
		}), nil
	case c.kind == kindStruct:
		return projectFields(cursors, c.children, stored, definitions)
	}

	// A list or a map has three levels, and the middle one repeats.
	middle := stored.Columns()
	if len(middle) != 1 || !middle[0].Repeated() || len(middle[0].Columns()) != len(c.children) {
		return nil, errStoredType(c)
	}
	for i, child := range c.children {
		if middle[0].Columns()[i].ID() != child.field.ID {
			return nil, errStoredType(c)
		}
	}
	return projectFields(cursors, c.children, middle[0], append(definitions, c.definition+1))
}

// projectMissing appends cursors that give null for a field that was added after the file was written. Inside a struct,
// they follow another leaf of it, which shows how often the struct occurs and where it is null itself.
func projectMissing(cursors []*cursor, c *column, group *parquet.Column, definitions []byte) ([]*cursor, error) {
	if c.field.Required || c.field.InitialDefault != nil {
		return nil, c.errorf("%w: it lacks this column, which cannot be null", ErrForeign)
	}

	template := cursor{source: -1, missing: true, depth: c.depth, definitions: definitions}
	if len(definitions) > 1 {
		sibling := group
		for !sibling.Leaf() {
			if len(sibling.Columns()) == 0 {
				return nil, errStoredType(c)
			}
			sibling = sibling.Columns()[0]
		}
		template.source = sibling.Index()
		template.repeated = sibling.MaxRepetitionLevel() > 0
	}

	add := func(inner *column) {
		if inner.isLeaf() {
			added := template
			added.leaf = inner
			cursors = append(cursors, &added)
		}
	}
	add(c)
	c.walk(add)
	return cursors, nil
}

// conversion says how a stored value becomes a cell's.
type conversion uint8

const (
	fromBytes conversion = iota
	fromBoolean
	fromInt32
	fromInt64
	fromMillis
	fromFloat
	fromDouble
	fromDecimalBytes
)

// conversionOf reports false unless the stored type is the column's, or one that Iceberg promotes to it.
func conversionOf(c *column, stored parquet.Type) (_ conversion, ok bool) {
	var annotation parquetformat.LogicalTypeValue
	if logical := stored.LogicalType(); logical != nil {
		annotation = logical.Value
	}

	physical := stored.Kind()
	switch t := annotation.(type) {
	case *parquetformat.DecimalType:
		ok = c.kind == kindDecimal && int(t.Scale) == c.scale && int(t.Precision) <= c.precision
		switch physical {
		case parquet.Int32:
			return fromInt32, ok
		case parquet.Int64:
			return fromInt64, ok
		}
		return fromDecimalBytes, ok && (physical == parquet.ByteArray || physical == parquet.FixedLenByteArray)
	case *parquetformat.TimestampType:
		convert, ok := conversionOfUnit(t.Unit)
		return convert, ok && physical == parquet.Int64 && (c.kind == kindTimestamp || c.kind == kindTimestampTz)
	case *parquetformat.TimeType:
		convert, ok := conversionOfUnit(t.Unit)
		return convert, ok && physical == parquet.Int64 && c.kind == kindTime
	case *parquetformat.DateType:
		return fromInt32, physical == parquet.Int32 && c.kind == kindDate
	case *parquetformat.IntType:
		if !t.IsSigned && t.BitWidth >= 32 {
			return 0, false
		}
	}

	switch physical {
	case parquet.Boolean:
		return fromBoolean, c.kind == kindBoolean
	case parquet.Int32:
		return fromInt32, c.kind == kindInt || c.kind == kindLong
	case parquet.Int64:
		return fromInt64, c.kind == kindLong
	case parquet.Float:
		return fromFloat, c.kind == kindFloat || c.kind == kindDouble
	case parquet.Double:
		return fromDouble, c.kind == kindDouble
	case parquet.ByteArray:
		return fromBytes, c.kind == kindString || c.kind == kindBinary
	case parquet.FixedLenByteArray:
		return fromBytes, (c.kind == kindUUID || c.kind == kindFixed) && stored.Length() == c.width
	}
	return 0, false
}

func conversionOfUnit(unit parquetformat.TimeUnit) (_ conversion, ok bool) {
	switch unit.Value.(type) {
	case *parquetformat.MicroSeconds:
		return fromInt64, true
	case *parquetformat.MilliSeconds:
		return fromMillis, true
	}
	return 0, false
}

func errStoredType(c *column) error {
	return c.errorf("%w: the column is not stored as Iceberg specifies for the type %s", ErrForeign, c.typeName())
}

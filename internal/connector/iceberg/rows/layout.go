package rows

import (
	"slices"

	ice "github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	parquetformat "github.com/parquet-go/parquet-go/format"
)

// layout is a schema as Parquet files have it. It does not change, so writers and readers on any goroutine share it.
type layout struct {
	root     *column
	content  ice.ManifestEntryContent
	leaves   []*column
	paths    [][]string // of the leaves
	elements []parquetformat.SchemaElement
}

func newLayout(schema *ice.Schema, types map[string]string) (*layout, error) {
	root, err := newRoot(schema, types)
	if err != nil {
		return nil, err
	}

	l := &layout{root: root}
	l.elements = append(l.elements, parquetformat.SchemaElement{
		Name:        "table",
		NumChildren: thrift.New(int32(len(root.children))),
	})
	for i, child := range root.children {
		child.top = i
		if err := l.add(child, nil); err != nil {
			return nil, err
		}
	}
	root.endLeaf = len(l.leaves)
	return l, nil
}

// add adds a column that has the levels of its parent so far.
func (l *layout) add(c *column, path []string) error {
	path = append(slices.Clip(path), c.field.Name)
	element := parquetformat.SchemaElement{
		Name:           c.field.Name,
		FieldID:        int32(c.field.ID),
		RepetitionType: thrift.New(parquetformat.Required),
	}
	if !c.field.Required {
		c.definition++
		element.RepetitionType = thrift.New(parquetformat.Optional)
	}
	c.firstLeaf = len(l.leaves)
	c.width = c.valueWidth()
	c.annotate(&element)

	inner := levels{definition: c.definition}
	depth := c.depth
	switch {
	case c.isLeaf():
		l.elements = append(l.elements, element)
		l.leaves = append(l.leaves, c)
		l.paths = append(l.paths, path)
	case len(c.children) == 0:
		return c.errorf("Parquet cannot store a struct without fields; add a field to the column, or drop it")
	case c.kind == kindStruct:
		element.NumChildren = thrift.New(int32(len(c.children)))
		l.elements = append(l.elements, element)
	default:
		repeated := parquetformat.SchemaElement{
			Name:           "list",
			RepetitionType: thrift.New(parquetformat.Repeated),
			NumChildren:    thrift.New(int32(len(c.children))),
		}
		if c.kind == kindMap {
			repeated.Name = "key_value"
		}
		element.NumChildren = thrift.New(int32(1))
		l.elements = append(l.elements, element, repeated)

		path = append(path, repeated.Name)
		inner.definition++
		depth++
	}

	for _, child := range c.children {
		child.definition = inner.definition
		child.depth = depth
		child.top = c.top
		if err := l.add(child, path); err != nil {
			return err
		}
	}
	c.endLeaf = len(l.leaves)
	return nil
}

// physicalType returns the Parquet type of a leaf.
func (c *column) physicalType() parquetformat.Type {
	switch {
	case c.kind == kindBoolean:
		return parquetformat.Boolean
	case c.kind == kindFloat:
		return parquetformat.Float
	case c.kind == kindDouble:
		return parquetformat.Double
	case c.kind == kindString || c.kind == kindBinary:
		return parquetformat.ByteArray
	case c.kind == kindUUID || c.kind == kindFixed || c.width > 8:
		return parquetformat.FixedLenByteArray
	case c.width == 4:
		return parquetformat.Int32
	}
	return parquetformat.Int64
}

// annotate sets the types of a schema element, as the appendix of Iceberg's specification lists them.
func (c *column) annotate(e *parquetformat.SchemaElement) {
	if c.isLeaf() {
		e.Type = thrift.New(c.physicalType())
		if c.physicalType() == parquetformat.FixedLenByteArray {
			e.TypeLength = thrift.New(int32(c.width))
		}
	}

	micros := parquetformat.TimeUnit{Value: &parquetformat.MicroSeconds{}}
	switch c.kind {
	case kindDate:
		e.LogicalType.Value = &parquetformat.DateType{}
		e.ConvertedType = thrift.New(deprecated.Date)
	case kindTime:
		e.LogicalType.Value = &parquetformat.TimeType{Unit: micros}
		e.ConvertedType = thrift.New(deprecated.TimeMicros)
	case kindTimestamp, kindTimestampTz:
		e.LogicalType.Value = &parquetformat.TimestampType{Unit: micros, IsAdjustedToUTC: c.kind == kindTimestampTz}
		e.ConvertedType = thrift.New(deprecated.TimestampMicros)
	case kindString:
		e.LogicalType.Value = &parquetformat.StringType{}
		e.ConvertedType = thrift.New(deprecated.UTF8)
	case kindUUID:
		e.LogicalType.Value = &parquetformat.UUIDType{}
	case kindDecimal:
		e.LogicalType.Value = &parquetformat.DecimalType{Scale: int32(c.scale), Precision: int32(c.precision)}
		e.ConvertedType = thrift.New(deprecated.Decimal)
		e.Scale = thrift.New(int32(c.scale))
		e.Precision = thrift.New(int32(c.precision))
	case kindList:
		e.LogicalType.Value = &parquetformat.ListType{}
		e.ConvertedType = thrift.New(deprecated.List)
	case kindMap:
		e.LogicalType.Value = &parquetformat.MapType{}
		e.ConvertedType = thrift.New(deprecated.Map)
	}
}

package rows

import (
	"fmt"
	"math"
	"strings"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
)

// kind is an Iceberg type without its parameters.
type kind uint8

const (
	kindUnknown kind = iota // of a new column, until a value shows its type
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindDate
	kindTime
	kindTimestamp
	kindTimestampTz
	kindString
	kindUUID
	kindBinary
	kindFixed
	kindDecimal
	kindStruct
	kindList
	kindMap
)

// simpleTypes has the types without parameters.
var simpleTypes = [...]ice.Type{
	kindBoolean:     ice.BooleanType{},
	kindInt:         ice.Int32Type{},
	kindLong:        ice.Int64Type{},
	kindFloat:       ice.Float32Type{},
	kindDouble:      ice.Float64Type{},
	kindDate:        ice.DateType{},
	kindTime:        ice.TimeType{},
	kindTimestamp:   ice.TimestampType{},
	kindTimestampTz: ice.TimestampTzType{},
	kindString:      ice.StringType{},
	kindUUID:        ice.UUIDType{},
	kindBinary:      ice.BinaryType{},
}

// maxNesting keeps the levels of a cell within a byte.
const maxNesting = 60

// column is a field of a table's schema, or the schema's root.
type column struct {
	field            ice.NestedField // without its type
	path             string          // the dotted name
	kind             kind
	precision, scale int       // of a decimal
	length           int       // of a fixed type
	children         []*column // the fields of a struct, the element of a list, or the key and the value of a map
	byName           map[string]int
	nesting          int      // the number of columns around it
	pinned           bool     // Options.Types gives its type
	encoding         encoding // which that declares
	needsLong        bool     // a double would round one of the integers that Evolve has seen
	inferred         bool     // Evolve is adding it, with a type that it took from a value

	// newLayout sets these.
	definition         byte // the level at which it is not null
	depth              byte // the number of lists and maps around it
	top                int  // the index of the top-level column that contains it
	firstLeaf, endLeaf int
	width              int // the bytes of a leaf's values in Parquet, or 0 if they vary

	// Only the encoder's goroutine uses these.
	plans    map[*connect.Schema]*plan
	lastPlan *plan
}

// newRoot returns the columns of a schema, which may be nil.
func newRoot(schema *ice.Schema, types map[string]string) (*column, error) {
	root := &column{kind: kindStruct, field: ice.NestedField{Required: true}}
	if schema == nil {
		return root, nil
	}
	return root, root.setType(&ice.StructType{FieldList: schema.Fields()}, types)
}

// setType gives c a type, and the children that belong to it.
func (c *column) setType(t ice.Type, types map[string]string) error {
	var fields []ice.NestedField
	switch t := t.(type) {
	case *ice.StructType:
		c.kind, fields = kindStruct, t.FieldList
	case *ice.ListType:
		c.kind, fields = kindList, []ice.NestedField{t.ElementField()}
	case *ice.MapType:
		c.kind, fields = kindMap, []ice.NestedField{t.KeyField(), t.ValueField()}
	case ice.DecimalType:
		c.setDecimal(t.Precision(), t.Scale())
	case ice.FixedType:
		c.kind, c.length = kindFixed, t.Len()
	default:
		for k, simple := range simpleTypes {
			if simple != nil && simple.Equals(t) {
				c.kind = kind(k)
			}
		}
	}
	if c.kind == kindUnknown {
		return c.errorf("the type %s is not in version 2 of Iceberg's format; use a table without it", t)
	}

	for _, f := range fields {
		child, err := c.newChild(f, types)
		if err != nil {
			return err
		}
		if err := child.setType(f.Type, types); err != nil {
			return err
		}
		c.add(child)
	}
	return nil
}

func (c *column) setDecimal(precision, scale int) {
	c.kind = kindDecimal
	c.precision, c.scale = precision, scale
}

// newChild returns a column without a type, which c does not contain yet.
func (c *column) newChild(f ice.NestedField, types map[string]string) (*column, error) {
	if c.nesting >= maxNesting {
		return nil, c.errorf("columns may be nested %d levels deep; make it a string with %s", maxNesting, KeyTypes)
	}

	child := &column{field: f, path: c.pathOf(f.Name), nesting: c.nesting + 1}
	child.field.Type = nil

	// The user's type says nothing about an existing column of another one.
	pinned, encoding, _ := cutEncoding(pinnedType(types, child.path))
	child.pinned = pinned != "" && (f.Type == nil || baseType(pinned) == baseType(f.Type.String()))
	if child.pinned {
		child.encoding = encoding
	} else if c.pinned && c.kind != kindStruct {
		child.pinned = true
		if f.Name != "key" {
			child.encoding = c.encoding
		}
	}
	return child, nil
}

func (c *column) add(child *column) {
	if c.byName == nil {
		c.byName = map[string]int{}
	}

	// An exact name wins over another column's name in lower case.
	lower := strings.ToLower(child.field.Name)
	if _, taken := c.byName[lower]; !taken {
		c.byName[lower] = len(c.children)
	}
	c.byName[child.field.Name] = len(c.children)
	c.children = append(c.children, child)
}

// find returns the index of a struct's field, or -1. Case matters only between columns that differ in nothing else,
// because query engines ignore it and some catalogs change it.
func (c *column) find(name string) int {
	if i, ok := c.byName[name]; ok {
		return i
	}
	if i, ok := c.byName[strings.ToLower(name)]; ok {
		return i
	}
	return -1
}

func (c *column) pathOf(name string) string {
	if c.nesting == 0 {
		return name
	}
	return c.path + "." + name
}

func (c *column) isLeaf() bool { return c.kind < kindStruct }

// icebergType is the reverse of setType.
func (c *column) icebergType() ice.Type {
	switch c.kind {
	case kindStruct:
		return &ice.StructType{FieldList: c.icebergFields()}
	case kindList:
		element := c.icebergFields()[0]
		return &ice.ListType{ElementID: element.ID, Element: element.Type, ElementRequired: element.Required}
	case kindMap:
		fields := c.icebergFields()
		return &ice.MapType{
			KeyID:         fields[0].ID,
			KeyType:       fields[0].Type,
			ValueID:       fields[1].ID,
			ValueType:     fields[1].Type,
			ValueRequired: fields[1].Required,
		}
	case kindDecimal:
		return ice.DecimalTypeOf(c.precision, c.scale)
	case kindFixed:
		return ice.FixedTypeOf(c.length)
	}
	return simpleTypes[c.kind]
}

func (c *column) icebergFields() []ice.NestedField {
	fields := make([]ice.NestedField, len(c.children))
	for i, child := range c.children {
		fields[i] = child.field
		fields[i].Type = child.icebergType()
	}
	return fields
}

// walk visits the columns below c, each before its children.
func (c *column) walk(visit func(*column)) {
	for _, child := range c.children {
		visit(child)
		child.walk(visit)
	}
}

// valueWidth returns the size of a leaf's values in the physical type that Iceberg's specification gives it.
func (c *column) valueWidth() int {
	switch c.kind {
	case kindBoolean:
		return 1
	case kindInt, kindFloat, kindDate:
		return 4
	case kindLong, kindDouble, kindTime, kindTimestamp, kindTimestampTz:
		return 8
	case kindUUID:
		return 16
	case kindFixed:
		return c.length
	case kindDecimal:
		switch {
		case c.precision <= maxInt32Digits:
			return 4
		case c.precision <= maxInt64Digits:
			return 8
		}
		return int(math.Ceil((float64(c.precision)*math.Log2(10) + 1) / 8))
	}
	return 0
}

func (c *column) errorf(format string, args ...any) error { return fieldError(c.path, format, args...) }

// fieldError shortens the name, which may come from a record.
func fieldError(path, format string, args ...any) error {
	return pathError{error: fmt.Errorf("field %.300q: %w", path, fmt.Errorf(format, args...)), path: path}
}

// pathError is about the field with a dotted name.
type pathError struct {
	error
	path string
}

func (e pathError) Unwrap() error { return e.error }

package format

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"

	"github.com/parquet-go/parquet-go"
	parquetformat "github.com/parquet-go/parquet-go/format"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectvalue"
)

const (
	precisionParameter = "connect.decimal.precision"
	// defaultPrecision is the most that Spark, Hive, Trino and DuckDB read exactly.
	defaultPrecision = 38
	maxPrecision     = 1000
	// maxNesting keeps the levels of a cell within a byte.
	maxNesting = 60
	maxLeaves  = 10_000
)

// column is a node of a Parquet schema, with the Connect schema of its values.
type column struct {
	schema             *connect.Schema
	node               parquet.Node
	children           []*column // the fields of a struct, the element of a list, or the key and the value of a map
	firstLeaf, endLeaf int
	path               []string
	kind               parquet.Kind // of a leaf
	decimalLimit       *big.Int     // the smallest number with too many digits
	decode             decoder      // nil unless the leaf has one of Debezium's types
}

// newColumn maps a schema, and adds its leaves after the encoder's earlier ones. The root has no path.
func (e *parquetEncoder) newColumn(s *connect.Schema, path []string) (*column, error) {
	if len(path) > maxNesting || len(e.leaves) >= maxLeaves {
		return nil, fmt.Errorf("a Parquet file may have %d columns, nested %d levels deep", maxLeaves, maxNesting)
	}

	c := &column{schema: s, firstLeaf: len(e.leaves), path: path}
	if e.options.DebeziumTypes && path != nil {
		c.node, c.decode = c.debeziumLeaf(e.options.VariableScale)
	}

	var err error
	switch {
	case c.decode != nil:
	case s.Type == connect.TypeStruct:
		c.node, err = e.addStruct(c)
	case s.Type == connect.TypeArray:
		c.node, err = e.addList(c)
	case s.Type == connect.TypeMap:
		c.node, err = e.addMap(c)
	default:
		c.node, err = c.leafNode()
	}
	if err != nil {
		return nil, err
	}

	if c.children == nil {
		c.kind = c.node.Type().Kind()
		e.leaves = append(e.leaves, c)
	}
	if s.Optional {
		c.node = parquet.Optional(c.node)
	}
	c.endLeaf = len(e.leaves)
	return c, nil
}

func required(s *connect.Schema) *connect.Schema {
	copied := *s
	copied.Optional = false
	return &copied
}

func (e *parquetEncoder) addStruct(c *column) (parquet.Node, error) {
	positions := map[string]int{}
	for i, f := range c.schema.Fields {
		positions[f.Name] = i
	}
	if len(positions) == 0 || len(positions) != len(c.schema.Fields) {
		return nil, errors.New("a struct in Parquet needs at least one field, and different names; change it with ReplaceField")
	}
	if err := e.addChildren(c, c.path, c.schema.Fields...); err != nil {
		return nil, err
	}

	group := parquet.Group{}
	for i, f := range c.schema.Fields {
		group[f.Name] = c.children[i].node
	}
	fields := make([]parquet.Field, len(group))
	for _, f := range group.Fields() {
		fields[positions[f.Name()]] = f
	}
	return orderedGroup{Group: group, fields: fields}, nil
}

func (e *parquetEncoder) addList(c *column) (parquet.Node, error) {
	element := connect.Field{Name: "element", Schema: c.schema.Value}
	if err := e.addChildren(c, append(slices.Clip(c.path), "list"), element); err != nil {
		return nil, err
	}
	return parquet.List(c.children[0].node), nil
}

func (e *parquetEncoder) addMap(c *column) (parquet.Node, error) {
	key := connect.Field{Name: "key", Schema: required(c.schema.Key)}
	value := connect.Field{Name: "value", Schema: c.schema.Value}
	if err := e.addChildren(c, append(slices.Clip(c.path), "key_value"), key, value); err != nil {
		return nil, err
	}
	return parquet.Map(c.children[0].node, c.children[1].node), nil
}

func (e *parquetEncoder) addChildren(c *column, path []string, fields ...connect.Field) error {
	for _, f := range fields {
		child, err := e.newColumn(f.Schema, append(slices.Clip(path), f.Name))
		if err != nil {
			return fmt.Errorf("field %q: %w", f.Name, err)
		}
		c.children = append(c.children, child)
	}
	return nil
}

func (c *column) leafNode() (parquet.Node, error) {
	kind := c.schema.Type
	if connectvalue.IsLogical(c.schema) {
		kind = connect.Type(c.schema.Name)
	}

	switch kind {
	case connect.TypeInt8:
		return parquet.Int(8), nil
	case connect.TypeInt16:
		return parquet.Int(16), nil
	case connect.TypeInt32:
		return parquet.Leaf(plainInteger{parquet.Int32Type}), nil
	case connect.TypeInt64:
		return parquet.Leaf(plainInteger{parquet.Int64Type}), nil
	case connect.TypeFloat32:
		return parquet.Leaf(unboundedFloat{parquet.FloatType}), nil
	case connect.TypeFloat64:
		return parquet.Leaf(unboundedFloat{parquet.DoubleType}), nil
	case connect.TypeBoolean:
		return parquet.Leaf(parquet.BooleanType), nil
	case connect.TypeString:
		return parquet.String(), nil
	case connect.TypeBytes:
		return parquet.Leaf(parquet.ByteArrayType), nil
	case connect.DateName:
		return parquet.Date(), nil
	case connect.TimeName:
		return parquet.TimeAdjusted(parquet.Millisecond, false), nil // a time of day is in no zone
	case connect.TimestampName:
		return parquet.Timestamp(parquet.Millisecond), nil
	case connect.DecimalName:
		return c.decimalNode()
	}
	return nil, fmt.Errorf("the type %q is not one of Connect's", c.schema.Type)
}

func (c *column) decimalNode() (parquet.Node, error) {
	scale, scaleErr := strconv.Atoi(c.schema.Parameters["scale"])
	precision, err := strconv.Atoi(c.schema.Parameters[precisionParameter])
	if err != nil {
		precision = defaultPrecision
	}
	precision = max(precision, scale, 1)
	if scaleErr != nil || scale < 0 || precision > maxPrecision {
		return nil, fmt.Errorf("a decimal in Parquet needs a scale of 0 or more, and at most %d digits; cast it to a string",
			maxPrecision)
	}

	return c.sizedDecimal(scale, precision), nil
}

func (c *column) sizedDecimal(scale, precision int) parquet.Node {
	c.decimalLimit = powerOfTen(precision)
	return parquet.Decimal(scale, precision, parquet.FixedLenByteArrayType(c.decimalBytes()))
}

func (c *column) decimalBytes() int { return c.decimalLimit.BitLen()/8 + 1 }

// orderedGroup keeps the order of a struct's fields, which a parquet.Group sorts by name.
type orderedGroup struct {
	parquet.Group
	fields []parquet.Field
}

func (g orderedGroup) Fields() []parquet.Field { return g.fields }

// plainInteger has no logical type. The library would add one without the converted type that must accompany it.
type plainInteger struct{ parquet.Type }

func (plainInteger) LogicalType() *parquetformat.LogicalType { return nil }

package format

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"

	"github.com/parquet-go/parquet-go"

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
	decimalLimit       *big.Int // the smallest number with too many digits
}

// newColumn maps a schema, and numbers its leaves after the encoder's earlier ones.
func (e *parquetEncoder) newColumn(s *connect.Schema, nesting int) (*column, error) {
	if nesting > maxNesting || len(e.kinds) >= maxLeaves {
		return nil, fmt.Errorf("a Parquet file may have %d columns, nested %d levels deep", maxLeaves, maxNesting)
	}
	c := &column{schema: s, firstLeaf: len(e.kinds)}
	fields := s.Fields
	switch s.Type {
	case connect.TypeArray:
		fields = []connect.Field{{Name: "element", Schema: s.Value}}
	case connect.TypeMap:
		fields = []connect.Field{{Name: "key", Schema: required(s.Key)}, {Name: "value", Schema: s.Value}}
	}
	for _, f := range fields {
		child, err := e.newColumn(f.Schema, nesting+1)
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", f.Name, err)
		}
		c.children = append(c.children, child)
	}
	var err error
	if c.node, err = c.newNode(); err != nil {
		return nil, err
	}
	if c.node.Leaf() {
		e.kinds = append(e.kinds, c.node.Type().Kind())
	}
	if s.Optional {
		c.node = parquet.Optional(c.node)
	}
	c.endLeaf = len(e.kinds)
	return c, nil
}

func required(s *connect.Schema) *connect.Schema {
	copied := *s
	copied.Optional = false
	return &copied
}

func (c *column) newNode() (parquet.Node, error) {
	if connectvalue.IsLogical(c.schema) {
		switch c.schema.Name {
		case connect.DateName:
			return parquet.Date(), nil
		case connect.TimeName:
			return parquet.TimeAdjusted(parquet.Millisecond, false), nil
		case connect.TimestampName:
			return parquet.Timestamp(parquet.Millisecond), nil
		}
		return c.newDecimal()
	}
	switch c.schema.Type {
	case connect.TypeStruct:
		return c.newGroup()
	case connect.TypeArray:
		return parquet.List(c.children[0].node), nil
	case connect.TypeMap:
		return parquet.Map(c.children[0].node, c.children[1].node), nil
	case connect.TypeInt8:
		return parquet.Int(8), nil
	case connect.TypeInt16:
		return parquet.Int(16), nil
	case connect.TypeInt32:
		return parquet.Int(32), nil
	case connect.TypeInt64:
		return parquet.Int(64), nil
	case connect.TypeFloat32:
		return parquet.Leaf(parquet.FloatType), nil
	case connect.TypeFloat64:
		return parquet.Leaf(parquet.DoubleType), nil
	case connect.TypeBoolean:
		return parquet.Leaf(parquet.BooleanType), nil
	case connect.TypeString:
		return parquet.String(), nil
	case connect.TypeBytes:
		return parquet.Leaf(parquet.ByteArrayType), nil
	}
	return nil, fmt.Errorf("the type %q is not one of Connect's", c.schema.Type)
}

func (c *column) newDecimal() (parquet.Node, error) {
	scale, scaleErr := strconv.Atoi(c.schema.Parameters["scale"])
	precision, err := strconv.Atoi(c.schema.Parameters[precisionParameter])
	if err != nil {
		precision = defaultPrecision
	}
	if precision = max(precision, scale, 1); scaleErr != nil || scale < 0 || precision > maxPrecision {
		return nil, fmt.Errorf("a decimal in Parquet needs a scale of 0 or more, and at most %d digits; cast it to a string", maxPrecision)
	}
	c.decimalLimit = new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(precision)), nil)
	return parquet.Decimal(scale, precision, parquet.FixedLenByteArrayType(c.decimalLimit.BitLen()/8+1)), nil
}

func (c *column) newGroup() (parquet.Node, error) {
	group := orderedGroup{Group: parquet.Group{}}
	for i, f := range c.schema.Fields {
		group.Group[f.Name] = c.children[i].node
		group.fields = append(group.fields, parquet.Group{f.Name: c.children[i].node}.Fields()...)
	}
	if len(group.fields) == 0 || len(group.fields) != len(group.Group) {
		return nil, errors.New("a struct in Parquet needs at least one field, and different names; change it with ReplaceField")
	}
	return group, nil
}

// orderedGroup keeps the order of a struct's fields, which parquet.Group would sort by name.
type orderedGroup struct {
	parquet.Group
	fields []parquet.Field
}

func (g orderedGroup) Fields() []parquet.Field { return g.fields }

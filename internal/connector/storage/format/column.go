package format

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"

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

// Parquet's physical types.
const (
	typeBoolean   = 0
	typeInt32     = 1
	typeInt64     = 2
	typeFloat     = 4
	typeDouble    = 5
	typeByteArray = 6
	typeFixed     = 7
)

// How often a field occurs.
const (
	once     = 0
	optional = 1
	repeated = 2
)

// The converted types, which say what a physical type or a group means.
const (
	noMeaning       = -1
	meansText       = 0
	meansMap        = 1
	meansList       = 3
	meansDecimal    = 5
	meansDate       = 6
	meansTimeMillis = 7
	meansTimestamp  = 9
	meansInt8       = 15
	meansInt16      = 16
)

// column is a node of a Parquet schema, with the Connect schema of its values.
type column struct {
	schema             *connect.Schema
	children           []*column // the fields of a struct, the element of a list, or the key and the value of a map
	firstLeaf, endLeaf int
	path               []string
	highest            levels   // of a value that is not null
	physical           int      // of a leaf
	decimalLimit       *big.Int // the smallest number with too many digits
}

// newColumn maps a schema, and adds its leaves and its elements after the encoder's earlier ones. The root has no path.
func (e *parquetEncoder) newColumn(s *connect.Schema, path []string, outer levels) (c *column, err error) {
	if len(path) > maxNesting || len(e.leaves) >= maxLeaves {
		return nil, fmt.Errorf("a Parquet file may have %d columns, nested %d levels deep", maxLeaves, maxNesting)
	}
	c = &column{schema: s, firstLeaf: len(e.leaves), path: path, highest: outer}
	occurs := once
	if s.Optional {
		occurs = optional
		c.highest.definition++
	}
	switch s.Type {
	case connect.TypeStruct:
		err = e.addStruct(c, occurs)
	case connect.TypeArray:
		err = e.addCollection(c, occurs, meansList, "list", connect.Field{Name: "element", Schema: s.Value})
	case connect.TypeMap:
		key, value := connect.Field{Name: "key", Schema: required(s.Key)}, connect.Field{Name: "value", Schema: s.Value}
		err = e.addCollection(c, occurs, meansMap, "key_value", key, value)
	default:
		err = e.addLeaf(c, occurs)
	}
	c.endLeaf = len(e.leaves)
	return c, err
}

func required(s *connect.Schema) *connect.Schema {
	copied := *s
	copied.Optional = false
	return &copied
}

func (c *column) name() string { return c.path[len(c.path)-1] }

func (e *parquetEncoder) addStruct(c *column, occurs int) error {
	names := map[string]bool{}
	for _, f := range c.schema.Fields {
		names[f.Name] = true
	}
	if len(names) == 0 || len(names) != len(c.schema.Fields) {
		return errors.New("a struct in Parquet needs at least one field, and different names; change it with ReplaceField")
	}
	element := thrift{}.binary(4, "record")
	if c.path != nil {
		element = thrift{}.i32(3, occurs).binary(4, c.name())
	}
	e.elements = append(e.elements, element.i32(5, len(names)))
	return e.addChildren(c, c.path, c.highest, c.schema.Fields)
}

// addCollection adds the two groups of a list or a map. The inner one is repeated.
func (e *parquetEncoder) addCollection(c *column, occurs, meaning int, inner string, fields ...connect.Field) error {
	e.elements = append(e.elements,
		thrift{}.i32(3, occurs).binary(4, c.name()).i32(5, 1).i32(6, meaning),
		thrift{}.i32(3, repeated).binary(4, inner).i32(5, len(fields)))
	within := levels{definition: c.highest.definition + 1, depth: c.highest.depth + 1}
	return e.addChildren(c, append(slices.Clip(c.path), inner), within, fields)
}

func (e *parquetEncoder) addChildren(c *column, path []string, within levels, fields []connect.Field) error {
	for _, f := range fields {
		child, err := e.newColumn(f.Schema, append(slices.Clip(path), f.Name), within)
		if err != nil {
			return fmt.Errorf("field %q: %w", f.Name, err)
		}
		c.children = append(c.children, child)
	}
	return nil
}

func (e *parquetEncoder) addLeaf(c *column, occurs int) error {
	kind := string(c.schema.Type)
	if connectvalue.IsLogical(c.schema) {
		kind = c.schema.Name
	}
	e.leaves = append(e.leaves, c)
	if kind == connect.DecimalName {
		return e.addDecimal(c, occurs)
	}
	t, ok := map[connect.Type]struct{ physical, meaning int }{
		connect.TypeInt8: {typeInt32, meansInt8}, connect.TypeInt16: {typeInt32, meansInt16}, connect.TypeInt32: {typeInt32, noMeaning},
		connect.TypeInt64: {typeInt64, noMeaning}, connect.TypeFloat32: {typeFloat, noMeaning}, connect.TypeFloat64: {typeDouble, noMeaning},
		connect.TypeBoolean: {typeBoolean, noMeaning}, connect.TypeString: {typeByteArray, meansText}, connect.TypeBytes: {typeByteArray, noMeaning},
		connect.DateName: {typeInt32, meansDate}, connect.TimeName: {typeInt32, meansTimeMillis}, connect.TimestampName: {typeInt64, meansTimestamp},
	}[connect.Type(kind)]
	if !ok {
		return fmt.Errorf("the type %q is not one of Connect's", c.schema.Type)
	}
	element := thrift{}.i32(1, t.physical).i32(3, occurs).binary(4, c.name())
	if c.physical = t.physical; t.meaning != noMeaning {
		element = element.i32(6, t.meaning)
	}
	// Only the logical type says that a timestamp is in UTC, and that a time of day is in no zone.
	const timeType, timestampType = 7, 8
	if inMillis := (thrift{}).bool(1, t.meaning == meansTimestamp).nested(2, thrift{}.nested(1, thrift{})); t.meaning == meansTimestamp {
		element = element.nested(10, thrift{}.nested(timestampType, inMillis))
	} else if t.meaning == meansTimeMillis {
		element = element.nested(10, thrift{}.nested(timeType, inMillis))
	}
	e.elements = append(e.elements, element)
	return nil
}

func (e *parquetEncoder) addDecimal(c *column, occurs int) error {
	scale, scaleErr := strconv.Atoi(c.schema.Parameters["scale"])
	precision, err := strconv.Atoi(c.schema.Parameters[precisionParameter])
	if err != nil {
		precision = defaultPrecision
	}
	if precision = max(precision, scale, 1); scaleErr != nil || scale < 0 || precision > maxPrecision {
		return fmt.Errorf("a decimal in Parquet needs a scale of 0 or more, and at most %d digits; cast it to a string", maxPrecision)
	}
	c.physical, c.decimalLimit = typeFixed, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(precision)), nil)
	element := thrift{}.i32(1, typeFixed).i32(2, c.decimalBytes()).i32(3, occurs).binary(4, c.name())
	e.elements = append(e.elements, element.i32(6, meansDecimal).i32(7, scale).i32(8, precision))
	return nil
}

func (c *column) decimalBytes() int { return c.decimalLimit.BitLen()/8 + 1 }

package rows

import (
	"math/big"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// infer gives a new column the type of a schema or, if there is none, of a value that shows it.
func (ev *evolution) infer(c *column, s *connect.Schema, v any) error {
	if s == nil && !showsType(v) {
		return nil
	}

	t := values.TypeOf(v)
	if s != nil {
		t = s.Type
	}
	c.inferred = s == nil

	keySchema, valueSchema := values.Children(s)
	_, isObject := v.(map[string]any)
	_, isDecimal := v.(connect.Decimal)
	_, isTime := v.(time.Time)

	switch l := logicalOf(s); {
	case l.kind == kindDecimal:
		ev.inferDecimal(c, s)
	case l.kind == kindTime:
		c.kind = kindString // Spark cannot load a table that has a column of the type time
	case l.kind != kindUnknown:
		c.kind = l.kind
	case isPrintedFloat(s, v):
		c.kind = kindDouble
	case s == nil && isDecimal:
		c.setDecimal(maxDigits, inferredScale(v.(connect.Decimal)))
	case s == nil && isTime:
		c.kind = kindTimestampTz
	case s == nil && isObject:
		c.kind = kindStruct
	case t == connect.TypeArray:
		c.kind = kindList
		return ev.addChild(c, field{name: "element", schema: valueSchema})
	case t == connect.TypeMap:
		c.kind = kindMap
		if err := ev.addChild(c, field{name: "key", schema: keySchema}); err != nil {
			return err
		}
		return ev.addChild(c, field{name: "value", schema: valueSchema})
	default:
		if c.kind = plainKind(t); c.kind == kindUnknown {
			return c.errorf("the type %s is not one of Connect's", values.Describe(v))
		}
	}
	return nil
}

func plainKind(t connect.Type) kind {
	switch t {
	case connect.TypeBoolean:
		return kindBoolean
	case connect.TypeInt8, connect.TypeInt16, connect.TypeInt32:
		return kindInt
	case connect.TypeInt64:
		return kindLong
	case connect.TypeFloat32:
		return kindFloat
	case connect.TypeFloat64:
		return kindDouble
	case connect.TypeString:
		return kindString
	case connect.TypeBytes:
		return kindBinary
	case connect.TypeStruct:
		return kindStruct
	}
	return kindUnknown
}

func (ev *evolution) inferDecimal(c *column, s *connect.Schema) {
	switch precision, scale := declaredDecimal(s); {
	case s.Type == connect.TypeStruct:
		c.setDecimal(maxDigits, min(max(ev.options.VariableScale, 0), maxDigits))
	case exceedsIceberg(s):
		c.kind = kindString
	case precision == 0:
		c.setDecimal(maxDigits, scale)
	default:
		c.setDecimal(precision, scale)
	}
}

func refineRecord(root *column, in *Input) {
	if in.Schema != nil {
		return
	}

	if hasFields(in.Value) {
		refine(root, in.Value)
	} else {
		refine(root, map[string]any{ColumnValue: in.Value})
	}
}

// refine changes new columns for JSON's integers if a value shows that they are only some of the field's numbers.
func refine(c *column, v any) {
	isOpen := c.inferred && c.kind == kindLong
	if f, ok := printedFloat(nil, v); ok {
		v = f
	}

	switch v := v.(type) {
	case int64:
		c.needsLong = c.needsLong || !fitsDouble(v)
	case float64:
		if isOpen && !c.needsLong {
			c.kind = kindDouble
		}
	case connect.Decimal:
		if isOpen || c.inferred && c.kind == kindDouble && v.Scale > 0 {
			c.setDecimal(maxDigits, inferredScale(v))
		}
	case []any:
		if c.kind == kindList {
			for _, element := range v {
				refine(c.children[0], element)
			}
		}
	case map[string]any:
		for name, member := range v {
			if i := c.find(name); i >= 0 && c.kind == kindStruct {
				refine(c.children[i], member)
			}
		}
	}
}

func isPrintedFloat(s *connect.Schema, v any) bool {
	_, ok := printedFloat(s, v)
	return ok
}

// inferredScale leaves room for the later values of a field with fractions, as far as this value's digits allow.
func inferredScale(d connect.Decimal) int {
	const roomyScale = 18
	if d.Scale <= 0 {
		return 0
	}

	whole := len(new(big.Int).Abs(d.Unscaled).String()) - d.Scale
	return min(max(d.Scale, min(roomyScale, maxDigits-whole)), maxDigits)
}

func fitsDouble(n int64) bool {
	f := float64(n)
	return f < 1<<63 && int64(f) == n
}

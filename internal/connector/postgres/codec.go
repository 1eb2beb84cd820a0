package postgres

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// errSyntax does not repeat the value, which may be confidential.
var errSyntax = errors.New("the value has an unexpected form")

// codec turns the text of a PostgreSQL type into Debezium's value.
type codec struct {
	schema *connect.Schema
	parse  func(text string) (any, error)
	// zero fills a required field whose value is unknown, and computed is the default of a column that a function fills.
	zero, computed any
	isBinary       bool
	// isForeign is set for a type that Debezium leaves out. Its field is optional and has no default, so it can join a schema.
	isForeign bool
	// deviant names the type if it compares otherwise than its values in events do; see connect.TableEvent.
	deviant string
}

func newCodec(schema *connect.Schema, zero string, parse func(string) (any, error)) *codec {
	c := &codec{schema: schema, parse: parse}
	c.zero, _ = parse(zero)
	c.computed = c.zero
	return c
}

func plain(t connect.Type) *connect.Schema { return &connect.Schema{Type: t} }

// codecOf returns nil for an unknown type that the user wants left out.
func (s *server) codecOf(ctx context.Context, oid uint32, modifier int32) (*codec, error) {
	t, err := readType(ctx, s.conn, oid)
	switch {
	case err != nil:
		return nil, err
	case t.Base != 0:
		return s.codecOf(ctx, t.Base, t.Modifier)
	case t.Labels != nil:
		c := textCodec(debezium.Enum(*t.Labels), "")
		c.deviant = "enum"
		return c, nil
	case t.Element != 0:
		element, err := s.codecOf(ctx, t.Element, modifier)
		if element == nil {
			return nil, err
		}
		c := arrayCodec(element)
		c.deviant = element.deviant
		c.isForeign = element.isForeign
		return c, nil
	}
	if c := builtinCodec(s.Config, t.Name, int(modifier)); c != nil {
		c.deviant = deviantType(s.Config, t.Name)
		return c, nil
	}
	if s.Config.Bool(debezium.KeyUnknownTypes) {
		return binaryCodec(s.Config, func(text string) ([]byte, error) { return []byte(text), nil }), nil
	}
	if s.Config.String(debezium.KeyUnknownTypes) != "" {
		return nil, nil
	}

	c := textCodec(plain(connect.TypeString), "")
	c.deviant = t.Name
	c.isForeign = true
	return c, nil
}

func deviantType(config connect.Config, name string) string {
	switch name {
	case "bpchar":
		return "char"
	case "json", "jsonb":
		return "json"
	case "bit", "varbit":
		return "bit"
	case "citext", "timetz", "inet", "cidr", "ltree", "int4range", "int8range", "numrange", "daterange", "tsrange", "tstzrange":
		return name
	case "interval": // by default, the task stops at a month
		if config.String(keyIntervalMode) == "numeric" {
			return name
		}
	}
	return ""
}

func builtinCodec(config connect.Config, name string, modifier int) *codec {
	named := func(name string) *connect.Schema { return debezium.Named(connect.TypeString, "data."+name) }
	switch name {
	case "bool":
		return newCodec(plain(connect.TypeBoolean), "f", func(text string) (any, error) { return text == "t" || text == "true", nil })
	case "int2":
		return integerCodec[int16](connect.TypeInt16)
	case "int4":
		return integerCodec[int32](connect.TypeInt32)
	case "int8", "oid":
		return integerCodec[int64](connect.TypeInt64)
	case "float4":
		return floatCodec[float32](connect.TypeFloat32, 32)
	case "float8":
		return floatCodec[float64](connect.TypeFloat64, 64)
	case "numeric":
		return numericCodec(config, modifier)
	case "money":
		return moneyCodec(config)
	case "text", "varchar", "bpchar", "char", "name", "citext", "inet", "cidr", "macaddr", "macaddr8",
		"int4range", "int8range", "numrange", "daterange", "tsrange", "tstzrange":
		return textCodec(plain(connect.TypeString), "")
	case "uuid":
		return textCodec(named("Uuid"), "00000000-0000-0000-0000-000000000000")
	case "json", "jsonb":
		return textCodec(named("Json"), "{}")
	case "xml":
		return textCodec(named("Xml"), "")
	case "tsvector":
		return textCodec(named("Tsvector"), "")
	case "ltree":
		return textCodec(named("Ltree"), "")
	case "hstore":
		return newCodec(named("Json"), "", parseHstore)
	case "bytea":
		return binaryCodec(config, func(text string) ([]byte, error) { return hex.DecodeString(strings.TrimPrefix(text, `\x`)) })
	case "bit":
		return bitsCodec(modifier)
	case "varbit":
		return varyingBitsCodec(modifier)
	case "point":
		return pointCodec()
	}
	return temporalCodec(config, name, modifier)
}

func textCodec(schema *connect.Schema, computed string) *codec {
	return &codec{schema: schema, zero: "", computed: computed, parse: func(text string) (any, error) { return text, nil }}
}

func binaryCodec(config connect.Config, decode func(string) ([]byte, error)) *codec {
	schema, encode := debezium.Binary(config)
	c := newCodec(schema, "", func(text string) (any, error) {
		data, err := decode(text)
		return encode(data), syntax(err)
	})
	c.isBinary = true
	return c
}

func syntax(err error) error {
	if err != nil {
		return errSyntax
	}
	return nil
}

// bitsCodec gives the bits as a little-endian number without leading zeros.
func bitsCodec(length int) *codec {
	if length == 1 {
		return newCodec(plain(connect.TypeBoolean), "0", func(text string) (any, error) { return text == "1", nil })
	}
	if length < 0 {
		length = math.MaxInt32
	}
	schema := debezium.Named(connect.TypeBytes, "data.Bits")
	schema.Parameters = map[string]string{"length": strconv.Itoa(length)}
	return newCodec(schema, "", func(text string) (any, error) {
		text = strings.TrimLeft(text, "0")
		data := make([]byte, (len(text)+7)/8)
		for i := range len(text) {
			data[i/8] |= text[len(text)-1-i] & 1 << (i % 8)
		}
		return data, nil
	})
}

// varyingBitsCodec reports the values whose length is lost with their leading zeros.
func varyingBitsCodec(length int) *codec {
	fixed := bitsCodec(length)
	return newCodec(fixed.schema, "", func(text string) (any, error) {
		value, err := fixed.parse(text)
		if length == 1 && text == "" || length != 1 && strings.HasPrefix(text, "0") {
			err = debezium.Inexact("it cannot show how many zeros a bit string begins with")
		}
		return value, err
	})
}

func pointCodec() *codec {
	schema := debezium.Point()
	return newCodec(schema, "(0,0)", func(text string) (any, error) {
		var p pgtype.Point
		if err := p.Scan(text); err != nil {
			return nil, errSyntax
		}
		wkb := []byte{1, 1, 0, 0, 0} // little-endian, a point
		wkb = binary.LittleEndian.AppendUint64(wkb, math.Float64bits(p.P.X))
		wkb = binary.LittleEndian.AppendUint64(wkb, math.Float64bits(p.P.Y))
		return &connect.Struct{Schema: schema, Values: []any{p.P.X, p.P.Y, wkb, nil}}, nil
	})
}

func parseHstore(text string) (any, error) {
	var pairs pgtype.Hstore
	if err := pairs.Scan(text); err != nil {
		return nil, errSyntax
	}
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(pairs)
	return strings.TrimSpace(out.String()), err
}

func arrayCodec(element *codec) *codec {
	schema := &connect.Schema{Type: connect.TypeArray, Value: element.schema}
	if element.schema.Name != "io.debezium.data.Enum" {
		schema.Value = optional(element.schema)
	}
	types := pgtype.NewMap()
	return newCodec(schema, "{}", func(text string) (any, error) {
		var array pgtype.Array[pgtype.Text]
		if err := types.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(text), &array); err != nil {
			return nil, errSyntax
		}
		if len(array.Dims) > 1 {
			return nil, errors.New("the array has several dimensions")
		}

		var inexact error
		if len(array.Dims) == 1 && array.Dims[0].LowerBound != 1 {
			inexact = debezium.Inexact("the array's first index is not 1")
		}

		values := make([]any, len(array.Elements))
		for i, e := range array.Elements {
			if !e.Valid {
				continue
			}

			value, err := element.parse(e.String)
			if values[i] = debezium.Approximation(value, err); values[i] == nil {
				return nil, err
			}
			inexact = cmp.Or(inexact, err)
		}
		return values, inexact
	})
}

// placeholder returns what stands for a large value that an update has not changed, or nil if the type has no room for the text.
func (c *codec) placeholder(text string) any {
	switch {
	case c.schema.Type == connect.TypeString:
		return text
	case c.schema.Type == connect.TypeBytes && c.schema.Name != connect.DecimalName:
		return []byte(text)
	case c.schema.Type != connect.TypeArray:
		return nil
	}
	var elements []any
	switch element := c.schema.Value; {
	case element.Type == connect.TypeString:
		elements = []any{text}
	case element.Name != "":
		return nil
	case element.Type == connect.TypeBytes:
		elements = []any{[]byte(text)}
	case element.Type == connect.TypeInt32:
		for _, b := range []byte(text) {
			elements = append(elements, int32(b))
		}
	case element.Type == connect.TypeInt64:
		for _, b := range []byte(text) {
			elements = append(elements, int64(b))
		}
	default:
		return nil
	}
	return elements
}

// defaultOf returns the schema's default for a column's default expression, or nil.
func (c *codec) defaultOf(expression string) any {
	if expression == "" || c.schema.Type == connect.TypeArray || c.schema.Type == connect.TypeStruct || c.isBinary ||
		c.isForeign {
		return nil
	}
	text := expression
	if end := strings.LastIndex(expression, "'::"); expression[0] == '\'' && end > 0 {
		text = strings.ReplaceAll(expression[1:end], "''", "'")
	} else if strings.HasPrefix(expression, "NULL") || expression[0] == '(' {
		return nil
	} else if strings.Contains(expression, "(") || strings.HasPrefix(expression, "CURRENT_") || strings.HasPrefix(expression, "LOCAL") {
		return c.computed
	}
	return debezium.Approximation(c.parse(text))
}

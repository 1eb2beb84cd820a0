package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectvalue"
)

// Parquet writes Parquet files.
type Parquet struct {
	// Codec is none, snappy, gzip, lz4 or zstd.
	Codec string
	// DebeziumTypes gives Debezium's dates, times, timestamps and decimals those types, and not the ones that encode
	// them.
	DebeziumTypes bool
	// VariableScale is then the scale of a column for decimals that each have their own.
	VariableScale int
}

// Extension implements Format. It names the codec as Hadoop's writers do.
func (p Parquet) Extension() string {
	return map[string]string{"snappy": ".snappy", "gzip": ".gz", "lz4": ".lz4raw", "zstd": ".zstd"}[p.Codec] + ".parquet"
}

// Encoder implements Format.
func (p Parquet) Encoder(s *connect.Schema) (Encoder, error) {
	if s == nil {
		return nil, errNoSchema
	}
	if s.Type != connect.TypeStruct {
		return nil, fmt.Errorf("a Parquet file needs structs, and the value is a %s; wrap it with the transform HoistField", s.Type)
	}
	e := &parquetEncoder{options: p}
	var err error
	if e.root, err = e.newColumn(required(s), nil); err != nil {
		return nil, err
	}
	return e, nil
}

// parquetEncoder splits values into columns. Its rows consist of [Cell].
type parquetEncoder struct {
	root    *column
	leaves  []*column
	options Parquet
}

// levels says where a cell belongs in its row.
type levels struct {
	repetition, definition byte
	depth                  byte // the number of lists and maps around it
}

func (e *parquetEncoder) AppendRow(dst []byte, value any) ([]byte, error) {
	return e.root.append(dst, value, levels{})
}

func (c *column) append(dst []byte, value any, at levels) ([]byte, error) {
	if value == nil && c.schema.Optional {
		return c.appendNulls(dst, at), nil
	}
	if value == nil {
		if value = c.schema.Default; value == nil {
			return nil, errors.New("the value is null, and its schema is not optional and has no default")
		}
	}
	if c.schema.Optional {
		at.definition++
	}
	physical, err := connectvalue.Physical(c.schema, value)
	if err == nil && c.decode != nil {
		physical, err = c.decode(physical)
	}
	if err != nil {
		return nil, err
	}
	switch v := physical.(type) {
	case *connect.Struct:
		return c.appendStruct(dst, v, at)
	case []any:
		return c.appendElements(dst, v, at)
	case map[string]any, connect.Map:
		var elements []any
		for _, entry := range connectvalue.Entries(v) {
			elements = append(elements, entry.Key, entry.Value)
		}
		return c.appendElements(dst, elements, at)
	}
	if d, ok := value.(connect.Decimal); ok {
		if physical, err = c.padDecimal(d, physical.([]byte)); err != nil {
			return nil, err
		}
	}
	var scratch [8]byte
	data := plainBytes(scratch[:0], physical)
	return AppendCell(dst, c.firstLeaf, at.repetition, at.definition, data), nil
}

func (c *column) appendStruct(dst []byte, v *connect.Struct, at levels) (_ []byte, err error) {
	if len(v.Values) != len(c.children) {
		return nil, fmt.Errorf("the struct has %d fields, and its schema has %d", len(v.Values), len(c.children))
	}
	for i, child := range c.children {
		if dst, err = child.append(dst, v.Values[i], at); err != nil {
			return nil, fmt.Errorf("field %q: %w", c.schema.Fields[i].Name, err)
		}
	}
	return dst, nil
}

// appendElements appends the elements of a list, or the keys and values of a map in turn.
func (c *column) appendElements(dst []byte, elements []any, at levels) (_ []byte, err error) {
	if len(elements) == 0 {
		return c.appendNulls(dst, at), nil
	}
	at.definition++
	at.depth++
	for i, element := range elements {
		if i == len(c.children) {
			at.repetition = at.depth
		}
		if dst, err = c.children[i%len(c.children)].append(dst, element, at); err != nil {
			return nil, err
		}
	}
	return dst, nil
}

func (c *column) appendNulls(dst []byte, at levels) []byte {
	for leaf := c.firstLeaf; leaf < c.endLeaf; leaf++ {
		dst = AppendNull(dst, leaf, at.repetition, at.definition)
	}
	return dst
}

func (c *column) padDecimal(d connect.Decimal, digits []byte) ([]byte, error) {
	if d.Unscaled.CmpAbs(c.decimalLimit) >= 0 {
		return nil, fmt.Errorf("the decimal has more digits than its column; raise the schema's parameter %s", precisionParameter)
	}
	sign := []byte{byte(int8(digits[0]) >> 7)}
	return append(slices.Repeat(sign, c.decimalBytes()-len(digits)), digits...), nil
}

// plainBytes returns a value in the plain encoding, without a length, and a boolean as a byte. It may use scratch.
func plainBytes(scratch []byte, value any) []byte {
	switch v := value.(type) {
	case []byte:
		return v
	case string:
		return append(scratch, v...)
	case bool:
		if v {
			return append(scratch, 1)
		}
		return append(scratch, 0)
	case float32:
		return binary.LittleEndian.AppendUint32(scratch, math.Float32bits(v))
	case float64:
		return binary.LittleEndian.AppendUint64(scratch, math.Float64bits(v))
	case int64:
		return binary.LittleEndian.AppendUint64(scratch, uint64(v))
	}
	n, _ := connectvalue.Int(value)
	return binary.LittleEndian.AppendUint32(scratch, uint32(n))
}

package avrovalue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema"
	avroschema "github.com/klamm/klamm/internal/data/schema/avro"
	"github.com/klamm/klamm/internal/data/values"
)

// Codec converts between Connect's values and Avro's binary encoding. It does so directly, because the library would build a
// second tree of values for each record. It is not safe for concurrent use.
type Codec struct {
	Format
	registered schema.Schema
	root       *avroType
}

// Schema returns the Connect schema of the values that Read returns.
func (c *Codec) Schema() *connect.Schema { return c.root.schema }

// AppendDatum appends a value in Avro's binary encoding.
func (c *Codec) AppendDatum(dst []byte, v any) ([]byte, error) { return c.appendValue(dst, c.root, v) }

// Append appends the payload of a record.
func (c *Codec) Append(dst []byte, _ *connect.Schema, v any) ([]byte, error) {
	if data, ok := v.([]byte); ok && c.root.kind == "bytes" { // Confluent's serializer writes these without a length
		return append(dst, data...), nil
	}
	return c.appendValue(dst, c.root, v)
}

func (c *Codec) appendValue(dst []byte, t *avroType, v any) ([]byte, error) {
	switch {
	case t.kind == "union":
		return c.appendUnion(dst, t, v)
	case v == nil && t.kind == "null":
		return dst, nil
	case v == nil:
		return nil, values.ErrRequired
	}
	if n, ok := values.Int(v); ok && (t.kind == "long" || t.kind == "int" && n == int64(int32(n))) {
		return binary.AppendVarint(dst, n), nil
	}
	v, err := values.Physical(t.schema, v)
	if err != nil {
		return nil, err
	}
	switch t.kind {
	case "int", "long":
		n, _ := values.Int(v)
		return binary.AppendVarint(dst, n), nil
	case "boolean":
		return append(dst, byte(mapping.NumberBits(v))), nil
	case "float":
		return binary.LittleEndian.AppendUint32(dst, uint32(mapping.NumberBits(v))), nil
	case "double":
		return binary.LittleEndian.AppendUint64(dst, mapping.NumberBits(v)), nil
	case "string":
		return appendSized(dst, v.(string)), nil
	case "bytes":
		return appendSized(dst, v.([]byte)), nil
	case "fixed":
		return appendFixed(dst, t, v.([]byte))
	case "enum":
		if i := slices.Index(t.names, v.(string)); i >= 0 {
			return binary.AppendVarint(dst, int64(i)), nil
		}
		return nil, fmt.Errorf("the string is no symbol of the enum %s", t.name)
	case "record":
		return c.appendRecord(dst, t, v.(*connect.Struct))
	case "array", "map":
		return c.appendCollection(dst, t, v)
	}
	return nil, fmt.Errorf("expected null, found %s", values.Describe(v))
}

func appendSized[T string | []byte](dst []byte, data T) []byte {
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

// appendFixed appends the bytes of a fixed type. It extends a decimal by its sign.
func appendFixed(dst []byte, t *avroType, data []byte) ([]byte, error) {
	if len(data) > t.size || len(data) < t.size && !values.IsLogical(t.schema) {
		return nil, fmt.Errorf("%s has %d bytes, and the value has %d", t.name, t.size, len(data))
	}
	for range t.size - len(data) {
		dst = append(dst, byte(int8(data[0])>>7))
	}
	return append(dst, data...), nil
}

// appendUnion appends the first branch that can hold the value.
func (c *Codec) appendUnion(dst []byte, t *avroType, v any) ([]byte, error) {
	if s, ok := v.(*connect.Struct); ok && s.Schema.Name == avroUnionName {
		v = nil
		if i := slices.IndexFunc(s.Values, func(v any) bool { return v != nil }); i >= 0 {
			v = s.Values[i]
		}
	}
	err := values.ErrRequired
	for i, branch := range t.children {
		if (v == nil) == (branch.kind == "null") {
			var out []byte
			if out, err = c.appendValue(binary.AppendVarint(dst, int64(i)), branch, v); err == nil {
				return out, nil
			}
		}
	}
	return nil, err
}

func (c *Codec) appendRecord(dst []byte, t *avroType, v *connect.Struct) ([]byte, error) {
	sources, err := t.sources.Get(v.Schema, func() ([]int, error) { return c.scrubber().Sources(v.Schema, t.names) })
	if err != nil {
		return nil, err
	}
	for i, f := range t.schema.Fields {
		var value any
		if sources[i] >= 0 {
			value = v.Values[sources[i]]
		}
		if value == nil && sources[i] >= 0 {
			value = c.Defaults.For(f)
		}
		if value, err = values.OrDefault(f.Schema, value, sources[i] < 0); err == nil {
			dst, err = c.appendValue(dst, t.children[i], value)
		}
		if err != nil {
			return nil, values.InField(f.Name, err)
		}
	}
	return dst, nil
}

func (c *Codec) appendCollection(dst []byte, t *avroType, v any) (_ []byte, err error) {
	items, _ := v.([]any)
	entries, element := values.Entries(v), t.children[0]
	if n := len(items) + len(entries); n > 0 {
		dst = binary.AppendVarint(dst, int64(n))
	}
	for _, item := range items {
		if dst, err = c.appendValue(dst, element, item); err != nil {
			return nil, err
		}
	}
	for _, e := range entries {
		if t.kind == "array" {
			dst, err = c.appendValue(dst, element, &connect.Struct{Schema: element.schema, Values: []any{e.Key, e.Value}})
		} else if key, ok := e.Key.(string); ok {
			dst, err = c.appendValue(appendSized(dst, key), element, e.Value)
		} else {
			err = errors.New("the keys of an Avro map must be strings")
		}
		if err != nil {
			return nil, err
		}
	}
	return append(dst, 0), nil
}

// Read returns the value of a payload, and may refer to it.
func (c *Codec) Read(payload []byte) (*connect.Schema, any, error) {
	if c.root.kind == "bytes" && !values.IsLogical(c.root.schema) {
		return c.root.schema, payload, nil
	}
	v, err := c.ReadDatum(payload)
	return c.root.schema, v, err
}

// ReadDatum returns a value from Avro's binary encoding.
func (c *Codec) ReadDatum(datum []byte) (any, error) {
	if err := c.registered.Validate(datum); err != nil {
		return nil, err
	}
	return (&avroReader{in: datum, defaults: c.Defaults}).read(c.root)
}

// NewSplitter returns nil unless the values are records.
func (c *Codec) NewSplitter() *avroschema.Splitter {
	return c.registered.(*avroschema.Schema).NewSplitter()
}

// ReadField returns a field of a record from the start of some bytes, which its splitter has accepted.
func (c *Codec) ReadField(i int, encoded []byte) (any, error) {
	v, err := (&avroReader{in: encoded, defaults: c.Defaults}).read(c.root.children[i])
	if v == nil && err == nil {
		v = c.Defaults.For(c.root.schema.Fields[i])
	}
	return v, err
}

// avroReader reads a payload that is known to be valid.
type avroReader struct {
	in       []byte
	defaults *connect.Defaults
}

func (r *avroReader) long() int64 {
	n, size := binary.Varint(r.in)
	r.in = r.in[size:]
	return n
}

func (r *avroReader) take(size int64) []byte {
	data := r.in[:size:size]
	r.in = r.in[size:]
	return data
}

func (r *avroReader) read(t *avroType) (any, error) {
	switch t.kind {
	case "null":
		return nil, nil
	case "boolean":
		return r.take(1)[0] != 0, nil
	case "int", "long":
		n, fits := values.Narrow(t.schema.Type, r.long())
		if !fits {
			return nil, fmt.Errorf("the number does not fit the type %s", t.schema.Type)
		}
		return values.Logical(t.schema, n)
	case "float":
		return math.Float32frombits(binary.LittleEndian.Uint32(r.take(4))), nil
	case "double":
		return math.Float64frombits(binary.LittleEndian.Uint64(r.take(8))), nil
	case "string":
		return string(r.take(r.long())), nil
	case "bytes":
		return values.Logical(t.schema, r.take(r.long()))
	case "fixed":
		return values.Logical(t.schema, r.take(int64(t.size)))
	case "enum":
		return t.names[r.long()], nil
	case "record":
		return r.readRecord(t)
	case "union":
		return r.readUnion(t)
	}
	return r.readCollection(t)
}

func (r *avroReader) readRecord(t *avroType) (_ any, err error) {
	v := connect.NewStruct(t.schema)
	for i, field := range t.children {
		if v.Values[i], err = r.read(field); err != nil {
			return nil, values.InField(t.names[i], err)
		}
		v.Values[i] = r.defaults.Field(v, i)
	}
	return v, nil
}

func (r *avroReader) readUnion(t *avroType) (any, error) {
	branch := int(r.long())
	v, err := r.read(t.children[branch])
	if v == nil || !t.isSum {
		return v, err
	}
	if slices.ContainsFunc(t.children[:branch], func(t *avroType) bool { return t.kind == "null" }) {
		branch-- // null has no field
	}
	union := connect.NewStruct(t.schema)
	union.Values[branch] = v
	return union, err
}

func (r *avroReader) readCollection(t *avroType) (any, error) {
	items, entries := []any{}, connect.Map{}
	for count := r.long(); count != 0; count = r.long() {
		if count < 0 {
			count = -count
			r.long() // the block's size
		}
		for range count {
			var key any
			if t.kind == "map" {
				key = string(r.take(r.long()))
			}
			v, err := r.read(t.children[0])
			switch {
			case err != nil:
				return nil, err
			case t.schema.Type == connect.TypeArray:
				items = append(items, v)
			case t.kind == "map":
				entries = append(entries, connect.MapEntry{Key: key, Value: v})
			default:
				pair := v.(*connect.Struct).Values
				entries = append(entries, connect.MapEntry{Key: pair[0], Value: pair[1]})
			}
		}
	}
	if t.schema.Type == connect.TypeArray {
		return items, nil
	}
	return values.MapOf(t.schema, entries), nil
}

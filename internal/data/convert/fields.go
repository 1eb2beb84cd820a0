package convert

import (
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/avrovalue"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
	"github.com/klamm/klamm/internal/data/values"
)

// Fields is a payload whose value is a struct, divided into its fields. It refers to the payload.
type Fields struct {
	// Schema describes the struct.
	Schema *connect.Schema
	// Split has an entry for each field. It has the value of those whose schema IsPlain.
	Split []schema.SplitField

	encoded []byte
	split   func(encoded []byte, into []schema.SplitField) bool
	read    func(i int) (any, error)
	// fallible has the fields that may have no Connect value, although the payload is valid.
	fallible []int
}

// IsPlain reports whether a schema.SplitField has the values of a schema, unless it is null.
func IsPlain(s *connect.Schema) bool {
	switch s.Type {
	case connect.TypeInt32, connect.TypeInt64:
		return !values.IsLogical(s)
	case connect.TypeFloat32, connect.TypeFloat64, connect.TypeBoolean, connect.TypeString:
		return true
	}
	return false
}

// Fields is a shortcut for Read, for a caller that needs few fields or makes its own values. Its result is valid until the next
// call. That is nil if Read would fail, and also for some other payloads.
func (p *Payloads) Fields(payload []byte) *Fields {
	f, encoded := p.fieldsFor(payload)
	if f == nil || !f.split(encoded, f.Split) {
		return nil
	}

	f.encoded = encoded
	for _, i := range f.fallible {
		if _, err := f.read(i); err != nil {
			return nil
		}
	}
	return f
}

// Value returns what Read gives for a field.
func (f *Fields) Value(i int) (any, error) {
	s, split := f.Schema.Fields[i].Schema, &f.Split[i]
	if split.IsNull || !IsPlain(s) {
		return f.read(i)
	}

	switch s.Type {
	case connect.TypeString:
		return string(split.Text), nil
	case connect.TypeBoolean:
		return split.Number != 0, nil
	case connect.TypeInt32:
		return int32(split.Number), nil
	case connect.TypeFloat32:
		return float32(math.Float64frombits(uint64(split.Number))), nil
	case connect.TypeFloat64:
		return math.Float64frombits(uint64(split.Number)), nil
	}
	return split.Number, nil
}

// fieldsFor returns the Fields for the type of a payload or nil, and the part of the payload that they split.
func (p *Payloads) fieldsFor(payload []byte) (_ *Fields, encoded []byte) {
	c, isProtobuf := p.codec.(*protobufCodec)
	if !isProtobuf {
		return p.fields, payload
	}

	// Nearly all payloads have the first message, whose indexes are one byte 0.
	isFirst := len(payload) > 0 && payload[0] == 0
	if isFirst && p.fields != nil {
		return p.fields, payload[1:]
	}

	d, encoded, err := c.registered.SplitIndexes(payload)
	if err != nil {
		return nil, nil
	}

	f, isKnown := p.messages[d]
	if !isKnown {
		f = c.newFields(d)
		p.messages[d] = f
	}
	if isFirst {
		p.fields = f
	}
	return f, encoded
}

func newFields(s *connect.Schema, t schema.Type) *Fields {
	f := &Fields{Schema: s, Split: make([]schema.SplitField, len(s.Fields))}
	for i, field := range s.Fields {
		if isFallible(field.Schema, t) {
			f.fallible = append(f.fallible, i)
		}
	}
	return f
}

// isFallible reports whether a schema, which may be nil, cannot hold all values that are valid in a format.
func isFallible(s *connect.Schema, t schema.Type) bool {
	switch {
	case s == nil:
		return false
	case s.Type == connect.TypeInt8, s.Type == connect.TypeInt16, s.Name == connect.TimeName:
		return true
	case s.Name == connect.DecimalName:
		_, err := values.Scale(s)
		return err != nil || t == schema.Protobuf // whose values have scales of their own
	}

	return isFallible(s.Key, t) || isFallible(s.Value, t) ||
		slices.ContainsFunc(s.Fields, func(f connect.Field) bool { return isFallible(f.Schema, t) })
}

// newAvroFields returns nil unless the schema is a record.
func newAvroFields(c *avrovalue.Codec) *Fields {
	splitter := c.NewSplitter()
	if splitter == nil {
		return nil
	}

	f := newFields(c.Schema(), schema.Avro)
	f.split = splitter.Split
	f.read = func(i int) (any, error) {
		start := 0
		if i > 0 {
			start = f.Split[i-1].End
		}
		return c.ReadField(i, f.encoded[start:])
	}
	return f
}

// newFields returns nil if the payloads of a message need Read.
func (c *protobufCodec) newFields(d protoreflect.MessageDescriptor) *Fields {
	mapped, err := c.messageOf(d)
	if err != nil {
		return nil
	}

	splitter := protobuf.NewSplitter(d, append(make([]protoreflect.FieldDescriptor, len(mapped.oneofs)), mapped.fields...))
	if splitter == nil {
		return nil
	}

	var part []byte
	f := newFields(mapped.schema, schema.Protobuf)
	f.split = splitter.Split
	f.read = func(i int) (any, error) {
		if f.Split[i].IsNull {
			return nil, nil
		}

		part = protobuf.AppendFields(part[:0], f.encoded, func(n protowire.Number) bool { return mapped.isPartOf(i, n) })

		m := dynamicpb.NewMessage(d)
		if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(part, m); err != nil {
			return nil, err
		}
		return c.readMember(mapped, m, i)
	}
	return f
}

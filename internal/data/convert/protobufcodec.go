package convert

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
	"github.com/klamm/klamm/internal/data/values"
)

// protobufCodec converts the payloads of one .proto file.
type protobufCodec struct {
	protobufFormat
	registered *protobuf.Schema
	messages   map[protoreflect.MessageDescriptor]*protoMessage // nil while a message is being mapped
	precision  time.Duration                                    // of times
}

func (f protobufFormat) compile(s schema.Schema) (codec, error) {
	c := &protobufCodec{
		protobufFormat: f,
		registered:     s.(*protobuf.Schema),
		messages:       map[protoreflect.MessageDescriptor]*protoMessage{},
		precision:      time.Millisecond,
	}
	if f.exact {
		c.precision = time.Nanosecond
	}
	return c, nil
}

// Append implements codec.
func (c *protobufCodec) Append(dst []byte, s *connect.Schema, v any) ([]byte, error) {
	messages := c.registered.Compiled().Messages()
	if messages.Len() == 0 {
		return nil, errors.New("the registered schema has no message")
	}
	d := cmp.Or(messages.ByName(protoreflect.Name(s.Name[strings.LastIndexByte(s.Name, '.')+1:])), messages.Get(0))
	m := dynamicpb.NewMessage(d)
	if err := c.fill(m, v); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(c.registered.AppendIndexes(dst, d), m)
}

// fill sets the fields of m from a struct.
func (c *protobufCodec) fill(m protoreflect.Message, v any) error {
	s, ok := v.(*connect.Struct)
	if !ok {
		return fmt.Errorf("expected struct, found %s", values.Describe(v))
	}
	for i, field := range s.Schema.Fields {
		value, err := values.OrDefault(field.Schema, c.defaults.Field(s, i), false)
		switch f := m.Descriptor().Fields().ByName(protoreflect.Name(c.scrub.Name(field.Name))); {
		case f == nil:
			err = mapping.ErrFieldNotRegistered
		case value != nil:
			err = c.setField(m, f, value)
		}
		if err != nil {
			return values.InField(field.Name, err)
		}
	}
	return nil
}

func (c *protobufCodec) setField(m protoreflect.Message, f protoreflect.FieldDescriptor, v any) error {
	switch t := values.TypeOf(v); {
	case f.IsMap() && t == connect.TypeMap:
		target := m.Mutable(f).Map()
		for _, e := range values.Entries(v) {
			key, keyErr := c.element(f.MapKey(), e.Key)
			value, valueErr := c.element(f.MapValue(), e.Value)
			if err := cmp.Or(keyErr, valueErr); err != nil {
				return err
			}
			target.Set(key.MapKey(), value)
		}
	case f.IsList() && t == connect.TypeArray:
		target := m.Mutable(f).List()
		for _, item := range v.([]any) {
			value, err := c.element(f, item)
			if err != nil {
				return err
			}
			target.Append(value)
		}
	case f.IsMap() || f.IsList():
		return fmt.Errorf("the registered field is repeated, and the value's type is %s", values.Describe(v))
	default:
		value, err := c.element(f, v)
		if err != nil {
			return err
		}
		m.Set(f, value)
	}
	return nil
}

// element returns one value of a field.
func (c *protobufCodec) element(f protoreflect.FieldDescriptor, v any) (protoreflect.Value, error) {
	n, isInt := values.Int(v)
	switch kind, t := f.Kind().String(), values.TypeOf(v); {
	case v == nil:
		return protoreflect.Value{}, errors.New("an array or map cannot hold null in Protobuf; use Avro or JSON Schema")
	case f.Message() != nil:
		m := dynamicpb.NewMessage(f.Message())
		if t == "" {
			return protoreflect.ValueOfMessage(m), c.fillLogical(m, v)
		}
		return protoreflect.ValueOfMessage(m), c.fill(m, v)
	case f.Enum() != nil && t == connect.TypeString:
		if symbol := f.Enum().Values().ByName(protoreflect.Name(v.(string))); symbol != nil {
			return protoreflect.ValueOfEnum(symbol.Number()), nil
		}
		return protoreflect.Value{}, fmt.Errorf("the string is no value of the enum %s", f.Enum().FullName())
	case isInt && slices.Contains([]string{"int64", "sint64", "sfixed64"}, kind):
		return protoreflect.ValueOfInt64(n), nil
	case isInt && (kind == "uint64" || kind == "fixed64"):
		return protoreflect.ValueOfUint64(uint64(n)), nil
	case isInt && slices.Contains([]string{"int32", "sint32", "sfixed32"}, kind) && n == int64(int32(n)):
		return protoreflect.ValueOfInt32(int32(n)), nil
	case isInt && (kind == "uint32" || kind == "fixed32") && n == int64(uint32(n)):
		return protoreflect.ValueOfUint32(uint32(n)), nil
	case !isInt && kind == mapping.EnvelopeTypeName(t), kind == "bool" && t == connect.TypeBoolean:
		return protoreflect.ValueOf(v), nil
	}
	return protoreflect.Value{}, fmt.Errorf("the registered type %s cannot hold this %s", f.Kind(), values.Describe(v))
}

// fillLogical sets the fields of a message that stands for a logical type.
func (c *protobufCodec) fillLogical(m protoreflect.Message, v any) error {
	var parts []any
	t, isTime := v.(time.Time)
	d, isDecimal := v.(connect.Decimal)
	t = t.UTC().Truncate(c.precision)
	switch name := logicalMessage(m.Descriptor()); {
	case isDecimal && name == protoDecimal:
		parts = []any{schema.TwosComplement(d.Unscaled, 0), uint32(len(strings.TrimPrefix(d.Unscaled.String(), "-"))), int32(d.Scale)}
	case isTime && name == protoDate:
		parts = []any{int32(t.Year()), int32(t.Month()), int32(t.Day())}
	case isTime && name == protoTime:
		parts = []any{int32(t.Hour()), int32(t.Minute()), int32(t.Second()), int32(t.Nanosecond())}
	case isTime && name == protoTimestamp:
		parts = []any{t.Unix(), int32(t.Nanosecond())}
	default:
		return fmt.Errorf("the registered type %s cannot hold this %s", m.Descriptor().FullName(), values.Describe(v))
	}
	for i, part := range parts {
		m.Set(m.Descriptor().Fields().Get(i), protoreflect.ValueOf(part))
	}
	return nil
}

// Read implements codec.
func (c *protobufCodec) Read(payload []byte) (*connect.Schema, any, error) {
	if err := c.registered.Validate(payload); err != nil {
		return nil, nil, err
	}
	d, encoded, _ := c.registered.SplitIndexes(payload) // Validate has checked them
	mapped, err := c.messageOf(d)
	if err != nil {
		return nil, nil, err
	}
	m := dynamicpb.NewMessage(d)
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(encoded, m); err != nil {
		return nil, nil, err
	}
	v, err := c.readMessage(mapped.schema, m)
	return mapped.schema, v, err
}

func (c *protobufCodec) readMessage(s *connect.Schema, m protoreflect.Message) (_ any, err error) {
	mapped, v := c.messages[m.Descriptor()], connect.NewStruct(s)
	for i := range v.Values {
		if v.Values[i], err = c.readMember(mapped, m, i); err != nil {
			return nil, err
		}
	}
	return v, nil
}

// readMember returns a field of the message's Connect schema.
func (c *protobufCodec) readMember(mapped *protoMessage, m protoreflect.Message, i int) (v any, err error) {
	s := mapped.schema.Fields[i].Schema

	if i >= len(mapped.oneofs) {
		f := mapped.fields[i-len(mapped.oneofs)]
		if v, err = c.readField(s, m, f); err != nil {
			return nil, values.InField(string(f.Name()), err)
		}
		return v, nil
	}

	f := m.WhichOneof(mapped.oneofs[i])
	if f == nil {
		return nil, nil
	}

	union := connect.NewStruct(s)
	j := s.FieldIndex(string(f.Name()))
	if union.Values[j], err = c.readField(s.Fields[j].Schema, m, f); err != nil {
		return nil, values.InField(string(f.Name()), err)
	}
	return union, nil
}

func (c *protobufCodec) readField(s *connect.Schema, m protoreflect.Message, f protoreflect.FieldDescriptor) (_ any, err error) {
	switch v := m.Get(f); {
	case f.IsList():
		items := make([]any, v.List().Len())
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = c.readElement(s.Value, f, v.List().Get(i))
		}
		return items, err
	case f.IsMap():
		entries := connect.Map{}
		v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			var e connect.MapEntry
			if e.Key, err = c.readElement(s.Key, f.MapKey(), key.Value()); err == nil {
				e.Value, err = c.readElement(s.Value, f.MapValue(), value)
				entries = append(entries, e)
			}
			return err == nil
		})
		slices.SortFunc(entries, func(a, b connect.MapEntry) int { return strings.Compare(values.String(a.Key), values.String(b.Key)) })
		return values.MapOf(s, entries), err
	case f.HasPresence() && !m.Has(f) && !f.HasDefault():
		return nil, nil
	default:
		return c.readElement(s, f, v)
	}
}

func (c *protobufCodec) readElement(s *connect.Schema, f protoreflect.FieldDescriptor, v protoreflect.Value) (any, error) {
	switch v := v.Interface().(type) {
	case protoreflect.Message:
		if values.IsLogical(s) {
			return c.readLogical(s, v)
		}
		return c.readMessage(s, v)
	case protoreflect.EnumNumber:
		if symbol := f.Enum().Values().ByNumber(v); symbol != nil {
			return string(symbol.Name()), nil
		}
		return strconv.Itoa(int(v)), nil
	case int32:
		if n, fits := values.Narrow(s.Type, int64(v)); fits {
			return n, nil
		}
		return nil, fmt.Errorf("the number does not fit the type %s", s.Type)
	case uint32:
		return int64(v), nil
	case uint64:
		if c.exact {
			return connect.Decimal{Unscaled: new(big.Int).SetUint64(v)}, nil
		}
		return int64(v), nil
	case []byte:
		return append([]byte{}, v...), nil
	default:
		return v, nil
	}
}

func (c *protobufCodec) readLogical(s *connect.Schema, m protoreflect.Message) (any, error) {
	field := func(i int) protoreflect.Value { return m.Get(m.Descriptor().Fields().Get(i)) }
	number := func(i int) int { return int(field(i).Int()) }
	switch s.Name {
	case connect.DateName:
		return time.Date(number(0), time.Month(number(1)), number(2), 0, 0, 0, 0, time.UTC), nil
	case connect.TimeName:
		return time.Date(1970, 1, 1, number(0), number(1), number(2), number(3), time.UTC).Truncate(c.precision), nil
	case connect.TimestampName:
		return time.Unix(field(0).Int(), field(1).Int()).UTC().Truncate(c.precision), nil
	}
	scale, err := values.Scale(s)
	if err != nil {
		return nil, err
	}
	missing := int64(scale) - field(2).Int()
	if missing < 0 || missing > values.MaxScale {
		return nil, fmt.Errorf("the decimal has the scale %d; state it in the field's option confluent.field_meta", number(2))
	}
	factor := new(big.Int).Exp(big.NewInt(10), big.NewInt(missing), nil)
	return connect.Decimal{Unscaled: factor.Mul(factor, schema.FromTwosComplement(field(0).Bytes())), Scale: scale}, nil
}

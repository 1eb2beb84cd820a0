package convert

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/values"
)

// protoMessage is a message of a registered schema, with the Connect schema of its values. As with Confluent's converter, each
// oneof is a struct named after it and its index, and these come before the other fields.
type protoMessage struct {
	schema *connect.Schema
	oneofs []protoreflect.OneofDescriptor
	fields []protoreflect.FieldDescriptor // outside oneofs
	nodes  int                            // how many types it expands to
}

// isPartOf reports whether a number of the message belongs to a field of its schema.
func (m *protoMessage) isPartOf(field int, number protoreflect.FieldNumber) bool {
	if field < len(m.oneofs) {
		return m.oneofs[field].Fields().ByNumber(number) != nil
	}
	return m.fields[field-len(m.oneofs)].Number() == number
}

func (c *protobufCodec) messageOf(d protoreflect.MessageDescriptor) (*protoMessage, error) {
	if m, seen := c.messages[d]; m != nil {
		return m, nil
	} else if seen {
		return nil, fmt.Errorf("%s contains itself, which Connect's schemas cannot express; copy the bytes with ByteArrayConverter", d.FullName())
	}
	c.messages[d] = nil
	m := &protoMessage{schema: &connect.Schema{Type: connect.TypeStruct}}
	if !strings.HasPrefix(string(d.Name()), "ConnectDefault") {
		m.schema.Name = string(d.FullName())
	}
	if err := c.addFields(m, d); err != nil {
		delete(c.messages, d)
		return nil, err
	}
	c.messages[d] = m
	return m, nil
}

func (c *protobufCodec) addFields(m *protoMessage, d protoreflect.MessageDescriptor) error {
	add := func(to *connect.Schema, f protoreflect.FieldDescriptor) error {
		s, err := c.fieldSchema(m, f)
		if err != nil {
			return values.InField(string(f.Name()), err)
		}
		to.Fields = append(to.Fields, connect.Field{Name: string(f.Name()), Schema: s})
		return nil
	}
	for i := range d.Oneofs().Len() {
		oneof := d.Oneofs().Get(i)
		if oneof.IsSynthetic() {
			continue
		}
		name := fmt.Sprint(oneof.Name(), "_", i)
		union := &connect.Schema{Type: connect.TypeStruct, Optional: true, Name: "io.confluent.connect.protobuf.Union." + name}
		for j := range oneof.Fields().Len() {
			if err := add(union, oneof.Fields().Get(j)); err != nil {
				return err
			}
		}
		m.oneofs, m.schema.Fields = append(m.oneofs, oneof), append(m.schema.Fields, connect.Field{Name: name, Schema: union})
	}
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); f.ContainingOneof() == nil || f.ContainingOneof().IsSynthetic() {
			if err := add(m.schema, f); err != nil {
				return err
			}
			m.fields = append(m.fields, f)
		}
	}
	return nil
}

// fieldSchema returns the schema of a field of m. All fields are optional, because Protobuf's are.
func (c *protobufCodec) fieldSchema(m *protoMessage, f protoreflect.FieldDescriptor) (s *connect.Schema, err error) {
	switch {
	case f.IsMap():
		s = &connect.Schema{Type: connect.TypeMap}
		if s.Key, err = c.elementSchema(m, f.MapKey()); err == nil {
			s.Value, err = c.elementSchema(m, f.MapValue())
		}
	case f.IsList():
		s = &connect.Schema{Type: connect.TypeArray}
		s.Value, err = c.elementSchema(m, f)
	default:
		s, err = c.elementSchema(m, f)
	}
	if err != nil {
		return nil, err
	}
	optional := *s
	optional.Optional = true
	return &optional, nil
}

func (c *protobufCodec) elementSchema(m *protoMessage, f protoreflect.FieldDescriptor) (*connect.Schema, error) {
	if m.nodes++; m.nodes > mapping.MaxSchemaNodes {
		return nil, mapping.ErrSchemaTooLarge
	}
	t := connect.TypeInt64 // also for unsigned integers, whose upper half becomes negative if they have 64 bits
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return c.messageSchema(m, f)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		if c.exact {
			s := connect.DecimalSchema(0)
			s.Parameters[mapping.PrecisionKey] = "20"
			return s, nil
		}
	case protoreflect.BoolKind:
		t = connect.TypeBoolean
	case protoreflect.StringKind, protoreflect.EnumKind:
		t = connect.TypeString
	case protoreflect.BytesKind:
		t = connect.TypeBytes
	case protoreflect.FloatKind:
		t = connect.TypeFloat32
	case protoreflect.DoubleKind:
		t = connect.TypeFloat64
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		if t = connect.Type(c.parameter(f, "connect.type")); t != connect.TypeInt8 && t != connect.TypeInt16 {
			t = connect.TypeInt32
		}
	}
	return &connect.Schema{Type: t}, nil
}

func (c *protobufCodec) messageSchema(m *protoMessage, f protoreflect.FieldDescriptor) (*connect.Schema, error) {
	switch logicalMessage(f.Message()) {
	case protoDecimal:
		scale, err := strconv.Atoi(cmp.Or(c.parameter(f, "scale"), "0"))
		s := connect.DecimalSchema(scale)
		if precision := c.parameter(f, "precision"); precision != "" {
			s.Parameters[mapping.PrecisionKey] = precision
		}
		return s, err
	case protoDate:
		return connect.DateSchema(), nil
	case protoTime:
		return connect.TimeSchema(), nil
	case protoTimestamp:
		return connect.TimestampSchema(), nil
	}
	child, err := c.messageOf(f.Message())
	if err != nil {
		return nil, err
	}
	m.nodes += child.nodes
	return child.schema, nil
}

// logicalMessage returns the name of a message that stands for a logical type, or "". A schema may define a message of its own
// under such a name, so the types of the fields must match too.
func logicalMessage(d protoreflect.MessageDescriptor) string {
	var want string
	switch d.FullName() {
	case protoDecimal:
		want = "1 bytes 2 uint32 3 int32 "
	case protoDate:
		want = "1 int32 2 int32 3 int32 "
	case protoTime:
		want = "1 int32 2 int32 3 int32 4 int32 "
	case protoTimestamp:
		want = "1 int64 2 int32 "
	default:
		return ""
	}
	var got string
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); !f.IsList() {
			got += fmt.Sprint(f.Number(), " ", f.Kind(), " ")
		}
	}
	if got != want || d.Fields().Len() != strings.Count(want, " ")/2 {
		return ""
	}
	return string(d.FullName())
}

// parameter returns a parameter from the field's option confluent.field_meta, or "".
func (c *protobufCodec) parameter(f protoreflect.FieldDescriptor, key string) string {
	extension, err := c.registered.Types().FindExtensionByName("confluent.field_meta")
	if err != nil || extension.TypeDescriptor().Message() == nil {
		return ""
	}
	// The options were read without knowing the extension.
	var options descriptorpb.FieldOptions
	raw, _ := proto.Marshal(f.Options())
	if (proto.UnmarshalOptions{Resolver: c.registered.Types()}).Unmarshal(raw, &options) != nil {
		return ""
	}
	var found string
	options.ProtoReflect().Range(func(option protoreflect.FieldDescriptor, meta protoreflect.Value) bool {
		if option.FullName() != "confluent.field_meta" || option.IsList() {
			return true
		}
		if params := option.Message().Fields().ByName("params"); params != nil && params.IsMap() {
			meta.Message().Get(params).Map().Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
				if k.String() == key {
					found = v.String()
				}
				return found == ""
			})
		}
		return false
	})
	return found
}

package protobuf

import (
	"bytes"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// AppendJSON appends the payload in Protobuf's JSON mapping, with the field names of the .proto file and with zero values.
// In that mapping, a 64-bit integer is a string of digits.
func (s *Schema) AppendJSON(dst, payload []byte) (out []byte, err error) {
	defer recoverWellKnown(dst, &out, &err)
	d, b, err := s.SplitIndexes(payload)
	if err != nil {
		return dst, err
	}
	dec := decoder{types: s.types, validator: validator{budget: walk.NewBudget(len(payload))}}
	m, err := dec.decode(d, b, 1)
	if err != nil {
		return dst, err
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, Resolver: s.types}.Marshal(m)
	if err != nil {
		return dst, libraryError(err)
	}
	// protojson varies its spaces on purpose.
	buffer := bytes.NewBuffer(dst)
	if err := json.Compact(buffer, text); err != nil {
		return dst, err
	}
	return buffer.Bytes(), nil
}

// AppendPayload appends the message indexes and the message that json describes in Protobuf's JSON mapping.
func (s *Schema) AppendPayload(dst, json []byte, message string) (out []byte, err error) {
	defer recoverWellKnown(dst, &out, &err)
	d, err := s.Message(message)
	if err != nil {
		return dst, err
	}
	if err := jsonscan.CheckSurrogates(json); err != nil {
		return dst, err
	}

	tree, err := jsontree.ParsePayload(json)
	if err != nil {
		return dst, err
	}
	if err := s.checkStrings(d, tree); err != nil {
		return dst, err
	}
	m := dynamicpb.NewMessage(d)
	json = bytes.TrimPrefix(json, []byte(jsontree.ByteOrderMark))
	if err := (protojson.UnmarshalOptions{Resolver: s.types}).Unmarshal(json, m); err != nil {
		return dst, fmt.Errorf("not a valid %s: %w", d.FullName(), libraryError(err))
	}
	if out, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(s.AppendIndexes(dst, d), m); err != nil {
		return dst, libraryError(err)
	}
	// A map is one level in JSON but two in the payload, so the payload may still be too deep.
	if err := s.Validate(out[len(dst):]); err != nil {
		return dst, err
	}
	return out, nil
}

// recoverWellKnown turns a panic of protojson into an error. It recognizes well-known types by name, and panics if a schema
// declares one with other fields.
func recoverWellKnown(dst []byte, out *[]byte, err *error) {
	if r := recover(); r != nil {
		*out, *err = dst, fmt.Errorf("the message has no JSON form; import the types of google.protobuf instead of declaring them: %v", r)
	}
}

// decoder builds a message, and checks that its JSON stays within the limits, which protojson does not do.
type decoder struct {
	validator
	types *dynamicpb.Types
	size  int // an upper estimate of the JSON, apart from escapes
}

func (d *decoder) decode(descriptor protoreflect.MessageDescriptor, b []byte, depth int) (*dynamicpb.Message, error) {
	if _, err := d.message(descriptor, b, 0, depth); err != nil {
		return nil, err
	}
	if d.values > schema.MaxJSONValues {
		return nil, fmt.Errorf("%w: the payload has more than %d values", schema.ErrTooLarge, schema.MaxJSONValues)
	}
	m := dynamicpb.NewMessage(descriptor)
	if err := (proto.UnmarshalOptions{Resolver: d.types, RecursionLimit: 2 * schema.MaxPayloadDepth}).Unmarshal(b, m); err != nil {
		return nil, libraryError(err)
	}
	return m, d.measure(m, depth)
}

func (d *decoder) measure(m protoreflect.Message, depth int) error {
	fields := m.Descriptor().Fields()
	d.budget.Spend(fields.Len())
	if err := d.budget.Visit(depth); err != nil {
		return err
	}
	for i := range fields.Len() {
		f := fields.Get(i)
		d.size += len(f.Name())
		if f.Enum() != nil {
			d.size += len(f.Enum().Values().Get(0).Name())
		}
	}
	if m.Descriptor().FullName() == "google.protobuf.Any" {
		return d.measureAny(m, depth)
	}
	for f, v := range m.Range {
		if err := d.measureField(f, v, depth); err != nil {
			return walk.InField(string(f.Name()), err)
		}
	}
	return d.grow(0)
}

func (d *decoder) measureField(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) error {
	switch {
	case f.IsMap():
		for key, value := range v.Map().Range {
			d.size += len(key.String())
			if err := d.measureValue(f.MapValue(), value, depth); err != nil {
				return walk.InField(key.String(), err)
			}
		}
	case f.IsList():
		for i := range v.List().Len() {
			if err := d.measureValue(f, v.List().Get(i), depth); err != nil {
				return walk.InItem(i, err)
			}
		}
	default:
		d.size += len(f.TextName())
		return d.measureValue(f, v, depth)
	}
	return nil
}

func (d *decoder) measureValue(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) error {
	const scalarSize = 24
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return d.measure(v.Message(), depth+1)
	case protoreflect.StringKind:
		return d.grow(len(v.String()))
	case protoreflect.BytesKind:
		return d.grow(len(v.Bytes()) * 4 / 3)
	case protoreflect.EnumKind:
		if value := f.Enum().Values().ByNumber(v.Enum()); value != nil {
			return d.grow(len(value.Name()))
		}
	}
	return d.grow(scalarSize)
}

// measureAny decodes the message inside an Any, as protojson will.
func (d *decoder) measureAny(m protoreflect.Message, depth int) error {
	fields := m.Descriptor().Fields()
	url, value := m.Get(fields.ByNumber(1)).String(), m.Get(fields.ByNumber(2)).Bytes()
	if url == "" {
		return nil
	}
	t, err := d.types.FindMessageByURL(url)
	if err != nil {
		return fmt.Errorf("the Any holds the unknown type %q; import the file that declares it", walk.Clip(url))
	}
	if err := d.grow(len(url) + len(value)); err != nil {
		return err
	}
	_, err = d.decode(t.Descriptor(), value, depth+1)
	return err
}

func (d *decoder) grow(n int) error {
	if d.size += n; d.size > schema.MaxJSONSize {
		return walk.ErrSize
	}
	return nil
}

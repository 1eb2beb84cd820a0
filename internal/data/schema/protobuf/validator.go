package protobuf

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

var errMalformed = errors.New("the payload is truncated or malformed; check that it was written with this schema")

// Validate checks the message indexes and the encoded message. As in every Protobuf reader, unknown fields are allowed. A
// known field with the wrong wire type is an error.
func (s *Schema) Validate(payload []byte) error {
	_, err := s.ValidateSteps(payload)
	return err
}

// ValidateSteps is Validate, and also returns how many steps it took.
func (s *Schema) ValidateSteps(payload []byte) (int, error) {
	m, b, err := s.SplitIndexes(payload)
	if err != nil {
		return 0, err
	}
	v := validator{budget: walk.NewBudget(len(payload))}
	_, err = v.message(m, b, 0, 1)
	return v.budget.Spent(), err
}

// validator walks the wire format without building a message.
type validator struct {
	budget walk.Budget
	values int // how many a decoded message would hold
}

// message checks fields up to the end of b, or of the group with that number, and returns the rest. m is nil if unknown.
func (v *validator) message(m protoreflect.MessageDescriptor, b []byte, group protowire.Number, depth int) ([]byte, error) {
	if err := v.budget.Visit(depth); err != nil {
		return nil, err
	}
	var seen map[protowire.Number]bool
	if m != nil && m.RequiredNumbers().Len() > 0 {
		seen = map[protowire.Number]bool{}
	}
	for len(b) > 0 || group != 0 {
		number, wire, n := protowire.ConsumeTag(b)
		if n < 0 || number > protowire.MaxValidNumber {
			return nil, errMalformed
		}
		b = b[n:]
		if wire == protowire.EndGroupType && number == group {
			break
		}
		var f protoreflect.FieldDescriptor
		if m != nil {
			f = m.Fields().ByNumber(number)
		}
		var err error
		if b, err = v.field(f, number, wire, b, depth); err != nil {
			if f != nil {
				err = walk.InField(string(f.Name()), err)
			}
			return nil, err
		}
		if seen != nil && f != nil {
			seen[number] = true
		}
	}
	for i := 0; seen != nil && i < m.RequiredNumbers().Len(); i++ {
		if number := m.RequiredNumbers().Get(i); !seen[number] {
			return nil, walk.InField(string(m.Fields().ByNumber(number).Name()), errors.New("the required field is missing"))
		}
	}
	return b, nil
}

// field checks one value, and returns what follows it. f is nil if unknown.
func (v *validator) field(
	f protoreflect.FieldDescriptor, number protowire.Number, wire protowire.Type, b []byte, depth int,
) ([]byte, error) {
	v.values++
	expected := wire
	var m protoreflect.MessageDescriptor
	if f != nil {
		expected, m = wireType(f.Kind()), f.Message()
	}
	packed := wire != expected && wire == protowire.BytesType && f.IsList() && m == nil
	if wire != expected && !packed {
		return nil, fmt.Errorf("expected %s, found the wire type %d; check that it was written with this schema", f.Kind(), wire)
	}
	if wire == protowire.StartGroupType {
		return v.message(m, b, number, depth+1)
	}
	n := protowire.ConsumeFieldValue(number, wire, b)
	if n < 0 {
		return nil, errMalformed
	}
	if f == nil || wire != protowire.BytesType {
		return b[n:], nil
	}
	content, _ := protowire.ConsumeBytes(b)
	var err error
	switch {
	case packed:
		err = v.packed(expected, content)
	case m != nil:
		_, err = v.message(m, content, 0, depth+1)
	case f.Kind() == protoreflect.StringKind && f.Syntax() != protoreflect.Proto2 && !utf8.Valid(content):
		err = errors.New("a string is not UTF-8; use the type bytes for binary data")
	}
	return b[n:], err
}

func (v *validator) packed(wire protowire.Type, b []byte) error {
	for ; len(b) > 0; v.values++ {
		n := protowire.ConsumeFieldValue(1, wire, b)
		if n < 0 {
			return errMalformed
		}
		b = b[n:]
	}
	return nil
}

func wireType(k protoreflect.Kind) protowire.Type {
	switch k {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

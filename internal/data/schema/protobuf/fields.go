package protobuf

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/klamm/klamm/internal/data/schema"
)

// FieldKinds implements schema.Schema. A field has two names in JSON, and null always means that it is not set.
func (s *Schema) FieldKinds(message string) map[string]schema.Kinds {
	d, err := s.Message(message)
	if err != nil {
		return nil // AppendPayload reports it
	}

	kinds := map[string]schema.Kinds{}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		kinds[string(f.Name())] = kindsOf(f) | schema.Null
		kinds[f.JSONName()] = kindsOf(f) | schema.Null
	}
	return kinds
}

func kindsOf(f protoreflect.FieldDescriptor) schema.Kinds {
	if f.IsList() || f.IsMap() {
		return schema.Structure
	}
	return elementKinds(f)
}

func elementKinds(f protoreflect.FieldDescriptor) schema.Kinds {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return schema.Boolean
	case protoreflect.StringKind, protoreflect.BytesKind:
		return schema.String
	case protoreflect.EnumKind:
		return schema.String | schema.Number
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return messageKinds(f.Message())
	}
	return schema.Number
}

// messageKinds knows the wrappers and the times. Other well-known types are strings, and a cell that is no structure
// becomes a string anyway.
func messageKinds(d protoreflect.MessageDescriptor) schema.Kinds {
	switch {
	case isWrapper(d):
		return kindsOf(d.Fields().Get(0))
	case d.FullName() == "google.protobuf.Timestamp":
		return schema.Timestamp
	case d.FullName() == "google.type.Date":
		return schema.DateParts
	}
	return schema.Structure
}

// isWrapper reports whether JSON writes a message as the scalar that it wraps, as it does for BoolValue.
func isWrapper(d protoreflect.MessageDescriptor) bool {
	fields := d.Fields()
	return d.ParentFile().Path() == "google/protobuf/wrappers.proto" && fields.Len() == 1 && fields.Get(0).Message() == nil
}

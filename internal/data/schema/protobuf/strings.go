package protobuf

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// checkStrings refuses the strings in a message's JSON that protojson would misread, or refuse without naming their
// field. It reads only the start of a quoted number, so that "12,50" is 12, and it takes "n/a" for base64.
func (s *Schema) checkStrings(d protoreflect.MessageDescriptor, v *jsontree.Value) error {
	switch {
	case isWrapper(d):
		return s.checkValue(d.Fields().Get(0), v)
	case d.ParentFile().Path() == "google/protobuf/struct.proto": // its members are no fields
		return nil
	case v.Kind != jsontree.Object && v.Kind != jsontree.Null:
		if protojson.Unmarshal(v.Append(nil), dynamicpb.NewMessage(d)) != nil {
			return fmt.Errorf("%s is not a valid %s", walk.Clip(v.String()), d.FullName())
		}
		return nil
	case d.FullName() == "google.protobuf.Any":
		return s.checkAny(v)
	}

	for i := range v.Items {
		member := &v.Items[i]
		if err := s.checkField(s.fieldNamed(d, member.Key), member); err != nil {
			return walk.InField(member.Key, err)
		}
	}
	return nil
}

func (s *Schema) checkAny(v *jsontree.Value) error {
	t, err := s.types.FindMessageByURL(v.Get("@type").Str())
	if err != nil {
		return nil // protojson reports it
	}

	d := t.Descriptor()
	if isWrapper(d) || d.FullName() == "google.protobuf.Any" {
		v = v.Get("value")
	}
	if v == nil {
		return nil
	}
	return s.checkStrings(d, v)
}

// fieldNamed returns the field or the extension that a member stands for, or nil.
func (s *Schema) fieldNamed(d protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if f := d.Fields().ByJSONName(name); f != nil {
		return f
	}
	if f := d.Fields().ByTextName(name); f != nil {
		return f
	}
	if x, err := s.types.FindExtensionByName(protoreflect.FullName(strings.Trim(name, "[]"))); err == nil {
		return x.TypeDescriptor()
	}
	return nil
}

func (s *Schema) checkField(f protoreflect.FieldDescriptor, v *jsontree.Value) error {
	switch {
	case f == nil || v.Kind == jsontree.Null:
		return nil
	case f.IsList() && v.Kind != jsontree.Array:
		return fmt.Errorf("expected an array, found %s", v.Describe())
	case f.IsMap() && v.Kind != jsontree.Object:
		return fmt.Errorf("expected an object, found %s", v.Describe())
	case !f.IsList() && !f.IsMap():
		return s.checkValue(f, v)
	}

	for i := range v.Items {
		item := &v.Items[i]
		if f.IsList() {
			if err := s.checkValue(f, item); err != nil {
				return walk.InItem(i, err)
			}
		} else if err := s.checkValue(f.MapValue(), item); err != nil {
			return walk.InField(item.Key, err)
		}
	}
	return nil
}

func (s *Schema) checkValue(f protoreflect.FieldDescriptor, v *jsontree.Value) error {
	switch {
	case f.Message() != nil:
		return s.checkStrings(f.Message(), v)
	case v.Kind != jsontree.String:
	case f.Kind() == protoreflect.BytesKind && !isBase64(v.Text):
		return errors.New("expected bytes in base64")
	case elementKinds(f) == schema.Number && !isNumber(v.Text):
		return fmt.Errorf("expected a number such as 1234 or 12.5, found %q", walk.Clip(v.Text))
	}
	return nil
}

func isNumber(text string) bool {
	if text == "NaN" || text == "Infinity" || text == "-Infinity" {
		return true
	}
	return strings.IndexAny(text, "-0123456789") == 0 && json.Valid([]byte(text))
}

// isBase64 reports whether an encoder can have written the text, with either alphabet, and with or without padding.
func isBase64(text string) bool {
	encoding := base64.RawStdEncoding
	if strings.ContainsAny(text, "-_") {
		encoding = base64.RawURLEncoding
	}

	_, err := encoding.Strict().DecodeString(strings.TrimRight(text, "=\r\n"))
	return err == nil
}

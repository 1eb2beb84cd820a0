package streams

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// jsonUse says what a topology does with the JSON of a type.
type jsonUse struct{ encodes, decodes bool }

// jsonFields is what encoding/json does with the fields of a type, at any depth.
type jsonFields struct {
	use     jsonUse
	visited []reflect.Type
	lost    []string // the fields that it ignores without being told to
	keeps   bool     // it keeps at least one field
}

func inspectJSON(t reflect.Type, use jsonUse) *jsonFields {
	f := &jsonFields{use: use}
	f.visit(t, false)
	return f
}

// visit inspects a type. encoding/json only calls a marshaler with a pointer receiver on an addressable value.
func (f *jsonFields) visit(t reflect.Type, addressable bool) {
	if f.encodesItself(t, addressable) {
		f.keeps = true
		return
	}
	if slices.Contains(f.visited, t) {
		return
	}
	f.visited = append(f.visited, t)

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		f.visit(t.Elem(), true)
	case reflect.Array:
		f.visit(t.Elem(), addressable)
	case reflect.Map:
		f.visit(t.Elem(), false)
	case reflect.Struct:
		for field := range t.Fields() {
			f.visitField(t, field, addressable)
		}
	}
}

func (f *jsonFields) visitField(parent reflect.Type, field reflect.StructField, addressable bool) {
	target := field.Type
	if target.Kind() == reflect.Pointer {
		target = target.Elem()
	}
	isProtobuf := strings.HasPrefix(parent.Field(0).Type.PkgPath(), "google.golang.org/protobuf/")

	switch {
	case field.Tag.Get("json") == "-", field.Name == "_", field.Type.Size() == 0, target.PkgPath() == "sync":
	case field.Anonymous && target.Kind() == reflect.Struct:
		f.visit(field.Type, addressable)
	case field.IsExported():
		f.keeps = true
		f.visit(field.Type, addressable)
	case !isProtobuf: // generated messages keep only bookkeeping in such fields
		f.lost = append(f.lost, parent.String()+"."+field.Name)
	}
}

func (f *jsonFields) encodesItself(t reflect.Type, addressable bool) bool {
	pointer := t
	if t.Kind() != reflect.Pointer && t.Kind() != reflect.Interface {
		pointer = reflect.PointerTo(t)
	}
	if addressable {
		t = pointer
	}

	encodes := t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	decodes := pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	return (encodes || !f.use.encodes) && (decodes || !f.use.decodes)
}

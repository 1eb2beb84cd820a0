// Package protobuf has a serde for generated Protobuf messages with a schema registry, in Confluent's wire format.
//
// The schema is the .proto file that declares the message. As in Confluent's serializers, each file that it imports is
// registered under its import path, except for the well-known files in google/protobuf, google/type and confluent.
package protobuf

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/internal/data/schema"
	format "github.com/klamm/klamm/internal/data/schema/protobuf"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/internal/binding"
)

// Options configure a serde. The zero value registers the message's file and its imports.
type Options struct {
	// Registration says how the serde finds the schema id that it writes.
	Registration serde.Registration
}

// New returns a serde for T, which is a pointer to a generated message. It does not ask the registry yet.
//
// Decode refuses a record that holds a message with another full name. With UseLatest or ID, Append fails unless that schema
// declares the message and is backward compatible with the message's own file.
func New[T proto.Message](registry *serde.Registry, o Options) (serde.Serde[T], error) {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Pointer || t == reflect.TypeFor[*dynamicpb.Message]() {
		return nil, fmt.Errorf("%s is not a pointer to a generated message; generate the type with protoc-gen-go", t)
	}
	message := (*new(T)).ProtoReflect().Descriptor()
	file, own, err := describer{}.describe(message.ParentFile())
	if err != nil {
		return nil, err
	}
	s := &codec[T]{name: message.FullName(), goType: t.Elem(), own: own}
	s.binding, err = binding.New(registry, o.Registration, binding.Format[*format.Schema, plan]{
		Type:       schema.Protobuf,
		Parse:      format.Parse,
		Text:       file.Schema,
		References: file.References,
		Name:       string(s.name),
		ForWriting: s.forWriting,
		ForReading: s.forReading,
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// describer turns descriptors into the text of .proto files. It holds the imports that it has done, by path.
type describer map[string]serde.Reference

func (d describer) describe(file protoreflect.FileDescriptor) (r serde.Reference, parsed *format.Schema, err error) {
	r.Name = file.Path()
	for i := range file.Imports().Len() {
		imported := file.Imports().Get(i).FileDescriptor
		if format.IsBuiltIn(imported.Path()) {
			continue
		}
		if _, done := d[imported.Path()]; !done {
			if d[imported.Path()], _, err = d.describe(imported); err != nil {
				return r, nil, err
			}
		}
		r.References = append(r.References, d[imported.Path()])
	}
	imports, err := binding.Imports(r.References)
	if err != nil {
		return r, nil, err
	}
	descriptor, err := proto.Marshal(protodesc.ToFileDescriptorProto(file))
	if err == nil {
		parsed, err = format.Parse(base64.StdEncoding.EncodeToString(descriptor), imports)
	}
	if err != nil {
		return r, nil, fmt.Errorf("%s cannot be used as a schema: %w", file.Path(), err)
	}
	r.Schema = parsed.Canonical()
	return r, parsed, nil
}

type codec[T proto.Message] struct {
	binding *binding.Binding[*format.Schema, plan]
	own     *format.Schema
	name    protoreflect.FullName
	goType  reflect.Type // the struct that T points to
}

// plan locates the serde's message in one schema from the registry.
type plan struct {
	registered *format.Schema
	indexes    []byte
}

func (s *codec[T]) forReading(registered *format.Schema) (plan, error) {
	message, err := registered.Message(string(s.name))
	if err != nil {
		return plan{}, err
	}
	return plan{registered, registered.AppendIndexes(nil, message)}, nil
}

func (s *codec[T]) forWriting(registered *format.Schema) (plan, error) {
	if breaking := schema.Breaking(registered.Changes(s.own, schema.Options{})); len(breaking) > 0 {
		return plan{}, fmt.Errorf("it cannot hold data of the generated code: %s", breaking[0].Message)
	}
	return s.forReading(registered)
}

// Append implements serde.Serde.
func (s *codec[T]) Append(ctx context.Context, dst []byte, f serde.Field, v T) ([]byte, error) {
	w, err := s.binding.Writer(ctx, f)
	if err != nil {
		return dst, err
	}
	start := append(w.AppendID(dst), w.Codec.indexes...)
	// Equal keys must have equal bytes, or they go to different partitions. Values do not pay for sorting their maps.
	out, err := proto.MarshalOptions{Deterministic: f.IsKey}.MarshalAppend(start, v)
	if err != nil {
		return dst, w.EncodeError(f, explain(&w.Codec, out, len(start), err))
	}
	return out, nil
}

// explain adds the field to an error of the library, if the library has encoded enough to find it.
func explain(p *plan, out []byte, start int, err error) error {
	if len(out) < start {
		return err
	}
	if field, ok := p.registered.Validate(out[start-len(p.indexes):]).(*schema.FieldError); ok {
		return fmt.Errorf("%s: %w", field.Path, err)
	}
	return err
}

// Decode implements serde.Serde.
func (s *codec[T]) Decode(ctx context.Context, f serde.Field, data []byte) (v T, err error) {
	r, payload, err := s.binding.Reader(ctx, f, data)
	if err != nil {
		return v, err
	}
	encoded, ok := bytes.CutPrefix(payload, r.Codec.indexes)
	if !ok {
		// Writers have more than one way to spell the same indexes.
		var message protoreflect.MessageDescriptor
		if message, encoded, err = r.Codec.registered.SplitIndexes(payload); err != nil {
			return v, r.DecodeError(f, err)
		}
		if message.FullName() != s.name {
			return v, r.DecodeError(f, fmt.Errorf("the record holds a %s, but the serde is for %s", message.FullName(), s.name))
		}
	}
	decoded := reflect.New(s.goType).Interface().(T)
	// Merge spares the library a reset of the new message.
	if err := (proto.UnmarshalOptions{Merge: true, RecursionLimit: schema.MaxPayloadDepth}).Unmarshal(encoded, decoded); err != nil {
		// The validator's error names the field.
		return v, r.DecodeError(f, cmp.Or(r.Codec.registered.Validate(payload), err))
	}
	return decoded, nil
}

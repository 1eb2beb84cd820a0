// Package protobuf parses, prints and compares Protobuf schemas, and converts their payloads to and from JSON.
package protobuf

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// Schema is a parsed .proto file. It implements [schema.Schema].
type Schema struct {
	file      protoreflect.FileDescriptor
	types     *dynamicpb.Types // of the file and all that it imports
	canonical string
	sources   map[string]string // the imports by name
	// explicitEntries says that the text spells out map entries as messages. Only then do they count in message indexes.
	explicitEntries bool
}

// Parse parses the text of a .proto file, or a FileDescriptorProto in base64; imports may have either form too. The files
// for which [IsBuiltIn] is true need not be among them.
func Parse(text string, imports []schema.Import) (s *Schema, err error) {
	if err := schema.CheckSize(text, imports); err != nil {
		return nil, err
	}
	// protocompile's own driver, which this package replaces, also turns panics on malformed input into errors.
	defer func() {
		if r := recover(); r != nil {
			s, err = nil, fmt.Errorf("malformed Protobuf schema: %v", r)
		}
	}()
	l := newLoader(imports)
	f, err := l.compile(rootName, text)
	if err != nil {
		return nil, err
	}
	s = &Schema{file: f.descriptor, types: dynamicpb.NewTypes(l.registry), sources: l.sources, explicitEntries: f.explicitEntries}
	s.canonical = (&printer{types: s.types, keepEntries: f.explicitEntries}).print(s.file)
	if err := schema.CheckSize(s.canonical, nil); err != nil {
		return nil, fmt.Errorf("in canonical form: %w", err)
	}
	return s, nil
}

// Type returns [schema.Protobuf].
func (s *Schema) Type() schema.Type { return schema.Protobuf }

// Name returns the full name of the first message, or of the first enum if the file has no message.
func (s *Schema) Name() string {
	switch {
	case s.file.Messages().Len() > 0:
		return string(s.file.Messages().Get(0).FullName())
	case s.file.Enums().Len() > 0:
		return string(s.file.Enums().Get(0).FullName())
	}
	return ""
}

// Canonical returns the file in the layout of Confluent's registry, without comments and with fully qualified type names.
func (s *Schema) Canonical() string { return s.canonical }

// Normalized returns the canonical text with sorted imports, fields, enum values and reservations. Messages keep their
// order, because payloads refer to them by position.
func (s *Schema) Normalized() string { return (&printer{types: s.types, sorted: true}).print(s.file) }

// Resolution returns a hash of the text that each import path stands for.
func (s *Schema) Resolution() [sha256.Size]byte {
	texts := make(map[string][sha256.Size]byte, len(s.sources))
	for name, text := range s.sources {
		texts[name] = sha256.Sum256([]byte(text))
	}

	return walk.HashNames(texts)
}

// Serialized returns the file's descriptor in base64, which the registry's API calls format=serialized.
func (s *Schema) Serialized() string {
	// Only required fields that are missing can fail, and AllowPartial permits them.
	b, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(protodesc.ToFileDescriptorProto(s.file))
	return base64.StdEncoding.EncodeToString(b)
}

// Compiled returns the file's descriptor.
func (s *Schema) Compiled() protoreflect.FileDescriptor { return s.file }

// Types resolves the messages and extensions of the file and its imports.
func (s *Schema) Types() *dynamicpb.Types { return s.types }

package protobuf

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

var errIndexes = errors.New("the payload does not begin with valid message indexes; write it with a Protobuf serializer")

// AppendIndexes appends the message indexes of m: the path to it from its file, with the short form for the first message.
func (s *Schema) AppendIndexes(dst []byte, m protoreflect.MessageDescriptor) []byte {
	var path []int
	for d := protoreflect.Descriptor(m); d.Parent() != nil; d = d.Parent() {
		path = append(path, s.index(d))
	}
	if len(path) == 1 && path[0] == 0 {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(path)))
	for _, i := range slices.Backward(path) {
		dst = binary.AppendVarint(dst, int64(i))
	}
	return dst
}

// SplitIndexes returns the message that a payload's indexes select, and the encoded message, which aliases the payload.
func (s *Schema) SplitIndexes(payload []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	count, size := binary.Varint(payload)
	if size <= 0 || count < 0 {
		return nil, nil, errIndexes
	}
	rest = payload[size:]
	messages := s.file.Messages()
	for range max(count, 1) {
		var i int64
		if count > 0 {
			if i, size = binary.Varint(rest); size <= 0 {
				return nil, nil, errIndexes
			}
			rest = rest[size:]
		}
		if m = s.messageAt(messages, i); m == nil {
			return nil, nil, fmt.Errorf("the schema has no message with the index %d; check that the payload was written with this schema", i)
		}
		messages = m.Messages()
	}
	return m, rest, nil
}

// index returns the number of a message among its siblings. Confluent's Java client numbers the messages that the registered
// text declares, so the entry of a map<K, V> field does not count.
func (s *Schema) index(m protoreflect.Descriptor) int {
	index := m.Index()
	if parent, nested := m.Parent().(protoreflect.MessageDescriptor); nested && !s.explicitEntries {
		for i := range m.Index() {
			if parent.Messages().Get(i).IsMapEntry() {
				index--
			}
		}
	}
	return index
}

// messageAt is the reverse of index. If that selects no message, the writer counts the other way, as some clients always do.
func (s *Schema) messageAt(messages protoreflect.MessageDescriptors, i int64) protoreflect.MessageDescriptor {
	if i < 0 || i >= int64(messages.Len()) {
		return nil
	}
	withEntries := messages.Get(int(i))
	if withEntries.IsMapEntry() {
		withEntries = nil
	} else if s.explicitEntries || withEntries.Parent() == s.file {
		return withEntries
	}
	for j := range messages.Len() {
		if m := messages.Get(j); !m.IsMapEntry() {
			if i--; i < 0 {
				return m
			}
		}
	}
	return withEntries
}

func declaredMessages(messages protoreflect.MessageDescriptors) []protoreflect.MessageDescriptor {
	return slices.DeleteFunc(all(messages), protoreflect.MessageDescriptor.IsMapEntry)
}

// Message returns a message of the file by its name, with or without the package. The empty name selects the first.
func (s *Schema) Message(name string) (protoreflect.MessageDescriptor, error) {
	if s.file.Messages().Len() == 0 {
		return nil, errors.New("the schema declares no message")
	}
	if name == "" {
		return s.file.Messages().Get(0), nil
	}
	for _, full := range []string{strings.TrimPrefix(name, "."), string(s.file.Package()) + "." + name} {
		t, err := s.types.FindMessageByName(protoreflect.FullName(full))
		if err == nil && t.Descriptor().ParentFile() == s.file && !t.Descriptor().IsMapEntry() {
			return t.Descriptor(), nil
		}
	}
	return nil, fmt.Errorf("the schema has no message %q; its first message is %s", walk.Clip(name), s.Name())
}

// Package decode converts keys and values that have no schema id to JSON: binary numbers, MessagePack, Protobuf by a local
// descriptor, and the records of the brokers' internal topics.
package decode

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
)

// The names of formats that this package treats in a special way.
const (
	// Internal is the format of the topics for which IsInternal is true.
	Internal = "internal"
	// ProtobufPrefix is followed by the full name of a message.
	ProtobufPrefix = "protobuf:"

	messagePack = "msgpack"
)

// Names returns the names of the formats that need no descriptor.
func Names() []string {
	return []string{"int16", "int32", "int64", "uint32", "uint64", "float32", "float64", "uuid", messagePack, Internal}
}

// Func converts the key or the value of a record to JSON. data is never nil. It is safe for concurrent use.
type Func func(r *kgo.Record, data []byte) ([]byte, error)

// Formats are the formats of keys and values. A part whose Func is nil stays as it is.
type Formats struct{ Key, Value Func }

// Parse returns a format for a part of records, or nil if the name is empty. descriptors may be nil.
func Parse(name string, part schema.Part, descriptors *Descriptors) (Func, error) {
	if message, ok := strings.CutPrefix(name, ProtobufPrefix); ok {
		return descriptors.format(message)
	}

	switch name {
	case "":
		return nil, nil
	case messagePack:
		return func(_ *kgo.Record, data []byte) ([]byte, error) { return messagePackToJSON(data) }, nil
	case Internal:
		return func(r *kgo.Record, data []byte) ([]byte, error) { return internalToJSON(r, part, data) }, nil
	}

	if format := fixedWidth(name); format != nil {
		return format, nil
	}
	return nil, fmt.Errorf("%.100q is not one of %s or %sMESSAGE", name, strings.Join(Names(), ", "), ProtobufPrefix)
}

// Any reports whether Apply changes anything.
func (f Formats) Any() bool { return f.Key != nil || f.Value != nil }

// Apply converts the parts of r, and puts them into decoded. A part that does not have its format keeps its bytes, and the
// error is a *subjects.RecordError for it.
func (f Formats) Apply(r *kgo.Record, decoded *records.Decoded) (err error) {
	convert := func(format Func, part schema.Part, data []byte) ([]byte, bool) {
		if data == nil {
			return nil, false
		}

		converted, fault := format(r, data)
		if fault != nil {
			err = &subjects.RecordError{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Part: part, Err: fault}
			return data, false
		}
		return converted, true
	}

	if f.Key != nil {
		decoded.Key, decoded.KeyIsJSON = convert(f.Key, schema.Key, r.Key)
	}
	if f.Value != nil {
		decoded.Value, decoded.ValueIsJSON = convert(f.Value, schema.Value, r.Value)
	}
	return err
}

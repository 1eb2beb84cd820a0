package decode

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// prefixBytes is the size of the type before a key, and of the version before a value.
const prefixBytes = 2

// messagesOf returns the functions that create the key and the value for a type of record, or nil for an ordinary topic.
func messagesOf(topic string) (key, value func(int16) wire.Message) {
	switch topic {
	case "__consumer_offsets":
		return wire.NewGroupRecordKey, wire.NewGroupRecordValue
	case "__transaction_state":
		return wire.NewTransactionRecordKey, wire.NewTransactionRecordValue
	case "__share_group_state":
		return wire.NewShareRecordKey, wire.NewShareRecordValue
	}

	return nil, nil
}

// IsInternal reports whether coordinators keep their state in a topic.
func IsInternal(topic string) bool {
	key, _ := messagesOf(topic)
	return key != nil
}

// internalToJSON returns a coordinator's key with its type, or its value with its version. The other names are Kafka's.
func internalToJSON(r *kgo.Record, part schema.Part, data []byte) ([]byte, error) {
	newKey, newValue := messagesOf(r.Topic)
	if newKey == nil {
		return nil, errors.New("the topic is not __consumer_offsets, __transaction_state or __share_group_state")
	}
	if len(r.Key) < prefixBytes || len(data) < prefixBytes {
		return nil, errors.New("the record has no type or no version")
	}

	kind := int16(signed(r.Key[:prefixBytes]))
	message, version := newKey(kind), int16(0)
	if part == schema.Value {
		message, version = newValue(kind), int16(signed(data[:prefixBytes]))
	}
	if message == nil {
		return nil, fmt.Errorf("the type %d is unknown", kind)
	}
	if lowest, highest := message.Versions(); version < lowest || version > highest {
		return nil, fmt.Errorf("version %d of the type %d is unknown", version, kind)
	}

	decoder := wire.NewDecoder(data[prefixBytes:])
	message.Decode(&decoder, version)
	if err := decoder.Err(); err != nil {
		return nil, err
	}

	fields := reflect.ValueOf(message).Elem()
	head := fmt.Appendf(nil, `{"version":%d`, version)
	if part == schema.Key {
		head = fmt.Appendf(nil, `{"type":%q`, strings.TrimSuffix(fields.Type().Name(), "Key"))
	}
	return appendFields(head, fields), nil
}

// appendFields appends the fields of a message to an object that has been begun, and ends that.
func appendFields(b []byte, message reflect.Value) []byte {
	for i := range message.NumField() {
		field := message.Type().Field(i)
		if !field.IsExported() || field.Type == reflect.TypeFor[*wire.Tags]() {
			continue
		}

		if b[len(b)-1] != '{' {
			b = append(b, ',')
		}
		b = fmt.Appendf(b, `"%s%s":`, strings.ToLower(field.Name[:1]), field.Name[1:])
		b = appendField(b, message.Field(i))
	}

	return append(b, '}')
}

func appendField(b []byte, v reflect.Value) []byte {
	if id, ok := v.Interface().(wire.UUID); ok {
		return appendJSON(b, id.String())
	}

	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return appendField(b, v.Elem())
	case v.Kind() == reflect.Struct:
		return appendFields(append(b, '{'), v)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8 && !v.IsNil():
		b = append(b, '[')
		for i := range v.Len() {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendField(b, v.Index(i))
		}
		return append(b, ']')
	}
	return appendJSON(b, v.Interface())
}

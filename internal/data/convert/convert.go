// Package convert has Connect's converters, which turn values into the bytes of records and back. They have the class names and
// the keys of Kafka's and Confluent's converters, and write the same formats.
package convert

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/schema"
)

// Converter converts the keys, the values or the headers of one task. It is not safe for concurrent use. An outage of the schema
// registry gives a retriable error; any other error means that the record is bad.
type Converter interface {
	// Encode returns the bytes of a value in a new slice, or nil for null. The schema may be nil.
	Encode(ctx context.Context, topic string, s *connect.Schema, v any) ([]byte, error)
	// Decode returns the value of data, which is nil for null. The value may refer to data.
	Decode(ctx context.Context, topic string, data []byte) (*connect.Schema, any, error)
}

// Plugin describes a converter.
type Plugin struct {
	connect.Definition
	// ForRecords and ForHeaders say whether it converts keys and values, and whether it converts headers.
	ForRecords, ForHeaders bool

	open func(c connect.Config, part schema.Part) (Converter, error)
}

// Plugins returns all converters.
func Plugins() []Plugin {
	return append(simplePlugins(), jsonPlugin(), avroPlugin(), protobufPlugin(), jsonSchemaPlugin())
}

// New returns a converter for keys or for values. The properties lack the prefix "key.converter." or "value.converter.". It does
// no I/O except for reading certificates.
func New(class string, properties map[string]string, isKey bool) (Converter, error) {
	part := schema.Value
	if isKey {
		part = schema.Key
	}
	return open(class, properties, part, func(p Plugin) bool { return p.ForRecords })
}

// NewHeader returns a converter for headers.
func NewHeader(class string, properties map[string]string) (Converter, error) {
	return open(class, properties, schema.Value, func(p Plugin) bool { return p.ForHeaders })
}

func open(class string, properties map[string]string, part schema.Part, usable func(Plugin) bool) (Converter, error) {
	var known []string
	for _, p := range Plugins() {
		if !usable(p) {
			continue
		}
		short := p.Class[strings.LastIndexByte(p.Class, '.')+1:]
		if class != p.Class && class != short && class+"Converter" != short {
			known = append(known, short)
			continue
		}
		config, err := p.Parse(properties)
		if err != nil {
			return nil, err
		}
		return p.open(config, part)
	}
	return nil, fmt.Errorf("the converter %q is unknown; use one of %s", class, strings.Join(known, ", "))
}

// SchemaHeader returns the name of the record header in which newer clients identify the schema of a key or value, or "" if the
// converter uses no registry. If a record has that header, pass its value followed by the record's bytes to Decode.
func SchemaHeader(c Converter) string {
	if r, ok := c.(*registryConverter); !ok {
		return ""
	} else if r.part == schema.Key {
		return schema.KeyHeader
	}
	return schema.ValueHeader
}

// Package convert has Connect's converters, which turn values into the bytes of records and back. They have the class names and
// the keys of Kafka's, Confluent's and Apicurio's converters, and write the same formats.
package convert

import (
	"context"
	"fmt"
	"slices"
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

// HeaderUser is a Converter that may keep the id of a schema in the headers of a record. Callers that have the record use these
// methods instead of Encode and Decode.
type HeaderUser interface {
	// EncodeWithHeaders also returns the headers to add.
	EncodeWithHeaders(ctx context.Context, topic string, s *connect.Schema, v any) ([]byte, []Header, error)
	// DecodeWithHeaders also takes the record's headers.
	DecodeWithHeaders(ctx context.Context, topic string, data []byte, headers []Header) (*connect.Schema, any, error)
}

// RecordEncoder is a Converter of values that also reads the headers of their records. Callers that have the record use
// this method instead of Encode.
type RecordEncoder interface {
	// EncodeValue returns the bytes of the record's value.
	EncodeValue(ctx context.Context, r *connect.Record) ([]byte, error)
}

// Header is a header of a record in Kafka.
type Header struct {
	Key   string
	Value []byte
}

// Plugin describes a converter.
type Plugin struct {
	connect.Definition
	// ForRecords and ForHeaders say whether it converts keys and values, and whether it converts headers.
	ForRecords, ForHeaders bool

	open func(c settings, part schema.Part) (Converter, error)
}

// settings are what a converter is opened with.
type settings struct {
	connect.Config
	defaults *connect.Defaults
	home     HomeRegistry
}

// defaultsIf returns the converter's defaults if it replaces nulls, and otherwise nil. remedy is the setting that stops that.
func (s settings) defaultsIf(replaces bool, remedy string) *connect.Defaults {
	if !replaces {
		return nil
	}

	s.defaults.Remedy = remedy
	return s.defaults
}

// Configured is a converter with what it has to tell the user. Both name keys without their prefix.
type Configured struct {
	Converter
	// Warnings are about the keys of older versions. Each begins with a key.
	Warnings []string
	// Defaults replaces the converter's nulls, if it does that. It is never nil.
	Defaults *connect.Defaults
}

// Plugins returns all converters. A short name means the first that has it.
func Plugins() []Plugin {
	return append(simplePlugins(),
		jsonPlugin(), avroPlugin(), protobufPlugin(), jsonSchemaPlugin(), apicurioAvroPlugin(), apicurioJSONPlugin(),
		cloudEventsPlugin())
}

// New returns a converter for keys or for values. The properties lack the prefix "key.converter." or "value.converter.". It does
// no I/O except for reading certificates.
func New(class string, properties map[string]string, isKey bool) (Converter, error) {
	c, err := Configure(class, properties, isKey)
	return c.Converter, err
}

// Configure is like New, for a caller that passes warnings on.
func Configure(class string, properties map[string]string, isKey bool) (Configured, error) {
	return HomeRegistry{}.Configure(class, properties, isKey)
}

// NewJSON returns a JsonConverter that replaces nulls through defaults, or keeps them if that is nil.
func NewJSON(properties map[string]string, defaults *connect.Defaults) (Converter, error) {
	c, err := jsonPlugin().openWith(properties, &connect.Defaults{})
	if err == nil {
		c.(*jsonConverter).codec.Defaults = defaults
	}
	return c, err
}

// ConfigureHeader returns a converter for headers.
func ConfigureHeader(class string, properties map[string]string) (Configured, error) {
	return HomeRegistry{}.open(class, properties, schema.Value, func(p Plugin) bool { return p.ForHeaders })
}

func (h HomeRegistry) open(
	class string, properties map[string]string, part schema.Part, usable func(Plugin) bool,
) (Configured, error) {
	var known []string
	for _, p := range Plugins() {
		if !usable(p) {
			continue
		}
		short := shortName(p.Class)
		if !p.isCalled(class) {
			if slices.Contains(known, short) {
				short = p.Class
			}
			known = append(known, short)
			continue
		}
		config, err := p.Parse(h.complete(p, properties))
		if err != nil {
			return Configured{}, err
		}

		c := Configured{Warnings: config.Warnings(), Defaults: &connect.Defaults{}}
		c.Converter, err = p.open(settings{config, c.Defaults, h}, part)
		return c, err
	}
	return Configured{}, fmt.Errorf("the converter %q is unknown; use one of %s", class, strings.Join(known, ", "))
}

// Keys returns the keys of the converter that a class names, or nil.
func Keys(class string) []connect.Key {
	for _, p := range Plugins() {
		if p.isCalled(class) {
			return p.Keys
		}
	}

	return nil
}

func (p Plugin) isCalled(class string) bool {
	short := shortName(p.Class)
	return class == p.Class || class == short || class+"Converter" == short
}

// openWith returns a converter of values for use inside another converter or a transform.
func (p Plugin) openWith(properties map[string]string, defaults *connect.Defaults) (Converter, error) {
	config, err := p.Parse(properties)
	if err != nil {
		return nil, err
	}
	return p.open(settings{Config: config, defaults: defaults}, schema.Value)
}

// CheckRegistry tries the connection to a converter's schema registry, if it uses one. It writes nothing.
func CheckRegistry(ctx context.Context, c Converter) error {
	if user, ok := c.(interface{ checkRegistry(context.Context) error }); ok {
		return user.checkRegistry(ctx)
	}
	return nil
}

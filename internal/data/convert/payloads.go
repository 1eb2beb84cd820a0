package convert

import (
	"errors"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/internal/data/convert/avrovalue"
	"github.com/klamm/klamm/internal/data/schema"
)

// Payloads converts the payloads of one registered schema, for a caller that talks to the registry itself. It is not safe for
// concurrent use.
type Payloads struct {
	codec codec
	// fields is for an Avro record, or for the first Protobuf message. It may be nil, and so may each message's fields.
	fields   *Fields
	messages map[protoreflect.MessageDescriptor]*Fields
}

// formatOf returns a format in which null stays null and JSON has decimals as numbers.
func formatOf(t schema.Type) format {
	switch t {
	case schema.Protobuf:
		return protobufFormat{}
	case schema.JSON:
		return jsonSchemaFormat{json: jsonCodec{Encoder: connectjson.Encoder{NumericDecimals: true}}}
	}
	return avroFormat{avrovalue.Format{Metadata: true}}
}

// Derive returns the text of the schema to register for a Connect schema.
func Derive(t schema.Type, s *connect.Schema) (string, error) { return formatOf(t).derive(s) }

// The parameters in which Payloads.Schema keeps the logical type and the aliases of an Avro field.
const (
	LogicalTypeParameter = avrovalue.LogicalTypeParameter
	AliasesParameter     = avrovalue.AliasesParameter
)

// NewPayloads prepares a schema for use.
func NewPayloads(s schema.Schema) (*Payloads, error) {
	f := formatOf(s.Type())
	if avro, ok := f.(avroFormat); ok {
		avro.Annotate = true
		f = avro
	}

	c, err := f.compile(s)
	p := &Payloads{codec: c}
	if err != nil {
		return p, err
	}

	switch c := c.(type) {
	case *avrovalue.Codec:
		p.fields = newAvroFields(c)
	case *protobufCodec:
		c.precision = time.Microsecond // Connect's own times have milliseconds
		p.messages = map[protoreflect.MessageDescriptor]*Fields{}
	}
	return p, nil
}

// Schema returns the schema of the values. message names a Protobuf message, and "" means the first.
func (p *Payloads) Schema(message string) (*connect.Schema, error) {
	switch c := p.codec.(type) {
	case *avrovalue.Codec:
		return c.Schema(), nil
	case *protobufCodec:
		d, err := c.registered.Message(message)
		if err != nil {
			return nil, err
		}
		m, err := c.messageOf(d)
		if err != nil {
			return nil, err
		}
		return m.schema, nil
	}
	if s := p.codec.(*jsonSchemaCodec).schema; s != nil {
		return s, nil
	}
	return nil, errors.New("the schema allows values of several types, contains itself or refers to another document")
}

// Append appends the payload for a value of a schema that Schema has returned.
func (p *Payloads) Append(dst []byte, s *connect.Schema, v any) ([]byte, error) {
	return p.codec.Append(dst, s, v)
}

// Read returns the value of a payload, and may refer to it.
func (p *Payloads) Read(payload []byte) (*connect.Schema, any, error) { return p.codec.Read(payload) }

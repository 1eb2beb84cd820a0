package convert

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

var errNoEnvelope = errors.New(`with schemas.enable=true, JSON must have exactly the members "schema" and "payload"; ` +
	"for plain JSON, set the converter's schemas.enable=false")

// jsonConverter writes JSON, by default in an envelope that also has the schema.
type jsonConverter struct {
	codec    jsonCodec
	envelope bool
	fixed    *connect.Schema // from schema.content, or nil
	texts    mapping.Cache[*connect.Schema, []byte]
	schemas  mapping.Cache[string, *connect.Schema]
	buffer   []byte
	plain    plainReader
	// lastPrefix is the start of the last envelope, up to its payload, and lastSchema is the schema in it.
	lastPrefix []byte
	lastSchema *connect.Schema
}

func jsonPlugin() Plugin {
	keys := append(jsonCodecKeys(),
		connect.Key{Name: "schemas.enable", Type: connect.KeyBoolean, Default: "true", Importance: connect.High,
			Doc: "Whether each record holds its schema, in an object with the members schema and payload."},
		connect.Key{Name: "schema.content", Doc: "The schema of all records that a sink reads. They then have no envelope."},
		connect.Key{Name: "schemas.cache.size", Type: connect.KeyInt, Default: "1000", Importance: connect.Low, Doc: "Has no effect."},
	)
	return Plugin{
		Definition: connect.Definition{Class: "org.apache.kafka.connect.json.JsonConverter", Keys: keys},
		ForRecords: true, ForHeaders: true, open: newJSONConverter,
	}
}

func newJSONConverter(config settings, _ schema.Part) (Converter, error) {
	c := &jsonConverter{
		codec: newJSONCodec(config), envelope: config.Bool("schemas.enable"),
		texts: mapping.Cache[*connect.Schema, []byte]{}, schemas: mapping.Cache[string, *connect.Schema]{},
	}
	if text := config.String("schema.content"); text != "" && c.envelope {
		tree, err := jsontree.ParseSchema(text)
		if err == nil {
			c.fixed, err = c.codec.readSchema(tree)
		}
		if err != nil {
			return nil, &connect.KeyError{Key: "schema.content", Reason: err.Error()}
		}
	}
	return c, nil
}

// Encode implements Converter.
func (c *jsonConverter) Encode(_ context.Context, _ string, s *connect.Schema, v any) ([]byte, error) {
	if s == nil && v == nil {
		return nil, nil
	}
	out := c.buffer[:0]
	if c.envelope {
		text, err := c.texts.Get(s, func() ([]byte, error) { return c.codec.appendSchema(nil, s, "") })
		if err != nil {
			return nil, err
		}
		out = append(append(append(out, `{"schema":`...), text...), `,"payload":`...)
	}
	out, err := c.codec.Append(out, s, v)
	if err != nil {
		return nil, err
	}
	if c.envelope {
		out = append(out, '}')
	}
	c.buffer = out
	return slices.Clone(out), nil
}

// Decode implements Converter.
func (c *jsonConverter) Decode(_ context.Context, _ string, data []byte) (*connect.Schema, any, error) {
	if data == nil || len(data) == 0 && !c.envelope {
		return nil, nil, nil
	}
	if s, payload, ok := c.knownSchema(data); ok {
		if v, ok := c.plain.read(c.codec, s, payload); ok {
			return s, v, nil
		}
	}

	tree, err := jsontree.ParsePayload(data)
	if err != nil {
		if _, _, headerErr := schema.ParseHeader(data); headerErr == nil {
			err = errors.New("it begins with a schema id; use AvroConverter, ProtobufConverter or JsonSchemaConverter")
		}
		return nil, nil, fmt.Errorf("the record is not JSON: %w", err)
	}
	s := c.fixed
	if c.envelope && s == nil {
		if s, tree, err = c.open(tree); err != nil {
			return nil, nil, err
		}
	}
	v, err := c.codec.read(s, tree)
	return s, v, err
}

// open returns the schema and the payload of an envelope, and remembers how it begins.
func (c *jsonConverter) open(envelope *jsontree.Value) (*connect.Schema, *jsontree.Value, error) {
	s, err := c.schemaOf(envelope)
	if err != nil {
		return nil, nil, err
	}

	c.lastPrefix = append(envelope.Get("schema").Append(append(c.lastPrefix[:0], `{"schema":`...)), `,"payload":`...)
	c.lastSchema = s
	return s, envelope.Get("payload"), nil
}

// knownSchema returns a record's schema and its payload, unless that takes parsing an envelope.
func (c *jsonConverter) knownSchema(data []byte) (_ *connect.Schema, payload []byte, ok bool) {
	if !c.envelope || c.fixed != nil {
		return c.fixed, data, true
	}

	payload, ok = c.payloadAfterLastSchema(data)
	return c.lastSchema, payload, ok
}

// payloadAfterLastSchema returns the payload of an envelope that begins like the last one. Most records repeat their
// predecessor's schema, which is usually longer than the payload.
func (c *jsonConverter) payloadAfterLastSchema(data []byte) ([]byte, bool) {
	rest, same := bytes.CutPrefix(data, c.lastPrefix)
	rest, closed := bytes.CutSuffix(rest, []byte("}"))
	return rest, c.lastPrefix != nil && same && closed && !bytes.HasPrefix(rest, []byte(jsontree.ByteOrderMark))
}

// schemaOf returns the schema in an envelope. Equal schemas get one address, by which transforms and sinks cache their work.
func (c *jsonConverter) schemaOf(envelope *jsontree.Value) (*connect.Schema, error) {
	tree := envelope.Get("schema")
	if tree == nil || envelope.Get("payload") == nil || len(envelope.Items) != 2 {
		return nil, errNoEnvelope
	}
	if tree.Is(jsontree.Null) {
		return nil, nil
	}
	c.buffer = tree.Append(c.buffer[:0])
	if s, ok := c.schemas[string(c.buffer)]; ok {
		return s, nil
	}
	return c.schemas.Get(string(c.buffer), func() (*connect.Schema, error) {
		s, err := c.codec.readSchema(tree)
		if err != nil {
			return nil, fmt.Errorf("the record's schema: %w", err)
		}
		return s, nil
	})
}

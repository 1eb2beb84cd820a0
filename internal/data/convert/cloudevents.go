package convert

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
)

// cloudEventsConverter writes Debezium's change events as CloudEvents in structured mode.
type cloudEventsConverter struct {
	maker *cloudEventMaker
	// event and data convert the whole event and its attribute data.
	event, data Converter
	// registry has the URLs of the schema registry if data is Avro.
	registry string
	decoded  mapping.Cache[[2]*connect.Schema, *connect.Schema]
}

func cloudEventsPlugin() Plugin {
	format := func(name, doc string) connect.Key {
		return connect.Key{Name: name, Default: "json", Values: []string{"json", "avro"}, Doc: doc}
	}
	keys := append([]connect.Key{
		format("serializer.type", "The format of the event."),
		format("data.serializer.type", "The format of its attribute data."),
		{Name: "json.*", Doc: "The keys of JsonConverter, such as json.schemas.enable."},
		{Name: "avro.*", Type: connect.KeyPassword, Doc: "The keys of AvroConverter, such as avro.schema.registry.url."},
	}, cloudEventKeys()...)

	definition := connect.Definition{Class: "io.debezium.converters.CloudEventsConverter", Keys: keys}
	return Plugin{Definition: definition, ForRecords: true, open: newCloudEventsConverter}
}

func newCloudEventsConverter(config settings, part schema.Part) (_ Converter, err error) {
	if part == schema.Key {
		return nil, errors.New("CloudEventsConverter converts only values; use JsonConverter for keys")
	}
	c := &cloudEventsConverter{
		event:   &jsonConverter{},
		decoded: mapping.Cache[[2]*connect.Schema, *connect.Schema]{},
	}
	if c.maker, err = newCloudEventMaker(config.Config); err != nil {
		return nil, err
	}

	format := config.String("data.serializer.type")
	plugin := jsonPlugin()
	if url := config.String("avro.apicurio.registry.url"); format == "avro" && url != "" {
		plugin = apicurioAvroPlugin()
		c.registry = withoutLogins(url)
	} else if format == "avro" {
		plugin = avroPlugin()
		c.registry = withoutLogins(config.String("avro.schema.registry.url"))
	}

	if c.data, err = plugin.openWith(config.Prefixed(format+"."), config.defaults); err != nil {
		return nil, withKeyPrefix(format+".", err)
	}
	config.defaults.Remedy = format + "." + config.defaults.Remedy

	if config.String("serializer.type") == "avro" {
		if format != "avro" {
			return nil, &connect.KeyError{Key: "data.serializer.type", Reason: "an event in Avro needs its data in avro"}
		}
		c.event = c.data
	}
	return c, nil
}

// Encode implements Converter.
func (c *cloudEventsConverter) Encode(ctx context.Context, topic string, s *connect.Schema, v any) ([]byte, error) {
	return c.EncodeValue(ctx, &connect.Record{Topic: topic, ValueSchema: s, Value: v})
}

// EncodeValue implements RecordEncoder.
func (c *cloudEventsConverter) EncodeValue(ctx context.Context, r *connect.Record) ([]byte, error) {
	if r.Value == nil || isCaptureNotice(r.ValueSchema) {
		return nil, nil
	}
	event, payload, err := c.maker.build(r)
	if err != nil {
		return nil, err
	}
	data, err := c.data.Encode(ctx, c.dataTopic(r.Topic), payload.Schema, payload)
	if err != nil {
		return nil, err
	}

	if c.registry != "" {
		event.Set("dataschema", fmt.Sprintf("%s/schemas/ids/%d", c.registry, binary.BigEndian.Uint32(data[1:])))
		return c.event.Encode(ctx, r.Topic, event.Schema, event.Set("data", data))
	}

	attributes, err := c.event.Encode(ctx, r.Topic, event.Schema, event)
	if err != nil {
		return nil, err
	}
	return slices.Concat(attributes[:len(attributes)-1], []byte(`,"data":`), data, []byte("}")), nil
}

// Decode implements Converter. The value has the event's attributes, with data decoded.
func (c *cloudEventsConverter) Decode(ctx context.Context, topic string, raw []byte) (*connect.Schema, any, error) {
	s, event, err := c.event.Decode(ctx, topic, raw)
	if err != nil || event == nil {
		return nil, nil, err
	}
	encoded, err := c.encodedData(event, raw)
	if err != nil {
		return nil, nil, err
	}
	dataSchema, data, err := c.data.Decode(ctx, c.dataTopic(topic), encoded)
	if err != nil {
		return nil, nil, values.InField("data", err)
	}

	attributes, isStruct := event.(*connect.Struct)
	if !isStruct {
		event.(map[string]any)["data"] = withoutStructs(data)
		return nil, event, nil
	}

	attributes.Schema, err = c.decoded.Get([2]*connect.Schema{s, dataSchema}, func() (*connect.Schema, error) {
		decoded := *s
		decoded.Fields = slices.Clone(s.Fields)
		decoded.Fields[s.FieldIndex("data")].Schema = dataSchema
		return &decoded, nil
	})
	return attributes.Schema, attributes.Set("data", data), err
}

// encodedData returns the bytes of an event's attribute data.
func (c *cloudEventsConverter) encodedData(event any, raw []byte) ([]byte, error) {
	for _, name := range []string{"id", "source", "specversion", "type", "data"} {
		if _, found := values.Field(event, name, nil); !found {
			return nil, fmt.Errorf("the record is no CloudEvent, because it lacks %q; choose another converter", name)
		}
	}

	if c.registry == "" {
		tree, err := jsontree.ParsePayload(raw)
		if err != nil {
			return nil, err
		}
		return tree.Get("data").Append(nil), nil
	}

	switch data, _ := values.Field(event, "data", nil); data := data.(type) {
	case []byte:
		return data, nil
	case string:
		return base64.StdEncoding.DecodeString(data)
	}
	return nil, errors.New("the event's data is not Avro; correct data.serializer.type")
}

// dataTopic gives the data its own subject if the event has a schema in the registry too.
func (c *cloudEventsConverter) dataTopic(topic string) string {
	if c.event == c.data {
		return topic + "-data"
	}
	return topic
}

func (c *cloudEventsConverter) checkRegistry(ctx context.Context) error {
	return CheckRegistry(ctx, c.data)
}

// isCaptureNotice reports whether a value is one that a capturing connector writes to a topic of its own.
func isCaptureNotice(s *connect.Schema) bool {
	notices := []string{"Heartbeat", "SchemaChangeValue", "TransactionMetadataValue"}
	return s != nil && strings.HasPrefix(s.Name, "io.debezium.") && slices.Contains(notices, shortName(s.Name))
}

// withoutStructs turns structs into maps, as a value without a schema needs.
func withoutStructs(v any) any {
	switch v := v.(type) {
	case *connect.Struct:
		members := make(map[string]any, len(v.Values))
		for i, f := range v.Schema.Fields {
			members[f.Name] = withoutStructs(v.Values[i])
		}
		return members
	case []any:
		elements := make([]any, len(v))
		for i := range v {
			elements[i] = withoutStructs(v[i])
		}
		return elements
	case map[string]any:
		members := make(map[string]any, len(v))
		for name, value := range v {
			members[name] = withoutStructs(value)
		}
		return members
	}
	return v
}

// withoutLogins removes the user info from a list of URLs, because every event has them.
func withoutLogins(urls string) string {
	return regexp.MustCompile(`//[^/]*@`).ReplaceAllString(urls, "//")
}

func withKeyPrefix(prefix string, err error) error {
	switch err := err.(type) {
	case *connect.KeyError:
		return &connect.KeyError{Key: prefix + err.Key, Reason: err.Reason}
	case interface{ Unwrap() []error }:
		var problems []error
		for _, inner := range err.Unwrap() {
			problems = append(problems, withKeyPrefix(prefix, inner))
		}
		return errors.Join(problems...)
	}
	return err
}

package convert

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/values"
)

const (
	keyMetadataSource = "metadata.source"
	keyExtensions     = "extension.attributes.enable"
	keyTracing        = "opentelemetry.tracing.attributes.enable"
	keyDataNameHeader = "schema.data.name.source.header.enable"
)

// eventIDFields are the fields of an event's source that make up its id, by connector.
var eventIDFields = map[string][]string{
	"postgresql": {"name", "lsn", "txId", "sequence"},
	"mysql":      {"name", "file", "pos"},
	"mariadb":    {"name", "file", "pos"},
}

var transactionFields = []string{"id", "total_order", "data_collection_order"}

// cloudEventMaker derives the attributes and the data of a CloudEvent from a change event.
type cloudEventMaker struct {
	config connect.Config
	// inHeaders has the names of the metadata that headers provide.
	inHeaders map[string]bool
	events    mapping.Cache[namedSchema, *connect.Schema] // by the schema of the source
	payloads  mapping.Cache[namedSchema, *connect.Schema] // by the schema of the value
}

type namedSchema struct {
	name string
	from *connect.Schema
}

func cloudEventKeys() []connect.Key {
	flag := func(name, value, doc string) connect.Key {
		return connect.Key{Name: name, Type: connect.KeyBoolean, Default: value, Doc: doc}
	}
	return []connect.Key{
		{
			Name: keyMetadataSource, Type: connect.KeyList,
			Default: "value,id:generate,type:generate,traceparent:header,dataSchemaName:generate",
			Doc:     "Whether the metadata is in the value or in a header, and the exceptions.",
		},
		flag(keyExtensions, "true", "Whether to add the operation, the source and the transaction as attributes."),
		flag(keyTracing, "false", "Whether to add the header traceparent as an attribute."),
		flag(keyDataNameHeader, "false", "Whether the header dataSchemaName may name the schema of the data."),
		{Name: "schema.cloudevents.name", Doc: "The name of the event's schema in Avro."},
		{
			Name: "schema.name.adjustment.mode", Default: "avro", Values: []string{"avro", "none"},
			Doc: "With avro, underscores replace the characters that Avro forbids in that name.",
		},
	}
}

func newCloudEventMaker(config connect.Config) (*cloudEventMaker, error) {
	invalid := &connect.KeyError{
		Key: keyMetadataSource,
		Reason: "expected value or header, and then any of id, type, traceparent and dataSchemaName " +
			"with :generate or :header",
	}
	sources := config.List(keyMetadataSource)
	if len(sources) == 0 || !slices.Contains([]string{"value", "header"}, strings.ToLower(sources[0])) {
		return nil, invalid
	}

	exceptions := []string{"id", "type", "traceparent", "dataSchemaName"}
	inHeaders := map[string]bool{}
	for _, name := range append(exceptions, "source", "op", "transaction") {
		inHeaders[name] = strings.EqualFold(sources[0], "header")
	}
	for _, exception := range sources[1:] {
		name, source, _ := strings.Cut(exception, ":")
		source = strings.ToLower(strings.TrimSpace(source))
		if !slices.Contains(exceptions, name) || source != "header" && source != "generate" {
			return nil, invalid
		}
		inHeaders[name] = source == "header"
	}
	inHeaders["dataSchemaName"] = inHeaders["dataSchemaName"] && config.Bool(keyDataNameHeader)
	inHeaders["traceparent"] = config.Bool(keyTracing)

	return &cloudEventMaker{
		config:    config,
		inHeaders: inHeaders,
		events:    mapping.Cache[namedSchema, *connect.Schema]{},
		payloads:  mapping.Cache[namedSchema, *connect.Schema]{},
	}, nil
}

// build returns an event and its data. If the data is Avro, the event has the empty fields dataschema and data.
func (m *cloudEventMaker) build(r *connect.Record) (event, data *connect.Struct, err error) {
	for _, name := range []string{"source", "op", "id", "type", "traceparent", "dataSchemaName"} {
		if m.inHeaders[name] && values.LastHeader(r.Headers, name) == nil {
			return nil, nil, fmt.Errorf("the record lacks the header %q; add it, or change %s", name, keyMetadataSource)
		}
	}

	value, isStruct := r.Value.(*connect.Struct)
	source, hasSource := m.metadata(r, "source").(*connect.Struct)
	if !isStruct || !hasSource || !m.inHeaders["source"] && value.Schema.FieldIndex("after") < 0 {
		return nil, nil, errors.New("the record is no change event; after a transform that unwraps events, " +
			"it needs a struct as its value, the headers source and op, and " + keyMetadataSource + "=header")
	}

	connector := values.String(source.Get("connector"))
	if eventIDFields[connector] == nil {
		return nil, nil, fmt.Errorf("CloudEvents are not available for the connector %q", connector)
	}
	return m.event(r, source, connector), m.data(r, value, connector), nil
}

// metadata returns a part of the change event, from the value or a header.
func (m *cloudEventMaker) metadata(r *connect.Record, name string) any {
	if m.inHeaders[name] {
		return values.LastHeader(r.Headers, name)
	}
	value, _ := values.Field(r.Value, name, nil)
	return value
}

func (m *cloudEventMaker) headerOr(r *connect.Record, name, generated string) string {
	if m.inHeaders[name] {
		return values.String(values.LastHeader(r.Headers, name))
	}
	return generated
}

func (m *cloudEventMaker) event(r *connect.Record, source *connect.Struct, connector string) *connect.Struct {
	var id []string
	for _, name := range eventIDFields[connector] {
		id = append(id, name+":"+values.String(source.Get(name)))
	}
	server := values.String(source.Get("name"))
	millis, _ := values.Int(source.Get("ts_ms"))

	key := namedSchema{server + "." + values.String(source.Get("db")) + ".CloudEvents.Envelope", source.Schema}
	s, _ := m.events.Get(key, func() (*connect.Schema, error) { return m.eventSchema(key), nil })
	event := connect.NewStruct(s).
		Set("id", m.headerOr(r, "id", strings.Join(id, ";"))).
		Set("source", "/debezium/"+connector+"/"+server).
		Set("specversion", "1.0").
		Set("type", m.headerOr(r, "type", "io.debezium.connector."+connector+".DataChangeEvent")).
		Set("time", time.UnixMilli(millis).UTC().Format("2006-01-02T15:04:05.000Z")).
		Set("datacontenttype", "application/"+m.config.String("data.serializer.type"))

	if m.config.Bool(keyTracing) {
		event.Set("traceparent", m.headerOr(r, "traceparent", ""))
	}
	if m.config.Bool(keyExtensions) {
		copy(event.Values[s.FieldIndex("iodebeziumop"):], m.extensions(r, source))
	}
	return event
}

// extensions returns the values of Debezium's own attributes. CloudEvents has no integers of 64 bits.
func (m *cloudEventMaker) extensions(r *connect.Record, source *connect.Struct) []any {
	all := []any{m.metadata(r, "op")}
	var defaults connect.Defaults
	for i := range source.Values {
		all = append(all, defaults.Field(source, i))
	}
	for _, name := range transactionFields {
		value, _ := values.Field(m.metadata(r, "transaction"), name, nil)
		all = append(all, value)
	}

	for i, value := range all {
		if n, ok := value.(int64); ok {
			all[i] = strconv.FormatInt(n, 10)
		}
	}
	return all
}

func (m *cloudEventMaker) eventSchema(key namedSchema) *connect.Schema {
	s := &connect.Schema{Type: connect.TypeStruct, Name: cmp.Or(m.config.String("schema.cloudevents.name"), key.name)}
	if m.config.String("schema.name.adjustment.mode") == "avro" {
		s.Name = regexp.MustCompile(`[^\w.]|^(\d)`).ReplaceAllString(s.Name, "_$1")
	}

	add := func(name string, field connect.Schema) {
		if field.Type == "" || field.Type == connect.TypeInt64 {
			field.Type = connect.TypeString
		}
		s.Fields = append(s.Fields, connect.Field{Name: strings.ReplaceAll(name, "_", ""), Schema: &field})
	}
	for _, name := range []string{"id", "source", "specversion", "type", "time", "datacontenttype"} {
		add(name, connect.Schema{})
	}

	isAvro := m.config.String("data.serializer.type") == "avro"
	if isAvro {
		add("dataschema", connect.Schema{})
	}
	if m.config.Bool(keyTracing) {
		add("traceparent", connect.Schema{})
	}

	if m.config.Bool(keyExtensions) {
		add("iodebeziumop", connect.Schema{})
		for _, f := range key.from.Fields {
			add("iodebezium"+f.Name, connect.Schema{Type: f.Schema.Type, Optional: f.Schema.Optional})
		}
		for _, name := range transactionFields {
			add("iodebeziumtx"+name, connect.Schema{Optional: true})
		}
	}

	if isAvro {
		add("data", connect.Schema{Type: connect.TypeBytes})
	}
	return s
}

func (m *cloudEventMaker) data(r *connect.Record, value *connect.Struct, connector string) *connect.Struct {
	key := namedSchema{m.headerOr(r, "dataSchemaName", "io.debezium.connector."+connector+".Data"), value.Schema}
	s, _ := m.payloads.Get(key, func() (*connect.Schema, error) {
		fields := slices.Clone(value.Schema.Fields)
		if !m.inHeaders["source"] && connector != "mariadb" { // for MariaDB, Debezium keeps the whole event
			fields = slices.DeleteFunc(fields, func(f connect.Field) bool { return f.Name != "before" && f.Name != "after" })
		}
		return &connect.Schema{Type: connect.TypeStruct, Name: key.name, Fields: fields}, nil
	})

	data := connect.NewStruct(s)
	for i, f := range s.Fields {
		data.Values[i] = value.Get(f.Name)
	}
	return data
}

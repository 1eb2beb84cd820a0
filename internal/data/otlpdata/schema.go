package otlpdata

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// kind is the type of a field.
type kind int

const (
	kindMessage kind = iota
	kindString
	kindBytes
	kindID // bytes, in hexadecimal
	kindBool
	kindUnsigned // a varint, as enumerations are
	kindSigned   // a varint
	kindZigZag
	kindFixed32
	kindFixed64
	kindSignedFixed64
	kindDouble
	kindTime // a fixed64 of nanoseconds
)

// shape is what a message becomes in a record.
type shape int

const (
	shapeObject  shape = iota
	shapeRequest       // an object too
	shapeValue         // its field "value", as AnyValue does
	shapeArray         // its list "values"
	shapeMap           // its pairs "values"
	shapePair          // a KeyValue; a list of them becomes an object
)

// message describes a message of opentelemetry-proto.
type message struct {
	shape  shape
	fields []field
}

type field struct {
	number    protowire.Number
	protoName string
	jsonName  string
	name      string // in records
	kind      kind
	repeated  bool
	streamed  bool // a list that Decoder.Each decodes
	message   *message
}

func newMessage(s shape, fields ...field) *message { return &message{shape: s, fields: fields} }

func scalar(number protowire.Number, name string, k kind) field {
	words := strings.Split(name, "_")
	for i := 1; i < len(words); i++ {
		words[i] = strings.ToUpper(words[i][:1]) + words[i][1:]
	}

	f := field{number: number, protoName: name, jsonName: strings.Join(words, ""), kind: k}
	return f.as(strings.TrimSuffix(name, "_unix_nano"))
}

func nested(number protowire.Number, name string, m *message) field {
	f := scalar(number, name, kindMessage)
	f.message = m
	return f
}

func (f field) as(name string) field {
	f.name = name
	return f
}

func (f field) list() field {
	f.repeated = true
	return f
}

func (f field) stream() field {
	f.streamed = true
	return f
}

// Signal describes the requests of logs, metrics or traces. It is safe for concurrent use.
type Signal struct{ request *message }

// Logs builds the Signal whose items are log records.
func Logs() Signal {
	s := newSchema()
	return Signal{s.request("logs", "log_records", s.logRecord())}
}

// Metrics builds the Signal whose items are metrics. It describes MetricsData too.
func Metrics() Signal {
	s := newSchema()
	return Signal{s.request("metrics", "metrics", s.metric())}
}

// Traces builds the Signal whose items are spans.
func Traces() Signal {
	s := newSchema()
	return Signal{s.request("spans", "spans", s.span())}
}

// schema has the messages that all signals use.
type schema struct{ value, pair *message }

func newSchema() schema {
	s := schema{value: newMessage(shapeValue)}
	s.pair = newMessage(shapePair, scalar(1, "key", kindString), nested(2, "value", s.value))

	s.value.fields = []field{
		scalar(1, "string_value", kindString).as("value"),
		scalar(2, "bool_value", kindBool).as("value"),
		scalar(3, "int_value", kindSigned).as("value"),
		scalar(4, "double_value", kindDouble).as("value"),
		nested(5, "array_value", newMessage(shapeArray, nested(1, "values", s.value).list())).as("value"),
		nested(6, "kvlist_value", newMessage(shapeMap, nested(1, "values", s.pair).list())).as("value"),
		scalar(7, "bytes_value", kindBytes).as("value"),
	}
	return s
}

func (s schema) attributes(number protowire.Number) field {
	return nested(number, "attributes", s.pair).list()
}

func dropped(number protowire.Number, what string) field {
	return scalar(number, "dropped_"+what+"_count", kindUnsigned)
}

// request describes an Export…ServiceRequest. Its levels have the same names for all signals: resources, scopes and items.
func (s schema) request(suffix, itemsName string, item *message) *message {
	scope := newMessage(shapeObject,
		scalar(1, "name", kindString), scalar(2, "version", kindString), s.attributes(3), dropped(4, "attributes"))
	scopes := newMessage(shapeObject,
		nested(1, "scope", scope),
		nested(2, itemsName, item).stream().as("items"),
		scalar(3, "schema_url", kindString),
	)

	entity := newMessage(shapeObject,
		scalar(1, "schema_url", kindString),
		scalar(2, "type", kindString),
		scalar(3, "id_keys", kindString).list(),
		scalar(4, "description_keys", kindString).list(),
	)
	resource := newMessage(shapeObject, s.attributes(1), dropped(2, "attributes"), nested(3, "entity_refs", entity).list())
	resources := newMessage(shapeObject,
		nested(1, "resource", resource),
		nested(2, "scope_"+suffix, scopes).stream().as("scopes"),
		scalar(3, "schema_url", kindString),
	)
	return newMessage(shapeRequest, nested(1, "resource_"+suffix, resources).stream().as("resources"))
}

func (s schema) logRecord() *message {
	return newMessage(shapeObject,
		scalar(1, "time_unix_nano", kindTime),
		scalar(2, "severity_number", kindUnsigned),
		scalar(3, "severity_text", kindString),
		nested(5, "body", s.value),
		s.attributes(6),
		dropped(7, "attributes"),
		scalar(8, "flags", kindFixed32),
		scalar(9, "trace_id", kindID),
		scalar(10, "span_id", kindID),
		scalar(11, "observed_time_unix_nano", kindTime),
		scalar(12, "event_name", kindString),
	)
}

func (s schema) span() *message {
	ids := []field{scalar(1, "trace_id", kindID), scalar(2, "span_id", kindID), scalar(3, "trace_state", kindString)}
	event := newMessage(shapeObject,
		scalar(1, "time_unix_nano", kindTime), scalar(2, "name", kindString), s.attributes(3), dropped(4, "attributes"))
	link := extend(ids, s.attributes(4), dropped(5, "attributes"), scalar(6, "flags", kindFixed32))

	return extend(ids,
		scalar(4, "parent_span_id", kindID),
		scalar(5, "name", kindString),
		scalar(6, "kind", kindUnsigned),
		scalar(7, "start_time_unix_nano", kindTime),
		scalar(8, "end_time_unix_nano", kindTime),
		s.attributes(9),
		dropped(10, "attributes"),
		nested(11, "events", event).list(),
		dropped(12, "events"),
		nested(13, "links", link).list(),
		dropped(14, "links"),
		nested(15, "status", newMessage(shapeObject, scalar(2, "message", kindString), scalar(3, "code", kindUnsigned))),
		scalar(16, "flags", kindFixed32),
	)
}

// TakeData removes the data from a metric, and returns it with its type, such as "gauge". Both may be empty.
func TakeData(metric Object) (metricType string, data Object) {
	for _, name := range [...]string{"gauge", "sum", "histogram", "exponential_histogram", "summary"} {
		if found, ok := metric[name].(Object); ok {
			metricType, data = name, found
			delete(metric, name)
		}
	}
	return metricType, data
}

func (s schema) metric() *message {
	times := []field{scalar(2, "start_time_unix_nano", kindTime), scalar(3, "time_unix_nano", kindTime)}
	totals := slices.Concat(times, []field{scalar(4, "count", kindFixed64), scalar(5, "sum", kindDouble)})

	number := extend(times,
		scalar(4, "as_double", kindDouble).as("value"),
		s.exemplars(5),
		scalar(6, "as_int", kindSignedFixed64).as("value"),
		s.attributes(7),
		scalar(8, "flags", kindUnsigned),
	)
	quantile := newMessage(shapeObject, scalar(1, "quantile", kindDouble), scalar(2, "value", kindDouble))
	summary := extend(totals, nested(6, "quantile_values", quantile).list(), s.attributes(7), scalar(8, "flags", kindUnsigned))

	temporality := scalar(2, "aggregation_temporality", kindUnsigned)
	points := func(point *message, others ...field) *message {
		return extend(others, nested(1, "data_points", point).stream())
	}

	return newMessage(shapeObject,
		scalar(1, "name", kindString),
		scalar(2, "description", kindString),
		scalar(3, "unit", kindString),
		nested(5, "gauge", points(number)),
		nested(7, "sum", points(number, temporality, scalar(3, "is_monotonic", kindBool))),
		nested(9, "histogram", points(s.histogram(totals), temporality)),
		nested(10, "exponential_histogram", points(s.exponentialHistogram(totals), temporality)),
		nested(11, "summary", points(summary)),
		nested(12, "metadata", s.pair).list(),
	)
}

func (s schema) histogram(totals []field) *message {
	return extend(totals,
		scalar(6, "bucket_counts", kindFixed64).list(),
		scalar(7, "explicit_bounds", kindDouble).list(),
		s.exemplars(8),
		s.attributes(9),
		scalar(10, "flags", kindUnsigned),
		scalar(11, "min", kindDouble),
		scalar(12, "max", kindDouble),
	)
}

func (s schema) exponentialHistogram(totals []field) *message {
	buckets := newMessage(shapeObject, scalar(1, "offset", kindZigZag), scalar(2, "bucket_counts", kindUnsigned).list())

	return extend(totals,
		s.attributes(1),
		scalar(6, "scale", kindZigZag),
		scalar(7, "zero_count", kindFixed64),
		nested(8, "positive", buckets),
		nested(9, "negative", buckets),
		scalar(10, "flags", kindUnsigned),
		s.exemplars(11),
		scalar(12, "min", kindDouble),
		scalar(13, "max", kindDouble),
		scalar(14, "zero_threshold", kindDouble),
	)
}

func (s schema) exemplars(number protowire.Number) field {
	return nested(number, "exemplars", newMessage(shapeObject,
		scalar(2, "time_unix_nano", kindTime),
		scalar(3, "as_double", kindDouble).as("value"),
		scalar(4, "span_id", kindID),
		scalar(5, "trace_id", kindID),
		scalar(6, "as_int", kindSignedFixed64).as("value"),
		nested(7, "filtered_attributes", s.pair).list(),
	)).list()
}

func extend(common []field, own ...field) *message {
	return newMessage(shapeObject, slices.Concat(common, own)...)
}

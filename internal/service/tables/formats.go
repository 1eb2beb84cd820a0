package tables

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// Format is how keys or values are encoded.
type Format string

// The formats.
const (
	Avro       Format = "avro"
	Protobuf   Format = "protobuf"
	JSONSchema Format = "json-schema"
	// ConnectJSON is the envelope with the members schema and payload.
	ConnectJSON Format = "connect-json"
	// JSON is an object without a schema.
	JSON  Format = "json"
	Text  Format = "text"
	Bytes Format = "bytes"
)

const (
	keyConverter   = "key.converter"
	valueConverter = "value.converter"
	// sampleRecords is how many records are read at each end of a topic.
	sampleRecords = 100
)

// Formats returns the names of all formats.
func Formats() []string {
	return client.Map([]Format{JSON, ConnectJSON, Avro, Protobuf, JSONSchema, Text, Bytes},
		func(f Format) string { return string(f) })
}

func (f Format) check() error {
	if f != "" && !slices.Contains(Formats(), string(f)) {
		return failure.Invalid("the format %q is not one of %s", f, strings.Join(Formats(), ", "))
	}
	return nil
}

func (f Format) needsRegistry() bool { return f == Avro || f == Protobuf || f == JSONSchema }

// isIn reports whether a connector reads its values in the format.
func (f Format) isIn(config map[string]string) bool {
	for key, value := range f.converter(valueConverter) {
		if config[key] != value {
			return false
		}
	}
	return true
}

// converter returns the keys of a connector that read the format. key is key.converter or value.converter.
func (f Format) converter(key string) map[string]string {
	switch f {
	case Avro:
		return map[string]string{key: "io.confluent.connect.avro.AvroConverter"}
	case Protobuf:
		return map[string]string{key: "io.confluent.connect.protobuf.ProtobufConverter"}
	case JSONSchema:
		return map[string]string{key: "io.confluent.connect.json.JsonSchemaConverter"}
	case JSON, ConnectJSON:
		return map[string]string{
			key:                     "org.apache.kafka.connect.json.JsonConverter",
			key + ".schemas.enable": fmt.Sprint(f == ConnectJSON),
		}
	case Text:
		return map[string]string{key: "org.apache.kafka.connect.storage.StringConverter"}
	case Bytes:
		return map[string]string{key: "org.apache.kafka.connect.converters.ByteArrayConverter"}
	}
	return nil
}

// chooseFormats returns the formats of a table's keys and values. One is empty if the user has named its converter.
func (p Planner) chooseFormats(ctx context.Context, d Draft, s source) (key, value Format, err error) {
	ownKey, ownValue := d.Config[keyConverter] != "", d.Config[valueConverter] != ""
	if ownKey && ownValue {
		return "", "", nil
	}

	key, value = s.key, cmp.Or(d.Format, s.value)
	found := &sample{planner: p, topic: s.topic}
	if !s.isComing && (key == "" || value == "") {
		if err := found.read(ctx); err != nil {
			return "", "", err
		}
	}

	if ownValue {
		value = ""
	} else if value == "" {
		if value, err = found.valueFormat(ctx); err != nil {
			return "", "", err
		}
	}

	if ownKey {
		key = ""
	} else if key == "" {
		key, err = found.keyFormat(ctx, value)
	}
	return key, value, err
}

// sample is what the oldest and the newest records of a topic show. A table begins with the former, and lives on the latter.
type sample struct {
	planner Planner
	topic   string
	// keys and values have a place for each look, as in "partition 0, offset 7".
	keys, values map[look]string
	envelopes    convert.Envelopes
}

// look is a format, or else a header that seems to name a schema.
type look struct {
	format Format
	header schema.Header
}

func (s *sample) read(ctx context.Context) error {
	s.keys, s.values = map[look]string{}, map[look]string{}
	spans, err := records.Resolve(ctx, s.planner.Cluster, []string{s.topic}, nil, records.Whole(), true)
	if err != nil {
		return err
	}

	for _, order := range []records.Order{records.Oldest, records.Newest} {
		o := records.BrowseOptions{Order: order}
		o.Committed = true
		o.NoSecrets = true
		o.Limit = sampleRecords
		if _, err := records.Browse(ctx, s.planner.Cluster, slices.Clone(spans), o, s.add); err != nil {
			return err
		}
	}

	return nil
}

func (s *sample) add(r *kgo.Record) error {
	place := fmt.Sprintf("partition %d, offset %d", r.Partition, r.Offset)
	if len(r.Key) > 0 {
		s.keys[s.lookOf(r, schema.KeyHeader, r.Key, subjects.KeyLooksEncoded(r))] = place
	}
	if len(r.Value) > 0 {
		s.values[s.lookOf(r, schema.ValueHeader, r.Value, subjects.LooksEncoded(r))] = place
	}
	return nil
}

func (s *sample) lookOf(r *kgo.Record, idHeader string, data []byte, looksEncoded bool) look {
	if looksEncoded {
		var inHeader []byte
		for _, h := range r.Headers {
			if h.Key == idHeader {
				inHeader = h.Value
			}
		}
		if header, _, err := schema.Split(inHeader, data); err == nil {
			return look{header: header}
		}
	}

	if tree, err := jsontree.ParsePayload(data); err == nil && tree.Is(jsontree.Object) {
		described, _, _ := s.envelopes.Open(data)
		isNullSchema := len(tree.Items) == 2 && tree.Get("schema").Is(jsontree.Null) && tree.Get("payload") != nil
		if described != nil || isNullSchema {
			return look{format: ConnectJSON}
		}
		return look{format: JSON}
	}

	isBinary := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	if utf8.Valid(data) && !bytes.ContainsFunc(data, isBinary) {
		return look{format: Text}
	}
	return look{format: Bytes}
}

func (s *sample) valueFormat(ctx context.Context) (Format, error) {
	seen, err := s.resolve(ctx, s.values, schema.Value)
	if err != nil {
		return "", err
	}

	if seen[Bytes] != "" { // short binary values can be valid text
		delete(seen, Text)
	}
	formats := slices.Sorted(maps.Keys(seen))
	switch len(formats) {
	case 1:
		return formats[0], nil
	case 0:
		registered, err := s.registered(ctx, schema.Value)
		if err != nil || registered != "" {
			return registered, err
		}
		return "", &failure.Error{
			Code: failure.CodeConfig, What: "the format of topic " + s.topic + " is not known yet",
			Why: "it has no value and no registered schema",
			Try: "produce a record first, or --format with one of " + strings.Join(Formats(), ", "),
		}
	}

	return "", &failure.Error{
		Code: failure.CodeConfig, What: "the values of topic " + s.topic + " have several formats",
		Why: humanize.List(client.Map(formats, func(f Format) string { return fmt.Sprintf("%s (%s)", f, seen[f]) })),
		Try: "--format bytes to keep all as they are, " +
			"or the format that you want with -c errors.tolerance=all to skip the others",
	}
}

// keyFormat never refuses: compaction compares the bytes of keys, so those identify a row in any format.
func (s *sample) keyFormat(ctx context.Context, value Format) (Format, error) {
	seen, err := s.resolve(ctx, s.keys, schema.Key)
	formats := slices.Collect(maps.Keys(seen))
	switch {
	case err != nil:
		return "", err
	case len(formats) == 1:
		return formats[0], nil
	case len(formats) > 1:
		return Bytes, nil
	}

	if registered, err := s.registered(ctx, schema.Key); err != nil || registered != "" {
		return registered, err
	}
	if value == ConnectJSON && len(s.values) == 0 { // a source writes both parts alike
		return ConnectJSON, nil
	}
	return Text, nil
}

// resolve asks the registry about the looks with a header, and returns a place for each format.
func (s *sample) resolve(ctx context.Context, looks map[look]string, part schema.Part) (map[Format]string, error) {
	seen := map[Format]string{}
	for l, place := range looks {
		format := l.format
		if format == "" {
			var err error
			if format, err = s.formatOf(ctx, l.header, part); err != nil {
				return nil, err
			}
		}
		seen[format] = max(seen[format], place)
	}

	return seen, nil
}

func (s *sample) formatOf(ctx context.Context, header schema.Header, part schema.Part) (Format, error) {
	unknown := &failure.Error{
		Code: failure.CodeConfig, What: fmt.Sprintf("the %ss of topic %s seem to name a schema", part, s.topic),
		Why: "no schema registry is known",
		Try: fmt.Sprintf("--registry URL, or -c %s.converter=CLASS, such as ByteArrayConverter", part),
	}
	if s.planner.Registry == nil {
		return "", unknown
	}

	found, err := s.planner.Registry.Client().ByHeader(ctx, header, s.topic+"-"+string(part))
	switch {
	case err == nil:
		return formatOfType(schema.Type(found.Type.String())), nil
	case registryclient.IsNotFound(err) && part == schema.Key: // a number of 8 bytes can look like an id
		return Bytes, nil
	}

	unknown.Why = fmt.Sprintf("the registry at %s did not return it: %v", s.planner.RegistryURL, registryclient.Brief(err))
	return "", unknown
}

// registered returns the format of the topic's subject, or "" if there is none.
func (s *sample) registered(ctx context.Context, part schema.Part) (Format, error) {
	if coming, ok := s.planner.ComingSchemas[s.topic+"-"+string(part)]; ok {
		return formatOfType(coming), nil
	}
	if s.planner.Registry == nil {
		return "", nil
	}

	latest, err := s.planner.Registry.Get(ctx, s.topic+"-"+string(part), subjects.Latest, false)
	if err != nil && failure.From(err).Code == failure.CodeNotFound {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return formatOfType(latest.Type), nil
}

func formatOfType(t schema.Type) Format {
	switch t {
	case schema.Protobuf:
		return Protobuf
	case schema.JSON:
		return JSONSchema
	}
	return Avro
}

package convert_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/serde/registrytest"
)

// everything is an envelope with every type.
const everything = `{"schema":{"type":"struct","name":"shop.Order","fields":[
	{"field":"i8","type":"int8"},{"field":"i16","type":"int16"},{"field":"i32","type":"int32","default":5},{"field":"i64","type":"int64"},
	{"field":"f32","type":"float"},{"field":"f64","type":"double"},{"field":"ok","type":"boolean"},{"field":"text","type":"string"},
	{"field":"raw","type":"bytes"},{"field":"none","type":"int32","optional":true},{"field":"zero","type":"int32","optional":true},
	{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"2"}},
	{"field":"day","type":"int32","name":"org.apache.kafka.connect.data.Date","version":1},
	{"field":"time","type":"int32","name":"org.apache.kafka.connect.data.Time","version":1},
	{"field":"at","type":"int64","optional":true,"name":"org.apache.kafka.connect.data.Timestamp","version":1},
	{"field":"tags","type":"array","items":{"type":"string"}},
	{"field":"byName","type":"map","keys":{"type":"string"},"values":{"type":"int64"}},
	{"field":"byNumber","type":"map","keys":{"type":"int32"},"values":{"type":"string"}},
	{"field":"before","type":"struct","optional":true,"name":"shop.Item","fields":[{"field":"sku","type":"string"}]},
	{"field":"after","type":"struct","optional":true,"name":"shop.Item","fields":[{"field":"sku","type":"string"}]}
]},"payload":` + everyValue + `}`

const everyValue = `{"i8":-1,"i16":300,"i32":70000,"i64":9007199254740993,"f32":0.1,"f64":1.0E-7,"ok":true,"text":"Zoë","raw":"AP8=",` +
	`"none":null,"zero":0,"price":"zVE=","day":-3,"time":3723004,"at":1735606861002,"tags":["a","b"],"byName":{"a":1,"b":2},` +
	`"byNumber":[[1,"one"]],"before":null,"after":{"sku":"x"}}`

type registry struct {
	*sr.Client
	t   *testing.T
	url string
}

func startRegistry(t *testing.T) registry {
	broker, err := klamm.Start(t.Context(), klamm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = broker.Close() })
	server, err := registrytest.Start(t.Context(), registrytest.Options{Brokers: []string{broker.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	client, _ := sr.NewClient(sr.URLs(server.URL()))
	return registry{client, t, server.URL()}
}

func (r registry) open(class string, pairs ...string) convert.Converter {
	return open(r.t, class, append(pairs, "schema.registry.url="+r.url)...)
}

// record registers a schema, and returns a record that another library has encoded from JSON.
func (r registry) record(subject string, t sr.SchemaType, text, json string) []byte {
	r.t.Helper()
	id, err := r.RegisterSchema(r.t.Context(), subject, sr.Schema{Type: t, Schema: text}, -1, -1)
	if err != nil {
		r.t.Fatal(err)
	}
	parsed, _ := formats.Parse(schema.Type(t.String()), text, nil)
	data, err := parsed.AppendPayload(schema.Header{ID: int32(id)}.Append(nil), []byte(json), "")
	if err != nil {
		r.t.Fatal(err)
	}
	return data
}

// encode converts an envelope.
func encode(t *testing.T, c convert.Converter, topic, envelope string) ([]byte, error) {
	t.Helper()
	s, v, err := open(t, "Json", "replace.null.with.default=false").Decode(t.Context(), "t", []byte(envelope))
	if err != nil {
		t.Fatal(err)
	}
	return c.Encode(t.Context(), topic, s, v)
}

// decode converts a record to plain JSON.
func decode(t *testing.T, c convert.Converter, data []byte) string {
	t.Helper()
	s, v, err := c.Decode(t.Context(), "t", data)
	if err == nil {
		data, err = open(t, "Json", "schemas.enable=false", "replace.null.with.default=false").Encode(t.Context(), "t", s, v)
	}
	if err != nil {
		return err.Error()
	}
	return string(data)
}

func TestEveryTypeSurvivesEveryFormat(t *testing.T) {
	r := startRegistry(t)
	for _, class := range []string{"Avro", "Protobuf", "JsonSchema"} {
		data, err := encode(t, r.open(class), class, everything)
		if err != nil {
			t.Errorf("%s: %v", class, err)
			continue
		}
		if got := decode(t, r.open(class), data); got != everyValue {
			t.Errorf("%s:\n got %s\nwant %s", class, got, everyValue)
		}
		registered, _ := r.SchemaByVersion(t.Context(), class+"-value", 1)
		parsed, err := formats.Parse(schema.Type(registered.Type.String()), registered.Schema.Schema, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := parsed.Validate(data[5:]); err != nil {
			t.Errorf("%s: the payload does not fit its schema: %v", class, err)
		}
		reader := r.open(class)
		s, _, _ := reader.Decode(t.Context(), "t", data)
		if s.Name != "shop.Order" || s.Fields[0].Schema.Type != connect.TypeInt8 || s.Fields[11].Schema.Parameters["scale"] != "2" {
			t.Errorf("%s: the schema has lost its name, a narrow type or a scale: %+v", class, s)
		}
		for cut := range len(data) { // must not panic
			_, _, _ = reader.Decode(t.Context(), "t", data[:cut])
		}
	}
}

func TestAvroSchemasHaveConfluentsAttributes(t *testing.T) {
	r := startRegistry(t)
	if _, err := encode(t, r.open("Avro"), "t", everything); err != nil {
		t.Fatal(err)
	}
	registered, _ := r.SchemaByVersion(t.Context(), "t-value", 1)
	for _, want := range []string{
		`{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"i8","type":{"type":"int","connect.type":"int8"}}`,
		`{"name":"i32","type":{"type":"int","connect.default":5},"default":5}`,
		`{"name":"none","type":["null","int"],"default":null}`,
		`{"type":"bytes","scale":2,"precision":64,"connect.version":1,"connect.parameters":{"scale":"2"},"connect.name":"`,
		`"name":"MapEntry","namespace":"io.confluent.connect.avro"`,
		`{"name":"after","type":["null","Item"],"default":null}],"connect.name":"shop.Order"}`,
	} {
		if !strings.Contains(registered.Schema.Schema, want) {
			t.Errorf("%s\nlacks %s", registered.Schema.Schema, want)
		}
	}
}

func TestRecordsOfOtherWritersAreRead(t *testing.T) {
	r := startRegistry(t)
	for i, c := range []struct {
		class              string
		t                  sr.SchemaType
		schema, json, want string
	}{
		{"Avro", sr.TypeAvro, `{"type":"record","name":"R","namespace":"n","fields":[
			{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},{"name":"again","type":"E"},
			{"name":"u","type":["int","null","string"]},{"name":"d","type":["string","null"],"default":"x"},
			{"name":"f","type":{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":5,"scale":1}}]}`,
			`{"e":"B","again":"A","u":"s","d":null,"f":-0.1}`, `{"e":"B","again":"A","u":{"int":null,"string":"s"},"d":null,"f":"/w=="}`},
		{"Avro", sr.TypeAvro, `{"type":"record","name":"L","fields":[{"name":"next","type":["null","L"]}]}`, `{"next":null}`, "contains itself"},
		{"Protobuf", sr.TypeProtobuf, `syntax = "proto3"; message M { enum E { A = 0; B = 1; } message N { uint32 n = 1; }
			E e = 1; oneof pick { string s = 2; N n = 3; } repeated N list = 4; int32 zero = 5; }`,
			`{"e":"B","n":{"n":4294967295},"list":[{}]}`, `{"pick_0":{"s":null,"n":{"n":4294967295}},"e":"B","list":[{"n":0}],"zero":0}`},
		{"Protobuf", sr.TypeProtobuf, `syntax = "proto3"; message L { L next = 1; }`, `{}`, "contains itself"},
		{"JsonSchema", sr.TypeJSON, `{"type":"object","required":["b"],"definitions":{"n":{"type":["integer","null"]}},
			"properties":{"b":{"type":"string"},"a":{"$ref":"#/definitions/n"},"c":{"type":"boolean"}}}`, `{"b":"x","a":1}`, `{"a":1,"b":"x","c":null}`},
		{"JsonSchema", sr.TypeJSON, `{"type":"object","properties":{"any":{}}}`, `{"any":[1,"x"],"more":2}`, `{"any":[1,"x"],"more":2}`},
		{"JsonSchema", sr.TypeAvro, `"int"`, `1`, "its type is AVRO"},
	} {
		if got := decode(t, r.open(c.class), r.record(string(rune('a'+i)), c.t, c.schema, c.json)); !strings.Contains(got, c.want) {
			t.Errorf("%s:\n got %s\nwant %s", c.schema, got, c.want)
		}
	}
}

func TestTheLatestVersionDecidesWhatIsWritten(t *testing.T) {
	r := startRegistry(t)
	envelope := func(name string) string {
		return `{"schema":{"type":"struct","fields":[{"field":"` + name + `","type":"int16"}]},"payload":{"` + name + `":2}}`
	}
	lookup, latest := r.open("Avro", "auto.register.schemas=false"), r.open("Avro", "auto.register.schemas=false", "use.latest.version=true")
	want := r.record("t-value", sr.TypeAvro,
		`{"type":"record","name":"R","fields":[{"name":"a","type":"string","default":"x"},{"name":"n","type":["null","long"]}]}`, `{"a":"x","n":2}`)
	if got, err := encode(t, latest, "t", envelope("n")); string(got) != string(want) {
		t.Errorf("got %x, %v; want %x", got, err, want)
	}
	_, err := encode(t, latest, "t", envelope("other"))
	mentions(t, err, "other: the registered schema lacks the field")
	_, err = encode(t, lookup, "t", envelope("n"))
	if mentions(t, err, `subject "t-value"`, "auto.register.schemas=true"); connect.IsRetriable(err) {
		t.Error("a missing schema is taken for an outage")
	}
	for _, class := range []string{"Avro", "Protobuf"} {
		_, err = encode(t, r.open(class), class, envelope("1 a"))
		mentions(t, err, `"1 a"`, "scrub.invalid.names=true")
		data, err := encode(t, r.open(class, "scrub.invalid.names=true"), class, envelope("1 a"))
		if got := decode(t, r.open(class), data); got != `{"x1_a":2}` {
			t.Errorf("got %s, %v", got, err)
		}
	}
}

func TestAnOutageOfTheRegistryIsNoBadRecord(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusNotFound, http.StatusBadGateway} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		c := open(t, "Avro", "schema.registry.url="+server.URL)
		_, encodeErr := encode(t, c, "t", everything)
		_, _, decodeErr := c.Decode(t.Context(), "t", []byte{0, 0, 0, 0, 1, 2})
		if !connect.IsRetriable(encodeErr) || !connect.IsRetriable(decodeErr) {
			t.Errorf("status %d: got %v and %v", status, encodeErr, decodeErr)
		}
		server.Close()
	}
}

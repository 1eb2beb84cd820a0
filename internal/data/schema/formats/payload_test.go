package formats_test

import (
	"bytes"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/data/schema"
)

const avroRequired = `"id":9223372036854775807,"total":-0.05,"at":"1969-12-31T23:59:59.999999Z","key":"00112233-4455-6677-8899-aabbccddeeff"`

// orders are values of the schemas in testdata, in the form that AppendJSON prints.
var orders = map[schema.Type]string{
	schema.Avro: `{"id":9223372036854775807,"note":"é\n","state":"PAID","total":123456789012345678.90,"at":"2030-01-02T03:04:05.000006Z",` +
		`"day":"1960-02-29","time":"23:59:59.999","key":"00112233-4455-6677-8899-aabbccddeeff","raw":"a\u0000\u00FF","rate":0.1234567890123,` +
		`"flags":{"b":true,"a":false},"parts":["00112233-4455-6677-8899-aabbccddeeff"]}`,
	schema.Protobuf: `{"note":"é","order_id":"9223372036854775807","cash":{"currency_code":"EUR","units":"0","nanos":5},` +
		`"lines":{"a":{"sku":"x","sizes":[-1,2]}},"state":"NEW","at":"2030-01-02T03:04:05Z","extra":{"@type":"x/shop.Refund"}}`,
	schema.JSON: `{"id":9223372036854775807,"total":19.990,"code":"AZ","lines":[{"sku":"ééé"}],"parent":{"id":1},"schema":{"type":"null"}}`,
}

func convert(t *testing.T, s schema.Schema, json string) string {
	t.Helper()
	payload, err := s.AppendPayload([]byte("head"), []byte(json), "")
	if err != nil {
		t.Fatalf("%s: %v", json, err)
	}
	payload = bytes.TrimPrefix(payload, []byte("head"))
	if err := s.Validate(payload); err != nil {
		t.Fatalf("%s: %v", json, err)
	}
	got, err := s.AppendJSON([]byte("head"), payload)
	if err != nil || !bytes.HasPrefix(got, []byte("head")) {
		t.Fatalf("%s: %q, %v", json, got, err)
	}
	return string(got[4:])
}

func TestJSONSurvivesBeingEncodedAndDecoded(t *testing.T) {
	for format, json := range orders {
		if got := convert(t, order(t, format), "\uFEFF "+json); got != json {
			t.Errorf("got  %s\nwant %s", got, json)
		}
	}
}

func TestAvroAcceptsDefaultsWrappedUnionsAndRawLogicalValues(t *testing.T) {
	s := order(t, schema.Avro)
	for member, want := range map[string]string{
		`"note":null`:             `"note":null,"state":"NEW","total":-0.05,"at":"1969-12-31T23:59:59.999999Z","day":"1970-01-02","time":"00:00:00.001"`,
		`"note":{"string":"x"}`:   `"note":"x"`,
		`"rate":9007199254740993`: `"rate":9007199254740993`,
		`"rate":{"float":1e-7}`:   `"rate":1e-07`,
		`"rate":"-Infinity"`:      `"rate":"-Infinity"`,
		`"day":2147483647`:        `"day":2147483647`,
		`"time":-1.0`:             `"time":-1`,
		`"parts":[{"shop.Order":{` + avroRequired + `}}]`: `"parts":[{"id":`,
	} {
		if got := convert(t, s, "{"+avroRequired+","+member+"}"); !strings.Contains(got, want) {
			t.Errorf("%s: got %s", member, got)
		}
	}
}

func TestAvroPayloadsAgreeWithTheLibrary(t *testing.T) {
	s := order(t, schema.Avro)
	payload, _ := s.AppendPayload(nil, []byte("{"+avroRequired+`,"day":"1960-02-29","flags":{"a":true}}`), "")
	var got map[string]any
	if _, err := compiled(t, s).Decode(payload, &got); err != nil {
		t.Fatal(err)
	}
	if got["total"].(*big.Rat).Cmp(big.NewRat(-5, 100)) != 0 || got["at"].(time.Time).UnixMicro() != -1 ||
		got["day"].(time.Time).Day() != 29 {
		t.Errorf("got %v", got)
	}
	if again, err := compiled(t, s).Encode(got); !bytes.Equal(again, payload) {
		t.Errorf("the library writes %x, %v; we write %x", again, err, payload)
	}
}

func TestValidatingABinaryPayloadAllocatesNothing(t *testing.T) {
	for _, format := range []schema.Type{schema.Avro, schema.Protobuf} {
		s := order(t, format)
		payload, _ := s.AppendPayload(nil, []byte(orders[format]), "")
		if n := testing.AllocsPerRun(10, func() { _ = s.Validate(payload) }); n > 0 {
			t.Errorf("%s: %v allocations", format, n)
		}
	}
}

func wantError(t *testing.T, input string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 1000 {
		t.Errorf("%.200q: got %.1200v, want %q", input, err, want)
	}
}

func TestInvalidJSONIsRefusedByField(t *testing.T) {
	for format, cases := range map[schema.Type]map[string]string{
		schema.Avro: {
			`{"id":1}`:                    "field total: the field is missing",
			`{"id":1.5}`:                  "field id: expected a whole number",
			`{"id":1,"id":2}`:             `"id" appears twice`,
			`{"idd":1}`:                   "field idd: the record shop.Order has no such field",
			`{"id":1,"note":5}`:           "field note: expected [null, string], found a number",
			`{"id":1,"state":"X"}`:        `field state: the enum shop.State has no symbol "X"`,
			`{"id":1,"total":0.001}`:      "field total: the number does not fit",
			`{"id":1,"total":1e999999}`:   "field total: the number does not fit",
			`{"id":1,"total":"12.50"}`:    "field total: write a decimal as a number",
			`{"id":1,"total":1,"at":"x"}`: "field at: expected a timestamp-micros such as 2030",
			"{" + avroRequired + `,"parts":[{"id":true}]}`: "field parts[0].id: expected long, found a boolean",
			"{" + avroRequired + `,"flags":{"a.b":1}}`:     `field flags["a.b"]: expected boolean`,
		},
		schema.Protobuf: {
			`{"order_id":"x"}`: "field order_id: expected a number",
			`{"idd":1}`:        `unknown field "idd"`,
			"{\n  \"at\" 1}":   "line 2, column 8",
		},
		schema.JSON: {
			`{}`:                                       "field id: the required property is missing",
			`{"id":9223372036854775808}`:               "field id: the value violates maximum",
			`{"id":1,"total":0.011}`:                   "field total: the value is not a multiple of 0.01",
			`{"id":1,"code":"a"}`:                      "field code: the value does not match the pattern",
			`{"id":1,"secret":"a"}`:                    "cannot check the pattern",
			`{"id":1,"state":"X"}`:                     `field state: the value does not match enum ["NEW","PAID"]`,
			`{"id":1,"lines":[{"sku":"abcd"}]}`:        "field lines[0].sku: the value violates maxLength 3",
			`{"id":1,"parent":{"id":"1"}}`:             "field parent.id: expected integer, found a string",
			`{"id":1,"parent":5}`:                      "field parent: the value is a number that matches no branch of oneOf",
			`{"id":1,"schema":{"type":"text"}}`:        "field schema: not a valid JSON Schema",
			`{"id":1,"other":1}`:                       "field other: the schema does not allow it",
			"{\"id\":1,\"code\":\"\xff\"}":             "not UTF-8",
			`{"id":1,"lines":[{"sku":""},{"sku":""}]}`: "field lines: the items 0 and 1 are equal",
		},
	} {
		cases[`{"id":1,"note":"\ud83d"}`] = "half of a surrogate pair"

		s := order(t, format)
		for json, want := range cases {
			got, err := s.AppendPayload([]byte("head"), []byte(json), "")
			if wantError(t, json, err, want); string(got) != "head" {
				t.Errorf("%s: dst became %q", json, got)
			}
		}
	}
}

func TestARepeatedKeyIsRefusedInAPayloadAndReplacedInASchema(t *testing.T) {
	for _, n := range []int{2, 40} {
		members := chain(n, `"k@":[ ]`, ",")
		s := parse(t, schema.JSON, `{"k0":"[,",`+members+`,"k0":{}}`)
		if want := `{"k0":{},` + strings.ReplaceAll(members, " ", "") + "}"; s.Canonical() != want {
			t.Errorf("got %s", s.Canonical())
		}
		wantError(t, members, s.Validate([]byte("{"+members+`,"k2":1}`)), `"k2" appears twice`)
	}
}

func TestInvalidBinaryPayloadsAreRefusedByField(t *testing.T) {
	for _, c := range []struct {
		format              schema.Type
		text, payload, want string
	}{
		{schema.Avro, `<{"name":"a","type":"string"}>`, "\x08ab", "field a: the payload ends too early"},
		{schema.Avro, `<{"name":"a","type":"string"}>`, "\x02\xff", "field a: a string is not UTF-8"},
		{schema.Avro, `<{"name":"a","type":"bytes"}>`, "\x01", "field a: a length is negative"},
		{schema.Avro, `<{"name":"a","type":["null","int"]}>`, "\x04", "field a: the union [null, int] has no entry number 2"},
		{schema.Avro, `{"type":"map","values":"boolean"}`, "\x02\x02k\x07\x00", "field k: a boolean is 0 or 1"},
		{schema.Avro, `{"type":"array","items":"int"}`, "\x01\x04\x00\x00", "its header says 2"},
		{schema.Avro, `"int"`, "\x80\x80\x80\x80\x10", "more than 32 bits"},
		{schema.Avro, `"int"`, "\x00\x00", "1 bytes follow"},
		{schema.Protobuf, `<>`, "", "message indexes"},
		{schema.Protobuf, `<>`, "\x02\x02", "no message with the index 1"},
		{schema.Protobuf, `<M m = 1; string s = 2;>`, "\x00\x0a\x03\x12\x01\xff", "field m.s: a string is not UTF-8"},
		{schema.Protobuf, `<string s = 1;>`, "\x00\x08\x01", "field s: expected string"},
		{schema.Protobuf, `<repeated fixed32 n = 1;>`, "\x00\x0a\x03abc", "field n: the payload is truncated"},
		{schema.Protobuf, `<>`, "\x00\x0b", "truncated"},
		{schema.Protobuf, `syntax = "proto2"; <required int32 id = 1;>`, "\x00", "field id: the required field is missing"},
	} {
		s := parse(t, c.format, expand(c.format, c.text))
		wantError(t, c.text, s.Validate([]byte(c.payload)), c.want)
		_, err := s.AppendJSON(nil, []byte(c.payload))
		wantError(t, c.text, err, c.want)
	}
}

func TestAProtobufMessageIsChosenByName(t *testing.T) {
	s := order(t, schema.Protobuf)
	for name, want := range map[string]string{"": "\x00", "Order": "\x00", "shop.Refund": "\x02\x02", "Order.Line": "\x04\x00\x00"} {
		if got, err := s.AppendPayload(nil, []byte("{}"), name); string(got) != want {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	_, err := s.AppendPayload(nil, []byte("{}"), "google.type.Money")
	wantError(t, "an imported message", err, "no message")
}

func TestEachDraftHasItsOwnKeywords(t *testing.T) {
	const tree = `"$id":"http://a.invalid/","$recursiveAnchor":true,"$ref":"tree","maxItems":1,
		"$defs":{"tree":{"$id":"tree","$recursiveAnchor":true,"items":{"$recursiveRef":"#"}}}`
	for _, c := range []struct{ draft, keywords, valid, invalid string }{
		{"draft-04", `"maximum":5,"exclusiveMaximum":true,"const":1`, "4", "5"},
		{"draft-04", `"items":{"$ref":"#n"},"definitions":{"n":{"id":"#n","type":"null"}}`, "[null]", "[1]"},
		{"draft-06", `"exclusiveMaximum":5,"if":true,"then":false`, "4", "5"},
		{"draft-07", `"$ref":"http://json-schema.org/draft-07/schema#/definitions/stringArray","maxItems":0`, `["a"]`, "[1]"},
		{"draft/2019-09", tree, "[[1]]", "[[1,2]]"},
		{"draft/2019-09", `"items":[true],"unevaluatedItems":false`, "[1]", "[1,2]"},
		{"draft/2020-12", `"prefixItems":[true],"items":false`, "[1]", "[1,2]"},
	} {
		s := parse(t, schema.JSON, `{"$schema":"http://json-schema.org/`+c.draft+`/schema#",`+c.keywords+"}")
		if err := s.Validate([]byte(c.valid)); err != nil || s.Validate([]byte(c.invalid)) == nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

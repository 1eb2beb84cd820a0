package convert_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/testing/mutate"
)

const fieldsAvro = `{"type":"record","name":"R","fields":[
	{"name":"i","type":"int"}, {"name":"l","type":["null","long"]}, {"name":"f","type":"float"}, {"name":"d","type":"double"},
	{"name":"b","type":"boolean"}, {"name":"s","type":["string","null"],"default":"x"}, {"name":"raw","type":"bytes"},
	{"name":"e","type":["null",{"type":"enum","name":"E","symbols":["A","B"]}]}, {"name":"nothing","type":"null"},
	{"name":"small","type":{"type":"int","connect.type":"int8"}}, {"name":"sum","type":["null","int","string"]},
	{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
	{"name":"inner","type":{"type":"record","name":"I","fields":[
		{"name":"clock","type":{"type":"int","logicalType":"time-millis"}},
		{"name":"tags","type":{"type":"array","items":"string"}}]}},
	{"name":"m","type":{"type":"map","values":"long"}}]}`

const fieldsProtobuf = `syntax = "proto3";
	import "google/protobuf/timestamp.proto";
	message R {
		enum E { A = 0; B = 1; }
		message I { repeated string tags = 1; }
		int32 i = 1; optional int64 l = 2; float f = 3; double d = 4; bool b = 5; string s = 6; bytes raw = 7; E e = 8;
		uint32 u = 9; uint64 ul = 10; sint32 z = 11; sint64 zl = 12; fixed32 x = 13; sfixed32 sx = 14; fixed64 xl = 300;
		oneof sum { int32 one = 15; string other = 16; }
		google.protobuf.Timestamp at = 17; I inner = 18; map<string, int64> m = 19; repeated int32 list = 20;
		optional E maybe = 21;
	}
	message Second { string s = 1; }`

func TestTheFieldsOfAPayloadAreThoseThatReadReturns(t *testing.T) {
	const shared = `"i":-7,"l":12345678901,"f":1.5,"d":-2.25,"b":true,"s":"Zoë","raw":"YWJj","e":"B","m":{"k":1},`

	for _, test := range []struct {
		t                     schema.Type
		text, message, record string
	}{
		{schema.Avro, fieldsAvro, "",
			`{` + shared + `"nothing":null,"small":100,"sum":"a","at":5,"inner":{"clock":80000000,"tags":["a"]}}`},
		{schema.Protobuf, fieldsProtobuf, "", `{` + shared + `"u":4000000000,"ul":"18000000000000000000","z":-3,"zl":-4,
			"x":4000000000,"sx":-5,"xl":6,"other":"o","at":"2026-01-02T03:04:05Z","inner":{"tags":["a"]},"list":[1,2]}`},
		{schema.Protobuf, fieldsProtobuf, "", `{}`},
		{schema.Protobuf, fieldsProtobuf, "Second", `{"s":"a"}`},
	} {
		parsed, err := formats.Parse(test.t, test.text, nil)
		if err != nil {
			t.Fatal(err)
		}
		valid, err := parsed.AppendPayload(nil, []byte(test.record), test.message)
		if err != nil {
			t.Fatal(err)
		}
		payloads, err := convert.NewPayloads(parsed)
		if err != nil || payloads.Fields(valid) == nil {
			t.Fatalf("%s has no fields: %v", test.record, err)
		}

		r := rand.New(rand.NewPCG(1, 0))
		compareFields(t, payloads, valid)
		for range 10_000 {
			changed := append([]byte{}, valid...)
			changed[r.IntN(len(changed))] = byte(r.IntN(256) >> r.IntN(8))

			compareFields(t, payloads, changed)
			compareFields(t, payloads, mutate.Bytes(r, changed))
		}
	}
}

func compareFields(t *testing.T, payloads *convert.Payloads, payload []byte) {
	fields := payloads.Fields(payload)
	if fields == nil {
		return
	}

	s, v, err := payloads.Read(payload)
	if err != nil || s != fields.Schema {
		t.Fatalf("%x has fields, but Read gives %v: %v", payload, s, err)
	}

	for i, want := range v.(*connect.Struct).Values {
		got, err := fields.Value(i)

		isNaN := fmt.Sprint(got, want) == "NaN NaN"
		if err != nil || !reflect.DeepEqual(got, want) && !isNaN {
			t.Fatalf("%x has %#v in %s, want %#v: %v", payload, got, s.Fields[i].Name, want, err)
		}
	}
}

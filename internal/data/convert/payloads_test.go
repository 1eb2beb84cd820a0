package convert_test

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func payloadsOf(t schema.Type, text string) (*convert.Payloads, error) {
	parsed, err := formats.Parse(t, text, nil)
	if err != nil {
		return nil, err
	}
	return convert.NewPayloads(parsed)
}

// addEverything adds a schema and a payload with all of Connect's types.
func addEverything(f *testing.F, t schema.Type) {
	s, v, err := open(f, "Json").Decode(f.Context(), "t", []byte(everything))
	if err != nil {
		f.Fatal(err)
	}

	text, err := convert.Derive(t, s)
	if err != nil {
		f.Fatal(err)
	}
	payloads, err := payloadsOf(t, text)
	if err != nil {
		f.Fatal(err)
	}
	payload, err := payloads.Append(nil, s, v)
	if err != nil {
		f.Fatal(err)
	}

	addPayload(f, t, text, payload)
}

func addPayload(f *testing.F, t schema.Type, text string, payload []byte) {
	payloads, err := payloadsOf(t, text)
	if err == nil {
		_, _, err = payloads.Read(payload)
	}
	if err != nil {
		f.Fatalf("the seed is not valid: %v", err)
	}

	mutate.Add(f, 600, text, payload)
}

// fuzzReader checks that a reader does not panic, and that a value which it returns survives being written and read again.
func fuzzReader(f *testing.F, format schema.Type) {
	f.Fuzz(func(t *testing.T, text string, payload []byte) {
		payloads, err := payloadsOf(format, text)
		if err != nil {
			return
		}
		s, v, err := payloads.Read(slices.Clone(payload))
		if err != nil || v == nil {
			return
		}

		written, err := payloads.Append(nil, s, v)
		if err != nil {
			return // a writer may be stricter, as with an enum's unknown number
		}
		_, again, err := payloads.Read(written)
		if err != nil {
			t.Fatalf("%x was written as %x, which cannot be read: %v", payload, written, err)
		}
		if values.Format(again) != values.Format(v) {
			t.Fatalf("%x is %s, and after writing it %s", payload, values.Format(v), values.Format(again))
		}
	})
}

func FuzzAvroReader(f *testing.F) {
	addEverything(f, schema.Avro)
	addPayload(f, schema.Avro, `{"type":"record","name":"R","fields":[
		{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},{"name":"u","type":["int","null","string"]},
		{"name":"f","type":{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":3,"scale":1}},
		{"name":"m","type":{"type":"map","values":{"type":"array","items":"long"}}}]}`,
		[]byte("\x02\x04\x02s\xff\xfe\x02\x02k\x03\x04\x02\x04\x00\x00"))
	fuzzReader(f, schema.Avro)
}

func FuzzProtobufReader(f *testing.F) {
	addEverything(f, schema.Protobuf)
	addPayload(f, schema.Protobuf, `syntax = "proto3"; message M { enum E { A = 0; B = 1; } message N { uint32 n = 1; }
		E e = 1; oneof pick { string s = 2; N n = 3; } repeated N list = 4; repeated sint64 packed = 5; map<string, N> m = 6; }`,
		[]byte("\x00\x08\x01\x1a\x02\x08\x07\x22\x00\x2a\x02\x01\x02\x32\x05\x0a\x01k\x12\x00"))
	fuzzReader(f, schema.Protobuf)
}

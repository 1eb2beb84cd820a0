package formats_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// checkSchema checks that a schema that parses has a stable text, is compatible with that text, and handles payloads.
func checkSchema(t *testing.T, format schema.Type, text string, other schema.Schema) {
	if _, err := formats.Parse(format, text, nil); err != nil {
		return
	}
	s := parse(t, format, text)
	for _, printed := range []string{s.Canonical(), s.Normalized()} {
		got := schema.Breaking(parse(t, format, printed).Changes(s, schema.Options{}))
		if len(got) > 0 && got[0].Rule != schema.RuleTooComplex {
			t.Fatalf("%s is incompatible with its own text: %v", text, got)
		}
	}
	s.Changes(other, schema.Options{})
	other.Changes(s, schema.Options{})
	for _, input := range []string{orders[format], "{}", `[1,"a",[null]]`, "\x00\x02\x00"} {
		checkPayload(t, s, []byte(input))
	}
}

// checkPayload treats the input as a payload and as JSON. What is printed must be JSON, and what is encoded must be valid.
func checkPayload(t *testing.T, s schema.Schema, input []byte) {
	invalid := s.Validate(input)
	if text, err := s.AppendJSON(nil, input); err == nil && (!json.Valid(text) || invalid != nil && s.Type() != schema.JSON) {
		t.Fatalf("%q is printed as %s, and Validate returns %v", input, text, invalid)
	}
	if payload, err := s.AppendPayload(nil, input, ""); err == nil {
		if err := s.Validate(payload); err != nil && !errors.Is(err, schema.ErrTooLarge) {
			t.Fatalf("%s is encoded as %q: %v", input, payload, err)
		}
	}
}

func fuzzSchemas(f *testing.F, format schema.Type) {
	mutate.Add(f, 200, string(read(f, "testdata/"+orderFiles[format])))
	for _, c := range ruleCases(f) {
		if c.format == format {
			mutate.Add(f, 3, c.new)
		}
	}
	other := order(f, format)
	f.Fuzz(func(t *testing.T, text string) { checkSchema(t, format, text, other) })
}

func FuzzAvroSchema(f *testing.F)     { fuzzSchemas(f, schema.Avro) }
func FuzzProtobufSchema(f *testing.F) { fuzzSchemas(f, schema.Protobuf) }
func FuzzJSONSchema(f *testing.F)     { fuzzSchemas(f, schema.JSON) }

func FuzzProtobufDescriptor(f *testing.F) {
	for _, file := range []string{"testdata/order.proto", "testdata/legacy.proto"} {
		b, _ := base64.StdEncoding.DecodeString(parse(f, schema.Protobuf, string(read(f, file))).(*protobuf.Schema).Serialized())
		mutate.Add(f, 100, b)
	}
	other := order(f, schema.Protobuf)
	f.Fuzz(func(t *testing.T, b []byte) {
		checkSchema(t, schema.Protobuf, base64.StdEncoding.EncodeToString(b), other)
	})
}

func fuzzPayloads(f *testing.F, format schema.Type) {
	s := order(f, format)
	payload, _ := s.AppendPayload(nil, []byte(orders[format]), "")
	mutate.Add(f, 300, payload)
	mutate.Add(f, 300, []byte(orders[format]))
	f.Fuzz(func(t *testing.T, input []byte) { checkPayload(t, s, input) })
}

func FuzzAvroPayload(f *testing.F)     { fuzzPayloads(f, schema.Avro) }
func FuzzProtobufPayload(f *testing.F) { fuzzPayloads(f, schema.Protobuf) }
func FuzzJSONPayload(f *testing.F)     { fuzzPayloads(f, schema.JSON) }

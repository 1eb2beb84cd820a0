package convert_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
)

func TestAnExactConverterKeepsWhatConnectsTypesLack(t *testing.T) {
	r := startRegistry(t)
	read := func(class string, data []byte) *connect.Struct {
		c := r.open(class)
		convert.KeepExact(c)

		_, v, err := c.Decode(t.Context(), "t", data)
		if err != nil {
			t.Fatal(err)
		}
		return v.(*connect.Struct)
	}

	message := read("Protobuf", r.record("p", sr.TypeProtobuf,
		`syntax = "proto3"; import "google/protobuf/timestamp.proto"; `+
			`message M { uint64 n = 1; google.protobuf.Timestamp at = 2; }`,
		`{"n":"18446744073709551615","at":"2026-03-01T09:30:00.123456789Z"}`))
	if got := fmt.Sprint(message.Values); got != "[18446744073709551615 2026-03-01 09:30:00.123456789 +0000 UTC]" {
		t.Errorf("the message has %s", got)
	}

	record := read("Avro", r.record("a", sr.TypeAvro,
		`{"type":"record","name":"R","fields":[{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}]}`,
		`{"at":"2026-03-01T09:30:00.123456Z"}`))
	if got := record.Schema.Fields[0].Schema.Parameters[convert.LogicalTypeParameter]; got != "timestamp-micros" {
		t.Errorf("the logical type is %q", got)
	}
}

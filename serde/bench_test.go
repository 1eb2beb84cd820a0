//go:build unix

package serde_test

import (
	"encoding/json"
	"slices"
	"syscall"
	"testing"

	library "github.com/twmb/avro"
	"google.golang.org/protobuf/proto"

	format "github.com/klamm/klamm/internal/data/schema/jsonschema"
	"github.com/klamm/klamm/internal/testing/shoppb"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
	"github.com/klamm/klamm/serde/jsonschema"
	"github.com/klamm/klamm/serde/protobuf"
)

// BenchmarkOverhead reports the CPU time of each serde as a multiple of the bare library's, on the same order.
func BenchmarkOverhead(b *testing.B) {
	f := newFixture(b)
	buffer := make([]byte, 0, 1024)

	compiled := library.MustSchemaFor[Order]()
	overhead(b, "avro", must(avro.New[Order](f.Registry, avro.Options{})), order,
		func() ([]byte, error) { return compiled.AppendEncode(buffer, &order) },
		func(data []byte) error { return errorOf(compiled.Decode(data, new(Order))) })

	overhead(b, "protobuf", must(protobuf.New[*shoppb.Order](f.Registry, protobuf.Options{})), orderMessage,
		func() ([]byte, error) { return proto.MarshalOptions{}.MarshalAppend(buffer, orderMessage) },
		func(data []byte) error { return proto.Unmarshal(data, new(shoppb.Order)) })

	o := jsonschema.Options{Schema: orderJSONSchema, NoValidateOnEncode: true}
	overhead(b, "json", must(jsonschema.New[Order](f.Registry, o)), order,
		func() ([]byte, error) { return json.Marshal(&order) },
		func(data []byte) error { return json.Unmarshal(data, new(Order)) })

	validator := must(format.Parse(orderJSONSchema, nil))
	o = jsonschema.Options{Schema: orderJSONSchema, ValidateOnDecode: true}
	overhead(b, "json-validated", must(jsonschema.New[Order](f.Registry, o)), order,
		func() ([]byte, error) {
			data := must(json.Marshal(&order))
			return data, validator.Validate(data)
		},
		func(data []byte) error {
			if err := validator.Validate(data); err != nil {
				return err
			}
			return json.Unmarshal(data, new(Order))
		})
}

func overhead[T any](b *testing.B, name string, s serde.Serde[T], v T, bareEncode func() ([]byte, error), bareDecode func([]byte) error) {
	field, buffer := serde.Value(name), make([]byte, 0, 1024)
	data, payload := encode(s, name, v), slices.Clone(must(bareEncode()))
	b.Run(name+"/encode", func(b *testing.B) {
		compare(b,
			func() error { return errorOf(s.Append(ctx, buffer, field, v)) },
			func() error { return errorOf(bareEncode()) })
	})
	b.Run(name+"/decode", func(b *testing.B) {
		compare(b,
			func() error { return errorOf(s.Decode(ctx, field, data)) },
			func() error { return bareDecode(payload) })
	})
}

// compare alternates between the two in short batches, so that a change in the machine's load affects both.
func compare(b *testing.B, ours, bare func() error) {
	const batch = 5000
	var spent [2]float64
	for b.Loop() {
		for i, call := range []func() error{ours, bare} {
			start := cpuNanoseconds(b)
			for range batch {
				if err := call(); err != nil {
					b.Fatal(err)
				}
			}
			spent[i] += cpuNanoseconds(b) - start
		}
	}
	b.ReportMetric(spent[0]/batch/float64(b.N), "ns/op")
	b.ReportMetric(spent[1]/batch/float64(b.N), "bare-ns/op")
	b.ReportMetric(spent[0]/spent[1], "ratio")
}

func cpuNanoseconds(b *testing.B) float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return float64(usage.Utime.Nano() + usage.Stime.Nano())
}

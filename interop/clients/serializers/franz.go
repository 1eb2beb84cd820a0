package main

import (
	"encoding/json"
	"os"
	"reflect"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/klamm/klamm/internal/testing/shoppb"
)

// franz returns codecs that use franz-go's client and framing, and none of Klamm's code.
func franz(url string, schemas map[string]schemaPair, values map[string]json.RawMessage) map[string]codec {
	client := must(sr.NewClient(sr.URLs(url)))
	newCodec := func(t sr.SchemaType, p schemaPair, want any, options ...sr.EncodingOpt) codec {
		framing := func(id int) *sr.Serde {
			s := sr.NewSerde()
			s.Register(id, want, options...)
			return s
		}
		return codec{
			write: func(topic string) []byte {
				money := must(client.CreateSchema(ctx, "franz-go-"+p.Reference, sr.Schema{Type: t, Schema: string(p.Money)}))
				references := []sr.SchemaReference{{Name: p.Reference, Subject: money.Subject, Version: money.Version}}
				created := must(client.CreateSchema(ctx, topic+"-value", sr.Schema{Type: t, Schema: string(p.Order), References: references}))
				return must(framing(created.ID).Encode(want))
			},
			check: func(r record) error {
				got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
				if err := framing(must(client.SchemaByVersion(ctx, r.Topic+"-value", -1)).ID).Decode(r.Data, got); err != nil {
					return err
				}
				return compare(got, want)
			},
		}
	}

	var cache avro.SchemaCache
	must(cache.Parse(string(schemas["AVRO"].Money)))
	compiled := must(cache.Parse(string(schemas["AVRO"].Order)))
	codecs := map[string]codec{
		"JSON": newCodec(sr.TypeJSON, schemas["JSON"], parse[*order](values["JSON"]), sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal)),
		"AVRO": newCodec(sr.TypeAvro, schemas["AVRO"], parse[*order](values["AVRO"]),
			sr.EncodeFn(func(v any) ([]byte, error) { return compiled.Encode(v) }),
			sr.DecodeFn(func(data []byte, v any) error {
				_, err := compiled.Decode(data, v)
				return err
			})),
	}
	const dir = "../../../internal/testing/shoppb/"
	files := schemaPair{"common/money.proto", must(os.ReadFile(dir + "common/money.proto")), must(os.ReadFile(dir + "shop/order.proto"))}
	for m, indexes := range map[proto.Message][]int{&shoppb.Order{}: {0}, &shoppb.Order_Item{}: {0, 1}, &shoppb.Category{}: {1}} {
		name := string(proto.MessageName(m))
		check(protojson.Unmarshal(values[name], m))
		codecs[name] = newCodec(sr.TypeProtobuf, files, m, sr.Index(indexes...),
			sr.EncodeFn(func(v any) ([]byte, error) { return proto.Marshal(v.(proto.Message)) }),
			sr.DecodeFn(func(data []byte, v any) error { return proto.Unmarshal(data, v.(proto.Message)) }))
	}
	return codecs
}

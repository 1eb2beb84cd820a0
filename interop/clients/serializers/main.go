// Command serializers is the Go side of the suite: Klamm's serdes, and franz-go's sr with the bare libraries.
//
//	serializers URL DIR write    writes DIR/klamm.json, DIR/franz-go.json and the descriptors for the other clients
//	serializers URL DIR read     reads the records of every client
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/klamm/klamm/internal/testing/shoppb"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
	"github.com/klamm/klamm/serde/jsonschema"
	"github.com/klamm/klamm/serde/protobuf"
)

var ctx = context.Background()

// record is a value as a client has serialized it. Kind is a key of values.json.
type record struct {
	Kind   string `json:"kind"`
	Topic  string `json:"topic"`
	Data   []byte `json:"data"`
	Header []byte `json:"header,omitempty"`
}

// schemaPair is an entry of schemas.json.
type schemaPair struct {
	Reference    string
	Money, Order json.RawMessage
}

type order struct {
	Customer string `avro:"customer" json:"customer"`
	Total    struct {
		Currency string `avro:"currency" json:"currency"`
		Cents    int64  `avro:"cents" json:"cents"`
	} `avro:"total" json:"total"`
}

// codec writes the value of one kind, and checks that a record holds it.
type codec struct {
	write func(topic string) []byte
	check func(record) error
}

func main() {
	url, dir := os.Args[1], os.Args[2]
	schemas, values := load[map[string]schemaPair]("schemas.json"), load[map[string]json.RawMessage]("values.json")
	clients := map[string]map[string]codec{"klamm": klamm(url, schemas, values), "franz-go": franz(url, schemas, values)}
	if os.Args[3] == "write" {
		for name, codecs := range clients {
			var records []record
			for kind, c := range codecs {
				records = append(records, record{Kind: kind, Topic: name + "-" + kind, Data: c.write(name + "-" + kind)})
			}
			check(os.WriteFile(filepath.Join(dir, name+".json"), must(json.Marshal(records)), 0o644))
		}
		check(os.WriteFile(filepath.Join(dir, "descriptors"), must(proto.Marshal(descriptors())), 0o644))
		return
	}
	for _, path := range must(filepath.Glob(filepath.Join(dir, "*.json"))) {
		reader := "klamm"
		if filepath.Base(path) == "klamm.json" {
			reader = "franz-go"
		}
		for _, r := range load[[]record](path) {
			if err := clients[reader][r.Kind].check(r); err != nil {
				fmt.Printf("FAIL %s-reads-%s: %v\n", reader, r.Topic, err)
			} else {
				fmt.Printf("ok %s-reads-%s\n", reader, r.Topic)
			}
		}
	}
}

func klamm(url string, schemas map[string]schemaPair, values map[string]json.RawMessage) map[string]codec {
	registry := must(serde.NewRegistry(serde.RegistryOptions{URLs: []string{url}}))
	references := func(p schemaPair) []serde.Reference {
		return []serde.Reference{{Name: p.Reference, Schema: string(p.Money)}}
	}
	a, j := schemas["AVRO"], schemas["JSON"]
	avroOrders := must(avro.New[order](registry, avro.Options{Schema: string(a.Order), References: references(a)}))
	jsonOrders := must(jsonschema.New[order](registry, jsonschema.Options{
		Schema: string(j.Order), References: references(j), ValidateOnDecode: true,
	}))
	return map[string]codec{
		"AVRO":            serdeCodec(avroOrders, parse[order](values["AVRO"])),
		"JSON":            serdeCodec(jsonOrders, parse[order](values["JSON"])),
		"shop.Order":      messageCodec(registry, &shoppb.Order{}, values),
		"shop.Order.Item": messageCodec(registry, &shoppb.Order_Item{}, values),
		"shop.Category":   messageCodec(registry, &shoppb.Category{}, values),
	}
}

func messageCodec[T proto.Message](registry *serde.Registry, m T, values map[string]json.RawMessage) codec {
	check(protojson.Unmarshal(values[string(proto.MessageName(m))], m))
	return serdeCodec(must(protobuf.New[T](registry, protobuf.Options{})), m)
}

func serdeCodec[T any](s serde.Serde[T], want T) codec {
	return codec{
		write: func(topic string) []byte { return must(serde.Encode(ctx, s, serde.Value(topic), want)) },
		check: func(r record) error {
			got, err := s.Decode(ctx, serde.Field{Topic: r.Topic, SchemaHeader: r.Header}, r.Data)
			if err != nil {
				return err
			}
			return compare(got, want)
		},
	}
}

func compare(got, want any) error {
	if m, ok := got.(proto.Message); ok && proto.Equal(m, want.(proto.Message)) || reflect.DeepEqual(got, want) {
		return nil
	}
	return fmt.Errorf("got %v, want %v", got, want)
}

func descriptors() *descriptorpb.FileDescriptorSet {
	return &descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		protodesc.ToFileDescriptorProto(timestamppb.File_google_protobuf_timestamp_proto),
		protodesc.ToFileDescriptorProto(shoppb.File_common_money_proto),
		protodesc.ToFileDescriptorProto(shoppb.File_shop_order_proto),
	}}
}

func load[T any](path string) T { return parse[T](must(os.ReadFile(path))) }

func parse[T any](text []byte) (v T) {
	check(json.Unmarshal(text, &v))
	return v
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		fmt.Println("FAIL go:", err)
		os.Exit(1)
	}
}

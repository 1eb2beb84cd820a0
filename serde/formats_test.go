package serde_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/klamm/klamm/internal/testing/mutate"
	"github.com/klamm/klamm/internal/testing/shoppb"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
	"github.com/klamm/klamm/serde/jsonschema"
	"github.com/klamm/klamm/serde/protobuf"
)

type Order struct {
	ID       int64     `avro:"id" json:"id"`
	Customer string    `avro:"customer" json:"customer"`
	Items    []Item    `avro:"items" json:"items"`
	Total    Money     `avro:"total" json:"total"`
	Placed   time.Time `avro:"placed" json:"placed"`
}

type Item struct {
	SKU      string `avro:"sku" json:"sku"`
	Quantity int32  `avro:"quantity" json:"quantity"`
}

type Money struct {
	Currency string `avro:"currency" json:"currency"`
	Cents    int64  `avro:"cents" json:"cents"`
}

const orderJSONSchema = `{"type": "object", "required": ["id", "items"], "properties": {
	"id": {"type": "integer"}, "customer": {"type": "string"}, "placed": {"type": "string"},
	"items": {"type": "array", "items": {"properties": {"sku": {"type": "string"}, "quantity": {"type": "integer", "minimum": 1}}}},
	"total": {"properties": {"currency": {"type": "string"}, "cents": {"type": "integer"}}}}}`

var (
	order = Order{
		ID:       1 << 40,
		Customer: "Zoë Washburne",
		Items:    []Item{{"tea-green-100", 2}, {"cup-blue", 6}, {"kettle", 1}},
		Total:    Money{"EUR", 8250},
		Placed:   time.Unix(1_700_000_000, 0).UTC(),
	}
	orderMessage = &shoppb.Order{
		Id:       order.ID,
		Customer: order.Customer,
		Items:    []*shoppb.Order_Item{{Sku: "tea-green-100", Quantity: 2}, {Sku: "cup-blue", Quantity: 6}, {Sku: "kettle", Quantity: 1}},
		Total:    &shoppb.Money{Currency: "EUR", Cents: 8250},
		Placed:   timestamppb.New(order.Placed),
	}
)

func TestAvro(t *testing.T) {
	f := newFixture(t)
	s := must(avro.New[Order](f.Registry, avro.Options{}))
	data := encode(s, "t", order)
	pointers := must(avro.New[*Order](f.Registry, avro.Options{}))
	equal(t, encode(pointers, "t", &order), data)
	equal(t, decode(pointers, data), &order)
	refused(t, encodeError(pointers, "t", nil), "id 1")
	refused(t, decodeError(s, data[:45]), `topic "t"`, "id 1", "items[1].sku")
	refused(t, decodeError(s, append(data, 0)), "follow the value")
	refused(t, decodeError(users(f.Registry, serde.Registration{}), data), "id 1", "cannot read")

	generic := must(avro.New[map[string]any](f.Registry, avro.Options{Registration: serde.Registration{UseLatest: true}}))
	fields := decode(generic, data)
	equal(t, encode(generic, "t", fields), data)
	fields["total"] = map[string]any{"currency": "EUR", "cents": "many"}
	refused(t, encodeError(generic, "t", fields), `subject "t-value"`, "id 1", "total.cents")

	decoded := decode(s, data)
	clear(data)
	equal(t, decoded, order)
}

func TestAvroReferences(t *testing.T) {
	f := newFixture(t)
	currency := serde.Reference{Name: "Currency", Schema: `{"type":"enum","name":"Currency","symbols":["EUR","USD"]}`}
	money := serde.Reference{Name: "Money", Subject: "money", References: []serde.Reference{currency}, Schema: `{"type":"record",
		"name":"Money","fields":[{"name":"currency","type":"Currency"},{"name":"cents","type":"long"}]}`}
	o := avro.Options{Schema: `{"type":"map","values":["Money","Currency"]}`, References: []serde.Reference{money, currency}}
	data := encode(must(avro.New[map[string]Money](f.Registry, o)), "t", map[string]Money{"a": {"USD", 1}})
	equal(t, data, framed(3, "\x02\x02a\x00\x02\x02\x00"))
	equal(t, must(f.admin.SchemaByID(ctx, 3)).References, []sr.SchemaReference{
		{Name: "Money", Subject: "money", Version: 1}, {Name: "Currency", Subject: "Currency", Version: 1},
	})
	equal(t, fmt.Sprint(decode(must(avro.New[any](f.Registry, avro.Options{})), data)), "map[a:map[cents:1 currency:USD]]")
}

func TestAvroLimits(t *testing.T) {
	f := newFixture(t)
	s := must(avro.New[any](f.Registry, avro.Options{}))
	// Each level doubles the number of values, and none takes a byte.
	doubling := `{"type":"record","name":"R0","fields":[]}`
	for i := range 50 {
		doubling = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, doubling, i)
	}
	for i, c := range []struct{ schema, payload, want string }{
		{doubling, "", "steps"},
		{`{"type":"array","items":{"type":"array","items":"null"}}`, "\xc8\x01" + strings.Repeat("\x80\x3e\x00", 100) + "\x00", "steps"},
		{`{"type":"record","name":"L","fields":[{"name":"n","type":["null","L"]}]}`, strings.Repeat("\x02", 300) + "\x00", "200 levels"},
		{`{"type":"array","items":"long"}`, "\xfe\xff\xff\xff\xff\x7f", "ends too early"},
		{`"bytes"`, "\xfe\xff\xff\xff\xff\x7f", "ends too early"},
	} {
		refused(t, decodeError(s, framed(f.register(fmt.Sprint(i), sr.TypeAvro, c.schema), c.payload)), c.want)
	}

	type List struct{ Next *List }
	cycle := &List{}
	cycle.Next = cycle
	refused(t, encodeError(must(avro.New[List](f.Registry, avro.Options{})), "t", *cycle), "t-value")
}

func TestProtobuf(t *testing.T) {
	f := newFixture(t)
	s := must(protobuf.New[*shoppb.Order](f.Registry, protobuf.Options{}))
	data := encode(s, "t", orderMessage)
	equal(t, data, framed(2, "\x00"+string(must(proto.Marshal(orderMessage)))))
	equal(t, proto.Equal(decode(s, data), orderMessage), true)
	equal(t, must(f.admin.SchemaByID(ctx, 2)).References, []sr.SchemaReference{
		{Name: "common/money.proto", Subject: "common/money.proto", Version: 1},
	})
	equal(t, decode(s, framed(2, "\x02\x00\x08\x07")).Id, int64(7)) // the long form of the indexes
	refused(t, decodeError(s, framed(2, "\x02\x02")), "shop.Category", "shop.Order")
	refused(t, decodeError(s, framed(2, "")), "indexes")
	refused(t, decodeError(s, framed(1, "\x00")), "id 1", "shop.Order")
	refused(t, decodeError(s, framed(2, "\x00\x2a\x03\x0a\x01\xff")), "total.currency")
	refused(t, encodeError(s, "t", &shoppb.Order{Customer: "\xff"}), "t-value", "customer")
	refused(t, errorOf(protobuf.New[proto.Message](f.Registry, protobuf.Options{})), "generated")
	refused(t, errorOf(protobuf.New[*dynamicpb.Message](f.Registry, protobuf.Options{})), "generated")

	times := must(protobuf.New[*timestamppb.Timestamp](f.Registry, protobuf.Options{}))
	equal(t, decode(times, encode(times, "times", orderMessage.Placed)).AsTime(), order.Placed)

	categories := must(protobuf.New[*shoppb.Category](f.Registry, protobuf.Options{}))
	var deep *shoppb.Category
	for range 300 {
		deep = &shoppb.Category{Parent: deep}
	}
	refused(t, decodeError(categories, encode(categories, "t", deep)), "200 levels")
}

func TestProtobufIndexesFollowTheRegisteredSchema(t *testing.T) {
	f := newFixture(t)
	equal(t, encode(must(protobuf.New[*shoppb.Order_Item](f.Registry, protobuf.Options{})), "t", nil), framed(2, "\x04\x00\x02"))

	latest := must(protobuf.New[*shoppb.Money](f.Registry, protobuf.Options{Registration: serde.Registration{UseLatest: true}}))
	const file = `syntax = "proto3"; package common; message First {} message Money { string currency = 1; %s cents = 2; }`
	id := f.register("moved-value", sr.TypeProtobuf, fmt.Sprintf(file, "int64"))
	equal(t, encode(latest, "moved", nil), framed(id, "\x02\x02"))
	f.register("changed-value", sr.TypeProtobuf, fmt.Sprintf(file, "string"))
	refused(t, encodeError(latest, "changed", nil), "cents")
}

func TestJSONSchema(t *testing.T) {
	f := newFixture(t)
	s := must(jsonschema.New[Order](f.Registry, jsonschema.Options{Schema: orderJSONSchema}))
	equal(t, decode(s, encode(s, "t", order)), order)
	invalid := Order{Items: []Item{{Quantity: 1}, {}}}
	refused(t, encodeError(s, "t", invalid), `topic "t"`, `subject "t-value"`, "id 1", "items[1].quantity")

	reversed := must(jsonschema.New[Order](f.Registry, jsonschema.Options{
		Registration: serde.Registration{UseLatest: true}, NoValidateOnEncode: true, ValidateOnDecode: true,
	}))
	data := encode(reversed, "t", invalid)
	equal(t, decode(s, data), invalid)
	refused(t, decodeError(reversed, data), "id 1", "items[1].quantity")
	refused(t, decodeError(s, framed(1, `{"total":{"cents":"x"}}`)), "total.cents")
	refused(t, decodeError(s, framed(1, strings.Repeat("[", 20_000))), "depth")
	refused(t, decodeError(reversed, framed(1, strings.Repeat("[", 300)+strings.Repeat("]", 300))), "200 levels")
}

// fuzzDecode checks that what a serde decodes can be encoded and decoded again. It varies only the payload, because every
// new id would cost a request.
func fuzzDecode[T any](f *testing.F, s serde.Serde[T], seed T) {
	data := encode(s, "t", seed)
	mutate.Add(f, 300, data[5:])
	f.Fuzz(func(t *testing.T, payload []byte) {
		v, err := s.Decode(ctx, serde.Value("t"), append(data[:5:5], payload...))
		if err != nil {
			refused(t, err, "schema id")
		} else if err := decodeError(s, encode(s, "t", v)); err != nil {
			t.Errorf("%q: %v", payload, err)
		}
	})
}

func FuzzAvro(f *testing.F) {
	fuzzDecode(f, must(avro.New[Order](newFixture(f).Registry, avro.Options{})), order)
}

func FuzzProtobuf(f *testing.F) {
	fuzzDecode(f, must(protobuf.New[*shoppb.Order](newFixture(f).Registry, protobuf.Options{})), orderMessage)
}

func FuzzJSONSchema(f *testing.F) {
	o := jsonschema.Options{Schema: orderJSONSchema, ValidateOnDecode: true}
	fuzzDecode[any](f, must(jsonschema.New[any](newFixture(f).Registry, o)), order)
}

package convert

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

func FuzzThePlainReaderAgreesWithTheTree(f *testing.F) {
	for _, text := range []string{
		`{"a":1,"b":[1.5,"x\n",null,true,{}],"c":{"d":[]}}`, `{"a":1,"a":2}`,
		`{"a":}`, `{"a`, `[1,]`, `1e999`, ` "x" `, `nul`, `-`,
		`12345678901234567890123`, `{"\u0061":1,"a":1}`, "\"\xff\"", `{1:2}`, `01`,
	} {
		f.Add([]byte(text))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		codec := jsonCodec{exact: true}
		got, ok := new(plainReader).read(codec, nil, data)
		if !ok {
			return
		}

		tree, err := jsontree.ParsePayload(data)
		if err != nil {
			t.Fatal(err)
		}
		if want, err := codec.read(nil, tree); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v, and the tree gives %#v (%v)", got, want, err)
		}
	})
}

func TestAnExactCodecRoundsNoNumber(t *testing.T) {
	for text, want := range map[string]string{
		"10.99":                "float64 10.99",
		"0.0":                  "float64 0",
		"0.30000000000000004":  "float64 0.30000000000000004",
		"0.10000000000000001":  "connect.Decimal 0.10000000000000001",
		"1.500000000000000000": "float64 1.5",
		"12345678901234567.89": "connect.Decimal 12345678901234567.89",
		"9007199254740993.0":   "connect.Decimal 9007199254740993",
	} {
		v, _ := new(plainReader).read(jsonCodec{exact: true}, nil, []byte(text))
		if got := fmt.Sprintf("%T %[1]v", v); got != want {
			t.Errorf("%s is read as %s", text, got)
		}
	}
}

// orderSchema has each kind of schema, and defaults.
const orderSchema = `{"type":"struct","fields":[
	{"field":"id","type":"int16"},
	{"field":"n","type":"int64","optional":true},
	{"field":"name","type":"string","optional":true,"default":"none"},
	{"field":"price","type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},
	{"field":"weight","type":"float","default":1.5},
	{"field":"items","type":"array","optional":true,"items":{"type":"struct","fields":[
		{"field":"a","type":"boolean","optional":true},{"field":"b","type":"bytes","optional":true}]}},
	{"field":"tags","type":"map","optional":true,"keys":{"type":"string"},"values":{"type":"int8","optional":true}},
	{"field":"counts","type":"map","optional":true,"keys":{"type":"int32"},"values":{"type":"string"}}]}`

func FuzzThePlainReaderAgreesWithTheTreeOnASchema(f *testing.F) {
	members := []string{
		`"id":1`, `"id":1e2`, `"id":99999`, `"\u0069d":2`, `"id":null`, `"name":"a\n"`, `"name":null`, `"name":1`, `"price":1.25`,
		`"price":"AQI="`, `"weight":"NaN"`, `"weight":null`, `"items":[{"b":"AA==","a":true},{},{"c":1}]`, `"items":{}`,
		`"items":[{"a":true,"a":true}]`, `"tags":{"a":1,"b":null}`, `"tags":{"a":1,"a":1}`, `"tags":[["a",1]]`, `"counts":[[1,"a"]]`,
		`"counts":[{"key":1,"key":2}]`, `"x":{"y":[1e999]}`, `"x":1`, `"y":{"a":1,"a":2}`, `"z":[ ]`,
		`"n":12`, `"n" : 1.0`, `"n":01`, `"n":9223372036854775807`, `"n":9223372036854775808`, ` "n":1e1`,
	}

	random := rand.New(rand.NewPCG(1, 1))
	for range 600 {
		chosen := []string{members[0]}
		for range random.IntN(5) {
			chosen = slices.Insert(chosen, random.IntN(len(chosen)+1), members[random.IntN(len(members))])
		}
		f.Add([]byte("{" + strings.Join(chosen, ",") + "}"))
	}

	codec := jsonCodec{}
	text, _ := jsontree.ParseSchema(orderSchema)
	s, err := codec.readSchema(text)
	if err != nil {
		f.Fatal(err)
	}

	var reader plainReader
	if _, ok := reader.read(codec, s, []byte(`{"z":1,"tags":{"a":1},"id":1,"items":[{}],"counts":[[1,"a"]]}`)); !ok {
		f.Fatal("the reader gives up on a valid record")
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		got, ok := reader.read(codec, s, data)
		if !ok {
			return
		}

		tree, err := jsontree.ParsePayload(data)
		if err != nil {
			t.Fatal(err)
		}
		want, err := codec.read(s, tree)

		// NaN differs from itself.
		if err != nil || !reflect.DeepEqual(got, want) && !bytes.Contains(data, []byte("N")) {
			t.Errorf("got %#v, and the tree gives %#v (%v)", got, want, err)
		}
	})
}

package convert

import (
	"fmt"
	"reflect"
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
		got, ok := new(plainReader).read(codec, data)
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
		v, _ := new(plainReader).read(jsonCodec{exact: true}, []byte(text))
		if got := fmt.Sprintf("%T %[1]v", v); got != want {
			t.Errorf("%s is read as %s", text, got)
		}
	}
}

package fastjson

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/testing/mutate"
	"github.com/klamm/klamm/internal/testing/seeds"
)

var typeCount = flag.Int("types", 1500, "how many types each property test generates")

const triesPerType = 40

// order has the fields that records commonly have.
type order struct {
	Base
	Kind   string             `json:"kind"`
	Price  float64            `json:"price,omitempty"`
	At     time.Time          `json:"at,omitzero"`
	Items  []*Base            `json:"items"`
	Counts map[string][]uint8 `json:"counts"`
}

// forEachType calls try for generated types, and fails unless most are fast and some are not.
func forEachType(t *testing.T, isFast func(*Codec) bool, try func(generator, reflect.Type)) {
	g := generator{rand.New(rand.NewPCG(seeds.For(t), 0))}

	fast := 0
	for range *typeCount {
		of := g.newType(g.IntN(5))
		if isFast(For(of)) {
			fast++
		}
		for range triesPerType {
			try(g, of)
		}
	}

	if fast < *typeCount/2 || fast == *typeCount {
		t.Errorf("%d of %d types are fast", fast, *typeCount)
	}
}

func checkAppend(t *testing.T, v reflect.Value) {
	want, wantErr := json.Marshal(v.Interface())
	got, err := For(v.Type()).Append([]byte("before"), v.Addr().Interface())
	if string(got) != "before"+string(want) || !isSameError(err, wantErr) {
		t.Fatalf("%#v\n got %s, %v\nwant before%s, %v", v, got, err, want, wantErr)
	}
}

func checkDecode(t *testing.T, of reflect.Type, data []byte) {
	want, got := reflect.New(of).Interface(), reflect.New(of).Interface()
	wantErr := json.Unmarshal(data, want)

	borrowed := bytes.Clone(data)
	err := For(of).Decode(borrowed, got)
	if !bytes.Equal(borrowed, data) {
		t.Fatalf("%s: the input %q has become %q", of, data, borrowed)
	}

	// The value must share no memory with the input, or with the buffers of the next call.
	clear(borrowed)
	_ = For(reflect.TypeFor[string]()).Decode([]byte(`"\n`+strings.Repeat("?", len(data))+`"`), new(string))

	// The bytes also tell 0 from -0.
	gotText, _ := json.Marshal(got)
	wantText, _ := json.Marshal(want)
	if !reflect.DeepEqual(got, want) || !bytes.Equal(gotText, wantText) || !isSameError(err, wantErr) {
		t.Fatalf("%s from %q\n got %s, %v\nwant %s, %v", of, data, gotText, err, wantText, wantErr)
	}
}

func isSameError(a, b error) bool { return fmt.Sprintf("%T %[1]v", a) == fmt.Sprintf("%T %[1]v", b) }

func TestValuesHaveTheBytesAndErrorsOfEncodingJSON(t *testing.T) {
	forEachType(t, func(c *Codec) bool { return c.encodesFast }, func(g generator, of reflect.Type) {
		checkAppend(t, g.newValue(of))
	})
}

func TestInputHasTheValuesAndErrorsOfEncodingJSON(t *testing.T) {
	forEachType(t, func(c *Codec) bool { return c.decodesFast }, func(g generator, of reflect.Type) {
		data := []byte(g.text(of))
		switch g.IntN(12) {
		case 0:
			data = mutate.Bytes(g.Rand, data)
		case 1:
			data = append(data, pick(g, []string{"\x00", "\x00x", " 1", ",", "}", "]", "null", "\n"})...)
		case 2:
			data = data[:g.IntN(len(data)+1)]
		}
		checkDecode(t, of, data)
	})
}

func TestNestingHasTheLimitOfEncodingJSON(t *testing.T) {
	for depth := 9998; depth <= 10_001; depth++ {
		arrays := strings.Repeat("[", depth) + strings.Repeat("]", depth)
		objects := strings.Repeat(`{"a":`, depth) + "1" + strings.Repeat("}", depth)
		for _, nested := range []string{arrays, objects} {
			checkDecode(t, reflect.TypeFor[any](), []byte(nested))
			checkDecode(t, reflect.TypeFor[map[string]any](), []byte(`{"a":`+nested+`}`))
			checkDecode(t, reflect.TypeFor[[0]int](), []byte(`[`+nested+`]`))
			checkDecode(t, reflect.TypeFor[order](), []byte(`{"unknown":`+nested+`}`))
		}
	}
}

func TestCommonRecordsAreFast(t *testing.T) {
	if c := For(reflect.TypeFor[order]()); !c.encodesFast || !c.decodesFast {
		t.Errorf("got %+v", c)
	}
}

func FuzzCodecAgreesWithEncodingJSON(f *testing.F) {
	g := generator{rand.New(rand.NewPCG(1, 0))}
	types := []reflect.Type{reflect.TypeFor[order](), reflect.TypeFor[any]()}
	for len(types) < 64 {
		types = append(types, g.newType(3))
	}
	for i, of := range types {
		mutate.Add(f, 5, uint8(i), []byte(g.fittingText(of)))
	}

	f.Fuzz(func(t *testing.T, index uint8, data []byte) {
		of := types[int(index)%len(types)]
		checkDecode(t, of, data)

		v := reflect.New(of)
		_ = json.Unmarshal(data, v.Interface()) // what it leaves behind is a value too
		checkAppend(t, v.Elem())
	})
}

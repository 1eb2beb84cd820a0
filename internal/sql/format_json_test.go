package sql_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// A codec remembers the members of the last record, which must not change how it reads the next.
func TestJSONIsReadTheSameAfterAnyRecord(t *testing.T) {
	records := map[string]types.Row{ // nil for an unreadable one
		`{"N":1,"S":"a"}`:                        {int64(1), "a"},
		`{"S":"a\\","N":-2}`:                     {int64(-2), `a\`},
		`{ "n" : 3 , "s" : "\\\"" }`:             {int64(3), `\"`},
		`{"NN":4,"S":""}`:                        {nil, ""},
		`{"\u004e":5.9}`:                         {int64(5), nil},
		`{"N":1e2}`:                              {int64(100), nil},
		`{"N":999999999999999999}`:               {int64(999999999999999999), nil},
		`{"N":9223372036854775807}`:              {int64(9223372036854775807), nil},
		`{"N":9223372036854775808}`:              nil,
		`{"N": 6, "S": "more than eight bytes"}`: {int64(6), "more than eight bytes"},
		`{"N":7,"S":"eight by\ttes, é"}`:         {int64(7), "eight by\ttes, é"},
		`{"N":"8","S":9}`:                        {int64(8), "9"},
		`{"N":1,"N":2}`:                          {int64(2), nil},
		`{"n":1,"n":2}`:                          {int64(2), nil},
		`{"n":1,"n":null}`:                       {nil, nil},
		`{"n":1,"N":2,"n":3}`:                    {int64(2), nil},
		` {"N":1,"s":"a","n":2,"s":"b"}`:         {int64(1), "b"},
		`{"n":1,"n":2,`:                          nil,
		`{"N":1 "S":"a"}`:                        nil,
		`{"N":1,"S":"a",}`:                       nil,
		`{"N":1,"S":"a"]`:                        nil,
		` "n" : 3 , "s" : ""}`:                   nil,
		`,"S":"a"}`:                              nil,
		`{"N":1}}`:                               nil,
		`{"N":1x}`:                               nil,
		`{"N"1}`:                                 nil,
		`{"N":1`:                                 nil,
		`{"N`:                                    nil,
		`{"S":"a\"}`:                             nil,
		`{"N":1,"other":"` + "\xff\"}":           nil,
	}
	columns := []types.Field{{Name: "N", Type: types.Of(types.KindBigInt)}, {Name: "S", Type: types.Of(types.KindString)}}
	for before := range records {
		for record, want := range records {
			codec, got := format.New(format.Options{Spec: format.Spec{Format: format.JSON}, Columns: columns}), make(types.Row, 2)
			_, _ = codec.Decode(t.Context(), nil, []byte(before), make(types.Row, 2))
			if _, err := codec.Decode(t.Context(), nil, []byte(record), got); err != nil {
				got = nil
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s after %s gave %v, want %v", record, before, got, want)
			}
		}
	}
}

func TestRepeatedMembersCompeteOnlyWithinTheirObject(t *testing.T) {
	n := types.Field{Name: "N", Type: types.Of(types.KindBigInt)}
	columns := []types.Field{n, {Name: "A", Type: types.ArrayOf(types.StructOf(n))}}
	codec := format.New(format.Options{Spec: format.Spec{Format: format.JSON}, Columns: columns})

	const record = `{"n":1,"a":[{"N":2,"n":3}, {"n":4,"n":5},{"n":6,"n":7}],"n":8}`
	want := types.Row{int64(8), []any{types.Struct{int64(2)}, types.Struct{int64(5)}, types.Struct{int64(7)}}}
	for range 2 { // the second time with expected members
		got := make(types.Row, len(columns))
		if _, err := codec.Decode(t.Context(), nil, []byte(record), got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
}

// The shortcut for expected members must be invisible, also after its caches have grown.
func TestAnExperiencedJSONCodecAgreesWithANewOne(t *testing.T) {
	const seed = 1
	rng := rand.New(rand.NewPCG(seed, 0))
	fixed := strings.Fields(`true false null nul truex 0 -0 -0.0 0.0 01 -01 01.5 1. .5 - 1.2.3 1e3 2147483648 -2147483648
		1234567. 1234567.8 123456.7 12345678.9 0.5 00.5 1.e3 falsey
		9007199254740993 0.1234567890123456 1.50 "" "a" "12" "2026-01-02" "2026-13-02" "10:00:00" "a\n" [] {}`)
	value := func() string {
		switch rng.IntN(4) {
		case 0:
			return fixed[rng.IntN(len(fixed))]
		case 1:
			return strconv.Quote(strings.Repeat("é", rng.IntN(40)) + fmt.Sprint(rng.IntN(1000)))
		}
		return strconv.FormatFloat(rng.NormFloat64()*math.Pow10(rng.IntN(12)), 'f', rng.IntN(3)*rng.IntN(5), 64)
	}

	decode := func(codec format.Codec, record string) string {
		row := make(types.Row, 1)
		if _, err := codec.Decode(t.Context(), nil, []byte(record), row); err != nil {
			return err.Error()
		}
		return fmt.Sprintf("%T %[1]v", row[0])
	}

	for _, columnType := range []types.Type{
		types.Of(types.KindInt), types.Of(types.KindBigInt), types.Of(types.KindDouble), types.DecimalOf(8, 2),
		types.Of(types.KindString), types.Of(types.KindBoolean), types.Of(types.KindDate), types.Of(types.KindTime),
	} {
		columns := []types.Field{{Name: "V", Type: columnType}}
		o := format.Options{Spec: format.Spec{Format: format.JSON}, Columns: columns, Bulk: true}
		experienced := format.New(o)

		for range 6000 {
			record := fmt.Sprintf(`{"V":%s,"a member with a long name":%s}`, value(), value())
			if got, want := decode(experienced, record), decode(format.New(o), record); got != want {
				t.Fatalf("seed %d: %s as %s gave %s, want %s", seed, record, columnType, got, want)
			}

			row := make(types.Row, 1)
			if experienced.(format.Skimmer).Skim([]byte(record), row) {
				if present, err := format.New(o).Decode(t.Context(), nil, []byte(record), row); !present || err != nil {
					t.Fatalf("seed %d: %s as %s was skimmed, but is no row: %v", seed, record, columnType, err)
				}
			}
		}
	}
}

// The codec boxes values in a way of its own, which depends on the layout of interfaces.
func TestBoxedValuesAreOrdinaryOnes(t *testing.T) {
	columns := []types.Field{
		{Name: "I", Type: types.Of(types.KindInt)}, {Name: "L", Type: types.Of(types.KindBigInt)},
		{Name: "D", Type: types.Of(types.KindDouble)}, {Name: "S", Type: types.Of(types.KindString)},
	}
	codec := format.New(format.Options{Spec: format.Spec{Format: format.JSON}, Columns: columns})

	var got, want []types.Row
	for n := 1000; n < 1100; n++ {
		text := strings.Repeat("x", n%60)
		row := make(types.Row, len(columns))
		record := fmt.Appendf(nil, `{"I":%d,"L":%[1]d,"D":%[1]d.5,"S":%q}`, n, text)
		if _, err := codec.Decode(t.Context(), nil, record, row); err != nil {
			t.Fatal(err)
		}

		clear(record)
		got = append(got, row)
		want = append(want, types.Row{int32(n), int64(n), float64(n) + 0.5, text})
	}

	runtime.GC()
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A new codec reads nested values and escapes with its scanner, and an experienced one with its shortcuts.
func FuzzNestedJSONIsReadTheSameAfterItsLike(f *testing.F) {
	const usual = `{"U":{"N":"Zoë \"M\"","G":{"X":-1.5,"Y":2}},"skipped": [{"a": [1, 2.5,"\u00e9東京"],"b":{}},[],null],"T":"a\nb"}`
	mutate.Add(f, 20_000, usual)

	text, double := types.Of(types.KindString), types.Of(types.KindDouble)
	point := types.StructOf(types.Field{Name: "X", Type: double}, types.Field{Name: "Y", Type: types.Of(types.KindInt)})
	user := types.StructOf(types.Field{Name: "N", Type: text}, types.Field{Name: "G", Type: point})
	columns := []types.Field{{Name: "U", Type: user}, {Name: "T", Type: text}}

	f.Fuzz(func(t *testing.T, record string) {
		decodeLast := func(records ...string) string {
			var mismatch, err error
			guess := &format.Guess{OnMismatch: func(err error) { mismatch = err }}
			codec := format.New(format.Options{Spec: format.Spec{Format: format.JSON}, Columns: columns, Guess: guess})

			var row types.Row
			for _, record := range records {
				row = make(types.Row, len(columns))
				_, err = codec.Decode(t.Context(), nil, []byte(record), row)
			}
			if err != nil {
				return err.Error()
			}
			return fmt.Sprintf("%#v %v", row, format.ChangesValue(mismatch))
		}

		if got, want := decodeLast(usual, record), decodeLast(record); got != want {
			t.Fatalf("%q gave %s, want %s", record, got, want)
		}
	})
}

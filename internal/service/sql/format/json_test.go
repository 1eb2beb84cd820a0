package format_test

import (
	"reflect"
	"testing"

	"github.com/klamm/klamm/internal/service/sql/format"
	"github.com/klamm/klamm/internal/service/sql/types"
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
		`{"N":1 "S":"a"}`:                        nil,
		`{"N":1,"S":"a",}`:                       nil,
		`{"N":1,"S":"a"]`:                        nil,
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

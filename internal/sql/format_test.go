package sql_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func randomType(r *rand.Rand, depth int) types.Type {
	scalars := []types.Kind{
		types.KindBoolean, types.KindInt, types.KindBigInt, types.KindDouble, types.KindString, types.KindBytes, types.KindDate,
		types.KindTime, types.KindTimestamp,
	}
	switch n := r.IntN(10 + 3*min(depth, 1)); n {
	case 9:
		return types.DecimalOf(25, r.IntN(5))
	case 10:
		return types.ArrayOf(randomType(r, depth-1))
	case 11:
		return types.MapOf(types.Of(types.KindString), randomType(r, depth-1))
	case 12:
		return types.StructOf(randomFields(r, depth-1)...)
	default:
		return types.Of(scalars[n])
	}
}

func randomFields(r *rand.Rand, depth int) (fields []types.Field) {
	for i := range 1 + r.IntN(3) {
		fields = append(fields, types.Field{Name: fmt.Sprint("F", i), Type: randomType(r, depth)})
	}
	return fields
}

// randomValue has no empty text, which DELIMITED reads as NULL.
func randomValue(r *rand.Rand, t types.Type, withNulls bool) any {
	if withNulls && r.IntN(5) == 0 {
		return nil
	}
	switch t.Kind {
	case types.KindArray:
		return []any{randomValue(r, *t.Elem, withNulls), randomValue(r, *t.Elem, withNulls)}[:r.IntN(3)]
	case types.KindMap:
		return types.Map{{Key: "b", Value: randomValue(r, *t.Elem, withNulls)}, {Key: "", Value: randomValue(r, *t.Elem, withNulls)}}
	case types.KindStruct:
		var s types.Struct
		for _, f := range t.Fields {
			s = append(s, randomValue(r, f.Type, withNulls))
		}
		return s
	}
	n := int64(r.Uint64()) >> r.IntN(64)
	return map[types.Kind]any{
		types.KindBoolean: n%2 == 0, types.KindInt: int32(n), types.KindBigInt: n, types.KindDouble: r.NormFloat64() * float64(n),
		types.KindString: []string{"a", " é😀 ", `",\`, "\n"}[r.IntN(4)], types.KindBytes: []byte{byte(n), 0xff},
		types.KindDate: types.Date(n % 100_000), types.KindTime: types.Timestamp(n).Time(), types.KindTimestamp: types.Timestamp(n % 1e13),
		types.KindDecimal: types.Decimal{Unscaled: big.NewInt(n), Scale: t.Scale},
	}[t.Kind]
}

func TestEveryFormatReadsWhatItWrites(t *testing.T) {
	const seed = 1
	r := rand.New(rand.NewPCG(seed, 0))
	for _, spec := range []format.Spec{
		{Format: format.Kafka}, {Format: format.Delimited, Delimiter: "é"}, {Format: format.JSON}, {Format: format.JSONSchema}, {Format: format.Avro},
		{Format: format.Protobuf}, {Format: format.Protobuf, Nulls: format.NullsAsWrapper}, {Format: format.ProtobufNoSR, Nulls: format.NullsAsOptional},
	} {
		for tried := 0; tried < 40; {
			o := format.Options{Spec: spec, Topic: "t", Columns: randomFields(r, 2), Registry: new(sqltest.Cluster).Registry()}
			o.Unwrapped = len(o.Columns) == 1 && spec.Format.CanUnwrap() && (r.IntN(2) == 0 || !spec.Format.CanWrap())
			row := make(types.Row, len(o.Columns))
			for i, c := range o.Columns {
				row[i] = randomValue(r, c.Type, !spec.Format.IsProtobuf() || spec.Nulls != "" && !c.Type.IsNested())
			}
			if o.Check(o.Columns) != nil || o.IsNull(row) {
				continue
			}
			tried++
			data, err := format.New(o).Append(t.Context(), nil, row)
			got := make(types.Row, len(row))
			if err == nil {
				_, err = format.New(o).Decode(t.Context(), nil, data, got)
			}
			if err != nil || !types.Equal(got, row) {
				t.Fatalf("seed %d: %+v %v: wrote %v as %q, read %v, %v", seed, o.Spec, o.Columns, row, data, got, err)
			}
		}
	}
}

// Whether a query uses a member must not decide whether a record counts as JSON.
func FuzzJSON(f *testing.F) {
	mutate.Add(f, 500, []byte(`{"s": "a\u00e9\n", "N": -12, "skipped": [1.5e3, {"x": null}, true], "A": [{"d": 0.25}], "m": {"k": "v"}}`))
	mutate.Add(f, 100, []byte(`"1",2,"a""b"`))
	columns := []types.Field{
		{Name: "S", Type: types.Of(types.KindString)}, {Name: "N", Type: types.Of(types.KindInt)},
		{Name: "A", Type: types.ArrayOf(types.StructOf(types.Field{Name: "D", Type: types.DecimalOf(4, 2)}))},
		{Name: "M", Type: types.MapOf(types.Of(types.KindString), types.Of(types.KindString))},
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		decode := func(spec format.Spec, columns []types.Field, positions []int) error {
			_, err := format.New(format.Options{Spec: spec, Columns: columns, Positions: positions}).Decode(t.Context(), nil, data, make(types.Row, 4))
			return err
		}
		_ = decode(format.Spec{Format: format.Delimited}, columns[:2], nil)
		used, unused := decode(format.Spec{Format: format.JSON}, columns, nil), decode(format.Spec{Format: format.JSON}, columns, []int{-1, -1, -1, -1})
		isObject := len(data) > 0 && len(data) < 200 && data[0] == '{'
		if used == nil && unused != nil || isObject && utf8.Valid(data) && json.Valid(data) && unused != nil {
			t.Fatalf("%q: %v, and without its members %v", data, used, unused)
		}
	})
}

func TestTextThatWouldBecomeAnotherValueIsRefused(t *testing.T) {
	for text, kind := range map[string]types.Kind{"n/a": types.KindBytes, "20260131": types.KindDate} {
		columns := []types.Field{{Name: "V", Type: types.Of(kind)}}
		codec := format.New(format.Options{Spec: format.Spec{Format: format.Delimited}, Columns: columns})

		row := make(types.Row, 1)
		if _, err := codec.Decode(t.Context(), nil, []byte(text), row); err == nil {
			t.Errorf("%s became the %s %v", text, kind, row[0])
		}
	}
}

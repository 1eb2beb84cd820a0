package sql_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/types"
)

// typeSample is a type with the texts of some values. Every format has to hold the first one.
type typeSample struct {
	types.Type
	texts []string
}

func typeSamples() []typeSample {
	timestamps := []string{
		"1969-12-31 23:59:58.999999", "2026-03-01 09:10:00.1239", "0001-01-01", "9999-12-31 23:59:59.999999",
		"1969-12-31 23:59:59.9995", "infinity", "-infinity",
	}

	return []typeSample{
		{types.Instant(), timestamps},
		{types.WallClock(), timestamps},
		{types.TimeOfDay(), []string{"23:59:59.999999", "00:00", "00:00:00.000001", "24:00"}},
		{types.Of(types.KindUUID), []string{"A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", strings.Repeat("0", 32)}},
		{types.Numeric(), []string{"-0.33333333333333333333", "0", "1.50", "100", "1e999", "1e-1000"}},
		{types.Of(types.KindInterval), []string{
			"1 year -2 days 03:04:05.000006", "0", "24 hours", "-1 us", "-2147483648 months 2147483647 days",
			"2562047788:00:54.775807", "-2562047787:00:00.000001",
		}},
		{types.Of(types.KindJSON), []string{
			`{"b": [1.50, null], "a": "\u0001"}`, `null`, `"null"`, `{"$json": null}`, `{"$json": {"$json": null}}`,
			`{"$json": 1}`, `1e400`, `true`, `""`, strings.Repeat("[", 199) + strings.Repeat("]", 199),
		}},
		{types.Of(types.KindDouble), []string{"0.1", "NaN", "Infinity", "-Infinity", "5e-324", "1.79e308"}},
		{types.Of(types.KindString), []string{"null", "", " é😀\x00\"\\"}},
		{types.Of(types.KindBytes), []string{`\x00ff`, ""}},
		{types.Of(types.KindBigInt), []string{"-9223372036854775808", "9223372036854775807", "7"}},
		{types.Of(types.KindInt), []string{"-2147483648", "7"}},
		{types.Of(types.KindBoolean), []string{"true", "false"}},
		{types.Of(types.KindDate), []string{"1969-07-20", "9999-12-31"}},
		{types.Of(types.KindTime), []string{"01:02:03.004"}},
		{types.Of(types.KindTimestamp), timestamps[:4]},
		{types.DecimalOf(30, 2), []string{"1.5", "-0.01", "1e27"}},
	}
}

func (s typeSample) value(t *testing.T, i int) any {
	v, err := types.StandardCast(types.Of(types.KindString), s.Type)(s.texts[i])
	if err != nil {
		t.Fatalf("%s as %s: %v", s.texts[i], s.Type, err)
	}

	return v
}

// anyType returns a type, and a function that returns its values.
func anyType(t *testing.T, r *rand.Rand, depth int) (types.Type, func() any) {
	orNull := func(next func() any) func() any {
		return func() any { return []any{nil, next()}[min(r.IntN(5), 1)] }
	}

	switch r.IntN(7 + 3*min(depth, 1)) {
	case 0:
		return types.Of(types.KindNull), func() any { return nil }
	case 7:
		elem, next := anyType(t, r, depth-1)
		return types.ArrayOf(elem), orNull(func() any { return []any{next(), next()}[:r.IntN(3)] })
	case 8:
		key, nextKey := anyType(t, r, 0)
		elem, next := anyType(t, r, depth-1)
		return types.MapOf(key, elem), orNull(func() any {
			return types.Map{{Key: nextKey(), Value: next()}, {Key: nextKey(), Value: next()}}[:r.IntN(3)].Distinct()
		})
	case 9:
		fields, next := anyColumns(t, r, depth-1)
		return types.StructOf(fields...), orNull(func() any { return types.Struct(next()) })
	}

	s := typeSamples()[r.IntN(len(typeSamples()))]
	return s.Type, orNull(func() any { return s.value(t, r.IntN(len(s.texts))) })
}

func anyColumns(t *testing.T, r *rand.Rand, depth int) (columns []types.Field, next func() types.Row) {
	names := []string{"ab", "AB", "Ab", `"é?`}

	var sources []func() any
	for _, i := range r.Perm(len(names))[:r.IntN(len(names)+1)] {
		of, source := anyType(t, r, depth)
		columns = append(columns, types.Field{Name: names[i], Type: of})
		sources = append(sources, source)
	}

	return columns, func() (row types.Row) {
		for _, source := range sources {
			row = append(row, source())
		}
		return row
	}
}

func roundTrip(t *testing.T, codec format.Codec, row types.Row) (data []byte, err error) {
	if data, err = codec.Append(t.Context(), nil, row); err != nil {
		return nil, err
	}

	got := make(types.Row, len(row))
	present, err := codec.Decode(t.Context(), nil, data, got)
	if err == nil && (!present || !bytes.Equal(types.AppendRow(nil, got), types.AppendRow(nil, row))) {
		err = fmt.Errorf("wrote %#v, and read %#v", row, got)
	}
	return data, err
}

func TestLosslessJSONHoldsEveryValueExactly(t *testing.T) {
	for seed := range uint64(2000) {
		columns, next := anyColumns(t, rand.New(rand.NewPCG(seed, 0)), 2)
		o := format.Options{Spec: format.Spec{Format: format.JSON, Lossless: true}, Columns: columns}
		if err := o.Check(columns); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}

		codec := format.New(o)
		for range 5 { // later rows take the decoder's shortcuts
			if data, err := roundTrip(t, codec, next()); err != nil || !json.Valid(data) {
				t.Fatalf("seed %d: %v as %s: %v", seed, columns, data, err)
			}
		}
	}
}

func TestEveryFormatHoldsTheTypesThatItAccepts(t *testing.T) {
	for _, f := range []format.Format{
		format.Kafka, format.Delimited, format.JSON, format.JSONSchema, format.Avro, format.Protobuf,
	} {
		for _, s := range typeSamples() {
			o := format.Options{
				Spec:     format.Spec{Format: f},
				Columns:  []types.Field{{Name: "V", Type: s.Type}},
				Registry: new(sqltest.Cluster).Registry(),
			}
			if o.Check(o.Columns) != nil {
				continue
			}

			if data, err := roundTrip(t, format.New(o), types.Row{s.value(t, 0)}); err != nil {
				t.Errorf("%s in %s as %q: %v", s.Type, f, data, err)
			}
		}
	}
}

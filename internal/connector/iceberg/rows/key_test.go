package rows

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	ice "github.com/apache/iceberg-go"
)

func (t *table) keyOf(in Input) string {
	t.Helper()
	var row Row
	wantEqual(t, t.encoder.EncodeKey(&in, &row), nil)
	return string(row.Key)
}

func TestDifferentKeysDiffer(t *testing.T) {
	keys := []any{
		object{"a": nil, "b": nil},
		object{"a": "", "b": nil},
		object{"a": "x", "b": nil},
		object{"a": nil, "b": object{"c": "x"}},
		object{"a": nil, "b": object{"d": "x"}},
		object{"a": nil, "b": object{}},
		object{"a": "x", "b": object{"c": ""}},
	}
	tb := newTable(t, Options{Key: must(KeyColumns(&Input{Key: keys[0]}))})

	// The columns appear one by one, which must not change the earlier keys.
	first := map[string]int{}
	for i, key := range keys {
		first[string(must(tb.encode(Input{Key: key, Value: object{"v": true}})).Key)] = i
	}
	for i, key := range keys {
		wantEqual(t, first[tb.keyOf(Input{Key: key})], i)
	}
}

func TestKeyOfAWiderTypeMatchesByValue(t *testing.T) {
	tb := newTable(t, Options{Key: []string{"id"}})
	row := must(tb.encode(Input{Key: structOf("id", optional("int32"), int32(0)), Value: object{}}))

	wantEqual(t, tb.keyOf(Input{Key: structOf("id", optional("int64"), int64(0))}), string(row.Key))
	wantEqual(t, tb.keyOf(Input{Key: structOf("id", optional("int64"), int64(1<<32))}), string(rune(keyAbsent)))
}

func TestKeyFromValueMatchesATombstone(t *testing.T) {
	tb := newTable(t, Options{Key: []string{"id"}, KeyFromValue: true})
	row := must(tb.encode(Input{Key: "other", Value: object{"id": int64(7)}}))

	wantEqual(t, tb.keyOf(Input{Key: int64(7)}), string(row.Key))
	wantEqual(t, tb.keyOf(Input{Key: object{"id": int64(7), "more": true}}), string(row.Key))

	_, err := tb.encode(Input{Key: int64(7), Value: object{"name": "x"}})
	wantError(t, err, "value lacks it")
}

func TestRecordsWithoutTheTablesKeyAreBad(t *testing.T) {
	for want, in := range map[string]Input{
		"has no key":           {Value: object{"id": int64(1)}},
		"does not consist of":  {Key: object{"id": int64(1), "more": true}},
		"the fields":           {Key: int64(1)},
		"key and value differ": {Key: object{"id": int64(1)}, Value: object{"id": int64(2)}},
		"a list or a map":      {Key: object{"id": []any{true}}},
	} {
		_, err := newTable(t, Options{Key: []string{"id"}}).encode(in)
		wantError(t, err, want)
	}
}

func TestFillTakesGapsFromTheOlderRow(t *testing.T) {
	tb := newTable(t, Options{Key: []string{ColumnKey}})
	full := must(tb.encode(Input{Key: "k", Value: object{"a": "old", "b": []any{object{"x": true, "y": "z"}}, "c": int64(1)}}))
	tb.encoder = must(NewEncoder(tb.schema, must(ParseSpec("a", tb.schema)), tb.options))

	older := must(tb.encode(Input{Key: "k", Value: object{"a": "new", "b": "placeholder"}, Unavailable: []string{"b"}}))
	row := must(tb.encode(Input{Key: "k", Value: object{"a": 0.5, "c": int64(3)}, Unavailable: []string{"a", "b"}}))
	wantEqual(t, row.HasGaps, true)

	wantEqual(t, tb.encoder.Fill(&row, older.Data), nil)
	wantEqual(t, fmt.Sprint(row.HasGaps, tb.encoder.PartitionValues(row.Partition)), "true map[1000:new]")

	// Gaps that nothing fills are written as null.
	f := tb.write(row, row)
	wantEqual(t, tb.read(f, f.Size())[1], `_key="k" a="new" c=3`)

	unfilled := Row{Data: bytes.Clone(row.Data)}
	wantEqual(t, tb.encoder.Fill(&unfilled, nil), nil)
	wantEqual(t, fmt.Sprint(unfilled.HasGaps, tb.show(unfilled.Data)), `false_key="k" a="new" c=3`)

	wantEqual(t, tb.encoder.Fill(&row, full.Data), nil)
	wantEqual(t, fmt.Sprint(row.HasGaps, tb.show(row.Data)), `false_key="k" a="new" b=[{x=true y="z"}] c=3`)
}

func TestGapInARequiredColumnIsNeverWritten(t *testing.T) {
	tb := newTable(t, Options{}, ice.NestedField{ID: 1, Name: "a", Type: ice.StringType{}, Required: true})
	row := must(tb.encode(Input{Value: object{}, Unavailable: []string{"a"}}))
	wantEqual(t, errors.Is(tb.encoder.Fill(&row, nil), ErrEvolve), true)

	w := tb.encoder.NewWriter(t.TempDir())
	w.Add(row.Data)
	_, err := w.Finish()
	wantError(t, err, "the column is required")
}

package format_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math"
	"math/big"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/avro/ocf"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
)

func structOf(pairs ...any) *connect.Schema {
	s := &connect.Schema{Type: connect.TypeStruct}
	for i := 0; i < len(pairs); i += 2 {
		s.Fields = append(s.Fields, connect.Field{Name: pairs[i].(string), Schema: pairs[i+1].(*connect.Schema)})
	}
	return s
}

func row(s *connect.Schema, values ...any) any { return &connect.Struct{Schema: s, Values: values} }

func encode(f format.Format, s *connect.Schema, values ...any) (*bytes.Reader, error) {
	e, err := f.Encoder(s)
	if err != nil {
		return nil, err
	}
	var rows format.Rows
	for _, v := range values {
		data, err := e.AppendRow(nil, v)
		if err != nil {
			return nil, err
		}
		rows = rows.Add(data)
	}
	var file bytes.Buffer
	err = e.WriteFile(&file, rows)
	return bytes.NewReader(file.Bytes()), err
}

func mustEncode(t *testing.T, f format.Format, s *connect.Schema, values ...any) *bytes.Reader {
	t.Helper()
	file, err := encode(f, s, values...)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// cells returns each row of a Parquet file as its cells: the value, the repetition level and the definition level.
func cells(t *testing.T, file *bytes.Reader) (lines []string) {
	t.Helper()
	reader := parquet.NewReader(file)
	for rows := make([]parquet.Row, 1); len(lines) < int(reader.NumRows()); {
		if n, err := reader.ReadRows(rows); n != 1 {
			t.Fatal(err)
		}
		var line []string
		for _, v := range rows[0] {
			text := v.String()
			if v.Kind() == parquet.FixedLenByteArray {
				text = fmt.Sprintf("%x", v.ByteArray())
			}
			line = append(line, fmt.Sprintf("%s/%d/%d", text, v.RepetitionLevel(), v.DefinitionLevel()))
		}
		lines = append(lines, strings.Join(line, " "))
	}
	return lines
}

func TestParquetKeepsNullEmptyAndNestedValuesApart(t *testing.T) {
	text := &connect.Schema{Type: connect.TypeString, Optional: true}
	list := &connect.Schema{Type: connect.TypeArray, Value: text}
	s := structOf(
		"z", &connect.Schema{Type: connect.TypeArray, Optional: true, Value: list},
		"a", &connect.Schema{Type: connect.TypeMap, Key: &connect.Schema{Type: connect.TypeString}, Value: text})
	got := cells(t, mustEncode(t, format.Parquet{Codec: "none"}, s,
		row(s, nil, map[string]any{}),
		row(s, []any{}, map[string]any{"k": nil}),
		row(s, []any{[]any{"a", nil}, []any{}, []any{""}}, map[string]any{"k": "v", "l": "w"})))
	want := []string{
		"<null>/0/0 <null>/0/0 <null>/0/0",
		"<null>/0/1 k/0/1 <null>/0/1",
		"a/0/4 <null>/2/3 <null>/1/2 /1/4 k/0/1 l/1/1 v/0/2 w/1/2",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParquetHoldsLogicalTypesWithEveryCodec(t *testing.T) {
	price := connect.DecimalSchema(2)
	price.Parameters["connect.decimal.precision"] = "5"
	s := structOf("price", price, "day", connect.DateSchema(), "at", connect.TimestampSchema(), "n", &connect.Schema{Type: connect.TypeInt8})
	value := row(s, connect.Decimal{Unscaled: big.NewInt(-2), Scale: 2}, time.Unix(-86400, 0), time.UnixMilli(1500), int8(-3))
	values := make([]any, 300)
	for i := range values {
		values[i] = value
	}
	for _, codec := range []string{"none", "snappy", "gzip", "lz4", "zstd"} {
		got := cells(t, mustEncode(t, format.Parquet{Codec: codec}, s, values...))
		if len(got) != len(values) || got[299] != "fffffe/0/0 -1/0/0 1500/0/0 -3/0/0" {
			t.Errorf("%s: got %d rows, such as %s", codec, len(got), got[0])
		}
	}
}

func TestAvroIsReadWithEveryCodec(t *testing.T) {
	s := structOf("id", &connect.Schema{Type: connect.TypeInt64}, "name", &connect.Schema{Type: connect.TypeString, Optional: true})
	for _, codec := range []string{"null", "deflate", "snappy", "zstandard"} {
		reader, err := ocf.NewReader(mustEncode(t, format.Avro{Codec: codec}, s, row(s, int64(1), "Zoë"), row(s, int64(2), nil)))
		if err != nil {
			t.Fatal(err)
		}
		var got []any
		for v := any(nil); reader.Decode(&v) == nil; v = nil {
			got = append(got, v)
		}
		if fmt.Sprint(got) != "[map[id:1 name:Zoë] map[id:2 name:<nil>]]" || string(reader.Metadata()["avro.codec"]) != codec && codec != "null" {
			t.Errorf("%s: got %v", codec, got)
		}
	}
}

func TestLinesKeepTheirBytesThroughGzip(t *testing.T) {
	reader, err := gzip.NewReader(mustEncode(t, format.Lines{Separator: "|", Gzip: true, GzipLevel: -1}, nil, []byte{0xff}, "", "a"))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(reader); string(got) != "\xff||a|" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestWhatAFormatCannotHoldIsNamed(t *testing.T) {
	priced, text := structOf("price", connect.DecimalSchema(0)), &connect.Schema{Type: connect.TypeString}
	huge := connect.Decimal{Unscaled: new(big.Int).Exp(big.NewInt(10), big.NewInt(38), nil)}
	for _, c := range []struct {
		format format.Format
		schema *connect.Schema
		value  any
		want   string
	}{
		{format.Avro{}, nil, "a", "has no schema"},
		{format.Avro{}, priced, row(priced, "a"), "price"},
		{format.Lines{}, nil, int64(1), "ByteArrayConverter"},
		{format.Parquet{}, nil, "a", "has no schema"},
		{format.Parquet{}, text, "a", "HoistField"},
		{format.Parquet{}, structOf("empty", structOf()), nil, `field "empty": a struct in Parquet needs at least one field`},
		{format.Parquet{}, priced, row(priced, huge), `field "price": the decimal has more digits`},
		{format.Parquet{}, priced, row(priced, nil), `field "price": the value is null`},
	} {
		if _, err := encode(c.format, c.schema, c.value); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%T: got %v, want %q", c.format, err, c.want)
		}
	}
}

func TestParquetKeepsRowsWholeAcrossPagesAndStatesItsBounds(t *testing.T) {
	list := &connect.Schema{Type: connect.TypeArray, Value: &connect.Schema{Type: connect.TypeString, Optional: true}}
	s := structOf("n", &connect.Schema{Type: connect.TypeInt64}, "odd", &connect.Schema{Type: connect.TypeBoolean}, "texts", list)
	var rows []any
	var want []string
	for n := int64(-5); n < 3000; n++ {
		text := strings.Repeat(fmt.Sprint(n), 200)
		rows = append(rows, row(s, n, n%2 != 0, []any{text, nil}))
		want = append(want, fmt.Sprintf("%d/0/0 %v/0/0 %s/0/2 <null>/1/1", n, n%2 != 0, text))
	}
	file := mustEncode(t, format.Parquet{Codec: "lz4"}, s, rows...)
	if got := cells(t, file); strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got %d rows, starting with %.100s", len(got), got[0])
	}
	opened, err := parquet.OpenFile(file, file.Size())
	if err != nil {
		t.Fatal(err)
	}
	chunks := opened.RowGroups()[0].ColumnChunks()
	lowest, highest, ok := chunks[0].(*parquet.FileColumnChunk).Bounds()
	if nulls := chunks[2].(*parquet.FileColumnChunk).NullCount(); !ok || lowest.Int64() != -5 || highest.Int64() != 2999 || nulls != 3005 {
		t.Errorf("the numbers are from %v to %v, and %d texts are null", lowest, highest, nulls)
	}
}

func TestParquetStatesNoBoundsThatExcludeAFloat(t *testing.T) {
	s := structOf("x", &connect.Schema{Type: connect.TypeFloat64})
	file := mustEncode(t, format.Parquet{Codec: "none"}, s, row(s, 7.0), row(s, math.NaN()))
	opened, err := parquet.OpenFile(file, file.Size())
	if err != nil {
		t.Fatal(err)
	}

	chunk := opened.RowGroups()[0].ColumnChunks()[0].(*parquet.FileColumnChunk)
	if lowest, highest, ok := chunk.Bounds(); ok {
		t.Errorf("the column is from %v to %v", lowest, highest)
	}
	index, err := chunk.ColumnIndex()
	if err != nil {
		t.Fatal(err)
	}
	if lowest, highest := index.MinValue(0).Double(), index.MaxValue(0).Double(); lowest > 7 || highest < 7 {
		t.Errorf("the page is from %v to %v", lowest, highest)
	}
}

func TestASmallParquetFileWithManyColumnsTakesLittleMemory(t *testing.T) {
	s := structOf()
	var values []any
	for i := range 2000 {
		s.Fields = append(s.Fields, connect.Field{Name: fmt.Sprint("c", i), Schema: &connect.Schema{Type: connect.TypeInt64}})
		values = append(values, int64(i))
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	mustEncode(t, format.Parquet{Codec: "snappy"}, s, row(s, values...))
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 64<<20 {
		t.Errorf("allocated %d bytes", allocated)
	}
}

package rows

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
)

func TestPartitionsAgreeWithTheLibraryAndFitAManifest(t *testing.T) {
	g := &generator{Rand: rand.New(rand.NewPCG(1, 0))}
	plain := func(s *connect.Schema) func() any { return func() any { return g.value(s) } }
	instant := func() any { return time.UnixMicro(g.Int64N(1<<53) - 1<<52) }
	sixteen := func() any { return fmt.Appendf(nil, "%016x", g.Uint64()) }

	for column, value := range map[string]func() any{
		"boolean":       plain(optional("boolean")),
		"int":           plain(optional("int32")),
		"long":          plain(optional("int64")),
		"string":        plain(optional("string")),
		"binary":        plain(optional("bytes")),
		"decimal(9,2)":  plain(decimalSchema(8, 2)),
		"decimal(18,2)": plain(decimalSchema(17, 2)),
		"decimal(38,2)": plain(decimalSchema(37, 2)),
		"date":          plain(connect.DateSchema()),
		"time":          func() any { return time.UnixMicro(g.Int64N(microsPerDay)) },
		"timestamp":     instant,
		"timestamptz":   instant,
		"uuid":          sixteen,
		"fixed[16]":     sixteen,
	} {
		schema := ice.NewSchema(0, ice.NestedField{ID: 1, Name: "v", Type: parseType(column, 0)})
		for _, text := range []string{"v", "bucket(v, 1000)", "truncate(v, 10)", "year(v)", "months(v)", "day(v)", "hour(v)"} {
			spec, err := ParseSpec(text, schema)
			if err != nil {
				wantError(t, err, "does not take the type")
				continue
			}
			t.Run(column+" "+text, func(t *testing.T) { checkPartitions(t, schema, spec, value) })
		}
	}
}

func checkPartitions(t *testing.T, schema *ice.Schema, spec ice.PartitionSpec, value func() any) {
	tb := &table{TB: t, encoder: must(NewEncoder(schema, spec, Options{}))}
	c := tb.encoder.leaves[0]
	manifest := must(ice.NewManifestWriter(2, io.Discard, spec, schema, 1))

	for range 40 {
		row := must(tb.encode(Input{Value: object{"v": value()}}))
		values := tb.encoder.PartitionValues(row.Partition)

		var cell format.Cell
		var want any
		if cell.Cut(row.Data); cell.Value != nil {
			literal := must(ice.LiteralFromBytes(c.icebergType(), appendSingleValue([]byte{}, c, cell.Value)))
			want = spec.Field(0).Transform.Apply(ice.Optional[ice.Literal]{Valid: true, Val: literal}).Val.Any()
		}
		if day, ok := want.(int32); ok && spec.Field(0).Transform.Equals(ice.DayTransform{}) {
			want = ice.Date(day)
		}
		if !reflect.DeepEqual(values[1000], want) {
			t.Fatalf("%s gives %#v, want %#v", tb.show(row.Data), values[1000], want)
		}

		w := tb.encoder.NewWriter("")
		w.Add(row.Data)
		file := must(must(w.Finish()).DataFile("file", spec, values))
		wantEqual(t, manifest.Add(ice.NewManifestEntry(ice.EntryStatusADDED, new(int64(1)), nil, nil, file)), nil)
	}
	wantEqual(t, manifest.Close(), nil)
}

func TestPartitionThatOverflowsIsRefused(t *testing.T) {
	for text, in := range map[string]Input{
		"hour(v)":        recordOf("v", debezium("string", "ZonedTimestamp"), "infinity"),
		"truncate(v,10)": recordOf("v", optional("int32"), int32(math.MinInt32)),
		"truncate(v,7)":  recordOf("v", optional("int64"), int64(math.MinInt64)),
	} {
		schema := must(Evolve(nil, 0, []Input{in}, Options{}))
		e := must(NewEncoder(schema, must(ParseSpec(text, schema)), Options{}))
		wantError(t, e.Encode(&in, &Row{}), "out of range for the partition transform")
	}
}

func TestParseSpec(t *testing.T) {
	in := Input{Value: object{"id": int64(1), "id_bucket": true, "at": object{"region": "x"}}}
	schema := must(Evolve(nil, 0, []Input{in}, Options{}))

	var fields []string
	spec := must(ParseSpec("days(_timestamp), bucket(ID, 16),at.region", schema))
	for _, f := range spec.Fields() {
		fields = append(fields, fmt.Sprint(f.FieldID, " ", f.Name, " ", f.Transform))
	}
	wantEqual(t, fmt.Sprint(fields), "[1000 _timestamp_day day 1001 id_bucket_ bucket[16] 1002 at.region identity]")

	_, err := ParseSpec("at", schema)
	wantError(t, err, "cannot be partitioned by it")

	for _, text := range []string{
		"a,", "day()", "day(a", "day(a,1)", "bucket(a)", "bucket(a,0)", "week(a)", "a,a", "day(a),hour(a)",
	} {
		if CheckSpec(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

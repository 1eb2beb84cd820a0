package rows

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
)

type object = map[string]any

func decimal(digits string, scale int) connect.Decimal {
	n, _ := new(big.Int).SetString(digits, 10)
	return connect.Decimal{Unscaled: n, Scale: scale}
}

func variableDecimal(scale int32, digits ...byte) *connect.Struct {
	d := structOf("scale", optional("int32"), scale, "value", optional("bytes"), digits)
	d.Schema.Name = "io.debezium.data.VariableScaleDecimal"
	return d
}

func debezium(t connect.Type, name string) *connect.Schema { return named(t, "io.debezium.time."+name) }

func TestValuesAreStoredExactlyOrRefused(t *testing.T) {
	anyScale := variableDecimal(0).Schema
	instant := time.UnixMilli(1_700_000_000_123)

	for i, test := range []struct {
		column string // the table's type; empty for a new column
		schema *connect.Schema
		value  any
		want   string // the column and the row, or a part of the error
	}{
		{"", optional("int8"), int8(-3), "v:int v=-3"},
		{"", connect.TimestampSchema(), instant, "v:timestamptz v=1700000000123000"},
		{"", connect.TimeSchema(), time.UnixMilli(3_600_500), `v:string v="01:00:00.5"`},
		{"", connect.DecimalSchema(2), decimal("-1099", 2), "v:decimal(38,2) v=-10.99"},
		{"", connect.DecimalSchema(-2), decimal("7", -2), "v:decimal(38,0) v=700"},
		{"", decimalSchema(65, 30), decimal("15", 30), `v:string v="0.000000000000000000000000000015"`},
		{"", connect.DecimalSchema(0), decimal(strings.Repeat("9", 39), 0), "more than 38 digits before"},
		{"", anyScale, variableDecimal(1, 0xf1), "v:decimal(38,6) v=-1.500000"},
		{"", anyScale, variableDecimal(7, 1), "or 6 after it"},
		{"", anyScale, variableDecimal(math.MinInt32, 1), "cannot hold"},
		{"", avroLogical("int64", "timestamp-micros"), int64(5), "v:timestamptz v=5"},
		{"", avroLogical("int64", "local-timestamp-millis"), int64(5), "v:timestamp v=5000"},
		{"", avroLogical("bytes", "uuid"), make([]byte, 16), "v:uuid v=0x" + strings.Repeat("00", 16)},
		{"", debezium("int32", "Date"), int32(-format.InfiniteDays), "v:date v=-2147483647"},
		{"", debezium("string", "IsoDate"), "1970-01-03Z", "v:date v=2"},
		{"", debezium("string", "IsoDate"), "infinity", "v:date v=2147483647"},
		{"", debezium("int64", "Timestamp"), int64(format.InfiniteUnits), "v:timestamp v=9223372036854775807"},
		{"", debezium("int64", "Timestamp"), int64(1 << 60), "out of range"},
		{"", debezium("int64", "NanoTimestamp"), int64(-2000), "v:timestamp v=-2"},
		{"", debezium("int64", "NanoTimestamp"), int64(2100), "has nanoseconds"},
		{"", debezium("int64", "MicroTime"), int64(-838 * microsPerHour), `v:string v="-838:00:00"`},
		{"", debezium("string", "ZonedTimestamp"), "1970-01-01T01:00:00.000001+01:00", "v:timestamptz v=1"},
		{"", debezium("string", "ZonedTimestamp"), "-infinity", "v:timestamptz v=-9223372036854775807"},
		{"", debezium("string", "ZonedTimestamp"), "+10000-01-01T00:00:00Z", "v:timestamptz v=253402300800000000"},
		{"", optional("struct"), structOf(), "v:struct<_empty:boolean> v={}"},
		{"", optional("string"), "\xff", "not valid UTF-8"},
		{"", nil, decimal("18446744073709551615", 0), "v:decimal(38,0) v=18446744073709551615"},
		{"", nil, []any{nil, int64(1), 2.5}, "v:list<element:double> v=[null 1 2.5]"},
		{"", nil, []any{[]any{}, []any{true}}, "v:list<element:list<element:boolean>> v=[[] [true]]"},
		{"", nil, []any{object{}, object{"a": "x", "b": nil}}, `v:list<element:struct<a:string>> v=[{} {a="x"}]`},
		{"", nil, []any{int64(1), "x"}, "long cannot hold this string"},
		{"", nil, object{"a": []any{object{}}, "b": nil}, " "},
		{"int", optional("int64"), int64(1), "v:long v=1"},
		{"int", nil, int64(1), "v:int v=1"},
		{"int", nil, int64(1 << 31), "v:long v=2147483648"},
		{"long", nil, 10.0, "v:long v=10"},
		{"long", nil, 10.99, "long cannot hold this float64"},
		{"long", nil, 1e19, "long cannot hold"},
		{"long", nil, "10", "long cannot hold this string"},
		{"long", debezium("int64", "NanoTimestamp"), int64(2100), "v:long v=2100"},
		{"float", nil, 0.5, "v:float v=0.5"},
		{"float", nil, 0.1, "v:double v=0.1"},
		{"double", nil, int64(1 << 53), "v:double v=9.007199254740992e+15"},
		{"double", nil, int64(1<<53 + 1), "would round"},
		{"double", nil, decimal("100000000000000000000", 0), "v:double v=1e+20"},
		{"double", nil, int64(math.MaxInt64), "would round"},
		{"", nil, decimal("10000000000000001", 17), "v:double v=0.1"},
		{"decimal(20,17)", nil, decimal("10000000000000001", 17), "v:decimal(20,17) v=0.10000000000000001"},
		{"", nil, decimal("1234567890123456789", 2), "v:decimal(38,18) v=12345678901234567.890000000000000000"},
		{"double", nil, decimal("1234567890123456789", 2), "cannot hold"},
		{"decimal(5,2)", nil, 10.99, "v:decimal(5,2) v=10.99"},
		{"decimal(5,2)", nil, 10.999, "or 2 after it"},
		{"decimal(5,2)", nil, math.NaN(), "cannot hold"},
		{"decimal(5,2)", nil, int64(-1000), "v:decimal(38,2) v=-1000.00"},
		{"decimal(5,2)", decimalSchema(10, 1), decimal("15", 1), "v:decimal(11,2) v=1.50"},
		{"decimal(5,2)", decimalSchema(5, 3), decimal("1501", 3), "or 2 after it"},
		{"string", nil, int64(1), "string cannot hold this int64"},
		{"date", nil, "1969-12-31", "v:date v=-1"},
		{"date", connect.TimestampSchema(), instant, "date cannot hold this Timestamp"},
		{"time", nil, "00:00:01.5", "v:time v=1500000"},
		{"time", debezium("int32", "Time"), int32(5), "v:time v=5000"},
		{"time", debezium("int64", "MicroTime"), int64(microsPerDay), "reaches 24 hours"},
		{"timestamp", nil, "1970-01-01 00:00:01", "v:timestamp v=1000000"},
		{"timestamp", nil, "1970-01-01T00:00:01Z", "offset only for timestamptz"},
		{"timestamp", connect.TimestampSchema(), instant, "v:timestamp v=1700000000123000"},
		{"timestamptz", nil, "1970-01-01T02:00:00+02", "v:timestamptz v=0"},
		{"timestamptz", nil, "1970-01-01T00:00:01", "offset only for timestamptz"},
		{"timestamptz", nil, "1970-01-01T00:00:00.0000000001Z", "has nanoseconds"},
		{"timestamptz", nil, int64(1), "cannot hold this int64"},
		{"timestamptz", debezium("int64", "MicroTimestamp"), int64(1), "cannot hold this MicroTimestamp"},
		{"uuid", nil, "f79c3e09-677c-4bbd-a479-3f349cb785e7", "v:uuid v=0xf79c3e09677c4bbda4793f349cb785e7"},
		{"uuid", nil, "f79c3e09", "uuid cannot hold"},
		{"fixed[2]", nil, []byte{1}, "the column takes 2"},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			tb := newTable(t, Options{VariableScale: 6})
			if test.column != "" {
				tb.use(ice.NewSchema(0, ice.NestedField{ID: 1, Name: "v", Type: parseType(test.column, 0)}))
			}

			in := Input{Value: object{"v": test.value}}
			if test.schema != nil {
				in = recordOf("v", test.schema, test.value)
			}

			row, err := tb.encode(in)
			if strings.HasPrefix(test.want, "v:") || test.want == " " {
				if err != nil {
					t.Fatal(err)
				}
				f := tb.write(row)
				wantEqual(t, tb.columns()+" "+tb.read(f, f.Size())[0], test.want)
			} else {
				wantError(t, err, test.want)
				wantError(t, err, `field "v`)
			}
		})
	}
}

func TestLaterRecordsChooseTheTypeOfANewNumber(t *testing.T) {
	tb := newTable(t, Options{})
	must(tb.encode(
		Input{Value: object{"price": int64(10), "count": int64(1), "id": int64(1), "big": int64(1<<53 + 1)}},
		Input{Value: object{"price": 10.99, "count": "many", "id": decimal("18446744073709551615", 0), "other": true}},
		Input{Value: object{"big": 0.5}},
	))
	wantEqual(t, tb.columns(), "big:long count:long id:decimal(38,0) price:double")

	// An existing column never changes in this way.
	must(tb.encode(Input{Value: object{"new": int64(1)}}, Input{Value: object{"count": 0.5}}))
	wantEqual(t, tb.columns(), "big:long count:long id:decimal(38,0) price:double new:long")
}

func TestTypesOverrideInference(t *testing.T) {
	types := must(ParseTypes("Price: double, attrs:map<string, long>, raw:string, items.at:date, n:int"))
	tb := newTable(t, Options{Types: types})

	row := must(tb.encode(Input{Value: object{
		"price": int64(10),
		"n":     nil,
		"attrs": object{"x": int64(1)},
		"raw":   object{"a": []any{int64(1)}},
		"items": []any{object{"at": "1970-01-02"}},
	}}))
	wantEqual(t, tb.columns(),
		"attrs:map<key:string! value:long> items:list<element:struct<at:date>> n:int price:double raw:string")
	wantEqual(t, tb.show(row.Data), `attrs=["x" 1] items=[{at=1}] price=10 raw="{\"a\":[1]}"`)

	must(tb.encode(recordOf("n", optional("int64"), int64(1))))
	wantEqual(t, strings.Contains(tb.columns(), " n:int "), true)

	// Only a column that the user has declared a string takes other values.
	_, err := newTable(t, tb.options, ice.NestedField{ID: 1, Name: "price", Type: ice.StringType{}}).encode(Input{
		Value: object{"price": 0.5},
	})
	wantError(t, err, "string cannot hold")

	for _, text := range []string{
		"a", ":int", "a:", "a:integer", "a:decimal(39,0)", "a:decimal(2,3)", "a:list<>", "a:int,A:int",
	} {
		if _, err := ParseTypes(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestNamesThatReadersCannotTakeAreRefused(t *testing.T) {
	wide, deep := object{}, object{"leaf": true}
	for i := range MaxInferredColumns + 1 {
		wide[fmt.Sprint("id", i)] = true
	}
	for range maxNesting {
		deep = object{"a": deep}
	}

	for want, values := range map[string][]any{
		"use this name": {
			object{"_offset": int64(1)}, object{"_POS": true}, object{"_partition": true}, object{"at_day": true},
		},
		"differ only in case": {
			object{"a": true, "A": true},
			structOf("b", optional("string"), nil, "B", optional("string"), nil),
		},
		"share this name": {object{"a.b": true, "a": object{"b": true}}},
		"1 to 255 bytes":  {object{"": true}, object{strings.Repeat("n", 256): true}},
		"1000 columns":    {wide},
		"60 levels deep":  {deep},
	} {
		for _, value := range values {
			tb := newTable(t, Options{PartitionNames: []string{"at_day"}})
			_, err := tb.encode(Input{Value: value})
			wantError(t, err, want)

			must(tb.encode(Input{Value: object{"first": true}}))
			_, err = tb.encode(Input{Value: value})
			wantError(t, err, want)
		}
	}
}

func TestFieldMatchesColumnInAnotherCase(t *testing.T) {
	tb := newTable(t, Options{}, ice.NestedField{ID: 1, Name: "userid", Type: ice.Int64Type{}})
	row := must(tb.encode(Input{Value: object{"userId": int64(1)}}))
	wantEqual(t, tb.columns()+" "+tb.show(row.Data), "userid:long userid=1")
}

func TestEvolveKeepsWhatTheUserDeclared(t *testing.T) {
	old := ice.NewSchemaWithIdentifiers(7, []int{1},
		ice.NestedField{ID: 1, Name: "id", Type: ice.Int32Type{}, Required: true, Doc: "the key"},
		ice.NestedField{ID: 2, Name: "dropped", Type: ice.StringType{}, Required: true},
	)
	evolved := must(Evolve(old, 40, []Input{{Value: object{"id": int64(1 << 40), "new": true}}}, Options{}))

	tb := newTable(t, Options{})
	tb.use(evolved)
	wantEqual(t, tb.columns(), "id:long! dropped:string new:boolean")
	wantEqual(t, fmt.Sprint(evolved.IdentifierFieldIDs, evolved.Field(0).Doc, evolved.Field(2).ID), "[1]the key41")
	wantEqual(t, evolved.Field(evolved.NumFields()-1).Name, ColumnTimestamp)

	_, err := tb.encode(Input{Value: object{"new": true}})
	wantError(t, err, "must not be null or missing")
}

func TestFixedSchemaTakesWhatItsColumnsHold(t *testing.T) {
	in := recordOf("n", optional("int64"), int64(1), "unused", optional("string"), nil)
	in.Key = "key"
	column := ice.NestedField{ID: 1, Name: "n", Type: ice.Int32Type{}}

	var row Row
	wantEqual(t, errors.Is(newTable(t, Options{}, column).encoder.Encode(&in, &row), ErrEvolve), true)

	fixed := newTable(t, Options{FixedSchema: true}, column)
	wantEqual(t, fixed.encoder.Encode(&in, &row), nil)

	in.Value.(*connect.Struct).Set("unused", "now used")
	wantEqual(t, errors.Is(fixed.encoder.Encode(&in, &row), ErrEvolve), true)
}

func TestAppendKeepsKeyAndPlainValue(t *testing.T) {
	tb := newTable(t, Options{})
	row := must(tb.encode(Input{Key: []byte{1}, Value: "text"}))
	wantEqual(t, tb.show(row.Data), `_key=0x01 value="text"`)

	row = must(tb.encode(Input{Key: []byte{2}, Value: object{"op": "I"}, Ignore: "op"}))
	wantEqual(t, tb.columns()+" "+tb.show(row.Data), "value:string _key:binary _key=0x02")

	_, err := tb.encode(Input{Key: []byte{2}, Value: object{"_key": []byte{3}}})
	wantError(t, err, "use this name")
}

func FuzzParseTypesAndSpec(f *testing.F) {
	f.Add("a:map<string,list<decimal(9,2)>>,b:fixed[3]")
	f.Add("day(at),bucket(id, 16),truncate(id,2),id")
	schema := ice.NewSchema(0,
		ice.NestedField{ID: 1, Name: "id", Type: ice.Int64Type{}},
		ice.NestedField{ID: 2, Name: "at", Type: ice.TimestampType{}},
	)

	f.Fuzz(func(t *testing.T, text string) {
		if spec, err := ParseSpec(text, schema); err == nil {
			wantEqual(t, CheckSpec(text), nil)
			must(NewEncoder(schema, spec, Options{}))
		}

		types, _ := ParseTypes(text)
		for _, name := range types {
			wantEqual(t, parseType(name, 0) != nil, true)
		}
	})
}

package rows

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/values"
)

// generator makes random schemas, their later versions, and values.
type generator struct {
	*rand.Rand
	names int
}

func (g *generator) schema(depth int) *connect.Schema {
	var s *connect.Schema
	switch choice := g.IntN(14 - 3*min(depth/3, 1)); choice {
	case 7:
		s = connect.DateSchema()
	case 8:
		s = named(connect.TypeInt64, "io.debezium.time.MicroTimestamp")
	case 9, 10:
		precision := 1 + g.IntN(maxDigits)
		s = decimalSchema(precision, g.IntN(precision+1))
	case 11:
		s = g.record(depth + 1)
	case 12:
		s = &connect.Schema{Type: connect.TypeArray, Value: g.schema(depth + 1)}
	case 13:
		s = &connect.Schema{Type: connect.TypeMap, Key: &connect.Schema{Type: connect.TypeString}, Value: g.schema(depth + 1)}
	default:
		s = optional([]connect.Type{"boolean", "int32", "int64", "float32", "float64", "string", "bytes"}[choice])
	}
	s.Optional = g.IntN(2) == 0
	return s
}

func (g *generator) record(depth int) *connect.Schema {
	s := &connect.Schema{Type: connect.TypeStruct}
	for range 1 + g.IntN(5) {
		s.Fields = append(s.Fields, g.field(depth))
	}
	return s
}

func (g *generator) field(depth int) connect.Field {
	g.names++
	return connect.Field{Name: fmt.Sprint("f", g.names), Schema: g.schema(depth)}
}

// change returns a version of a schema with fields added, dropped, reordered, widened or made optional.
func (g *generator) change(old *connect.Schema, depth int) *connect.Schema {
	s := *old
	s.Optional = s.Optional || g.IntN(4) == 0

	switch {
	case s.Value != nil:
		s.Value = g.change(s.Value, depth+1)
	case s.Type == connect.TypeStruct:
		s.Fields = nil
		for _, f := range old.Fields {
			if g.IntN(6) > 0 {
				s.Fields = append(s.Fields, connect.Field{Name: f.Name, Schema: g.change(f.Schema, depth+1)})
			}
		}
		if g.IntN(2) == 0 {
			s.Fields = slices.Insert(s.Fields, g.IntN(len(s.Fields)+1), g.field(depth))
		}
	case g.IntN(2) == 0:
	case s.Name == connect.DecimalName:
		precision, scale := declaredDecimal(old)
		s.Parameters = decimalSchema(min(precision+g.IntN(15), maxDigits), scale).Parameters
	case s.Type == connect.TypeInt32 && s.Name == "":
		s.Type = connect.TypeInt64
	case s.Type == connect.TypeFloat32:
		s.Type = connect.TypeFloat64
	}
	return &s
}

func (g *generator) value(s *connect.Schema) any {
	if s.Optional && g.IntN(4) == 0 {
		return nil
	}

	n := int64(g.Uint64()) >> []int{1, 32, 61, 61}[g.IntN(4)]
	f := []float64{math.NaN(), math.Inf(-1), math.Copysign(0, -1), 0, 1.5, g.NormFloat64()}[g.IntN(6)]
	switch {
	case s.Name == connect.DateName:
		return time.Unix(n%100_000*24*3600, 0).UTC()
	case s.Name == connect.DecimalName:
		precision, scale := declaredDecimal(s)
		digits := new(big.Int).Mul(big.NewInt(n), new(big.Int).SetUint64(g.Uint64()>>g.IntN(64)))
		return connect.Decimal{Unscaled: digits.Rem(digits, powersOfTen()[precision]), Scale: scale}
	}

	switch s.Type {
	case connect.TypeBoolean:
		return n < 0
	case connect.TypeInt32:
		return int32(n)
	case connect.TypeInt64:
		return n
	case connect.TypeFloat32:
		return float32(f)
	case connect.TypeFloat64:
		return f
	case connect.TypeString:
		return g.text("a", "é", "\x00", "\ud7ff", "\U0010ffff")
	case connect.TypeBytes:
		return []byte(g.text("\x00", "\xfe", "\xff"))
	case connect.TypeArray:
		list := []any{}
		for range g.IntN(4) {
			list = append(list, g.value(s.Value))
		}
		return list
	case connect.TypeMap:
		entries := map[string]any{}
		for range g.IntN(3) {
			entries[g.text("k", "l")] = g.value(s.Value)
		}
		return entries
	}

	record := connect.NewStruct(s)
	for i, f := range s.Fields {
		record.Values[i] = g.value(f.Schema)
	}
	return record
}

func (g *generator) text(letters ...string) string {
	letter := func() string { return letters[g.IntN(len(letters))] }
	return strings.Repeat(letter(), []int{0, 0, 1, 15, 16, 300}[g.IntN(6)]) + strings.Repeat(letter(), g.IntN(3))
}

// expected shows a value as table.show does, without using the package.
func expected(s *connect.Schema, v any) string {
	var parts []string
	switch v := v.(type) {
	case nil:
		return "null"
	case time.Time:
		return fmt.Sprint(v.Unix() / 24 / 3600)
	case float32:
		return fmt.Sprint(float64(v))
	case string:
		return fmt.Sprintf("%q", v)
	case []byte:
		return fmt.Sprintf("0x%x", v)
	case []any:
		for _, element := range v {
			parts = append(parts, expected(s.Value, element))
		}
	case map[string]any:
		for _, entry := range values.Entries(v) {
			parts = append(parts, expected(s.Key, entry.Key), expected(s.Value, entry.Value))
		}
	case *connect.Struct:
		for i, f := range s.Fields {
			if v.Values[i] != nil {
				parts = append(parts, f.Name+"="+expected(f.Schema, v.Values[i]))
			}
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, " ") + "}"
	default:
		return fmt.Sprint(v)
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// writtenFile is a file with what it must contain.
type writtenFile struct {
	*File
	inputs []Input
	keys   []string
}

func TestFilesOfEverySchemaVersionReadTheSame(t *testing.T) {
	seeds := 150
	if testing.Short() {
		seeds = 25
	}

	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			keySchema := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{
				{Name: "k1", Schema: g.schema(3)},
				{Name: "k2", Schema: g.schema(3)},
			}}
			valueSchema := g.record(0)
			tb := newTable(t, Options{Key: []string{"k1", "k2"}})

			var files []writtenFile
			meanings := map[int]string{}
			for version := range 4 {
				files = append(files, writeRandomFile(tb, g, keySchema, valueSchema, version == 0))
				checkFieldIDs(tb, meanings)
				for _, f := range files {
					checkFile(tb, g, f)
				}

				valueSchema = g.change(valueSchema, 0)
				valueSchema.Optional = false
				keySchema = &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{
					{Name: "k2", Schema: g.change(keySchema.Fields[keySchema.FieldIndex("k2")].Schema, 3)},
					{Name: "k1", Schema: g.change(keySchema.Fields[keySchema.FieldIndex("k1")].Schema, 3)},
				}}
			}
		})
	}
}

func writeRandomFile(tb *table, g *generator, keySchema, valueSchema *connect.Schema, isFirst bool) (f writtenFile) {
	for i := range 1 + g.IntN(60) {
		f.inputs = append(f.inputs, Input{
			Schema:    valueSchema,
			Value:     g.value(valueSchema),
			KeySchema: keySchema,
			Key:       g.value(keySchema),
			Partition: int32(i % 3),
		})
		if _, err := tb.encode(f.inputs[i]); err != nil {
			tb.Fatal(err)
		}
	}

	// A user's table has required columns, which later versions relax.
	if isFirst {
		require(tb.encoder.root, valueSchema)
		tb.use(ice.NewSchema(0, tb.encoder.root.icebergFields()...))
	}

	w := tb.encoder.NewWriter(tb.TempDir())
	var rows []Row
	for i := range f.inputs {
		var row, deletion Row
		if err := tb.encoder.Encode(&f.inputs[i], &row); err != nil {
			tb.Fatal(err)
		}
		if err := tb.encoder.EncodeKey(&f.inputs[i], &deletion); err != nil || !bytes.Equal(deletion.Key, row.Key) {
			tb.Fatalf("EncodeKey gives %x, %v, and Encode gives %x", deletion.Key, err, row.Key)
		}

		w.Add(row.Data)
		if g.IntN(25) == 0 {
			wantEqual(tb, w.Spill(), nil)
		}
		rows = append(rows, row)
		f.keys = append(f.keys, string(row.Key))
	}

	f.File = must(w.Finish())
	tb.Cleanup(func() { _ = f.Close() })
	checkMetrics(tb, f.File, rows)
	return f
}

func require(c *column, s *connect.Schema) {
	if s.Value != nil {
		element := c.children[len(c.children)-1]
		element.field.Required = !s.Value.Optional
		require(element, s.Value)
	}
	for _, f := range s.Fields {
		child := c.children[c.find(f.Name)]
		child.field.Required = !f.Schema.Optional
		require(child, f.Schema)
	}
}

func checkFieldIDs(tb *table, meanings map[int]string) {
	seen := 0
	tb.encoder.root.walk(func(c *column) {
		if old, ok := meanings[c.field.ID]; ok && old != c.path {
			tb.Errorf("the id %d was %s, and is now %s", c.field.ID, old, c.path)
		}
		meanings[c.field.ID] = c.path
		seen++
	})
	wantEqual(tb, seen, len(meanings))
}

// checkFile reads a file with the current schema, directly and after a merge has rewritten it.
func checkFile(tb *table, g *generator, f writtenFile) {
	var want []string
	for _, in := range f.inputs {
		key, value := in.Key.(*connect.Struct), in.Value.(*connect.Struct)
		all := &connect.Schema{Fields: slices.Concat(key.Schema.Fields, value.Schema.Fields)}
		text := expected(all, &connect.Struct{Values: slices.Concat(key.Values, value.Values)})
		want = append(want, text[1:len(text)-1])

		// Records of older schemas still fit, and keep their keys.
		var row Row
		wantEqual(tb, tb.encoder.Encode(&in, &row), nil)
		wantEqual(tb, tb.show(row.Data), want[len(want)-1])
		wantEqual(tb, string(row.Key), f.keys[len(want)-1])
	}

	var copied []Row
	wantEqual(tb, tb.encoder.Read(f, f.Size(), func(_ int64, data []byte) error {
		copied = append(copied, Row{Data: bytes.Clone(data)})
		return nil
	}), nil)
	merged := tb.write(copied...)
	wantEqual(tb, strings.Join(tb.read(merged, merged.Size()), "\n"), strings.Join(want, "\n"))

	var keys []string
	wantEqual(tb, tb.encoder.Keys(f, f.Size(), func(position int64, key []byte, from Origin) error {
		wantEqual(tb, from.Partition, f.inputs[position].Partition)
		keys = append(keys, string(key))
		return nil
	}), nil)
	wantEqual(tb, slices.Equal(keys, f.keys), true)

	var positions, visited []int64
	for i := range want {
		if g.IntN(5) == 0 {
			positions = append(positions, int64(i))
		}
	}
	wantEqual(tb, tb.encoder.ReadAt(f, f.Size(), positions, func(position int64, data []byte) error {
		wantEqual(tb, tb.show(data), want[position])
		visited = append(visited, position)
		return nil
	}), nil)
	wantEqual(tb, slices.Equal(visited, positions), true)
}

// checkMetrics checks a manifest's counts and bounds with the comparisons of Iceberg's library.
func checkMetrics(tb *table, f *File, rows []Row) {
	d := must(f.DataFile("s3://bucket/file", ice.PartitionSpec{}, nil))
	wantEqual(tb, d.Count(), int64(len(rows)))

	for i, c := range tb.encoder.leaves {
		id := c.field.ID
		lower, bounded := d.LowerBoundValues()[id]
		if c.depth > 0 || i >= maxMetricsColumns {
			wantEqual(tb, bounded && !tb.encoder.metadata.has(c.top), false)
			continue
		}

		var nulls, nans int64
		for _, row := range rows {
			var cell format.Cell
			cells{data: row.Data}.first(c, &cell)
			value := appendSingleValueOrNil(c, cell.Value)

			switch {
			case cell.Value == nil:
				nulls++
			case (c.kind == kindFloat || c.kind == kindDouble) && math.IsNaN(floatOf(value)):
				nans++
			case !bounded && c.kind != kindString && c.kind != kindBinary:
				tb.Errorf("%s has no bounds", c.path)
			case bounded && (compareLiterals(c, lower, value) > 0 || compareLiterals(c, value, d.UpperBoundValues()[id]) > 0):
				tb.Errorf("%s: %x is outside of %x and %x", c.path, value, lower, d.UpperBoundValues()[id])
			}
		}
		wantEqual(tb, d.ValueCounts()[id], int64(len(rows)))
		wantEqual(tb, d.NullValueCounts()[id], nulls)
		wantEqual(tb, d.NaNValueCounts()[id], nans)
	}
}

func appendSingleValueOrNil(c *column, value []byte) []byte {
	if value == nil {
		return nil
	}
	return appendSingleValue([]byte{}, c, value)
}

func compareLiterals(c *column, a, b []byte) int {
	x, y := must(ice.LiteralFromBytes(c.icebergType(), a)), must(ice.LiteralFromBytes(c.icebergType(), b))
	for _, compare := range []func(x, y ice.Literal) (int, bool){
		compareAs[bool], compareAs[int32], compareAs[int64], compareAs[float32], compareAs[float64], compareAs[string],
		compareAs[[]byte], compareAs[ice.Date], compareAs[ice.Timestamp], compareAs[ice.Decimal],
	} {
		if order, ok := compare(x, y); ok {
			return order
		}
	}
	panic("no comparison for " + c.typeName())
}

func compareAs[T ice.LiteralType](x, y ice.Literal) (order int, ok bool) {
	typed, ok := x.(ice.TypedLiteral[T])
	if !ok {
		return 0, false
	}
	return typed.Comparator()(typed.Value(), y.(ice.TypedLiteral[T]).Value()), true
}

package rows

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

// orders returns records of ten fields, as structs.
func orders(count int) []Input {
	random := rand.New(rand.NewPCG(1, 0))
	var inputs []Input
	for i := range count {
		at := time.UnixMilli(1_700_000_000_000 + int64(i)*3)
		value := structOf(
			"id", optional("int64"), int64(i),
			"customer", optional("string"), fmt.Sprint("customer-", random.IntN(100_000)),
			"status", optional("string"), []string{"new", "paid", "shipped"}[random.IntN(3)],
			"session", optional("string"), fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64()),
			"quantity", optional("int32"), random.Int32N(10),
			"weight", optional("float64"), float64(random.IntN(100_000))/100,
			"price", decimalSchema(12, 2), connect.Decimal{Unscaled: big.NewInt(random.Int64N(100_000)), Scale: 2},
			"gift", optional("boolean"), i%5 == 0,
			"at", connect.TimestampSchema(), at,
			"note", optional("string"), nil,
		)
		if i > 0 {
			value.Schema = inputs[0].Schema
		}
		inputs = append(inputs, Input{Schema: value.Schema, Value: value, Key: int64(i), Offset: int64(i), Timestamp: at})
	}
	return inputs
}

func asJSON(inputs []Input) []Input {
	for i, in := range inputs {
		members := object{}
		for _, f := range fieldsOf(in.Schema, in.Value) {
			members[f.name] = f.value
		}
		members["price"], members["at"] = 10.99, in.Timestamp.UnixMilli()
		inputs[i].Schema, inputs[i].Value = nil, members
	}
	return inputs
}

func encoderFor(inputs []Input, spec string, o Options) *Encoder {
	schema := must(Evolve(nil, 0, inputs[:1], o))
	return must(NewEncoder(schema, must(ParseSpec(spec, schema)), o))
}

func TestEncodeDoesNotAllocate(t *testing.T) {
	price := variableDecimal(1, 15)
	captured := recordOf(
		"id", optional("int64"), int64(1),
		"status", optional("string"), "new",
		"at", debezium("string", "ZonedTimestamp"), "2024-01-01T00:00:00.5Z",
		"time", debezium("int64", "MicroTime"), int64(5),
		"price", price.Schema, price,
		"tags", &connect.Schema{Type: "map", Key: optional("string"), Value: optional("string")}, object{"a": "b", "c": "d"},
		"items", &connect.Schema{Type: "array", Value: optional("string")}, []any{"x"},
	)
	captured.Key = int64(1)

	for _, inputs := range [][]Input{orders(10), asJSON(orders(10)), {captured}} {
		e := encoderFor(inputs, "day(_timestamp),bucket(id,4),status", Options{Key: []string{ColumnKey}, VariableScale: 6})

		var row Row
		wantEqual(t, testing.AllocsPerRun(3, func() {
			for i := range inputs {
				if err := e.Encode(&inputs[i], &row); err != nil {
					t.Fatal(err)
				}
			}
		}), 0)
	}
}

func BenchmarkWrite(b *testing.B) {
	for name, inputs := range map[string][]Input{"struct": orders(50_000), "json": asJSON(orders(50_000))} {
		b.Run(name, func(b *testing.B) {
			e := encoderFor(inputs, "day(_timestamp)", Options{})
			w := e.NewWriter(b.TempDir())
			defer w.Discard()
			b.ReportAllocs()

			var row Row
			for i := 0; b.Loop(); i++ {
				if err := e.Encode(&inputs[i%len(inputs)], &row); err != nil {
					b.Fatal(err)
				}
				if w.Add(row.Data); w.Buffered() > 32<<20 {
					wantEqual(b, w.Spill(), nil)
				}
			}
			b.ReportMetric(float64(w.Size())/float64(w.Rows()), "stored-B/op")
		})
	}
}

func BenchmarkRead(b *testing.B) {
	inputs := orders(100_000)
	tb := &table{TB: b, encoder: encoderFor(inputs, "", Options{Key: []string{ColumnKey}})}
	var rows []Row
	for _, in := range inputs {
		rows = append(rows, must(tb.encode(in)))
	}
	f := tb.write(rows...)

	for name, read := range map[string]func() error{
		"rows": func() error { return tb.encoder.Read(f, f.Size(), func(int64, []byte) error { return nil }) },
		"keys": func() error { return tb.encoder.Keys(f, f.Size(), func(int64, []byte, Origin) error { return nil }) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				wantEqual(b, read(), nil)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(rows)), "ns/row")
		})
	}
}

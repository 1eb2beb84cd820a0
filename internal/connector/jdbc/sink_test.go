package jdbc_test

import (
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

var (
	int32s  = &connect.Schema{Type: connect.TypeInt32}
	texts   = &connect.Schema{Type: connect.TypeString, Optional: true}
	person  = structOf("id", int32s, "name", texts)
	upserts = []string{"insert.mode=upsert", "pk.mode=record_key", "pk.fields=id", "delete.enabled=true"}
)

func structOf(namesAndSchemas ...any) *connect.Schema {
	s := &connect.Schema{Type: connect.TypeStruct}
	for pair := range slices.Chunk(namesAndSchemas, 2) {
		s.Fields = append(s.Fields, connect.Field{Name: pair[0].(string), Schema: pair[1].(*connect.Schema)})
	}
	return s
}

// record returns a record whose key is its first value, or a tombstone if s is nil.
func (f *fixture) record(s *connect.Schema, id int, values ...any) connect.Record {
	r := connect.Record{Topic: f.table, KeySchema: int32s, Key: int32(id), ValueSchema: s}
	if s != nil {
		r.Value = &connect.Struct{Schema: s, Values: append([]any{int32(id)}, values...)}
	}
	r.Origin = connect.Position{TopicPartition: connect.TopicPartition{Topic: "origin", Partition: 2}, Offset: int64(id)}
	return r
}

// put writes records with a new task, and returns the reasons for the rejected ones by their offsets.
func (f *fixture) put(pairs []string, records ...connect.Record) (map[int64]string, error) {
	rejected := map[int64]string{}
	task, err := jdbc.Sink{}.OpenSink(f.Context(), connect.SinkEnv{Env: f.env(jdbc.Sink{}, pairs...), Reject: func(r connect.Record, why error) error {
		rejected[r.Origin.Offset] += why.Error()
		return nil
	}})
	if err != nil {
		return nil, err
	}
	defer task.Close()
	return rejected, task.Put(f.Context(), records)
}

func (f *fixture) mustPut(pairs []string, records ...connect.Record) {
	f.Helper()
	if rejected, err := f.put(pairs, records...); err != nil || len(rejected) > 0 {
		f.Errorf("rejected %v, and failed with %v", rejected, err)
	}
}

func TestWritesAndDeletesOfAKeyKeepTheirOrder(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		r, want := rand.New(rand.NewPCG(2, 2)), map[int]string{}
		var records []connect.Record
		for i := range 1500 {
			if id := r.IntN(300); i == 0 || r.IntN(20) == 0 || i > 1000 && i < 1250 {
				records = append(records, f.record(nil, id))
				delete(want, id)
			} else {
				records = append(records, f.record(person, id, fmt.Sprint("v", i)))
				want[id] = fmt.Sprint(id, ",v", i)
			}
		}
		var rows []string
		for _, id := range slices.Sorted(maps.Keys(want)) {
			rows = append(rows, want[id])
		}
		for range 2 { // as after a crash before the offsets were committed
			f.mustPut(append(upserts, "auto.create=true"), records...)
			f.equal(f.rows("SELECT * FROM $T"), strings.Join(rows, " "))
		}
	})
}

func TestEveryTypeSurvivesACreatedTable(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		of := func(t connect.Type) *connect.Schema { return &connect.Schema{Type: t} }
		s := structOf("id", int32s, "a", of(connect.TypeInt8), "b", of(connect.TypeInt64), "c", of(connect.TypeFloat32),
			"d", of(connect.TypeFloat64), "e", of(connect.TypeBoolean), "f", texts, "g", of(connect.TypeBytes), "h", of(connect.TypeBytes),
			"i", connect.DecimalSchema(2), "j", connect.DateSchema(), "k", connect.TimeSchema(), "l", connect.TimestampSchema())
		digits, _ := new(big.Int).SetString("-123456789012345678901", 10)
		f.mustPut([]string{"auto.create=true", "db.timezone=America/New_York"}, f.record(s, 1, int8(-1), int64(1<<53+1), float32(0.5), 1e-7, true,
			"Zoë 🙂", []byte{0, 255}, []byte(nil), connect.Decimal{Unscaled: digits, Scale: 2},
			time.UnixMilli(-86400000), time.UnixMilli(3723004), time.UnixMilli(1735606861002)))
		f.equal(f.plain(f.source("mode=bulk", "table.whitelist=$T", "db.timezone=America/New_York").poll()),
			`{"id":1,"a":-1,"b":9007199254740993,"c":0.5,"d":1.0E-7,"e":`+f.pick("true", "", "1")+`,"f":"Zoë 🙂","g":"AP8=","h":"","i":`+
				f.pick(`"-1234567890123456789.01"`, "", "-1234567890123456789.01")+`,"j":-1,"k":3723004,"l":1735606861002}`)
	})
}

func TestNamesAndValuesNeverBecomeSQL(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const nasty = "x`\"'\\?$1); DROP TABLE y; --"
		withDefault := &connect.Schema{Type: connect.TypeString, Default: nasty}
		scale := &connect.Schema{Type: connect.TypeBytes, Name: connect.DecimalName, Optional: true, Parameters: map[string]string{"scale": "2)); --"}}
		r := f.record(structOf("id", int32s, nasty, texts, "d", withDefault, "n", scale), 1, nasty, nil, nil)
		r.Topic += nasty
		f.mustPut(append(upserts, "auto.create=true"), r, r)
		got := f.source("mode=bulk", "table.include.list=.*$T.*").poll()[0].Value.(*connect.Struct)
		f.equal(fmt.Sprint(got.Get(nasty), got.Get("d")), nasty+nasty)
	})
}

func TestBadRowsAreFoundAndTheOthersWritten(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT PRIMARY KEY, name VARCHAR(5) NOT NULL CHECK (length(name) <= 5))")
		plain, nested := f.record(person, 5), f.record(structOf("id", int32s, "name", person), 6, nil)
		plain.ValueSchema, plain.Value = nil, map[string]any{"id": int64(5)}
		rejected, err := f.put([]string{"pk.mode=record_value", "pk.fields=id"}, f.record(person, 1, "a"), f.record(person, 2, nil),
			f.record(person, 3, "too long"), f.record(nil, 4), plain, nested, f.record(person, 7, "b"), f.record(person, 7, "twice"))
		if err != nil {
			f.Fatal(err)
		}
		f.equal(f.rows("SELECT * FROM $T"), "1,a 7,b")
		for offset, want := range map[int64]string{
			2: "refuses it", 3: "refuses it", 4: "delete.enabled", 5: "schemas.enable=true", 6: "Flatten", 7: "refuses it",
		} {
			if strings.Count(rejected[offset], want) != 1 {
				f.Errorf("offset %d was rejected with %q, want %q once", offset, rejected[offset], want)
			}
		}
	})
}

func TestTablesEvolveUnlessThatIsTurnedOff(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		_, err := f.put(append(upserts, "auto.create=false"), f.record(person, 1, "a"))
		f.fails(err, f.table, "auto.create=true")
		f.fails(jdbc.Sink{}.Check(f.Context(), f.env(jdbc.Sink{}, "topics=$T", "auto.create=false")), "auto.create=true")
		var tasks sync.WaitGroup
		for id := range 3 {
			tasks.Go(func() { f.mustPut(append(upserts, "auto.create=true"), f.record(person, id, "a")) })
		}
		tasks.Wait()
		if err := (jdbc.Sink{}).Check(f.Context(), f.env(jdbc.Sink{}, append(upserts, "topics=$T")...)); err != nil {
			f.Error(err)
		}
		wider := f.record(structOf("id", int32s, "name", texts, "Age", &connect.Schema{Type: connect.TypeInt32, Default: int32(9)}), 1, "b", int32(30))
		_, err = f.put(append(upserts, "auto.evolve=false"), wider)
		f.fails(err, `"Age"`, "auto.evolve=true")
		f.mustPut(append(upserts, "fields.whitelist=name"), wider)
		f.mustPut(append(upserts, "auto.evolve=true", "quote.sql.identifiers=never"), wider)
		f.equal(f.rows("SELECT id, name, age FROM $T"), "0,a,9 1,b,30 2,a,9")
	})
}

func TestUpdatesAndKafkasPositions(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.mustPut([]string{"auto.create=true", "pk.mode=kafka", "insert.mode=upsert"}, f.record(person, 1, "a"), f.record(person, 1, "a"))
		f.mustPut([]string{"pk.mode=record_value", "pk.fields=id", "insert.mode=update"}, f.record(person, 1, "b"), f.record(person, 2, "c"))
		f.equal(f.rows("SELECT * FROM $T"), "origin,2,1,1,b")
	})
}

func TestAnUnavailableValueIsNotStored(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := structOf("id", int32s, "body", &connect.Schema{Type: connect.TypeString}, "name", texts)
		f.mustPut(append(upserts, "auto.create=true"), f.record(s, 1, "large", "a"), f.record(s, 1, "__debezium_unavailable_value", "b"))
		f.equal(f.rows("SELECT * FROM $T"), "1,large,b")
	})
}

func TestStringsReachOtherColumnTypes(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const uuid = "00000000-0000-0000-0000-000000000001"
		f.exec("CREATE TABLE $T (id INT PRIMARY KEY, u " + f.pick("CHAR(36)", "UUID", "") + ", j " + f.pick("JSON", "JSONB", "") + ")")
		f.mustPut(upserts, f.record(structOf("id", int32s, "u", texts, "j", texts), 1, uuid, "[1]"))
		f.equal(f.rows("SELECT * FROM $T"), "1,"+uuid+",[1]")
	})
}

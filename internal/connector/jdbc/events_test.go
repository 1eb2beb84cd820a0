package jdbc_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

const placeholder = "__debezium_unavailable_value"

var (
	idKey   = &connect.Schema{Type: connect.TypeStruct, Name: "shop.t.Key", Fields: structOf("id", int32s).Fields}
	article = structOf("id", int32s, "body", texts, "name", texts)
	mirror  = []string{"insert.mode=upsert", "primary.key.mode=record_key", "schema.evolution=basic", "delete.enabled=true"}
)

func named(t connect.Type, name string) *connect.Schema {
	return &connect.Schema{Type: t, Name: "io.debezium." + name, Optional: true}
}

func arrayOf(element *connect.Schema) *connect.Schema {
	return &connect.Schema{Type: connect.TypeArray, Value: element, Optional: true}
}

// event returns a change event. A row has the id and the values, and a delete or a truncation has none.
func (f *fixture) event(op string, s *connect.Schema, id int, values ...any) connect.Record {
	source := &connect.Struct{Schema: structOf("table", texts), Values: []any{f.table}}
	envelope := structOf("after", s, "source", source.Schema, "op", texts)
	envelope.Name = "shop.t.Envelope"

	r := connect.Record{Topic: f.table, ValueSchema: envelope, Value: connect.NewStruct(envelope).Set("op", op).Set("source", source)}
	r.Origin.Topic = f.table
	if op != "t" {
		r.KeySchema = idKey
		r.Key = connect.NewStruct(idKey).Set("id", int32(id))
	}
	if op != "t" && op != "d" {
		r.Value.(*connect.Struct).Set("after", &connect.Struct{Schema: s, Values: append([]any{int32(id)}, values...)})
	}
	return r
}

// keyUpdate returns the three records of an update of the key, with headers as a converter reads them.
func (f *fixture) keyUpdate(from, to int, values ...any) []connect.Record {
	deleted, created := f.event("d", article, from), f.event("c", article, to, values...)
	deleted.Headers = []connect.Header{{Key: "__debezium.newkey", Value: fmt.Sprintf(`{"id":%d}`, to)}}
	created.Headers = []connect.Header{{Key: "__debezium.oldkey", Value: fmt.Sprintf(`{"id":%d}`, from)}}
	return []connect.Record{deleted, tombstone(deleted), created}
}

func tombstone(r connect.Record) connect.Record {
	r.ValueSchema = nil
	r.Value = nil
	return r
}

// eventSink is a task of Debezium's sink that numbers its records.
type eventSink struct {
	*fixture
	task     connect.SinkTask
	topic    connect.Topic
	next     int64
	rejected []string
	log      bytes.Buffer
}

func (f *fixture) eventSink(pairs ...string) *eventSink {
	f.Helper()
	s := &eventSink{fixture: f, topic: connect.Topic{Ends: []int64{0}, CleanupPolicy: "delete"}}
	env := connect.SinkEnv{Env: f.env(jdbc.DebeziumSink{}, pairs...), Reject: func(r connect.Record, reason error) error {
		s.rejected = append(s.rejected, reason.Error())
		return nil
	}}
	env.FindTopic = func(context.Context, string) (connect.Topic, error) { return s.topic, nil }
	env.Logger = slog.New(slog.NewTextHandler(&s.log, nil))

	var err error
	if s.task, err = (jdbc.DebeziumSink{}).OpenSink(f.Context(), env); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = s.task.Close() })
	return s
}

// put returns the reasons for the rejected records.
func (s *eventSink) put(records ...connect.Record) string {
	s.Helper()
	for i := range records {
		records[i].Origin.Offset = s.next
		s.next++
	}

	s.rejected = nil
	if err := s.task.Put(s.Context(), records); err != nil {
		s.Fatal(err)
	}
	return strings.Join(s.rejected, "\n")
}

func (f *fixture) contains(got string, wanted ...string) {
	f.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			f.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestEventsWriteDeleteAndTruncate(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.eventSink(append(mirror, "truncate.enabled=true", "table.name.format=${source.table}")...)
		deleted := f.event("d", person, 2)
		f.equal(s.put(f.event("t", person, 0), f.event("r", person, 1, "a"), f.event("c", person, 2, "b"), deleted, tombstone(deleted)), "")
		f.equal(s.put(f.event("u", structOf("id", int32s, "name", texts, "Age", int32s), 1, "c", int32(3))), "")
		f.equal(f.rows("SELECT id, name, age FROM $T"), "1,c,3")

		f.equal(s.put(f.event("c", person, 4, "d"), f.event("t", person, 0), f.event("c", person, 5, "e")), "")
		f.equal(f.rows("SELECT id, name FROM $T"), "5,e")
		if strings.Contains(s.log.String(), "WARN") {
			f.Error(s.log.String())
		}
	})
}

func TestIgnoredDeletesAndTruncationsAreReported(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.eventSink("schema.evolution=basic", "field.exclude.list=$T:BODY", "collection.name.format=x_${topic}",
			"delete.enabled=false", "truncate.enabled=false")
		records := []connect.Record{f.event("c", article, 1, "b", "n"), f.event("d", article, 1), f.event("t", article, 0)}
		f.equal(s.put(records...), "")
		f.equal(f.rows("SELECT * FROM x_$T"), "1,n")
		f.contains(s.log.String(), "key=delete.enabled count=1", "key=truncate.enabled count=1")

		dotted := f.event("c", person, 2, "dots")
		dotted.Topic = f.table + ".a.b"
		f.equal(s.put(dotted), "")
		f.equal(f.rows("SELECT * FROM x_$T_a_b"), "2,dots")

		ddl := &connect.Schema{Type: connect.TypeStruct, Name: "io.debezium.connector.mysql.SchemaChangeValue"}
		f.contains(s.put(connect.Record{Topic: "shop", Value: connect.NewStruct(ddl)}), "change of a schema")
	})
}

func TestOtherSourcesOfThePrimaryKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.eventSink(append(mirror, "primary.key.mode=record_value", "primary.key.fields=id")...)
		f.equal(s.put(f.event("c", person, 1, "a"), f.event("c", person, 2, "b"), f.event("d", person, 1)), "")
		f.equal(f.rows("SELECT * FROM $T"), "2,b")

		s = f.eventSink(append(mirror, "primary.key.mode=record_header", "collection.name.format=h_$T")...)
		first, second := f.event("c", person, 1, "a"), f.event("u", person, 1, "b")
		first.Headers = []connect.Header{{Key: "shard", Value: int8(7)}, {Key: "__debezium.context.runId", Value: "x"}}
		second.Headers = []connect.Header{{Key: "shard", Value: int32(7)}}
		f.equal(s.put(first, second), "")
		f.equal(f.rows("SELECT * FROM h_$T"), "7,1,b")
	})
}

func TestLogicalTypesKeepTheirMeaningInACreatedTable(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		decimal := structOf("scale", int32s, "value", &connect.Schema{Type: connect.TypeBytes})
		decimal.Name = "io.debezium.data.VariableScaleDecimal"
		day := named(connect.TypeInt32, "time.Date")
		day.Default = int32(1)

		row := structOf("id", int32s, "a", day, "b", named(connect.TypeInt64, "time.MicroTime"),
			"c", named(connect.TypeInt64, "time.MicroTimestamp"), "d", named(connect.TypeString, "time.ZonedTimestamp"),
			"e", decimal, "f", arrayOf(int32s))
		s := f.eventSink(append(mirror, "database.time_zone=GMT+8")...)
		f.equal(s.put(f.event("c", row, 1, int32(20101), int64(3723000004), int64(-1), "2025-01-13T01:02:03.000004+08:00",
			&connect.Struct{Schema: decimal, Values: []any{int32(1), []byte{0xf1}}}, []any{int32(1), int32(2)})), "")

		f.equal(f.texts("a", "b", "c", "d"), "2025-01-13|01:02:03.000004|1969-12-31 23:59:59.999999|"+
			f.pick("2025-01-12 17:02:03.000004", "2025-01-12 17:02:03.000004+00", "2025-01-13 01:02:03.000004"))
		f.equal(strings.TrimRight(f.texts("e"), "0"), "-1.5")
		f.equal(strings.ReplaceAll(f.texts("f"), " ", ""), f.pick("[1,2]", "{1,2}", ""))
	})
}

// texts returns columns of the only row, as the database spells them.
func (f *fixture) texts(columns ...string) string {
	f.Helper()
	var texts []string
	for _, column := range columns {
		var text string
		if err := f.db.QueryRow(fmt.Sprintf("SELECT CAST(%s AS %s) FROM %s", column, f.pick("TEXT", "", "CHAR"), f.table)).Scan(&text); err != nil {
			f.Fatal(err)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "|")
}

func TestAnEncodedTimeIsConvertedOnlyForAColumnOfItsKind(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		day, micros := named(connect.TypeInt32, "time.Date"), named(connect.TypeInt64, "time.MicroTime")
		f.exec("CREATE TABLE $T (id INT PRIMARY KEY, day DATE, number INT, at " + f.pick("TIMESTAMP", "", "DATETIME(3)") + ")")
		f.mustPut(upserts, f.record(structOf("id", int32s, "day", day, "number", day, "at", named(connect.TypeInt64, "time.Timestamp")),
			1, int32(20101), int32(20101), int64(1736730123004)))
		f.equal(f.texts("day", "number", "at"), "2025-01-13|20101|2025-01-13 01:02:03.004")

		rejected, err := f.put(upserts, f.record(structOf("id", int32s, "day", micros), 2, int64(3723000000)),
			f.record(structOf("id", int32s, "day", int32s), 3, int32(201010)))
		if err != nil {
			f.Fatal(err)
		}
		f.contains(rejected[2], "a time does not fit")
		if f.db.Name != "SQLite" { // whose users store numbers in such columns
			f.contains(rejected[3], "TimestampConverter")
		}
	})
}

func TestAnUpdateOfTheKeyCarriesUnavailableValues(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.eventSink(mirror...)
		f.equal(s.put(f.event("c", article, 1, "large", "a")), "")
		f.equal(s.put(append(f.keyUpdate(1, 2, placeholder, "b"), f.keyUpdate(2, 3, placeholder, placeholder)...)...), "")
		f.equal(f.rows("SELECT * FROM $T"), "3,large,b")

		for _, r := range f.keyUpdate(3, 4, placeholder, "c") {
			f.equal(s.put(r), "")
		}
		f.equal(f.rows("SELECT * FROM $T"), "4,large,c")
		if !s.task.(connect.EagerCommitter).NeedsCommit() {
			f.Error("a record with a gap needs no commit")
		}
	})
}

func TestABatchWithUnavailableValuesCanBeRepeated(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.equal(f.eventSink(mirror...).put(f.event("c", article, 1, "one", "a"), f.event("c", article, 5, "five", "a")), "")

		batch := []connect.Record{f.event("u", article, 5, placeholder, "b"), f.event("d", article, 5)}
		batch = append(batch, f.event("u", article, 1, placeholder, "a"))
		batch = append(batch, f.keyUpdate(1, 2, placeholder, "c")...)
		for range 2 {
			f.equal(f.eventSink(mirror...).put(batch...), "")
			f.equal(f.rows("SELECT * FROM $T"), "2,one,c")
		}
	})
}

func TestARowThatCannotBeCompletedIsABadRecord(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const reason = `left out the unchanged field "body"`
		s := f.eventSink(mirror...)
		f.equal(s.put(f.event("c", article, 1, "one", "a"), f.event("c", article, 2, "two", "a"), f.event("c", article, 3, "three", "a")), "")
		f.contains(s.put(f.event("u", article, 9, placeholder, "no such row")), reason)

		elsewhere := f.keyUpdate(1, 11, placeholder, "another partition")
		elsewhere[2].Origin.Partition = 1
		f.contains(s.put(elsewhere...), reason)
		f.contains(s.put(append(f.keyUpdate(2, 12, "", "")[:2], f.keyUpdate(8, 13, placeholder, "another row")[2])...), reason)

		// In a repeated batch, the old key would already hold the later row.
		f.contains(s.put(append(f.keyUpdate(3, 14, placeholder, "b"), f.event("c", article, 3, "later", "c"))...), reason)
		f.contains(f.eventSink("insert.mode=insert").put(f.event("u", article, 15, placeholder, "an insert")), reason)
		f.equal(f.rows("SELECT * FROM $T"), "3,later,c")
	})
}

func TestEachFormOfAPlaceholderLeavesItsColumnAlone(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		var numbers []any
		for _, b := range []byte(placeholder) {
			numbers = append(numbers, int32(b))
		}
		row := structOf("id", int32s, "a", arrayOf(texts), "b", arrayOf(int32s), "c", named(connect.TypeString, "data.Json"),
			"d", texts, "e", arrayOf(&connect.Schema{Type: connect.TypeFloat64}))

		s := f.eventSink(append(mirror, "unavailable.value.placeholder=?")...)
		f.equal(s.put(f.event("c", row, 1, []any{"x"}, []any{int32(1)}, "[2]", "text", []any{1.5})), "")
		want := f.texts("a", "b", "c", "d", "e")

		update := f.event("u", row, 1, []any{placeholder}, numbers, placeholder, "?", nil)
		update.Headers = []connect.Header{{Key: "__klamm.unavailable.field", Value: "e"}}
		f.equal(s.put(update), "")
		f.equal(f.texts("a", "b", "c", "d", "e"), want)

		update.Headers[0].Value = "renamed"
		f.contains(s.put(update), `"renamed"`, "a transform")
	})
}

package sql_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// avroTopic is a session with the topic t.
type avroTopic struct {
	t       *testing.T
	cluster *sqltest.Cluster
	session *engine.Session
}

func newAvroTopic(t *testing.T) avroTopic {
	t.Helper()
	cluster := &sqltest.Cluster{}
	if err := cluster.CreateTopic(t.Context(), "t", plan.TopicSpec{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	return avroTopic{t, cluster, ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)}
}

// register returns the header of a record with some fields.
func (a avroTopic) register(fields string) []byte {
	a.t.Helper()
	text := `{"type":"record","name":"R","fields":[` + fields + `]}`
	id, err := a.cluster.Registry().Register(a.t.Context(), "t-value", schema.Avro, text)
	if err != nil {
		a.t.Fatal(err)
	}
	return format.HeaderOf(id).Append(nil)
}

func (a avroTopic) produce(parts ...[]byte) {
	a.t.Helper()
	record := &kgo.Record{Topic: "t", Value: slices.Concat(parts...), Timestamp: time.UnixMilli(1)}
	if err := a.cluster.Produce(a.t.Context(), record); err != nil {
		a.t.Fatal(err)
	}
}

// want checks the rows and warnings of the last statement.
func (a avroTopic) want(statements, want string) {
	a.t.Helper()
	var got string
	for _, text := range syntax.Split(statements) {
		if got = show(a.t.Context(), a.session, text); strings.HasPrefix(got, "error") {
			a.t.Fatalf("%s: %s", text.SQL, got)
		}
	}

	if _, rows, _ := strings.Cut(strings.TrimSpace(got), "\n"); rows != want {
		a.t.Errorf("%s gives\n%s\nwant\n%s", statements, rows, want)
	}
}

func avroLong(n int64) []byte { return binary.AppendVarint(nil, n) }

func TestAvroTimesAreReadAndWrittenInTheirUnits(t *testing.T) {
	t.Parallel()
	const ms = 1_700_000_000_123
	for _, c := range []struct {
		annotation, column string
		value              int64
		want               string
	}{
		{`"logicalType":"timestamp-millis"`, "TIMESTAMP", ms, "2023-11-14T22:13:20.123"},
		{`"logicalType":"timestamp-micros"`, "TIMESTAMP", ms * 1e3, "2023-11-14T22:13:20.123"},
		{`"logicalType":"timestamp-nanos"`, "TIMESTAMP", ms * 1e6, "2023-11-14T22:13:20.123"},
		{`"logicalType":"local-timestamp-millis"`, "TIMESTAMP", ms, "2023-11-14T22:13:20.123"},
		{`"logicalType":"local-timestamp-micros"`, "TIMESTAMP", -1e3, "1969-12-31T23:59:59.999"},
		{`"logicalType":"local-timestamp-nanos"`, "TIMESTAMP", ms * 1e6, "2023-11-14T22:13:20.123"},
		{`"connect.name":"io.debezium.time.MicroTimestamp"`, "TIMESTAMP", ms * 1e3, "2023-11-14T22:13:20.123"},
		{`"logicalType":"timestamp-micros"`, "DATE", 86_400e6, "1970-01-02"},
		{`"logicalType":"time-micros"`, "TIME", 61e6, "00:01:01"},
	} {
		a := newAvroTopic(t)
		header := a.register(fmt.Sprintf(`{"name":"v","type":["null",{"type":"long",%s}]}`, c.annotation))
		a.produce(header, avroLong(1), avroLong(c.value))

		a.want(fmt.Sprintf(`CREATE STREAM s (v %s) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO'); INSERT INTO s VALUES ('%s');
			SELECT v FROM s`, c.column, c.want), fmt.Sprintf("%q\n%[1]q", c.want))
		if records := a.cluster.Records("t"); !slices.Equal(records[0].Value, records[1].Value) {
			t.Errorf("%s: INSERT has written %v instead of %v", c.annotation, records[1].Value, records[0].Value)
		}
	}
}

func TestATimeColumnOfMicrosecondsGivesTheRightRowTime(t *testing.T) {
	t.Parallel()
	a := newAvroTopic(t)
	a.produce(a.register(`{"name":"v","type":{"type":"long","logicalType":"timestamp-micros"}}`), avroLong(5_000_999))
	a.want("CREATE STREAM s WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO', TIMESTAMP='v'); SELECT ROWTIME, v FROM s", "5000,5000999")
}

func TestAFixedUUIDIsText(t *testing.T) {
	t.Parallel()
	a := newAvroTopic(t)
	header := a.register(`{"name":"v","type":{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}}`)
	a.produce(header, []byte("0123456789abcdef"))

	const id = "30313233-3435-3637-3839-616263646566"
	a.want("CREATE STREAM s (v STRING) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO'); INSERT INTO "+
		"s VALUES ('"+id+"'); SELECT DISTINCT v FROM s",
		`"`+id+`"`)
}

func TestOldAvroRecordsGetTheDefaultsAndAliasesOfTheReader(t *testing.T) {
	t.Parallel()
	a := newAvroTopic(t)
	a.produce(a.register(`{"name":"old","type":"long"},
		{"name":"inner","type":{"type":"record","name":"I","fields":[{"name":"x","type":"long"}]}}`),
		avroLong(1), avroLong(2))
	a.want("CREATE STREAM first WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO'); SELECT old FROM first", "1")

	second := a.register(`{"name":"renamed","type":"long","aliases":["old"]},
		{"name":"inner","type":{"type":"record","name":"I","fields":[
			{"name":"y","type":"long","aliases":["x"]},
			{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]},"default":"B"}]}},
		{"name":"again","type":"E","default":"B"},
		{"name":"n","type":["long","null"],"default":7},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"},"default":1000},
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":1},"default":"\u000f"}`)
	a.produce(second, avroLong(3), avroLong(4), avroLong(0), avroLong(0), avroLong(1), avroLong(0), avroLong(1), []byte{0})

	const want = `1,{"y":2,"e":"B"},"B",7,"1970-01-01T00:00:01.000",1.5` + "\n" +
		`3,{"y":4,"e":"A"},"A",null,"1970-01-01T00:00:00.000",0.0`
	a.want("SELECT * FROM t", want)
	a.want("CREATE STREAM listed (renamed BIGINT, n BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO'); SELECT * "+
		"FROM listed", "1,7\n3,null")
	a.want("SELECT old FROM first", "1\n3")
	a.want("ALTER STREAM first ADD COLUMN n BIGINT; SELECT n FROM first", "7\nnull")

	// A declaration keeps the schema that it was made with.
	a.register(`{"name":"n","type":["long","null"],"default":8}`)
	a.want("SELECT * FROM listed", "1,7\n3,null")
}

func TestASampledAvroSchemaReportsTheFieldsOfOthers(t *testing.T) {
	t.Parallel()
	a := newAvroTopic(t)
	a.produce(a.register(`{"name":"a","type":"long"}, {"name":"b","type":"long"}`), avroLong(1), avroLong(2))
	a.produce(a.register(`{"name":"a","type":"long"}`), avroLong(3))

	a.want("SELECT a FROM t", "1\n3")
	a.want("SELECT * FROM t", "1\n3\nwarning: 1 record had a warning; the first: topic t, partition 0, offset 0: the "+
		"value differs from the sampled ones: a member that the sample lacks is left out; declare the columns with CREATE STREAM")
}

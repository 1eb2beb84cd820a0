package sql_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqltest"
)

const streamS = `CREATE STREAM s (k STRING KEY, d DECIMAL(4, 2), text STRING, n INT, t BIGINT)
	WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);`

func TestASumThatOverflowsIsNullUntilItFitsAgain(t *testing.T) {
	t.Parallel()
	r := run(t, streamS+"CREATE TABLE r AS SELECT k, SUM(d) AS d, COUNT(*) AS n FROM s GROUP BY k", exec.TopicLimits{}, nil)
	r.send(1, "a", `{"d": 60}`)
	r.send(1, "a", `{"d": 60}`)
	r.send(1, "b", `{"d": 1}`)
	r.wantTable(`a={"D":null,"N":2} b={"D":1.00,"N":1}`)

	r.send(1, "a", `{"d": -50}`)
	r.wantTable(`a={"D":70.00,"N":3} b={"D":1.00,"N":1}`)
	r.wantFault(exec.FailedExpression, "SUM gave NULL: the number is too large for DECIMAL(4, 2)")
}

func TestAPersistentQueryReportsAWrongInteger(t *testing.T) {
	t.Parallel()
	for second, fault := range map[string]string{"1": "SUM has overflowed", "0.5": "drops the fraction"} {
		r := run(t, streamS+"CREATE TABLE r AS SELECT k, SUM(n) AS n FROM s GROUP BY k", exec.TopicLimits{}, nil)
		r.send(1, "a", `{"n": 2147483647}`)
		r.send(1, "a", `{"n": `+second+`}`)

		r.wantFault(exec.Warning, fault)
	}
}

func TestOneRowDoesNotStopAPersistentQuery(t *testing.T) {
	t.Parallel()
	large := fmt.Sprintf(`{"n": 20000, "text": %q}`, strings.Repeat("x", 20_000))
	for _, c := range []struct {
		name, query, key, value string
		ms                      int64
		kind                    exec.FaultKind
		fault                   string
	}{
		{name: "a large result", query: "STREAM r AS SELECT k, LPAD('', n, 'x') AS v FROM s", key: "a", value: large,
			kind: exec.Dropped, fault: "max.message.bytes"},
		{name: "a large state",
			query: "TABLE r AS SELECT k, ARRAY_LENGTH(COLLECT_LIST(text)) AS v FROM s GROUP BY k HAVING k = 'b'",
			key:   "a", value: large, kind: exec.Dropped, fault: "the state of its group"},
		{name: "a large repartitioned row", query: "TABLE r AS SELECT UCASE(k), LEN(MAX(text)) AS v FROM s GROUP BY UCASE(k)",
			key: "a", value: large, kind: exec.Dropped, fault: "internal topics"},
		{name: "a row beyond the limit", query: "STREAM r AS SELECT k" + strings.Repeat(", text", 70) + " FROM s", key: "a",
			value: fmt.Sprintf(`{"text": %q}`, strings.Repeat("x", 1<<20)), kind: exec.Dropped, fault: "64 MiB"},
		{name: "no key for a compacted topic", query: "STREAM r AS SELECT k, n FROM s", value: `{"n": 1}`,
			kind: exec.Dropped, fault: "compacted"},
		{name: "NULL in a required field", query: "STREAM r WITH (VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=1) AS SELECT k, n FROM s",
			key: "a", value: `{}`, kind: exec.Dropped, fault: "field N"},
		{name: "no timestamp", query: "STREAM r AS SELECT k, n FROM s", key: "a", value: `{}`, ms: -1,
			kind: exec.Unreadable, fault: "no valid timestamp"},
		{name: "the end of time", query: "TABLE r AS SELECT k, COUNT(*) FROM s WINDOW TUMBLING (SIZE 1 DAY) GROUP BY k", key: "a",
			value: `{}`, ms: math.MaxInt64, kind: exec.Unreadable, fault: "no valid timestamp"},
	} {
		t.Run(c.name, func(t *testing.T) {
			query := c.query
			for i := 0; strings.Contains(query, ", text,"); i++ {
				query = strings.Replace(query, ", text,", fmt.Sprintf(", text AS c%d,", i), 1)
			}

			limits := exec.TopicLimits{ResultBytes: 10_000, StateBytes: 10_000, NeedsKey: true}
			r := run(t, streamS+"CREATE "+query, limits, func(cluster *sqltest.Cluster) {
				const required = `{"type": "record", "name": "R", "fields": [{"name": "N", "type": "int"}]}`
				if _, err := cluster.Registry().Register(t.Context(), "R-value", schema.Avro, required); err != nil {
					t.Fatal(err)
				}
			})
			r.send(c.ms, c.key, c.value)
			r.send(1, "b", `{"n": 1, "text": "x"}`)

			r.wantFault(c.kind, c.fault)
			if len(r.results) != 1 || !strings.HasPrefix(strings.ToLower(string(r.results[0].Key)), "b") {
				t.Errorf("got %d results, want the one of b", len(r.results))
			}
		})
	}
}

func TestALargeRowOfATableIsLeftOut(t *testing.T) {
	t.Parallel()
	for size, fault := range map[int]string{7000: "not aggregated", 20_000: "internal topics"} {
		r := run(t, `CREATE TABLE s (k STRING PRIMARY KEY, g STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
			CREATE TABLE r AS SELECT g, COUNT(*) AS n FROM s GROUP BY g`, exec.TopicLimits{StateBytes: 10_000}, nil)
		r.send(1, "a", fmt.Sprintf(`{"g": %q}`, strings.Repeat("x", size)))
		r.send(1, "b", `{"g": "y"}`)

		r.wantTable(`y={"N":1}`)
		r.wantFault(exec.Dropped, fault)
	}
}

func TestAForeignKeyJoinLeavesOutWhatItCannotStore(t *testing.T) {
	t.Parallel()
	r := run(t, `CREATE TABLE s (k STRING PRIMARY KEY, ref STRING, text STRING)
			WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE TABLE u (k STRING PRIMARY KEY, text STRING) WITH (KAFKA_TOPIC='u', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE TABLE r AS SELECT s.k, LEN(s.text) AS l, LEN(u.text) AS r FROM s JOIN u ON ref = u.k`,
		exec.TopicLimits{StateBytes: 10_000}, nil)

	match := &kgo.Record{Topic: "u", Key: []byte("x"), Timestamp: time.UnixMilli(1)}
	match.Value = fmt.Appendf(nil, `{"text": %q}`, strings.Repeat("x", 7000))
	if err := r.runner.Process(match); err != nil {
		t.Fatal(err)
	}
	r.send(1, "a", fmt.Sprintf(`{"ref": "x", "text": %q}`, strings.Repeat("x", 6000)))

	r.wantTable(`a={"L":6000,"R":null}`)
	r.wantFault(exec.FailedExpression, "the joined row has more than 10000 bytes")
}

func TestACopyOfAnUndeclaredTopicReportsAKeyThatItChanges(t *testing.T) {
	t.Parallel()
	r := run(t, "CREATE STREAM r AS SELECT ROWKEY, n FROM s", exec.TopicLimits{}, func(cluster *sqltest.Cluster) {
		err := errors.Join(cluster.CreateTopic(t.Context(), "s", plan.TopicSpec{Partitions: 1}),
			cluster.Produce(t.Context(), &kgo.Record{Topic: "s", Key: []byte("text"), Value: []byte(`{"n": 1}`)}))
		if err != nil {
			t.Fatal(err)
		}
	})

	r.send(1, "\xff", `{"n": 1}`)
	r.wantFault(exec.Warning, "the key differs from the sampled ones: bytes that are not UTF-8")
}

func TestADroppedRowCanFailTheQueryInstead(t *testing.T) {
	t.Parallel()
	const query = "SET 'ksql.fail.on.production.error'='true'; CREATE STREAM r AS SELECT k, n FROM s"
	r := run(t, streamS+query, exec.TopicLimits{NeedsKey: true}, nil)

	err := r.runner.Process(&kgo.Record{Topic: "s", Value: []byte("{}"), Timestamp: time.UnixMilli(1)})
	if err == nil || !strings.Contains(err.Error(), "compacted") {
		t.Errorf("got %v", err)
	}
}

func TestAResultGetsTheCurrentTimeIfItsTopicWouldRefuseItsOwn(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for config, distance := range map[string]time.Duration{"after.max.ms": 3 * day, "before.max.ms": -3 * day} {
		r := run(t, streamS+"CREATE STREAM r AS SELECT k, n FROM s", exec.TopicLimits{Ahead: 2 * day, Behind: 2 * day}, nil)
		accepted := time.Now().Add(distance / 3).UnixMilli()
		r.send(time.Now().Add(distance).UnixMilli(), "a", `{"n": 1}`)
		r.send(accepted, "b", `{"n": 2}`)

		r.wantTable(`a={"N":1} b={"N":2}`)
		r.wantFault(exec.Warning, config)
		if time.Since(r.results[0].Timestamp).Abs() > day || r.results[1].Timestamp.UnixMilli() != accepted {
			t.Errorf("the results have the times %v and %v", r.results[0].Timestamp, r.results[1].Timestamp)
		}
	}
}

func TestNullIsAGroupInTheStandardDialect(t *testing.T) {
	const query = `SET 'klamm.dialect' = 'standard'; SET 'ksql.fail.on.production.error' = 'false';
		CREATE %s s (k STRING %s, a STRING, b STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE TABLE counts WITH (KEY_FORMAT='JSON', VALUE_FORMAT='DELIMITED') AS
		SELECT %s, count(*) FROM s GROUP BY %[3]s`

	for _, c := range []struct {
		kind, key, groups, want string
		dropped                 int
	}{
		{"STREAM", "KEY", "a, b", `{"a":"x","b":null}=1 {"a":null,"b":null}=2`, 0},
		{"TABLE", "PRIMARY KEY", "a, b", `{"a":"x","b":null}=1 {"a":null,"b":null}=1`, 0},
		// A single NULL is a record without a key, which a compacted topic cannot hold.
		{"STREAM", "KEY", "a", `"x"=1`, 2},
		{"TABLE", "PRIMARY KEY", "a", `"x"=1`, 3},
	} {
		r := run(t, fmt.Sprintf(query, c.kind, c.key, c.groups), exec.TopicLimits{NeedsKey: true}, nil)
		r.send(1, "1", `{}`)
		r.send(2, "2", `{}`)
		r.send(3, "1", `{"a": "x"}`)

		r.wantTable(c.want)
		if len(r.faults) != c.dropped {
			t.Errorf("%s by %s: got the faults %v, want %d", c.kind, c.groups, r.faults, c.dropped)
		}
	}
}

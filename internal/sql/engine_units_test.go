package sql_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// streamWith declares the stream s in the standard dialect, with a type for its column v.
func streamWith(columnType string) string {
	return fmt.Sprintf(`SET 'klamm.dialect' = 'standard'; SET 'klamm.merge.updates' = 'false';
		CREATE STREAM s (n int, v %s) WITH (kafka_topic = 's', value_format = 'JSON', partitions = 1);`, columnType)
}

// deploy runs statements with an empty catalog, and returns what they say.
func deploy(t *testing.T, cluster *sqltest.Cluster, statements string) (said string) {
	t.Helper()
	session := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)
	for _, text := range syntax.Split(statements) {
		said += show(t.Context(), session, text)
	}

	if strings.Contains(said, "error: ") {
		t.Fatalf("%s: %s", statements, said)
	}
	return said
}

func TestAQueryKeepsTheTypesOfItsSubject(t *testing.T) {
	const (
		first, second = `"2026-03-01T23:30:00.123456Z"`, `"2026-03-01T23:30:00.123Z"`

		copied    = "CREATE STREAM o WITH (value_format = 'AVRO') AS SELECT n, v FROM s"
		unwrapped = "CREATE STREAM o WITH (value_format = 'AVRO', wrap_single_value = false) AS SELECT v FROM s"
		asJSON    = "CREATE STREAM o WITH (value_format = 'JSON_SR') AS SELECT n, v FROM s"
		keyed     = "CREATE STREAM o WITH (format = 'AVRO') AS SELECT v, n FROM s PARTITION BY v"
		counted   = "CREATE TABLE o WITH (format = 'AVRO') AS SELECT v, count(*) FROM s GROUP BY v"
	)

	for _, c := range []struct{ before, after, query, values string }{
		{"timestamptz(3)", "timestamptz", copied, first},
		{"timestamptz(3)", "timestamp", copied, first},
		{"timestamptz(3)", "timestamptz", unwrapped, first},
		{"timestamptz(3)", "timestamptz", asJSON, first},
		{"timestamptz(3)", "timestamptz", keyed, first},
		{"timestamptz(3)", "timestamptz", counted, first + " " + second},
		{"timestamptz", "timestamptz", copied, first},
		{"timestamptz", "timestamptz(3)", copied, second},
		{"timestamptz", "timestamp", copied, first},
		{"time(3)", "time", copied, `"23:30:00.123456"`},
		{"STRUCT<a ARRAY<timestamptz(3)>>", "STRUCT<a ARRAY<timestamptz>>", copied, `{"a":[` + first + `]}`},
		{"MAP<text, timestamptz(3)>", "MAP<text, timestamptz>", copied, `{"a":` + first + `}`},
		{"numeric(9, 3)", "numeric(5, 1)", copied, "12.5"},
	} {
		lastResult := func(columnType string) *kgo.Record {
			r := run(t, streamWith(columnType)+c.query, exec.TopicLimits{}, func(cluster *sqltest.Cluster) {
				deploy(t, cluster, streamWith(c.before)+c.query)
			})
			for value := range strings.FieldsSeq(c.values) {
				r.send(1, "", `{"n":1,"v":`+value+`}`)
			}

			if len(r.results) == 0 {
				t.Fatalf("%+v: no result: %v", c, r.faults)
			}
			return r.results[len(r.results)-1]
		}

		// The bytes include the ids of the schemas.
		want, got := lastResult(c.before), lastResult(c.after)
		if !bytes.Equal(got.Key, want.Key) || !bytes.Equal(got.Value, want.Value) {
			t.Errorf("%+v: got %q %q, want %q %q", c, got.Key, got.Value, want.Key, want.Value)
		}
	}
}

func TestANewColumnLeavesTheUnitsOfOthersAlone(t *testing.T) {
	const (
		create = "CREATE OR REPLACE STREAM o WITH (value_format = 'AVRO') AS SELECT "
		insert = "INSERT INTO o VALUES ('2026-03-01 23:30:00.123456', 1); SELECT * FROM o"
	)

	for _, statements := range []string{
		create + "v FROM s;" + create + "v, n FROM s;",
		`CREATE STREAM o (v timestamptz, n int) WITH (kafka_topic = 'O', value_format = 'AVRO');`,
	} {
		cluster := &sqltest.Cluster{}
		deploy(t, cluster, streamWith("timestamptz(3)")+create+"v FROM s")
		if said := deploy(t, cluster, streamWith("timestamptz")+statements+insert); !strings.Contains(said, `00.123",1`) {
			t.Errorf("%s: %s", statements, said)
		}
	}
}

func TestAStatementSaysWhatItsSubjectCannotHold(t *testing.T) {
	const query = "CREATE STREAM o WITH (value_format = 'AVRO') AS SELECT v FROM s"

	for _, c := range []struct{ before, after, want string }{
		{"timestamptz(3)", "timestamptz", "O-value has milliseconds for `v`"},
		{"numeric(5, 1)", "numeric(9, 3)", "another scale"},
	} {
		cluster := &sqltest.Cluster{}
		deploy(t, cluster, streamWith(c.before)+query)
		if said := deploy(t, cluster, streamWith(c.after)+query); !strings.Contains(said, c.want) {
			t.Errorf("%+v: %s", c, said)
		}
	}
}

func TestAStatementSaysThatItWritesFractionsOfMilliseconds(t *testing.T) {
	const (
		target = `CREATE STREAM o (v timestamptz) WITH (kafka_topic = 'o', value_format = 'JSON', partitions = 1);`
		insert = "INSERT INTO s VALUES (1, '2026-03-01 23:30:00.123456');"
	)

	for _, c := range []struct {
		columnType, statements string
		warnings               int
	}{
		{"timestamptz", "CREATE STREAM o AS SELECT v FROM s", 1},
		{"ARRAY<time>", "CREATE STREAM o AS SELECT v FROM s", 1},
		{"timestamp", "CREATE STREAM o WITH (value_format = 'DELIMITED') AS SELECT v FROM s", 1},
		{"timestamptz", "CREATE TABLE o WITH (key_format = 'JSON') AS SELECT v, count(*) FROM s GROUP BY v", 1},
		{"timestamptz", target + "INSERT INTO o SELECT v AS `V` FROM s", 1},
		{"timestamptz", insert + insert, 1},
		{"timestamptz", "INSERT INTO s VALUES (1, '2026-03-01 23:30:00.123'), (2, NULL)", 0},
		{"timestamptz", "CREATE STREAM o AS SELECT n, v::timestamptz(3) FROM s", 0},
		{"timestamptz", "CREATE STREAM o WITH (value_format = 'AVRO') AS SELECT v FROM s", 0},
		{"timestamptz(3)", "CREATE STREAM o AS SELECT v FROM s;" + insert, 0},
	} {
		said := deploy(t, &sqltest.Cluster{}, streamWith(c.columnType)+c.statements)
		if strings.Count(said, "for whole milliseconds, use the type timestamptz(3)") != c.warnings {
			t.Errorf("%+v: %s", c, said)
		}
	}
}

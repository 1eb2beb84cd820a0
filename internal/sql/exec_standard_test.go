package sql_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func TestAPersistentQueryInTheStandardDialectStopsInsteadOfLosingARow(t *testing.T) {
	const declared = `SET 'klamm.dialect' = 'standard';
		CREATE STREAM s (a text, n int) WITH (kafka_topic='s', value_format='JSON', partitions=1);
		CREATE TABLE t (k text PRIMARY KEY, n int) WITH (kafka_topic='s', value_format='JSON');`

	for _, c := range []struct{ statement, value, want string }{
		{"CREATE STREAM o AS SELECT * FROM s", `{"n": 1`, "not valid JSON"},
		{"CREATE STREAM o AS SELECT * FROM s", `{"n": 1.5}`, "drops the fraction"},
		{"CREATE STREAM o AS SELECT * FROM s", `{"a": "` + strings.Repeat("x", 2000) + `"}`, "the limit is 1000"},
		{"CREATE STREAM o AS SELECT 1 / n AS x FROM s", `{"n": 0}`, "division by zero"},
		{"CREATE STREAM o WITH (value_format='PROTOBUF') AS SELECT ARRAY[n] AS x FROM s", `{}`, "has a NULL"},
		{"CREATE TABLE o AS SELECT a, count(*) FROM s GROUP BY a", `{}`, "its key is NULL"},
		{"CREATE TABLE o AS SELECT * FROM t", `{"n": 1}`, "has no key"},
	} {
		r := run(t, declared+c.statement, exec.TopicLimits{ResultBytes: 1000}, nil)

		err := r.runner.Process(&kgo.Record{Topic: "s", Timestamp: time.UnixMilli(1), Value: []byte(c.value)})
		if err == nil || !strings.Contains(exec.Reason(err).Error(), c.want) || len(r.results) > 0 {
			t.Errorf("%s for %.20s gives %d results and the error %v", c.statement, c.value, len(r.results), err)
		}
	}

	// A new topic's schema has room for a simple NULL.
	r := run(t, declared+"CREATE STREAM o WITH (value_format='PROTOBUF') AS SELECT * FROM s", exec.TopicLimits{}, nil)
	r.send(1, "", `{}`)
}

func TestOnlyCreateAsInTheStandardDialectStartsAtTheBeginning(t *testing.T) {
	const standard = "SET 'klamm.dialect' = 'standard';"
	const create = "CREATE OR REPLACE STREAM o AS SELECT id, customer FROM orders;"

	for statements, startsAtEnd := range map[string]bool{
		create:            true,
		standard + create: false,
		standard + "SET 'auto.offset.reset' = 'latest';" + create + "UNSET 'auto.offset.reset';" + create: true,
		standard + `CREATE STREAM o (id int KEY, customer text) WITH (kafka_topic='o', value_format='JSON', partitions=1);
			INSERT INTO o SELECT id, customer FROM orders`: true,
	} {
		s := shopSession(t)
		for _, text := range syntax.Split("UNSET 'auto.offset.reset';" + statements) {
			if _, err := s.Run(t.Context(), text); err != nil {
				t.Fatal(err)
			}
		}

		current, _ := s.Store.Current()
		for _, q := range current.Queries {
			if (len(q.Start) > 0) != startsAtEnd || q.Plan.StartsAtEnd(q.Plan.Sources()[0]) != startsAtEnd {
				t.Errorf("%s starts at %v, with the settings %v", statements, q.Start, q.Plan.Settings)
			}
		}
	}
}

package sql_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// numbered returns a list of n items. format has their number.
func numbered(format string, n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}

	return strings.Join(items, ",")
}

// largeSession returns a session with the stream big, which has 40 rows of 900 kB, and the type wide.
func largeSession(t *testing.T) *engine.Session {
	s := shopSession(t)
	s.QueryMemoryBytes, s.TotalMemoryBytes = 1<<40, 1<<40

	for _, text := range syntax.Split(`CREATE TYPE wide AS STRUCT<` + numbered("f%d INT", 5000) + `>;
		CREATE STREAM big (id INT, s STRING, w wide) WITH (KAFKA_TOPIC='big', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE STREAM other (id INT, s STRING) WITH (KAFKA_TOPIC='other', VALUE_FORMAT='JSON', PARTITIONS=1);
		INSERT INTO other (ROWTIME, id, s) VALUES (2000000, 1, '');
		CREATE STREAM empty (a ARRAY<wide>) WITH (KAFKA_TOPIC='empty', VALUE_FORMAT='JSON', PARTITIONS=1)`) {
		if _, err := s.Run(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}

	value := fmt.Appendf(nil, `{"id":1,"s":"%s"}`, strings.Repeat("x", 900_000))
	records := []*kgo.Record{{Topic: "empty", Value: []byte(`{"a":[` + strings.Repeat("{},", 100_000) + `{}]}`)}}
	for range 40 {
		records = append(records, &kgo.Record{Topic: "big", Value: value, Timestamp: time.UnixMilli(1_000_000)})
	}
	if err := s.Cluster.Produce(t.Context(), records...); err != nil {
		t.Fatal(err)
	}

	return s
}

func TestARowOrAValueBeyondItsLimitIsNamed(t *testing.T) {
	s := largeSession(t)
	const (
		rowLimit   = "error: a row would have more than 64 MiB"
		valueLimit = "gave NULL: the result would have more than 64 MiB"
	)
	longName := "`" + strings.Repeat("n", 10_000) + "`"
	structs := "TRANSFORM(GENERATE_SERIES(1, 10000), n => STRUCT(" + longName + " := n))"

	for sql, want := range map[string]string{
		"SELECT " + numbered("s AS c%d", 100) + " FROM big":                                              rowLimit,
		"SELECT " + numbered("s AS c%d", 100) + " FROM big EMIT CHANGES":                                 rowLimit,
		"SELECT COUNT(*) FROM big GROUP BY " + numbered("IFNULL(s, '%d')", 101):                          rowLimit,
		"SELECT LPAD('', 16000000, CHR(1))":                                                              rowLimit,
		"SELECT " + structs:                                                                              rowLimit,
		"SELECT LEN(TO_JSON_STRING(" + structs + "))":                                                    valueLimit,
		"SELECT LEN(CAST(" + structs + " AS STRING))":                                                    valueLimit,
		"SELECT ARRAY[" + strings.Repeat("s,", 100) + "s] IS NULL FROM big LIMIT 1":                      valueLimit,
		"SELECT ARRAY_LENGTH(SPLIT(LPAD('', 16000000, 'a'), ''))":                                        valueLimit,
		"SELECT CAST(TRANSFORM(GENERATE_SERIES(1, 10000), n => STRUCT(f1 := n)) AS ARRAY<wide>) IS NULL": valueLimit,

		"SELECT a FROM empty": "skipped 1 unreadable record",
		"SELECT REDUCE(GENERATE_SERIES(1, 10000), 0, (sum, n) => sum + FIELD(s, s)) " +
			"FROM big LIMIT 1": "the limit of 4 billion steps",
		"CREATE STREAM x (" + numbered("c%d wide", 1000) + ") WITH (KAFKA_TOPIC='big')": "the limit of 16 MiB",
		"SELECT id FROM big ORDER BY " + numbered("id + %d", 10_001):                    "10000 expressions",
	} {
		if got := show(t.Context(), s, syntax.Text{SQL: sql}); !strings.Contains(got, want) {
			t.Errorf("%.80s: want %q in %s", sql, want, got[max(len(got)-300, 0):])
		}
	}
}

func TestALackOfMemoryEndsAStatementAndChangesNoResult(t *testing.T) {
	s := largeSession(t)
	s.Engine = engine.New(engine.Options{Store: s.Store, QueryMemoryBytes: 1 << 40, SpillBytes: -1})

	for _, sql := range []string{
		"SELECT 1 IN (" + strings.Repeat("1,", 100_000) + "1)",
		"SELECT " + numbered("w AS c%d", 100) + " FROM big",
		"SELECT COALESCE(w, w)->* FROM big",
		"SELECT IFNULL(LEN(LPAD('', 16000000, 'a')), 0)",
		"SELECT s FROM big ORDER BY s",
		"SELECT ARRAY_LENGTH(COLLECT_LIST(s)) FROM big",
		"SELECT ROWOFFSET, LEN(MAX(s)) FROM big GROUP BY ROWOFFSET",
		"SELECT id, ARRAY_LENGTH(COLLECT_LIST(s)) FROM big GROUP BY id EMIT CHANGES",
		"SELECT id, LEN(MAX(s)) FROM big WINDOW HOPPING (SIZE 100 SECONDS, ADVANCE BY 1 SECOND) GROUP BY id EMIT CHANGES",
		"SELECT COUNT(*) FROM big WINDOW HOPPING (SIZE 100 SECONDS, ADVANCE BY 1 SECOND) GROUP BY s EMIT CHANGES",
		"SELECT COUNT(*) FROM big a JOIN other b WITHIN 1 DAY ON a.id = b.id GROUP BY a.s, b.s EMIT CHANGES",
		"SELECT a FROM empty",
		"INSERT INTO big (s) VALUES " + strings.Repeat("(LPAD('', 900000, 'a')),", 30) + "('')",
		"CREATE STREAM x (" + numbered("c%d wide", 50) + ") WITH (KAFKA_TOPIC='big', VALUE_FORMAT='JSON')",
	} {
		pool := budget.New(24 << 20)
		account := pool.Open()

		got := show(budget.NewContext(t.Context(), account), s, syntax.Text{SQL: sql})
		if !strings.Contains(got, "memory limit of 24 MiB") ||
			strings.Contains(got, "gave NULL") || strings.Contains(got, "skipped") {
			t.Errorf("%.80s: got %s", sql, got[max(len(got)-300, 0):])
		}

		account.Close()
		if pool.Used() != 0 {
			t.Errorf("%.80s: %d bytes are still charged", sql, pool.Used())
		}
	}
}

// endingContext ends after it has been asked some times, and counts how often it is asked after that.
type endingContext struct {
	context.Context
	left int
}

func (c *endingContext) Err() error {
	c.left--
	if c.left < 0 {
		return context.Canceled
	}

	return nil
}

func TestEveryLongExpressionEndsWithItsQuery(t *testing.T) {
	s := shopSession(t)
	const text = "LPAD('', 200000, 'a')"

	for _, expression := range []string{
		text + " LIKE '%' || LPAD('', 100000, 'a') || 'b'",
		"INSTR(" + text + ", LPAD('', 100000, 'a') || 'b')",
		"REGEXP_REPLACE(" + text + ", 'a*b|a', '')",
		"REGEXP_EXTRACT('(a?){500}b', " + text + ")",
		"REDUCE(GENERATE_SERIES(1, 100000), 0, (sum, n) => sum + n)",
	} {
		result, err := s.Run(t.Context(), syntax.Text{SQL: "SELECT " + expression})
		if err != nil {
			t.Fatal(err)
		}

		ctx := &endingContext{Context: context.Background(), left: 1000}
		_, err = result.(*engine.Query).Run(ctx, func(exec.Change) error { return nil }, nil)
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s: got %v", expression, err)
		}
	}
}

func TestPersistentQueriesTheCatalogAndVariablesHaveLimits(t *testing.T) {
	s := shopSession(t)
	s.MaxPersistentQueries, s.MaxCatalogBytes = 3, 100_000

	for _, step := range [][2]string{
		{"CREATE STREAM a AS SELECT * FROM orders", "Created"},
		{"SET 'num.stream.threads' = '2'", "Set"},
		{"CREATE STREAM b AS SELECT * FROM orders", "Created"},
		{"CREATE STREAM c AS SELECT * FROM orders", "the limit is 3 persistent queries"},
		{"INSERT INTO a SELECT * FROM orders", "the limit is 3 persistent queries"},
		{"CREATE OR REPLACE STREAM b AS SELECT * FROM orders WHERE id > 1", "Created"},
		{"CREATE TYPE wide AS STRUCT<" + numbered("f%d INT", 2000) + ">", "their limit of 100 kB"},
		{"DROP STREAM b", "dropped"},
		{"CREATE STREAM c AS SELECT * FROM orders", "Created"},
		{"SET 'ksql.output.topic.name.prefix' = '" + strings.Repeat("x", 2000) + "'", "the limit for a value"},
	} {
		if got := show(t.Context(), s, syntax.Text{SQL: step[0]}); !strings.Contains(got, step[1]) {
			t.Errorf("%.80s: got %s", step[0], got)
		}
	}

	for i := range session.MaxVariables {
		if err := s.Define(fmt.Sprint("v", i), ""); err != nil {
			t.Fatal(err)
		}
	}
	if s.Define("V1", "again") != nil || s.Define("another", "") == nil {
		t.Error("only a new variable has to be refused")
	}
}

// The input of each query would fill the disk before the aggregate got to its result.
func TestAHopelessAggregateFailsBeforeItFillsTheDisk(t *testing.T) {
	s := shopSession(t)
	s.Engine = engine.New(engine.Options{Store: s.Store, QueryMemoryBytes: 32 << 20, SpillBytes: 64 << 20, SpillDir: t.TempDir()})
	if _, err := s.Run(t.Context(), syntax.Text{SQL: "SET 'klamm.dialect' = 'standard'"}); err != nil {
		t.Fatal(err)
	}

	const (
		large    = "repeat('x', 1000000)"
		rows     = " FROM generate_series(1, 2000) AS n"
		tooLong  = "STRING_AGG has failed: the result would have more than 16 MiB"
		tooLarge = "for one group, which cannot go to disk"
	)
	for sql, want := range map[string]string{
		"length(string_agg(" + large + ", ''))" + rows:                        tooLong,
		"length(string_agg('', " + large + "))" + rows:                        tooLong,
		"length(string_agg(" + large + ", '' ORDER BY n DESC))" + rows:        tooLong,
		"length(string_agg(" + large + ", ''))" + rows + " GROUP BY n % 2":    tooLong,
		"cardinality(array_agg(" + large + "))" + rows:                        tooLarge,
		"cardinality(collect_list(" + large + "))" + rows:                     tooLarge,
		"json_agg(" + large + ") IS NULL" + rows:                              tooLarge,
		"json_object_agg(n, " + large + ") IS NULL" + rows:                    tooLarge,
		"length(mode() WITHIN GROUP (ORDER BY " + large + "))" + rows:         tooLarge,
		"cardinality(collect_set(" + large + " || n))" + rows:                 "raise klamm.query.memory.bytes",
		"json_agg(true) IS NULL FROM generate_series(1, 3000) a, " + rows[6:]: "more than 1048576 values",
	} {
		if got := show(t.Context(), s, syntax.Text{SQL: "SELECT " + sql}); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in %.300s", sql, want, got)
		}
	}

	// The first delimiter is no part of the result.
	const fits = "SELECT length(string_agg(repeat('x', 1048575), " +
		"CASE n WHEN 16 THEN 'a long delimiter' ELSE ',' END ORDER BY n DESC)) FROM generate_series(1, 16) AS n"
	if got := show(t.Context(), s, syntax.Text{SQL: fits}); !strings.Contains(got, "16777215") {
		t.Errorf("a result just below the limit: got %.300s", got)
	}
}

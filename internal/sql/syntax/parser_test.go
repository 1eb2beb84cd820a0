package syntax_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestSplitFindsSemicolonsOutsideQuotesAndComments(t *testing.T) {
	got := syntax.Split("\uFEFF-- a;\r\nSELECT ';' /* ; */, `;`;;\r  LIST ü; 'open;")
	want := []syntax.Text{
		{SQL: "SELECT ';' /* ; */, `;`", Pos: syntax.Pos{Line: 2, Column: 1}, Terminated: true},
		{SQL: "LIST ü", Pos: syntax.Pos{Line: 3, Column: 3}, Terminated: true},
		{SQL: "'open;", Pos: syntax.Pos{Line: 3, Column: 11}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestStatementsBeyondALimitAreRefused(t *testing.T) {
	const n = 100_000
	wide := types.Of(types.KindInt)
	for range 12 {
		wide = types.MapOf(wide, wide)
	}
	o := syntax.Options{Variables: map[string]string{"v": strings.Repeat("x", 1000)}, Types: map[string]types.Type{"WIDE": wide}}
	for sql, want := range map[string]string{
		"SELECT '" + strings.Repeat("x", syntax.MaxStatementBytes) + "'": "the limit is",
		"SELECT '" + strings.Repeat("${v}", n) + "'":                     "with its variables",
		"SELECT " + strings.Repeat("(", n):                               "levels deep",
		"SELECT " + strings.Repeat("NOT ", n):                            "levels deep",
		"SELECT " + strings.Repeat("- ", n):                              "levels deep",
		"SELECT 1" + strings.Repeat("+1", n):                             "levels deep",
		"SELECT a" + strings.Repeat("->a", n):                            "levels deep",
		"SELECT 1::" + strings.Repeat("ARRAY<", n):                       "levels deep",
		strings.Repeat("EXPLAIN ", n):                                    "levels deep",
		"SELECT 1::MAP<WIDE, WIDE>":                                      "parts",
		"SELECT 1 FROM a" + strings.Repeat(" JOIN a ON b", 100):          "joins",
		strings.Repeat("SELECT (", n):                                    "levels deep",
		strings.Repeat("(", n):                                           "levels deep",
		"SELECT 1 FROM " + strings.Repeat("(", n):                        "levels deep",
		"SELECT 1 FROM a" + strings.Repeat(" JOIN a", n):                 "levels deep",
		"SELECT 1 FROM a" + strings.Repeat(", a", 100):                   "joins",
		"SELECT 1" + strings.Repeat(" EXCEPT SELECT 1", 2000):            "at most 1000",
		"SELECT 1 GROUP BY a" + strings.Repeat(", ROLLUP (a)", 20):       "grouping sets",
		"SELECT 1 GROUP BY " + strings.Repeat("GROUPING SETS (", 1000):   "levels deep",
		"SELECT 1." + strings.Repeat("0", 5000):                          "too large",
		"SELECT '\xff'":                                                  "UTF-8",
	} {
		if _, _, err := syntax.Parse(syntax.Split(sql)[0], o); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 300 {
			t.Errorf("%.30s: got %.300v, want %q", sql, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"CREATE OR REPLACE TABLE t (k INT PRIMARY KEY, m MAP<STRING, STRUCT<a DECIMAL(4, 2)>>, h BYTES HEADER('h')) WITH (A='${v}', b=-1)",
		"SELECT DISTINCT s->*, f(x => x[1] || 'a''b') y, CASE a WHEN $1 THEN -1.5e3 END FROM a.b-c d LEFT JOIN e WITHIN (1 DAY, 2 DAYS) " +
			"GRACE PERIOD 1 HOUR ON a NOT BETWEEN 1 AND 2 WINDOW HOPPING (SIZE 2 ROWS, ADVANCE BY 1 ROW) GROUP BY (a, b) ORDER BY 1 DESC LIMIT 3",
		"WITH RECURSIVE r (n) AS (VALUES (1) UNION ALL (SELECT n FROM r)) SELECT DISTINCT ON (a) f(a ORDER BY b) " +
			"FILTER (WHERE (a, b) IN " +
			"(SELECT 1, 2)) OVER (w ROWS BETWEEN 1 PRECEDING AND CURRENT ROW EXCLUDE TIES) FROM public.r, " +
			"(a NATURAL JOIN b) JOIN c USING (d), " +
			"UNNEST(x) WITH ORDINALITY u (v) WHERE a > ALL (SELECT 1) GROUP BY CUBE (a, (b, c)), " +
			"() WINDOW w AS () FETCH FIRST ROW ONLY",
		"INSERT INTO `s` (a) VALUES (MAP('a' := ARRAY[${v}])); PRINT 't' FROM BEGINNING LIMIT 1; ASSERT NOT EXISTS SCHEMA ID 1 TIMEOUT 1 SECOND",
		`CREATE MATERIALIZED VIEW IF NOT EXISTS "public".v (a) WITH (replicas=1) AS (TABLE t UNION SELECT '${v}') WITH DATA`,
		"CREATE OR REPLACE VIEW v AS SELECT * FROM public.t; DROP VIEW IF EXISTS a, b CASCADE; ALTER TABLE t RENAME TO u",
		"REFRESH MATERIALIZED VIEW CONCURRENTLY v; ALTER MATERIALIZED VIEW v REBUILD; SHOW MATERIALIZED VIEWS",
		"CREATE SINK CONNECTOR c WITH (\"a.b\"='c'); DESCRIBE x EXTENDED; ALTER STREAM s ADD COLUMN c TIME; SET 'a'='b' /* c */; SHOW ALL TOPICS",
	} {
		mutate.Add(f, 300, seed)
	}
	f.Fuzz(func(t *testing.T, script string) {
		for _, text := range syntax.Split(script) {
			s, _, err := syntax.Parse(text, syntax.Options{Variables: map[string]string{"v": "-1"}})
			if mistake, ok := errors.AsType[*syntax.Error](err); (s == nil) != ok || ok && mistake.Pos.Line < text.Pos.Line {
				t.Fatalf("%q gives %v, %v", text.SQL, s, err)
			}
		}
	})
}

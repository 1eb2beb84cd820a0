package sql_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func TestAViewInAvroEqualsItsQueryAtEveryCommit(t *testing.T) {
	for i, query := range []string{
		"SELECT * FROM t0",
		"SELECT s, d, e FROM t0",
		"SELECT count(*), avg(c), sum(e) FROM t0",
		`SELECT a AS "ID", b AS id FROM t1`,
		"SELECT s, at, at::timestamp(3) AS wall, at::time AS slot, at::date AS day, count(*) FROM t0 GROUP BY s, at",
		"SELECT k, a * interval '1 day' AS span, to_jsonb(s) AS document, md5(s)::uuid AS token, s::bytea AS data FROM t0",
		"SELECT k, ARRAY[ARRAY[a, b]] AS grid, MAP('x' := at, 'y' := at) AS times, STRUCT(n := e / 3) AS part FROM t0",
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()

			r := newViewRunWith(t, rand.New(rand.NewPCG(uint64(i), 2)), "WITH (FORMAT='AVRO')", query)
			r.exercise()
			if records := r.read(r.result, 0, int64(len(r.logs[r.result]))); records[0].Key[0] != 0 || r.plan.View.Version != 2 {
				t.Errorf("a view of version %d has the key %q", r.plan.View.Version, records[0].Key)
			}
		})
	}
}

func TestAViewRefusesFormatsThatCannotHoldIt(t *testing.T) {
	r := newView(t, "SELECT 1")

	for statement, want := range map[string]string{
		"WITH (FORMAT='PROTOBUF') AS SELECT 1":                 "use JSON or AVRO",
		"WITH (FORMAT='AVRO', KEY_FORMAT='JSON') AS SELECT 1":  "sets both",
		"WITH (VALUE_FORMAT='avro') AS SELECT a + 1 FROM t1":   "rename it with AS",
		"WITH (FORMAT='AVRO') AS SELECT MAP(a := b) m FROM t1": "the keys of a map",
		"WITH (POOL='a b') AS SELECT 1":                        "ASCII letters",
	} {
		_, err := r.session.Run(t.Context(), syntax.Split("CREATE MATERIALIZED VIEW w " + statement)[0])
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", statement, err, want)
		}
	}
}

func TestATimeFromANumberInAnotherUnitIsAnErrorUnlessPostgresHasIt(t *testing.T) {
	const seconds, millis, micros = 1772355600, 1772355600000, 1772355600000000

	for _, c := range []struct {
		query       string
		right, odd  any
		wantInQuery string
	}{
		{"SELECT max(at) FROM t0", millis, micros, "the column AT has a time in the year 58133"},
		{"SELECT count(*) FROM t0 WHERE at < '2030-01-01'", `"9999-12-31T23:59:59Z"`, micros, "year 58133"},
		{"SELECT count(*) FROM t0 WHERE at > '2020-01-01'", `"1970-01-20T12:30:00Z"`, seconds, "year 1970"},
		{"SELECT max(to_timestamp(c)) FROM t0", seconds, seconds / 1000, "TO_TIMESTAMP gives a time in the year 1970"},
		{"SELECT count(*) FROM t0 WHERE from_unixtime(c) < '2030-01-01'", millis, micros, "year 58133"},
		{"SELECT max(from_unixtime(c)) FROM t0", millis, micros, "FROM_UNIXTIME has failed"},
		{"SELECT max(timestamptz 'epoch' + c * interval '1 millisecond') FROM t0", millis, seconds, "year 1970"},
	} {
		r := newView(t, c.query)
		isPostgres := strings.Contains(c.query, "to_timestamp") || strings.Contains(c.query, "epoch")

		for _, value := range []any{c.right, c.odd, c.right} {
			column := "c"
			if strings.Contains(c.query, "(at)") || strings.Contains(c.query, " at ") {
				column = "at"
			}

			r.put("t0", 1, `{%q:%v}`, column, value)
			r.runWith(0, nil)
			isOdd, faults := value == c.odd, r.progress.Faults
			if (faults.FarTimes > 0) != (isOdd && isPostgres) || (faults.Errors > 0) != (isOdd && !isPostgres) {
				t.Errorf("%s: the view has the faults %+v for %v", c.query, faults, value)
			}

			// A query of a stream decodes in another way than one of a table.
			r.logs[partition{Topic: "s0"}], r.cut = nil, nil
			r.event(fmt.Sprintf(`{%q:%v}`, column, value))
			q := r.execute(strings.Replace(c.query, "t0", "s0", 1)).(*engine.Query)
			_, err := q.Run(t.Context(), func(exec.Change) error { return nil }, nil)
			got := q.Faults()
			if err != nil {
				got = err.Error()
			}
			if (err != nil) != (isOdd && !isPostgres) || (got != "") != isOdd || got != "" && !strings.Contains(got, c.wantInQuery) {
				t.Errorf("%s: the notice for %v is %q", c.query, value, got)
			}
		}
	}
}

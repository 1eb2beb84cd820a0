package postgres_test

import (
	"testing"

	"github.com/klamm/klamm/internal/connector/postgres"
)

func TestAValueThatItsFieldCannotHoldStopsTheTask(t *testing.T) {
	for name, c := range map[string]struct{ kind, value, accepted string }{
		"NaN":         {"numeric(9, 2)", "NaN", "<nil>"},
		"NaN element": {"numeric[]", "{1,NaN}", "<nil>"},
		"matrix":      {"int[]", "{{1},{2}}", "<nil>"},
		"from zero":   {"int[]", "[0:1]={1,2}", "[1 2]"},
		"month":       {"interval", "1 month", "2629800000000"},
		"months":      {"interval[]", "{1 month}", "[2629800000000]"},
		"long":        {"interval", "2000000000 days", "<nil>"},
		"zeros":       {"varbit", "0011", "[3]"},
		"late":        {"timestamp", "294276-01-01", "<nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.exec("CREATE TABLE t (id int PRIMARY KEY, v "+c.kind+")", "ALTER TABLE t REPLICA IDENTITY FULL",
				"INSERT INTO t VALUES (1, '"+c.value+"')")
			f.Expect(f.Stops("public.t.v", "in a snapshot"), "")
			f.Accept()
			f.Expect(f.Drain(), "r[1 "+c.accepted+"]")

			f.exec("INSERT INTO t SELECT 2, v FROM t")
			f.Expect(f.Stops("public.t.v", "in transaction"), "")
			f.Accept()
			f.Expect(f.Drain(), "c[2 "+c.accepted+"]")

			f.exec("UPDATE t SET v = NULL WHERE id = 1")
			f.Expect(f.Drain(), "u[1 "+c.accepted+"][1 <nil>]")
		})
	}
}

func TestAValueInAnIncrementalSnapshotStopsTheTaskToo(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec("CREATE TABLE t (id int PRIMARY KEY, v numeric)", "INSERT INTO t VALUES (1, 'NaN')")
	f.Signal(execute("public.t"))
	f.Expect(f.Stops("public.t.v"), "")
}

func TestUnknownTypesArriveAsTheirText(t *testing.T) {
	const row = "(1,a) [(2,b)] 0/16 {(1,1),(0,0);(3,3),(2,2)}]"

	f := newFixture(t)
	f.exec("CREATE TYPE pair AS (a int, b text)",
		"CREATE TABLE t (id int PRIMARY KEY, p pair NOT NULL, ps pair[], l pg_lsn, b box[])",
		`INSERT INTO t VALUES (1, '(1,a)', '{"(2,b)"}', '0/16', '{(1,1),(0,0);(3,3),(2,2)}')`)
	f.Expect(f.Drain(), "r[1 "+row)
	f.exec("UPDATE t SET id = 1")
	f.Expect(f.Drain(), "u[1 "+row)

	f.Crash()
	f.Set("include.unknown.datatypes=false")
	f.exec("UPDATE t SET id = 1")
	f.Expect(f.Drain(), "u[1]")
}

func TestAGeneratedColumnThatTheLogLacksIsRefused(t *testing.T) {
	f := newFixture(t)
	add := "ALTER TABLE items ADD twice int GENERATED ALWAYS AS (2 * id) STORED"
	if f.hasVersion(18) { // it publishes stored columns
		add = "ALTER TABLE items ADD twice int GENERATED ALWAYS AS (2 * id) VIRTUAL"
	}

	f.exec(items)
	f.Drain()
	f.exec(add, "INSERT INTO items VALUES (1, 'a')")
	f.Expect(f.Stops("public.items.twice", "column.exclude.list"), "")

	f.Offset = nil
	f.Fails(postgres.Source{}.Check(f.Ctx, f.Env()), "public.items.twice")
	f.Fails(f.Open(f.Env()), "public.items.twice")

	f.Set("column.exclude.list=public.items.twice")
	f.Expect(f.Drain(), "r[1 a]")
}

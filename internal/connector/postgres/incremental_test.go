package postgres_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/postgres"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

func execute(table string, more ...string) string {
	data := append([]string{fmt.Sprintf(`"data-collections": [%q]`, table)}, more...)
	return `{"id": "1", "type": "execute-snapshot", "data": {` + strings.Join(data, ", ") + `}}`
}

func (f *fixture) step() string { return f.Progress[len(f.Progress)-1].Step }

func TestATableThatIsAddedLaterGetsItsRowsThroughTheSignalTable(t *testing.T) {
	f := newFixture(t, "publication.autocreate.mode=filtered", "table.include.list=public.first",
		"signal.data.collection=public.signals",
		"incremental.snapshot.chunk.size=2", "snapshot.mode=no_data")
	f.exec(items, "CREATE TABLE first (id int PRIMARY KEY)", "CREATE TABLE signals (id text PRIMARY KEY, type text, data text)",
		"INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'), (5, 'e')")
	f.Drain()
	f.Crash()
	f.Set("table.include.list=public.first,public.items")
	f.Expect(f.DrainSnapshots(), "")

	f.exec(`INSERT INTO signals VALUES ('7', 'execute-snapshot', '{"data-collections": ["public.it.*"], "type": "INCREMENTAL",
		"additional-conditions": [{"data-collection": "public.items", "filter": "name <> ''b'' OR id = 9 -- no b"}]}')`)
	records := f.Until(1)
	const collections = `[{"incremental_snapshot_collections_id":"public.items",`
	if got := fmt.Sprint(f.Offset["incremental_snapshot_collections"]); !strings.HasPrefix(got, collections) ||
		f.Offset["incremental_snapshot_correlation_id"] != "7" {
		t.Errorf("the offset is %v", f.Offset)
	}

	records = append(records, f.DrainSnapshots()...)[1:]
	f.Expect(records, "r[1 a] r[3 c] r[4 d] r[5 e]")
	if marker := capturetest.Field(records[0].Value, "source", "snapshot"); marker != "incremental" {
		t.Errorf("the rows are marked %v", marker)
	}
	if !slices.Contains(f.Progress, connect.Progress{Step: "incremental snapshot of public.items", Done: 2}) || f.step() != "" {
		t.Errorf("the progress was %v", f.Progress)
	}
}

func TestAnIncrementalSnapshotUnderWritesAndCrashesNeverGoesBack(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data", "incremental.snapshot.chunk.size=3", "max.batch.size=2", "tombstones.on.delete=false")
	f.exec(`CREATE TABLE t (k text COLLATE "und-x-icu", n int, version int, body text, PRIMARY KEY (k, n))`,
		"ALTER TABLE t ALTER body SET STORAGE EXTERNAL",
		"INSERT INTO t SELECT chr(65 + n % 10 + n % 2 * 32), n, 0, repeat(n::text, 2100) FROM generate_series(0, 59) n")
	f.Drain()
	f.Signal(execute("public.t"))

	rows := map[string]*connect.Struct{}
	apply := func(records []connect.Record) {
		for _, r := range records {
			key := capturetest.Row(r.Key)
			after, _ := capturetest.Field(r.Value, "after").(*connect.Struct)
			old := rows[key]
			switch {
			case after == nil:
				delete(rows, key)
				continue
			case old != nil && old.Get("version").(int32) > after.Get("version").(int32):
				t.Errorf("the row %s goes back to version %v", key, after.Get("version"))
			case old != nil && after.Get("body") == "__debezium_unavailable_value":
				after.Set("body", old.Get("body"))
			}
			rows[key] = after
		}
	}

	rng := rand.New(rand.NewPCG(1, 2))
	apply(f.Poll())
	for step := 1; f.Offset["incremental_snapshot_collections"] != nil; step++ {
		if step < 60 {
			f.exec(fmt.Sprintf([]string{
				"UPDATE t SET version = %[1]d WHERE n %% 20 = %[2]d %% 20",
				"UPDATE t SET version = %[1]d, k = chr(65 + %[1]d %% 26) WHERE n = %[2]d",
				"DELETE FROM t WHERE n = %[2]d; INSERT INTO t VALUES ('e', 100 + %[1]d, %[1]d, 'new')",
			}[rng.IntN(3)], step, rng.IntN(60)))
		}

		apply(f.Poll())
		if rng.IntN(8) == 0 {
			f.Read()
			f.Crash()
		}
	}
	apply(f.Drain())

	var got []string
	for row := range maps.Values(rows) {
		got = append(got, fmt.Sprint(row.Get("k"), " ", row.Get("n"), " ", row.Get("version"), " ", len(row.Get("body").(string))))
	}
	want := strings.Split(f.value("SELECT string_agg(concat_ws(' ', k, n, version, length(body)), ',') FROM t"), ",")
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("\n got %v\nwant %v", got, slices.Sorted(slices.Values(want)))
	}
}

func TestAnIncrementalSnapshotPausesResumesAndStops(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data", "incremental.snapshot.chunk.size=1")
	f.exec(items, "INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c')")
	f.Signal(execute(`"public"."items"`))
	f.Expect(f.Until(1), "r[1 a]")

	f.Signal(`{"type": "pause-snapshot"}`)
	f.Expect(f.Poll(), "")
	f.Crash()
	f.Expect(f.Drain(), "")
	if f.step() != "incremental snapshot of public.items, paused" {
		t.Errorf("the status is %q", f.step())
	}

	f.Signal(`{"type": "resume-snapshot"}`)
	f.Expect(f.Until(1), "r[2 b]")
	f.Signal(`{"type": "stop-snapshot", "data": {"data-collections": ["public.items"]}}`)
	f.Expect(f.DrainSnapshots(), "")
}

func TestASignalThatCannotBeFollowedShowsInTheStatusAndStopsNothing(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data", "incremental.snapshot.chunk.size=1")
	f.exec(items, "CREATE TABLE loose (a int, b int)", "ALTER TABLE loose REPLICA IDENTITY FULL",
		"INSERT INTO loose VALUES (2, 0), (1, 0)",
		"INSERT INTO items VALUES (1, 'a')")

	for signal, want := range map[string]string{
		execute("public.loose"):                                           "no primary key",
		execute("public.loose", `"surrogate-key": "b"`):                   "duplicates",
		execute("public.items", `"surrogate-key": "x"`):                   `no column "x"`,
		execute("public.items", `"additional-condition": "nonsense = 1"`): "nonsense",
		execute("public.itmes"):                                           "matches no captured table",
		`{"type": "execute"}`:                                             "execute-snapshot",
		`[`:                                                               "JSON",
	} {
		f.Fails(postgres.Source{}.CheckSignal(f.Ctx, f.Env(), []byte(signal)), want)
		f.Signal(signal)
		if f.Expect(f.DrainSnapshots(), ""); !strings.Contains(f.step(), want) || !strings.Contains(f.step(), "failed") {
			t.Errorf("%s gives the status %q", signal, f.step())
		}
	}

	f.Signal(execute("public.loose", `"surrogate-key": "a"`))
	f.Expect(f.DrainSnapshots(), "r[1 0] r[2 0]")
}

func TestDebeziumsIncrementalSnapshotIsContinued(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data", "incremental.snapshot.chunk.size=1")
	f.exec(items, "INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd')")
	f.Signal(execute("public.items", `"additional-condition": "id <> 3"`))
	f.Expect(f.Until(1), "r[1 a]")
	f.Crash()

	theirs := maps.Clone(f.Offset)
	maps.DeleteFunc(theirs, func(field string, _ any) bool { return strings.HasPrefix(field, "klamm.") })
	f.Offset = maps.Clone(theirs)
	f.Expect(f.DrainSnapshots(), "r[2 b] r[4 d]")
	f.Crash()

	// With a key of a type that only Java can read, the table starts again.
	theirs["lsn"] = f.Offset["klamm.resume_lsn"]
	theirs["incremental_snapshot_primary_key"] = "aced0005757200135b4c6a6176612e6c616e672e4f626a6563743b"
	f.Offset = theirs
	f.Expect(f.DrainSnapshots(), "r[1 a] r[2 b] r[4 d]")
}

// The log never has what a transaction wrote before its table was published.
func TestAChunkWaitsForATransactionThatIsOlderThanThePublication(t *testing.T) {
	f := newFixture(t, "publication.autocreate.mode=filtered", "table.include.list=public.first")
	f.exec(items, "CREATE TABLE first (id int PRIMARY KEY)")
	f.Drain()
	f.Crash()

	other, err := pgx.ConnectConfig(f.Ctx, f.conn.Config())
	f.OK(err)
	defer other.Close(f.Ctx)
	f.OK(other.PgConn().Exec(f.Ctx, "BEGIN; INSERT INTO items VALUES (1, 'a')").Close())

	f.Set("table.include.list=public.first,public.items")
	f.Poll()
	f.Poll()
	if f.Expect(f.Drain(), ""); !strings.Contains(f.step(), "waiting") {
		t.Errorf("the status is %q", f.step())
	}

	f.OK(other.PgConn().Exec(f.Ctx, "COMMIT").Close())
	records := f.DrainSnapshots()
	if len(records) != 1 || capturetest.Row(capturetest.Field(records[0].Value, "after")) != "[1 a]" {
		t.Errorf("got %d events, want the one row", len(records))
	}
}

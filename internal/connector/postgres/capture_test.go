package postgres_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/postgres"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

const items = "CREATE TABLE items (id int PRIMARY KEY, name text)"

func TestSnapshotThenLogThroughSchemaChanges(t *testing.T) {
	f := newFixture(t, "max.batch.size=2", allTables)
	f.exec(items, "INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c')", "ANALYZE items",
		`CREATE TABLE "it's ""odd""" (id int PRIMARY KEY)`, `INSERT INTO "it's ""odd""" VALUES (8), (9)`)
	records := f.Poll()
	f.exec("UPDATE items SET name = 'C' WHERE id = 3")
	records = append(records, f.Drain()...)
	f.Expect(records, "r[1 a] r[2 b] r[3 c] r[8] r[9] u[3 C]")
	for i, want := range []any{"first", "true", "last_in_data_collection", "first_in_data_collection", "last", nil} {
		if got := capturetest.Field(records[i].Value, "source", "snapshot"); got != want {
			t.Errorf("event %d is marked %v, want %v", i, got, want)
		}
	}
	if !slices.Contains(f.Progress, connect.Progress{Step: "snapshot of public.items", Done: 2, Total: 3}) {
		t.Errorf("the progress was %v", f.Progress)
	}
	// The task sees these changes only when the catalog has moved on.
	f.Crash()
	f.exec("INSERT INTO items VALUES (4, NULL)", "UPDATE items SET id = 5, name = 'e' WHERE id = 4",
		"ALTER TABLE items ALTER name SET NOT NULL",
		"ALTER TABLE items ADD n int; INSERT INTO items VALUES (6, 'f', 1)", "ALTER TABLE items RENAME id TO key",
		"DELETE FROM items WHERE key = 6",
		"TRUNCATE items", "CREATE TABLE brief (id int PRIMARY KEY); INSERT INTO brief VALUES (7); DROP TABLE brief")
	f.Expect(f.Drain(), "c[4 <nil>] d[4 <nil>] -[4] c[5 e] c[6 f 1] d[6  <nil>] -[6] t c[7]")
}

func TestCrashesDuringASnapshotOfChangingTablesLoseAndDoubleNothing(t *testing.T) {
	for _, seed := range capturetest.Repetitions[uint64](0, 1, 2) {
		f := newFixture(t, "max.batch.size=3", "tombstones.on.delete=false")
		rng := rand.New(rand.NewPCG(seed, 0))
		f.exec("CREATE TABLE a (k int PRIMARY KEY, v int)",
			`CREATE TABLE b (k text COLLATE "und-x-icu", v int, PRIMARY KEY (k, v))`,
			"CREATE TABLE c (k int, v int)", "ALTER TABLE a REPLICA IDENTITY FULL", "ALTER TABLE c REPLICA IDENTITY FULL",
			"INSERT INTO a SELECT n * 3, 0 FROM generate_series(0, 15) n",
			"INSERT INTO c SELECT n % 6, nullif(n % 2, 0) FROM generate_series(0, 17) n",
			"INSERT INTO b SELECT chr(65 + n + n % 2 * 32), n FROM generate_series(0, 15) n")
		t.Logf("seed %d", seed)
		state := f.CrashThroughSnapshot(rng, f.Poll, func(step int) {
			k, letter := rng.IntN(50), 'A'+rng.IntN(20)+32*rng.IntN(2)
			f.exec(fmt.Sprintf([]string{
				"INSERT INTO a VALUES (%[1]d, %[2]d) ON CONFLICT (k) DO UPDATE SET v = %[2]d; UPDATE c SET v = %[2]d WHERE k = %[1]d %% 6",
				"UPDATE a SET k = 50 - k WHERE k = %[1]d AND 50 - k NOT IN (SELECT k FROM a); DELETE FROM b WHERE k = '%[3]c'",
				"DELETE FROM a WHERE k = %[1]d; UPDATE b SET k = '%[3]c' WHERE v = %[1]d %% 16; INSERT INTO c VALUES (%[1]d %% 6, 1)",
			}[rng.IntN(3)], k, step, letter))
		})
		want := map[string]int{}
		for _, table := range []string{"a", "b", "c"} {
			rows := f.value(fmt.Sprintf("SELECT string_agg(format('[%%s %%s]', k, coalesce(v::text, '<nil>')), ',') FROM %s", table))
			for row := range strings.SplitSeq(rows, ",") {
				want["db.public."+table+row]++
			}
		}
		if !maps.Equal(state, want) {
			t.Errorf("seed %d\n got %v\nwant %v", seed, state, want)
		}
	}
}

func TestChangesThatShareAnLSNOrInterleaveComeOnce(t *testing.T) {
	f := newFixture(t, "max.batch.size=2")
	f.exec(items)
	f.Drain()
	other, err := pgx.ConnectConfig(f.Ctx, f.conn.Config())
	f.OK(err)
	defer other.Close(f.Ctx)
	f.OK(other.PgConn().Exec(f.Ctx, "BEGIN; INSERT INTO items VALUES (8, 'x')").Close())
	_, err = f.conn.PgConn().CopyFrom(f.Ctx, strings.NewReader("1,a\n2,b\n3,c\n4,d\n5,e\n"), "COPY items FROM STDIN CSV")
	f.OK(err)
	f.exec("INSERT INTO items VALUES (6, 'f')", "INSERT INTO items VALUES (7, 'g')")
	f.OK(other.PgConn().Exec(f.Ctx, "COMMIT").Close())
	var records []connect.Record
	for pending := f.Pending(); pending(); f.Crash() {
		records = append(records, f.Poll()...)
		for before := len(records); len(records) == before && pending(); {
			records = append(records, f.Poll()...)
		}
	}
	f.Expect(records, "c[1 a] c[2 b] c[3 c] c[4 d] c[5 e] c[6 f] c[7 g] c[8 x]")
	if capturetest.Field(records[0].Value, "source", "lsn") != capturetest.Field(records[4].Value, "source", "lsn") {
		t.Error("the rows of the COPY should share an LSN")
	}
}

func TestALostOrRecreatedSlotFailsTheTask(t *testing.T) {
	f := newFixture(t)
	f.exec(items)
	f.Drain()
	f.Crash()
	f.exec("SELECT pg_drop_replication_slot('$DB')", "INSERT INTO items VALUES (1, 'a')")
	f.Fails(f.Open(f.Env()), "no longer exists", "delete its offsets")
	f.exec("SELECT pg_create_logical_replication_slot('$DB', 'pgoutput')")
	f.Fails(f.Open(f.Env()), "recreated")
	delete(f.Offset, "klamm.resume_lsn")
	f.Fails(f.Open(f.Env()), "recreated")
	f.Offset = nil
	f.Expect(f.Drain(), "r[1 a]")
}

func TestTheSlotFollowsCommitsAndIdleTime(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items")
	f.exec(items, "CREATE TABLE other (id int PRIMARY KEY)")
	f.Drain()
	f.exec("INSERT INTO items VALUES (1, 'a')")
	for !slices.ContainsFunc(f.Read(), func(r connect.Record) bool { return r.Topic != "" }) {
	}
	f.Read()
	f.Crash()
	f.Expect(f.Drain(), "c[1 a]")
	f.exec("INSERT INTO other VALUES (1)")
	end := f.value("pg_current_wal_flush_lsn()")
	for f.value("SELECT confirmed_flush_lsn < '"+end+"' FROM pg_replication_slots WHERE slot_name = '$DB'") == "true" {
		f.Expect(f.Poll(), "")
	}
}

// A tombstone with a made-up key would delete another row downstream.
func TestADeleteWithoutTheEventsKeyFailsTheTask(t *testing.T) {
	f := newFixture(t, "message.key.columns=public.items:name")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()
	f.exec("DELETE FROM items")
	var err error
	for err == nil {
		_, err = f.Task.Poll(f.Ctx)
	}
	f.Fails(err, "public.items", `"name"`, "skipped.operations")
	f.Crash()
	f.Set("message.key.columns=")
	f.Expect(f.Drain(), "d[1 <nil>] -[1]")
}

func TestAnUnchangedLargeValueBecomesThePlaceholder(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec(items, "ALTER TABLE items ADD n int, ALTER name SET STORAGE EXTERNAL", "INSERT INTO items VALUES (1, repeat('x', 9000))")
	f.Expect(f.Drain(), "")
	f.exec("UPDATE items SET n = 2")
	f.Expect(f.Drain(), "u[1 __debezium_unavailable_value 2]")
}

func TestATableWithoutAKeyIsNotPublished(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items", allTables)
	f.exec(items, "CREATE TABLE log (line text)", "INSERT INTO log VALUES ('a')")
	f.Fails(postgres.Source{}.Check(f.Ctx, f.Env()), "public.log", "REPLICA IDENTITY FULL")
	f.Fails(f.Open(f.Env()), "public.log")
	f.Set("publication.autocreate.mode=")
	f.Drain()
	f.exec("UPDATE log SET line = 'b'", "INSERT INTO items VALUES (1, 'a')")
	f.Expect(f.Drain(), "c[1 a]")
	f.Crash()
	f.Set("table.include.list=public.*")
	f.Fails(f.Open(f.Env()), "public.log")
	f.exec("ALTER TABLE log REPLICA IDENTITY FULL")
	f.Stops("public.log has rows that the log lacks")
	f.Accept()
	f.Drain()
	f.exec("UPDATE log SET line = 'c'")
	f.Expect(f.Drain(), "u[b][c]")
}

func TestCheckAndADryRunCreateNothing(t *testing.T) {
	f := newFixture(t)
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	env := f.Env()
	env.DryRun = true
	f.OK(postgres.Source{}.Check(f.Ctx, env))
	f.OK(f.Open(env))
	f.Expect(f.Read()[:1], "r[1 a]")
	if n := f.value("SELECT count(*) + (SELECT count(*) FROM pg_publication) FROM pg_replication_slots WHERE database = '$DB'"); n != "0" {
		t.Errorf("there are %s slots and publications", n)
	}
	f.exec("CREATE USER $DB PASSWORD 'secret'")
	defer f.exec("DROP USER $DB")
	f.Set("database.user="+f.name, "database.password=secret")
	f.Fails(postgres.Source{}.Check(f.Ctx, f.Env()), "REPLICATION", "may not create the publication", "may not read public.items")
}

func TestPartitionsExtensionsAndHeartbeats(t *testing.T) {
	f := newFixture(t, viaRoot, "event.converting.failure.handling.mode=warn")
	f.exec("CREATE EXTENSION hstore", "CREATE TABLE p (id int PRIMARY KEY, h hstore, a int[]) PARTITION BY RANGE (id)",
		"CREATE TABLE p1 PARTITION OF p DEFAULT", "INSERT INTO p VALUES (1, 'a=>1', '{1}')")
	records := f.Drain()
	f.exec("INSERT INTO p VALUES (2, 'b=>NULL', '{{1},{2}}')")
	records = append(records, f.Drain()...)
	if f.Expect(records, `r[1 {"a":"1"} [1]] c[2 {"b":null} <nil>]`); records[0].Topic != "db.public.p" || records[1].Topic != "db.public.p" {
		t.Errorf("the topics are %s and %s", records[0].Topic, records[1].Topic)
	}
	f.Crash()
	f.Set("heartbeat.interval.ms=60000", "heartbeat.action.query=INSERT INTO p VALUES (3)")
	if topic := f.Poll()[0].Topic; topic != "__debezium-heartbeat.db" {
		t.Errorf("the heartbeat went to %s", topic)
	}
	f.Expect(f.Drain(), "c[3 <nil> <nil>]")
}

func TestMemoryDoesNotGrowWithATableOrATransaction(t *testing.T) {
	const rows, limit = 60_000, 25 << 20 // of 60 MB
	f := newFixture(t)
	fill := fmt.Sprintf("INSERT INTO items SELECT n + (SELECT count(*) FROM items), repeat('x', 1000) FROM generate_series(1, %d) n", rows)
	f.exec(items, fill)
	for seen := 0; seen < 2*rows; {
		before := seen
		if seen += len(f.Poll()); before == 0 && seen > 0 {
			f.exec(fill)
		}
		var stats runtime.MemStats
		runtime.GC()
		if runtime.ReadMemStats(&stats); stats.HeapAlloc > limit {
			t.Fatalf("the heap has %d bytes after %d rows", stats.HeapAlloc, seen)
		}
	}
}

func TestASecondConnectorTakesNothingFromTheFirst(t *testing.T) {
	f := newFixture(t, "publication.autocreate.mode=filtered", "table.include.list=public.items")
	f.exec(items, "CREATE TABLE other (id int PRIMARY KEY)")
	f.Drain()
	f.exec("INSERT INTO items VALUES (1, 'a')")
	f.Expect(f.Drain(), "c[1 a]")

	second := &fixture{conn: f.conn, name: f.name}
	second.Worker = capturetest.Worker{T: t, Ctx: f.Ctx, Source: f.Source, Server: second, Properties: maps.Clone(f.Properties)}
	second.Set("table.include.list=public.other") // a connector of the same name, as in another cluster
	f.OK(postgres.Source{}.Check(f.Ctx, second.Env()))
	if !strings.Contains(second.Messages.String(), "connect_slot_active") {
		t.Errorf("the check of a slot that is in use gives the warnings %q", &second.Messages)
	}
	if err := second.Open(second.Env()); !connect.IsRetriable(err) || !strings.Contains(err.Error(), "slot.name") {
		t.Errorf("a first start on a slot that is in use gives %v", err)
	}
	second.Set("slot.name=" + f.name + "_2")
	f.OK(second.Open(second.Env()))
	f.OK(second.Task.Close())
	f.exec("INSERT INTO items VALUES (2, 'b')")
	f.Expect(f.Drain(), "c[2 b]")
}

func TestTheSlotOfAConnectorThatDoesNotRunIsRefused(t *testing.T) {
	f := newFixture(t)
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()
	f.Crash()
	offset := f.Offset

	f.Offset = nil
	for _, publication := range []string{"dbz_publication", "another"} {
		f.Set("name=second", "publication.name="+publication)
		f.Fails(postgres.Source{}.Check(f.Ctx, f.Env()), "slot.name", `connector "shop"`)
		f.Fails(f.Open(f.Env()), "slot.name", `connector "shop"`)
	}

	// An offset shows that the slot has been handed over.
	f.Offset = offset
	f.Set("publication.name=dbz_publication")
	f.Drain()
	f.Crash()

	f.Offset = nil
	f.Expect(f.Drain(), "r[1 a]")
}

func TestSomeoneElsesPublicationIsTheListOfTables(t *testing.T) {
	f := newFixture(t)
	f.exec(items, "CREATE TABLE other (id int PRIMARY KEY)", "INSERT INTO items VALUES (1, 'a'); INSERT INTO other VALUES (2)",
		"CREATE PUBLICATION dbz_publication FOR TABLE items; COMMENT ON PUBLICATION dbz_publication IS 'it''s mine'")
	f.OK(postgres.Source{}.Check(f.Ctx, f.Env()))
	f.Expect(f.DrainSnapshots(), "r[1 a]")

	f.exec(alter + "ADD TABLE other")
	f.Expect(f.Until(1), "r[2]")
	comment := f.value("SELECT obj_description(oid, 'pg_publication') FROM pg_publication")
	if !strings.HasPrefix(comment, "it's mine\n") {
		t.Errorf("the comment is %q", comment)
	}
}

func TestAnEmptyDatabaseIsCapturedAndOtherTablesStayWritable(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items", "klamm.optional.patterns=public.items")
	f.OK(postgres.Source{}.Check(f.Ctx, f.Env()))
	f.Drain()

	f.exec(items, "INSERT INTO items VALUES (1, 'a')", "CREATE TABLE scratch AS SELECT 1 n; UPDATE scratch SET n = 2")
	f.Expect(f.Until(1), "r[1 a]")
}

func TestCheckWarnsOfAListedTableThatDoesNotExist(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items,public.itmes")
	f.exec(items)
	f.OK(postgres.Source{}.Check(f.Ctx, f.Env()))
	if log := f.Messages.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "pattern=public.itmes") {
		t.Errorf("the warnings are %q", log)
	}
}

func TestASlotThatSendsPreparedTransactionsIsRefused(t *testing.T) {
	f := newFixture(t)
	f.needVersion(14)
	f.exec(items, "SELECT pg_create_logical_replication_slot('$DB', 'pgoutput', false, true)")
	f.Fails(f.Open(f.Env()), "two_phase")
}

func TestAnAcceptedGapGivesANewSnapshot(t *testing.T) {
	f := newFixture(t)
	f.exec(items)
	f.Drain()
	f.Crash()

	f.exec("SELECT pg_drop_replication_slot('$DB')", "INSERT INTO items VALUES (1, 'a')")
	f.Stops("no longer exists")
	f.Accept()
	f.Expect(f.Drain(), "r[1 a]")
}

func TestAFailedConnectionHasItsReasonOnOneLine(t *testing.T) {
	f := newFixture(t, "database.password=wrong")
	err := postgres.Source{}.Check(f.Ctx, f.Env())
	if f.Fails(err, "password authentication failed", "check database.user"); strings.Contains(err.Error(), "\n") {
		t.Errorf("the error is %q", err)
	}
}

func TestASnapshotWithAConditionLosesNoChangeInACrash(t *testing.T) {
	f := newFixture(t, "max.batch.size=1")
	key, table := "snapshot.select.statement.overrides", "public.items"
	f.Set(key+"="+table, key+"."+table+"=SELECT * FROM items WHERE id < 3")
	f.exec("CREATE TABLE items (id int PRIMARY KEY)", "INSERT INTO items VALUES (1), (2), (3)")
	records := f.Poll()
	f.Crash()

	f.exec("INSERT INTO items VALUES (4)")
	f.Expect(append(records, f.Drain()...), "r[1] c[4] r[2]")
}

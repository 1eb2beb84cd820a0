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
)

const items = "CREATE TABLE items (id int PRIMARY KEY, name text)"

func TestSnapshotThenLogThroughSchemaChanges(t *testing.T) {
	f := newFixture(t, "max.batch.size=2", "skipped.operations=none")
	f.exec(items, "INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c')", "ANALYZE items",
		`CREATE TABLE "it's ""odd""" (id int PRIMARY KEY)`, `INSERT INTO "it's ""odd""" VALUES (8), (9)`)
	records := f.poll()
	f.exec("UPDATE items SET name = 'C' WHERE id = 3")
	records = append(records, f.drain()...)
	f.expect(records, "r[1 a] r[2 b] r[3 c] r[8] r[9] u[3 C]")
	for i, want := range []any{"first", "true", "last_in_data_collection", "first_in_data_collection", "last", nil} {
		if got := field(records[i].Value, "source", "snapshot"); got != want {
			t.Errorf("event %d is marked %v, want %v", i, got, want)
		}
	}
	if !slices.Contains(f.progress, connect.Progress{Step: "snapshot of public.items", Done: 2, Total: 3}) {
		t.Errorf("the progress was %v", f.progress)
	}
	// The task sees these changes only when the catalog has moved on.
	f.crash()
	f.exec("INSERT INTO items VALUES (4, NULL)", "UPDATE items SET id = 5, name = 'e' WHERE id = 4",
		"ALTER TABLE items ALTER name SET NOT NULL",
		"ALTER TABLE items ADD n int; INSERT INTO items VALUES (6, 'f', 1)", "ALTER TABLE items RENAME id TO key",
		"DELETE FROM items WHERE key = 6",
		"TRUNCATE items", "CREATE TABLE brief (id int PRIMARY KEY); INSERT INTO brief VALUES (7); DROP TABLE brief")
	f.expect(f.drain(), "c[4 <nil>] d[4 <nil>] -[4] c[5 e] c[6 f 1] d[6  <nil>] -[6] t c[7]")
}

// Each event must apply to the state that the earlier ones have built, so a lost or doubled one fails.
func TestCrashesDuringASnapshotOfChangingTablesLoseAndDoubleNothing(t *testing.T) {
	for seed := range uint64(3) {
		f := newFixture(t, "max.batch.size=3", "tombstones.on.delete=false")
		rng := rand.New(rand.NewPCG(seed, 0))
		f.exec("CREATE TABLE a (k int PRIMARY KEY, v int)",
			`CREATE TABLE b (k text COLLATE "und-x-icu", v int, PRIMARY KEY (k, v))`,
			"CREATE TABLE c (k int, v int)", "ALTER TABLE a REPLICA IDENTITY FULL", "ALTER TABLE c REPLICA IDENTITY FULL",
			"INSERT INTO a SELECT n * 3, 0 FROM generate_series(0, 15) n",
			"INSERT INTO c SELECT n % 6, nullif(n % 2, 0) FROM generate_series(0, 17) n",
			"INSERT INTO b SELECT chr(65 + n + n % 2 * 32), n FROM generate_series(0, 15) n")
		state := map[string]int{}
		apply := func(records []connect.Record) {
			for _, r := range records {
				if before := row(field(r.Value, "before")); before != "" {
					if state[r.Topic+before]--; state[r.Topic+before] < 0 {
						t.Fatalf("seed %d: %s has no row %s", seed, r.Topic, before)
					}
				}
				if after := row(field(r.Value, "after")); after != "" {
					state[r.Topic+after]++
				}
			}
		}
		for step := 100; f.offset == nil || f.offset["snapshot"] != nil; step++ {
			k, letter := rng.IntN(50), 'A'+rng.IntN(20)+32*rng.IntN(2)
			// The writes end at some point, because a task that keeps crashing may never catch up with them.
			if step < 300 {
				f.exec(fmt.Sprintf([]string{
					"INSERT INTO a VALUES (%[1]d, %[2]d) ON CONFLICT (k) DO UPDATE SET v = %[2]d; UPDATE c SET v = %[2]d WHERE k = %[1]d %% 6",
					"UPDATE a SET k = 50 - k WHERE k = %[1]d AND 50 - k NOT IN (SELECT k FROM a); DELETE FROM b WHERE k = '%[3]c'",
					"DELETE FROM a WHERE k = %[1]d; UPDATE b SET k = '%[3]c' WHERE v = %[1]d %% 16; INSERT INTO c VALUES (%[1]d %% 6, 1)",
				}[rng.IntN(3)], k, step, letter))
			}
			apply(f.poll())
			switch rng.IntN(4) {
			case 0:
				f.read()
				f.crash()
			case 1:
				f.crash()
			}
			for range 3 * rng.IntN(3) {
				apply(f.poll())
			}
		}
		apply(f.drain())
		want := map[string]int{}
		for _, table := range []string{"a", "b", "c"} {
			rows := f.value(fmt.Sprintf("SELECT string_agg(format('[%%s %%s]', k, coalesce(v::text, '<nil>')), ',') FROM %s", table))
			for row := range strings.SplitSeq(rows, ",") {
				want["db.public."+table+row]++
			}
		}
		if maps.DeleteFunc(state, func(_ string, n int) bool { return n == 0 }); !maps.Equal(state, want) {
			t.Errorf("seed %d\n got %v\nwant %v", seed, state, want)
		}
	}
}

func TestChangesThatShareAnLSNOrInterleaveComeOnce(t *testing.T) {
	f := newFixture(t, "max.batch.size=2")
	f.exec(items)
	f.drain()
	other, err := pgx.ConnectConfig(f.ctx, f.conn.Config())
	f.ok(err)
	defer other.Close(f.ctx)
	f.ok(other.PgConn().Exec(f.ctx, "BEGIN; INSERT INTO items VALUES (8, 'x')").Close())
	_, err = f.conn.PgConn().CopyFrom(f.ctx, strings.NewReader("1,a\n2,b\n3,c\n4,d\n5,e\n"), "COPY items FROM STDIN CSV")
	f.ok(err)
	f.exec("INSERT INTO items VALUES (6, 'f')", "INSERT INTO items VALUES (7, 'g')")
	f.ok(other.PgConn().Exec(f.ctx, "COMMIT").Close())
	var records []connect.Record
	for pending := f.pending(); pending(); f.crash() {
		records = append(records, f.poll()...)
		for before := len(records); len(records) == before && pending(); {
			records = append(records, f.poll()...)
		}
	}
	f.expect(records, "c[1 a] c[2 b] c[3 c] c[4 d] c[5 e] c[6 f] c[7 g] c[8 x]")
	if field(records[0].Value, "source", "lsn") != field(records[4].Value, "source", "lsn") {
		t.Error("the rows of the COPY should share an LSN")
	}
}

func TestALostOrRecreatedSlotFailsTheTask(t *testing.T) {
	f := newFixture(t)
	f.exec(items)
	f.drain()
	f.crash()
	f.exec("SELECT pg_drop_replication_slot('$DB')", "INSERT INTO items VALUES (1, 'a')")
	f.fails(f.open(f.env()), "no longer exists", "delete its offsets")
	f.exec("SELECT pg_create_logical_replication_slot('$DB', 'pgoutput')")
	f.fails(f.open(f.env()), "recreated")
	delete(f.offset, "klamm.resume_lsn")
	f.fails(f.open(f.env()), "recreated")
	f.offset = nil
	f.expect(f.drain(), "r[1 a]")
}

func TestTheSlotFollowsCommitsAndIdleTime(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items")
	f.exec(items, "CREATE TABLE other (id int PRIMARY KEY)")
	f.drain()
	f.exec("INSERT INTO items VALUES (1, 'a')")
	for !slices.ContainsFunc(f.read(), func(r connect.Record) bool { return r.Topic != "" }) {
	}
	f.read()
	f.crash()
	f.expect(f.drain(), "c[1 a]")
	f.exec("INSERT INTO other VALUES (1)")
	end := f.value("pg_current_wal_flush_lsn()")
	for f.value("SELECT confirmed_flush_lsn < '"+end+"' FROM pg_replication_slots WHERE slot_name = '$DB'") == "true" {
		f.expect(f.poll(), "")
	}
}

// A tombstone with a made-up key would delete another row downstream.
func TestADeleteWithoutTheEventsKeyFailsTheTask(t *testing.T) {
	f := newFixture(t, "message.key.columns=public.items:name")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.drain()
	f.exec("DELETE FROM items")
	var err error
	for err == nil {
		_, err = f.task.Poll(f.ctx)
	}
	f.fails(err, "public.items", `"name"`, "skipped.operations")
	f.crash()
	f.set("message.key.columns=")
	f.expect(f.drain(), "d[1 <nil>] -[1]")
}

func TestAnUnchangedLargeValueBecomesThePlaceholder(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec(items, "ALTER TABLE items ADD n int, ALTER name SET STORAGE EXTERNAL", "INSERT INTO items VALUES (1, repeat('x', 9000))")
	f.expect(f.drain(), "")
	f.exec("UPDATE items SET n = 2")
	f.expect(f.drain(), "u[1 __debezium_unavailable_value 2]")
}

func TestATableWithoutAKeyIsNotPublished(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items")
	f.exec(items, "CREATE TABLE log (line text)", "INSERT INTO log VALUES ('a')")
	f.fails(postgres.Source{}.Check(f.ctx, f.env()), "public.log", "REPLICA IDENTITY FULL")
	f.fails(f.open(f.env()), "public.log")
	f.set("publication.autocreate.mode=filtered")
	f.drain()
	f.exec("UPDATE log SET line = 'b'", "INSERT INTO items VALUES (1, 'a')")
	f.expect(f.drain(), "c[1 a]")
	f.crash()
	f.set("table.include.list=public.*")
	f.fails(f.open(f.env()), "public.log")
	f.exec("ALTER TABLE log REPLICA IDENTITY FULL")
	f.drain()
	f.exec("UPDATE log SET line = 'c'")
	f.expect(f.drain(), "u[b][c]")
}

func TestCheckAndADryRunCreateNothing(t *testing.T) {
	f := newFixture(t)
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	env := f.env()
	env.DryRun = true
	f.ok(postgres.Source{}.Check(f.ctx, env))
	f.ok(f.open(env))
	f.expect(f.read()[:1], "r[1 a]")
	if n := f.value("SELECT count(*) + (SELECT count(*) FROM pg_publication) FROM pg_replication_slots WHERE database = '$DB'"); n != "0" {
		t.Errorf("there are %s slots and publications", n)
	}
	f.exec("CREATE USER $DB PASSWORD 'secret'")
	defer f.exec("DROP USER $DB")
	f.set("database.user="+f.name, "database.password=secret")
	f.fails(postgres.Source{}.Check(f.ctx, f.env()), "REPLICATION", "superuser", "may not read public.items")
}

func TestPartitionsExtensionsAndHeartbeats(t *testing.T) {
	f := newFixture(t, "publish.via.partition.root=true")
	f.exec("CREATE EXTENSION hstore", "CREATE TABLE p (id int PRIMARY KEY, h hstore, a int[]) PARTITION BY RANGE (id)",
		"CREATE TABLE p1 PARTITION OF p DEFAULT", "INSERT INTO p VALUES (1, 'a=>1', '{1}')")
	records := f.drain()
	f.exec("INSERT INTO p VALUES (2, 'b=>NULL', '{{1},{2}}')")
	records = append(records, f.drain()...)
	if f.expect(records, `r[1 {"a":"1"} [1]] c[2 {"b":null} <nil>]`); records[0].Topic != "db.public.p" || records[1].Topic != "db.public.p" {
		t.Errorf("the topics are %s and %s", records[0].Topic, records[1].Topic)
	}
	f.crash()
	f.set("heartbeat.interval.ms=60000", "heartbeat.action.query=INSERT INTO p VALUES (3)")
	if topic := f.poll()[0].Topic; topic != "__debezium-heartbeat.db" {
		t.Errorf("the heartbeat went to %s", topic)
	}
	f.expect(f.drain(), "c[3 <nil> <nil>]")
}

func TestMemoryDoesNotGrowWithATableOrATransaction(t *testing.T) {
	const rows, limit = 60_000, 25 << 20 // of 60 MB
	f := newFixture(t)
	fill := fmt.Sprintf("INSERT INTO items SELECT n + (SELECT count(*) FROM items), repeat('x', 1000) FROM generate_series(1, %d) n", rows)
	f.exec(items, fill)
	for seen := 0; seen < 2*rows; {
		before := seen
		if seen += len(f.poll()); before == 0 && seen > 0 {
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
	f.drain()
	f.exec("INSERT INTO items VALUES (1, 'a')")
	f.expect(f.drain(), "c[1 a]")

	second := &fixture{T: t, ctx: f.ctx, conn: f.conn, name: f.name, properties: maps.Clone(f.properties)}
	second.set("table.include.list=public.other")
	f.ok(postgres.Source{}.Check(f.ctx, second.env()))
	if !strings.Contains(second.log.String(), "connect_slot_active") {
		t.Errorf("the check of a slot that is in use gives the warnings %q", &second.log)
	}
	if err := second.open(second.env()); !connect.IsRetriable(err) || !strings.Contains(err.Error(), "slot.name") {
		t.Errorf("a first start on a slot that is in use gives %v", err)
	}
	second.set("slot.name=" + f.name + "_2")
	f.ok(second.open(second.env()))
	f.ok(second.task.Close())
	f.exec("INSERT INTO items VALUES (2, 'b')")
	f.expect(f.drain(), "c[2 b]")
}

func TestCheckWarnsOfPatternsThatMatchNothing(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items,public.itmes", "column.exclude.list=public.items.name,items.id")
	f.exec(items)
	f.ok(postgres.Source{}.Check(f.ctx, f.env()))
	log := f.log.String()
	if strings.Count(log, "\n") != 2 || !strings.Contains(log, "pattern=public.itmes") || !strings.Contains(log, "pattern=items.id") {
		t.Errorf("the warnings are %q", log)
	}
}

func TestAFailedConnectionHasItsReasonOnOneLine(t *testing.T) {
	f := newFixture(t, "database.password=wrong")
	err := postgres.Source{}.Check(f.ctx, f.env())
	if f.fails(err, "password authentication failed", "check database.user"); strings.Contains(err.Error(), "\n") {
		t.Errorf("the error is %q", err)
	}
}

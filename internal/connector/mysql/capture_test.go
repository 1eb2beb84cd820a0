package mysql_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/mysql"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

const items = "CREATE TABLE items (id int PRIMARY KEY, name text)"

func TestSnapshotThenLogThroughSchemaChanges(t *testing.T) {
	f := newFixture(t, "max.batch.size=2")
	f.exec(items, "INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c')",
		"CREATE TABLE `o'd``d` (id int PRIMARY KEY)", "INSERT INTO `o'd``d` VALUES (8), (9)")
	records := f.Poll()
	f.exec("UPDATE items SET name = 'C' WHERE id = 3")
	records = append(records, f.Drain()...)
	f.Expect(records, "r[1 a] r[2 b] r[3 c] r[8] r[9] u[3 c][3 C]")
	for i, want := range []any{"first", "true", "last_in_data_collection", "first_in_data_collection", "last", nil} {
		if got := capturetest.Field(records[i].Value, "source", "snapshot"); got != want {
			t.Errorf("event %d is marked %v, want %v", i, got, want)
		}
	}
	if !slices.ContainsFunc(f.Progress, func(p connect.Progress) bool { return p.Step == "snapshot of "+f.name+".items" && p.Done == 2 }) {
		t.Errorf("the progress was %v", f.Progress)
	}
	// The task sees these changes only when the catalog has moved on.
	f.Crash()
	f.exec("INSERT INTO items VALUES (4, NULL)", "UPDATE items SET id = 5, name = 'e' WHERE id = 4",
		"ALTER TABLE items MODIFY name text NOT NULL", "FLUSH BINARY LOGS",
		"ALTER TABLE items ADD n int FIRST", "INSERT INTO items VALUES (1, 6, 'f')", "ALTER TABLE items RENAME COLUMN id TO k",
		"DELETE FROM items WHERE k = 6", "/* all */ truncate `$DB`.items",
		"CREATE TABLE brief (id int PRIMARY KEY) SELECT 7 id", "DROP TABLE brief")
	f.Expect(f.Drain(), "c[4 <nil>] d[4 <nil>] -[4] c[5 e] c[1 6 f] d[1 6 f] -[6] t c[7]")
}

// Debezium's snapshot and log have disagreed on unsigned numbers and on the spaces in JSON.
func TestTheSnapshotAndTheLogAgreeOnEveryType(t *testing.T) {
	f := newFixture(t, "table.include.list=.*types", "bigint.unsigned.handling.mode=precise")
	tables, err := os.ReadFile("../../../interop/connect/debezium/mysql/tables.sql")
	f.OK(err)
	f.exec(string(tables), "ALTER TABLE types ADD jp varchar(5) CHARACTER SET sjis DEFAULT '日本', ADD le enum('é') CHARACTER SET latin1")
	if f.exec("UPDATE types SET le = 'é'"); f.mariaDB {
		f.exec("ALTER TABLE types ADD u uuid, ADD i6 inet6, ADD i4 inet4, ADD UNIQUE (te)",
			"UPDATE types SET u = '123e4567-e89b-12d3-a456-426614174000', i6 = '2001:db8::', i4 = '10.0.0.0'")
	} else {
		f.exec("ALTER TABLE types ADD ve vector(2)", "UPDATE types SET ve = STRING_TO_VECTOR('[1.5, 2]')")
	}
	copied := f.Drain()
	f.exec("DELETE FROM types")
	deleted := slices.DeleteFunc(f.Drain(), func(r connect.Record) bool { return r.Value == nil })
	if len(copied) != 3 || len(deleted) != 3 {
		t.Fatalf("%d rows were copied, and %d deleted", len(copied), len(deleted))
	}
	for i := range copied {
		want, got := capturetest.Field(copied[i].Value, "after").(*connect.Struct), capturetest.Field(deleted[i].Value, "before").(*connect.Struct)
		if len(got.Values) != len(want.Values) {
			t.Fatalf("the log has the fields %v", got.Schema.Fields)
		}
		for j, column := range want.Schema.Fields {
			a, _ := json.Marshal([]any{column, want.Values[j]})
			b, _ := json.Marshal([]any{got.Schema.Fields[j], got.Values[j]})
			if string(a) != string(b) {
				t.Errorf("the snapshot has %s\nthe log has %s", a, b)
			}
		}
	}
	for name, want := range map[string]any{"iu": int64(4294967295), "la": "é€", "jp": "日本", "le": "é", "f": float32(1.2345678)} {
		if got := capturetest.Field(copied[1].Value, "after", name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}

func TestCrashesDuringASnapshotOfChangingTablesLoseAndDoubleNothing(t *testing.T) {
	tables := map[string]string{
		"a": "k int PRIMARY KEY, v int",
		"b": "k varchar(5) CHARACTER SET latin1, v int, PRIMARY KEY (k, v)",
		"c": "k int, v varchar(5) CHARACTER SET utf16",
		"d": "k varchar(9), v int, PRIMARY KEY (k(5))",
	}
	for _, seed := range capturetest.Repetitions[uint64](0, 1) {
		f := newFixture(t, "max.batch.size=3", "tombstones.on.delete=false")
		rng := rand.New(rand.NewPCG(seed, 0))
		letter := func() string { return string([]rune("aBcDéFgHöJ")[rng.IntN(10)]) }
		for name, columns := range tables {
			f.exec("CREATE TABLE " + name + " (" + columns + ")")
		}
		insert := "INSERT IGNORE INTO a VALUES (%[1]d, %[2]d); INSERT IGNORE INTO b VALUES ('%[3]s', %[1]d); " +
			"INSERT INTO c VALUES (%[1]d %% 6, NULLIF(%[1]d %% 2, 0)); INSERT IGNORE INTO d VALUES ('%[3]s%[1]d', 0)"
		f.exec("BEGIN")
		for n := range 15 {
			f.exec(fmt.Sprintf(insert, 3*n, 0, letter()))
		}
		f.exec("COMMIT")
		t.Logf("seed %d", seed)
		state := f.CrashThroughSnapshot(rng, f.advance, func(step int) {
			f.exec("BEGIN", fmt.Sprintf([]string{
				insert,
				"UPDATE IGNORE a SET k = 50 - k WHERE k %% 9 = %[1]d %% 9; DELETE FROM b WHERE v = %[1]d; " +
					"UPDATE c SET v = '%[3]s' WHERE k = %[1]d %% 6; UPDATE d SET v = %[2]d WHERE k LIKE '%[3]s%%'",
				"DELETE FROM a WHERE k = %[1]d; UPDATE IGNORE b SET k = '%[3]s' WHERE v %% 5 = %[1]d %% 5; DELETE FROM c WHERE k = %[1]d",
			}[rng.IntN(3)], rng.IntN(50), step, letter()), "COMMIT")
		})
		want := map[string]int{}
		for table := range tables {
			for _, line := range f.column("SELECT k, v FROM " + table) {
				want["db."+f.name+"."+table+"["+line+"]"]++
			}
		}
		if !maps.Equal(state, want) {
			t.Errorf("seed %d\n got %v\nwant %v", seed, state, want)
		}
		f.Crash()
	}
}

// A change to the copied row must be kept, and one to the other row must be left to the snapshot.
func TestASnapshotContinuesAfterEveryKindOfKey(t *testing.T) {
	for kind, values := range map[string][2]string{
		"bigint unsigned": {"18446744073709551614", "18446744073709551615"}, "decimal(30,2)": {"-10.5", "-9"},
		"int(5) zerofill": {"9", "10"}, "year": {"0", "1999"}, "datetime(3)": {"'2020-01-01 10:00:00.5'", "'2020-01-01 10:00:00.501'"},
		"timestamp": {"'2001-01-01'", "'2001-01-02'"}, "date": {"'2001-01-01'", "'2001-01-02'"}, "time": {"'-2:00'", "'-1:00'"},
		"binary(2)": {"'B'", "'a'"}, "char(3) CHARACTER SET utf16": {"'a'", "'B'"}, "enum('z','a')": {"'z'", "'a'"}, "bit(9)": {"2", "256"},
		"uuid": {"'f23e4567-e89b-12d3-a456-026614174000'", "'123e4567-e89b-12d3-a456-f26614174000'"}, "inet6": {"'::9'", "'::10'"},
	} {
		t.Run(kind, func(t *testing.T) {
			f := newFixture(t, "max.batch.size=1", "bigint.unsigned.handling.mode=precise")
			if !f.mariaDB && (kind == "uuid" || kind == "inet6") {
				return
			}
			f.exec("CREATE TABLE t (k "+kind+" PRIMARY KEY, v float)", "INSERT INTO t VALUES ("+values[0]+", 1), ("+values[1]+", 1)")
			records := f.Poll()
			f.Crash()
			f.exec("UPDATE t SET v = 2")
			records = append(records, f.Drain()...)
			var got []string
			for _, r := range records {
				got = append(got, fmt.Sprint(capturetest.Field(r.Value, "op"), capturetest.Field(r.Value, "after", "v"), reflect.DeepEqual(r.Key, records[0].Key)))
			}
			if want := "r1 true, u2 true, r2 false"; strings.Join(got, ", ") != want {
				t.Errorf("got %q, want %s", got, want)
			}
		})
	}
}

func TestEachRowOfATransactionComesOnceAndKeepsItsGTID(t *testing.T) {
	f := newFixture(t, "max.batch.size=2")
	f.exec(items)
	f.Drain()
	f.exec("BEGIN", "INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c')", "SAVEPOINT s", "UPDATE items SET name = 'x'", "COMMIT",
		"XA START 'x'", "INSERT INTO items VALUES (4, 'd'), (5, 'e'), (6, 'f')", "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'")
	var records []connect.Record
	for pending := f.Pending(); pending(); f.Crash() {
		for before := len(records); len(records) == before && pending(); {
			records = append(records, f.Poll()...)
		}
	}
	f.Expect(records, "c[1 a] c[2 b] c[3 c] u[1 a][1 x] u[2 b][2 x] u[3 c][3 x] c[4 d] c[5 e] c[6 f]")
	if first, last := capturetest.Field(records[0].Value, "source", "gtid"), capturetest.Field(records[5].Value, "source", "gtid"); first == nil || first != last {
		t.Errorf("the GTIDs are %v and %v", first, last)
	}
	// The server abbreviates a range of one transaction.
	if want, _ := binlog.ParseGTIDSet(f.gtids()); f.Offset["gtids"] != want.String() {
		t.Errorf("the offset is %v, and the server has %s", f.Offset, want)
	}
}

func TestAnOffsetFromAnotherLogFailsTheTask(t *testing.T) {
	f := newFixture(t)
	f.exec(items)
	f.Drain()
	good := maps.Clone(f.Offset)
	f.exec("INSERT INTO items VALUES (1, 'a')")
	f.Offset["klamm.file_identity"] = "2@1"
	delete(f.Offset, "gtids")
	f.Fails(f.failure(), "another server", "delete its offsets")
	f.Offset = map[string]any{"file": good["file"], "pos": good["pos"].(int64) + 1}
	f.Fails(f.failure(), "no event begins")
	f.Offset["file"] = "binlog.000000"
	f.Fails(f.failure(), "no longer has", "delete its offsets")
	f.Offset = map[string]any{"file": good["file"], "pos": good["pos"]}
	f.Expect(f.Drain(), "c[1 a]")
}

func TestALogWithoutNamesOrWholeRowsIsRefused(t *testing.T) {
	f := newFixture(t)
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()
	f.exec("SET GLOBAL binlog_row_metadata = MINIMAL", "INSERT INTO items VALUES (2, 'b')")
	err := f.failure()
	f.exec("SET GLOBAL binlog_row_metadata = FULL")
	f.Fails(err, "SET GLOBAL binlog_row_metadata = 'FULL'")
	f.Fails(f.failure(), "binlog_row_metadata", "delete its offsets")
	f.Offset = nil
	f.Set("klamm.unlogged.changes=warn")
	f.Drain()
	f.exec("SET binlog_format = STATEMENT", "DELETE FROM items WHERE id = 2", "SET binlog_format = ROW")
	if f.Drain(); !strings.Contains(f.Messages.String(), "connect_log_inexact") {
		t.Errorf("a statement in the log gives the warnings %s", &f.Messages)
	}
	f.exec("SET binlog_row_image = MINIMAL", "DELETE FROM items")
	f.Fails(f.failure(), "binlog_row_image")
}

func TestCheckNamesMissingRightsAndTheFewestSuffice(t *testing.T) {
	f := newFixture(t)
	const user = " $DB@'127.0.0.1'"
	f.exec(items, "INSERT INTO items VALUES (1, 'a')", "CREATE USER"+user+" IDENTIFIED BY 'secret'")
	defer f.exec("DROP USER" + user)
	f.Set("database.user="+f.name, "database.password=wrong")
	check := func() error { return mysql.Source{}.Check(f.Ctx, f.Env()) }
	f.Fails(check(), "database.password")
	f.Set("database.password=secret")
	f.Fails(check(), "REPLICATION CLIENT")
	f.exec("GRANT REPLICATION CLIENT ON *.* TO" + user)
	f.Fails(check(), "REPLICATION SLAVE")
	f.exec("GRANT REPLICATION SLAVE ON *.* TO"+user, "GRANT SELECT, LOCK TABLES ON $DB.* TO"+user)
	f.OK(check())
	env := f.Env()
	env.DryRun = true
	f.OK(f.Open(env))
	f.Expect(f.Read()[:1], "r[1 a]")
	f.Crash()
	f.Expect(f.Drain(), "r[1 a]")
}

func TestModesWithoutASnapshotAndHeartbeats(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data", "heartbeat.interval.ms=60000")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Set("heartbeat.action.query=INSERT INTO " + f.name + ".items VALUES (2, 'b')")
	if topic := f.Poll()[0].Topic; topic != "__debezium-heartbeat.db" {
		t.Errorf("the heartbeat went to %s", topic)
	}
	f.Expect(f.Drain(), "c[2 b]")
	f.Crash()
	f.Offset = nil
	f.Set("snapshot.mode=schema_only", "heartbeat.interval.ms=0")
	f.Expect(f.Drain(), "")
	f.Crash()
	f.Offset = nil
	f.Set("snapshot.mode=never", "heartbeat.interval.ms=0")
	f.Expect(f.Drain(), "c[1 a] c[2 b]")
}

func TestMemoryDoesNotGrowWithATableOrATransaction(t *testing.T) {
	const rows, limit = 1 << 16, 25 << 20 // of 65 MB
	f := newFixture(t)
	f.exec(items, "INSERT INTO items VALUES (1, repeat('x', 1000))")
	double := func(n int) { f.exec(fmt.Sprintf("INSERT INTO items SELECT id + %d, name FROM items", n)) }
	for n := 1; n < rows; n *= 2 {
		double(n)
	}
	for seen := 0; seen < 2*rows; {
		before := seen
		if seen += len(f.Poll()); before == 0 && seen > 0 {
			double(rows)
		}
		var stats runtime.MemStats
		runtime.GC()
		if runtime.ReadMemStats(&stats); stats.HeapAlloc > limit {
			t.Fatalf("the heap has %d bytes after %d rows", stats.HeapAlloc, seen)
		}
	}
}

func TestASnapshotRefusesTablesThatTheUserCannotSee(t *testing.T) {
	f := newFixture(t)
	const user = " $DB@'127.0.0.1'"
	f.exec(items, "CREATE TABLE other (id int PRIMARY KEY)", "CREATE USER"+user+" IDENTIFIED BY 'secret'")
	defer f.exec("DROP USER" + user)
	f.exec("GRANT REPLICATION CLIENT, REPLICATION SLAVE, RELOAD ON *.* TO" + user)
	f.Set("database.user="+f.name, "database.password=secret")
	refused := func(words ...string) {
		t.Helper()
		f.Fails(mysql.Source{}.Check(f.Ctx, f.Env()), words...)
		f.Fails(f.Open(f.Env()), words...)
		f.Crash()
	}
	refused("database.include.list", "grant SELECT")
	f.exec("GRANT SELECT ON $DB.other TO" + user)
	f.Set("table.include.list=" + f.name + ".other," + f.name + `\.items`)
	refused("table.include.list", "items", "grant SELECT")

	f.exec("GRANT SELECT ON $DB.* TO" + user)
	f.Set("table.include.list=" + f.name + ".items," + f.name + ".later")
	f.OK(mysql.Source{}.Check(f.Ctx, f.Env()))
	log := f.Messages.String()
	if strings.Count(log, "\n") != 1 || !strings.Contains(log, ".later") {
		t.Errorf("the warnings are %q", log)
	}
	f.OK(f.Open(f.Env()))
	f.exec("GRANT SELECT ON *.* TO" + user)
	f.Set("table.include.list=items")
	f.Fails(mysql.Source{}.Check(f.Ctx, f.Env()), "DATABASE.TABLE")
}

package mysql_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/mysql"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

func TestChangesWithoutRowsStopTheTaskUntilTheUserAcceptsThem(t *testing.T) {
	const statements = "SET binlog_format = STATEMENT; "
	for name, c := range map[string]struct{ sql, cause string }{
		"statement":     {statements + "UPDATE parts SET id = id + 1", "binlog_format"},
		"join":          {statements + "DELETE p FROM spare s JOIN $DB.parts p", "binlog_format"},
		"drop":          {"ALTER TABLE parts DROP PARTITION low", "DROP PARTITION"},
		"truncate":      {"ALTER TABLE parts TRUNCATE PARTITION ALL", "TRUNCATE PARTITION"},
		"exchange":      {"ALTER TABLE parts EXCHANGE PARTITION low WITH TABLE spare", "EXCHANGE PARTITION"},
		"trigger":       {statements + "INSERT INTO spare VALUES (6)", "a trigger"},
		"other key":     {"ALTER TABLE parts ADD n int NOT NULL, DROP PRIMARY KEY, ADD PRIMARY KEY (id, n)", "key of"},
		"converted key": {"ALTER TABLE parts MODIFY id bigint", "converted the key"},
		"swap":          {"RENAME TABLE parts TO old, spare TO parts", "was replaced"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, `table.include.list=.*\.(parts|items)`)
			f.exec(items, "CREATE TABLE spare (id int PRIMARY KEY)", "INSERT INTO spare VALUES (5)", `CREATE TABLE parts (id int PRIMARY KEY)
				PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (10), PARTITION high VALUES LESS THAN MAXVALUE)`,
				"INSERT INTO parts VALUES (1)")
			f.Drain()
			f.exec("INSERT INTO items VALUES (1, 'before')", c.sql, "SET binlog_format = ROW", "INSERT INTO items VALUES (2, 'after')")

			f.Expect(f.Stops(c.cause, "klamm.unlogged.changes=warn"), "c[1 before]")
			stopped := f.Offset

			f.Set("klamm.unlogged.changes=warn")
			f.Expect(f.Until(1)[:1], "c[2 after]")

			f.Crash()
			f.Offset = stopped
			f.Set("klamm.unlogged.changes=")
			f.Accept()
			f.Expect(f.Until(1)[:1], "c[2 after]")
			f.warned(c.cause)
		})
	}
}

func TestDDLThatChangesRowsGivesEvents(t *testing.T) {
	for name, c := range map[string]struct{ sql, events string }{
		"truncated":      {"SET NAMES latin1; TRUNCATE `\xe9`; SET NAMES utf8mb4", "t"},
		"renamed":        {"RENAME TABLE items TO things", "r[1 a]"},
		"default":        {"ALTER TABLE items ADD n int DEFAULT 1", "r[1 a 1]"},
		"null":           {"ALTER TABLE items ADD n int DEFAULT NULL", ""},
		"renamed column": {"ALTER TABLE items RENAME COLUMN name TO title", "r[1 a]"},
		"created again":  {"DROP TABLE items;" + items + "; INSERT INTO items VALUES (2, 'b')", "t c[2 b]"},
		"if not exists":  {"CREATE TABLE IF NOT EXISTS items (id int); ALTER TABLE items ADD n int DEFAULT 1", "r[1 a 1]"},
		"late key":       {"CREATE TABLE t (id int); ALTER TABLE t ADD PRIMARY KEY (id); INSERT INTO t VALUES (1)", "c[1]"},
		"other database": {"CREATE DATABASE $DB_other; DROP DATABASE $DB_other", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.exec(items, "INSERT INTO items VALUES (1, 'a')", "CREATE TABLE `é` (id int)")
			f.Drain()
			f.exec(c.sql)
			f.Expect(f.DrainSnapshots(), c.events)
		})
	}
}

func TestAKeyThatNoStatementNamesStopsTheTask(t *testing.T) {
	for _, change := range []string{"DROP INDEX i, ADD UNIQUE (b)", "DROP a"} {
		f := newFixture(t)
		f.exec("CREATE TABLE t (a int NOT NULL, b int NOT NULL, UNIQUE INDEX i (a)); INSERT INTO t VALUES (1, 1)")
		f.Drain()
		f.Crash()

		f.exec("ALTER TABLE t "+change, "UPDATE t SET b = 2")
		f.Expect(f.Stops("key of"), "")
	}
}

func TestAStatementInAnotherDatabaseStopsTheTaskOnlyWithATrigger(t *testing.T) {
	const write = "SET binlog_format = STATEMENT; INSERT INTO $DB_other.t VALUES (1); SET binlog_format = ROW"

	f := newFixture(t)
	f.exec(items, "CREATE DATABASE $DB_other", "CREATE TABLE $DB_other.t (id int)")
	defer f.exec("DROP DATABASE $DB_other")
	f.Drain()
	f.exec(write)
	f.Drain()

	f.exec("CREATE TRIGGER $DB_other.r AFTER INSERT ON $DB_other.t FOR EACH ROW INSERT INTO $DB.items VALUES (1, 'a')", write)
	f.Stops("a trigger")
}

func TestRowsThatCannotBeCopiedStopTheTask(t *testing.T) {
	f := newFixture(t)
	f.exec("CREATE TABLE t (a int)", "INSERT INTO t VALUES (1)")
	f.Drain()

	f.exec("ALTER TABLE t ADD n int DEFAULT 1")
	f.Stops("cannot be copied", "no key")
	f.Accept()
	f.DrainSnapshots()

	f.exec("DROP DATABASE $DB", "CREATE DATABASE $DB")
	f.Stops("was dropped")
}

func TestACascadeStopsTheTaskUnlessTheServerLogsIt(t *testing.T) {
	for name, change := range map[string]string{"delete": "DELETE FROM owners", "update": "UPDATE owners SET id = 2"} {
		t.Run(name, func(t *testing.T) {
			const user, action = " $DB@'127.0.0.1'", "ON DELETE CASCADE ON UPDATE CASCADE"
			f := newFixture(t, `table.include.list=.*\.notes`)
			if !f.mariaDB && f.column("SELECT @@innodb_native_foreign_keys")[0] == "0" {
				return
			}

			f.exec("CREATE TABLE owners (id int PRIMARY KEY, name text)", "INSERT INTO owners VALUES (1, 'a')",
				"CREATE TABLE books (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES owners (id) "+action+")",
				"INSERT INTO books VALUES (1)",
				"CREATE TABLE notes (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES books (id) "+action+")",
				"INSERT INTO notes VALUES (1)",
				"CREATE USER"+user, "GRANT REPLICATION CLIENT, REPLICATION SLAVE, RELOAD ON *.* TO"+user,
				"GRANT SELECT ON $DB.* TO"+user)
			defer f.exec("DROP USER" + user)
			f.Set("database.user="+f.name, "database.password=")
			f.OK(mysql.Source{}.Check(f.Ctx, f.Env()))
			f.warned("CASCADE")

			f.exec("UPDATE owners SET name = 'b'")
			f.Drain()
			f.exec("UPDATE owners SET name = 'c'")
			f.Drain()
			f.TableEvents = nil

			f.exec(change)
			f.Stops("CASCADE", ".notes")
			f.Accept()
			f.DrainSnapshots()
			f.Reports("notes", "differs reloading began replaced ended")
		})
	}
}

func TestAValueThatItsFieldCannotHoldStopsTheTask(t *testing.T) {
	for kind, c := range map[string]struct{ value, accepted string }{
		"bigint unsigned":   {"18446744073709551615", "-1"},
		"date":              {"'0000-00-00'", "<nil>"},
		"datetime NOT NULL": {"'2020-00-01'", "0"},
	} {
		t.Run(kind, func(t *testing.T) {
			f := newFixture(t)
			f.exec("SET sql_mode = ''", "CREATE TABLE t (id int PRIMARY KEY, v "+kind+")",
				"INSERT INTO t VALUES (1, "+c.value+")")
			f.Expect(f.Stops(".t.v", "in a snapshot"), "")
			f.Accept()
			f.Expect(f.Drain(), "r[1 "+c.accepted+"]")

			f.exec("INSERT INTO t VALUES (2, " + c.value + ")")
			f.Expect(f.Stops(".t.v", "in transaction"), "")
			f.Accept()
			f.Expect(f.Drain(), "c[2 "+c.accepted+"]")
		})
	}
}

func TestCompressedTransactionsAreReadAndResumed(t *testing.T) {
	f := newFixture(t, "max.batch.size=2", "column.exclude.list=.*name")
	if f.mariaDB {
		f.exec("SET GLOBAL log_bin_compress = ON, GLOBAL log_bin_compress_min_len = 10")
		defer f.exec("SET GLOBAL log_bin_compress = OFF")
	} else {
		f.exec("SET binlog_transaction_compression = ON")
	}
	f.exec(items)
	f.Drain()
	f.exec("BEGIN", "INSERT INTO items VALUES (1, repeat('a', 9000)), (2, repeat('b', 9000)), (3, repeat('c', 9000))",
		"UPDATE items SET name = 'x'", "COMMIT", "DELETE FROM items WHERE id = 1", "TRUNCATE TABLE items")

	var records []connect.Record
	for pending := f.Pending(); pending(); f.Crash() {
		records = append(records, f.advance()...)
	}
	f.Expect(records, "c[1] c[2] c[3] u[1][1] u[2][2] u[3][3] d[1] -[1] t")
}

func TestANullNeverGetsALaterDefault(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec("CREATE TABLE t (id int PRIMARY KEY, a int, b int DEFAULT 1)")
	f.Drain()
	f.Crash()
	f.exec("INSERT INTO t VALUES (1, NULL, NULL)", "ALTER TABLE t ALTER a SET DEFAULT 2", "INSERT INTO t VALUES (2, NULL, NULL)",
		"ALTER TABLE t MODIFY a int DEFAULT 3", "INSERT INTO t VALUES (3, NULL, NULL)", "ALTER TABLE t ADD c int")

	var got []any
	for _, r := range f.Drain() {
		fields := capturetest.Field(r.Value, "after").(*connect.Struct).Schema.Fields
		got = append(got, fields[1].Schema.Default, fields[2].Schema.Default)
	}
	if want := "[<nil> 1 <nil> 1 3 1]"; fmt.Sprint(got) != want {
		t.Errorf("the defaults are %v, want %s", got, want)
	}
}

func TestEveryCharacterOfEverySetComesAsTheServerConvertsIt(t *testing.T) {
	f := newFixture(t)
	f.exec("SET sql_mode = '', group_concat_max_len = 1000000", "CREATE DATABASE $DB_n", "CREATE TABLE $DB_n.bytes (n int PRIMARY KEY)")
	defer f.exec("DROP DATABASE $DB_n")
	f.exec("INSERT INTO $DB_n.bytes WITH RECURSIVE r (n) AS (SELECT 0 UNION SELECT n + 1 FROM r WHERE n < 255) SELECT n FROM r")

	want := map[string]string{}
	for _, line := range f.column("SELECT character_set_name, maxlen FROM information_schema.character_sets") {
		charset, width, _ := strings.Cut(line, " ")
		if charset == "binary" {
			continue
		}

		// These are all characters of up to two bytes, and some longer ones.
		forms := []string{"CHAR(b.n)) c FROM $DB_n.bytes b"}
		pairs := " c FROM $DB_n.bytes a, $DB_n.bytes b"
		switch {
		case charset == "gb18030":
			forms = append(forms, "CHAR(a.n, b.n))"+pairs, "CHAR(a.n, 48, b.n, 53))"+pairs, "CHAR(129, a.n, b.n, 48))"+pairs)
		case strings.HasPrefix(charset, "utf"), charset == "ucs2":
			forms = []string{"CONVERT(CONVERT(CHAR(0, b.n % 2, b.n % 200, b.n) USING utf32) USING " + charset + ")) c FROM $DB_n.bytes b"}
		case width != "1":
			forms = append(forms, "CHAR(a.n, b.n))"+pairs, "CHAR(143, a.n, b.n))"+pairs)
		}

		f.exec(fmt.Sprintf("CREATE TABLE %[1]s (id int AUTO_INCREMENT PRIMARY KEY, v longtext, s set('a', 'b') DEFAULT 'a,b') CHARSET %[1]s", charset))
		for _, form := range forms {
			f.exec(fmt.Sprintf(`INSERT INTO %[1]s (v) SELECT CONVERT(GROUP_CONCAT(c SEPARATOR '') USING %[1]s) FROM (SELECT BINARY(%[2]s) x
				WHERE CHAR_LENGTH(CONVERT(c USING %[1]s)) = 1 AND HEX(CONVERT(c USING %[1]s)) = HEX(c)`, charset, form))
		}
		for _, row := range f.column("SELECT id, HEX(CONVERT(v USING utf8mb4)) FROM " + charset + " WHERE v IS NOT NULL") {
			id, text, _ := strings.Cut(row, " ")
			want["db."+f.name+"."+charset+" "+id] = text
		}
		if _, ok := want["db."+f.name+"."+charset+" 2"]; len(forms) > 1 && !ok || want["db."+f.name+"."+charset+" 1"] == "" {
			t.Fatalf("the table %s lacks characters", charset)
		}
	}

	records := f.Drain()
	for name := range want {
		f.exec("UPDATE " + strings.Fields(name[len("db."):])[0] + " SET s = 'a' WHERE id = " + strings.Fields(name)[1])
	}
	seen := 0
	for _, r := range append(records, f.Drain()...) {
		row := capturetest.Field(r.Value, "before")
		if row == nil {
			row = capturetest.Field(r.Value, "after")
		}
		name := fmt.Sprint(r.Topic, " ", capturetest.Field(row, "id"))
		if text, ok := capturetest.Field(row, "v").(string); ok {
			seen++
			if fmt.Sprintf("%X", text) != want[name] || capturetest.Field(row, "s") != "a,b" {
				t.Errorf("%s differs in the operation %s; its set is %q", name, capturetest.Field(r.Value, "op"), capturetest.Field(row, "s"))
			}
		}
	}
	if seen != 2*len(want) {
		t.Errorf("%d events have text, of %d rows", seen, len(want))
	}
}

func TestMetadataCountsATransactionOnceThroughCrashes(t *testing.T) {
	f := newFixture(t, "max.batch.size=1", "provide.transaction.metadata=true")
	f.exec(items)
	f.Drain()
	f.exec("INSERT INTO items VALUES (1, 'a'), (2, 'b')")

	var got []any
	for pending := f.Pending(); pending(); f.Crash() {
		for _, r := range f.advance() {
			if r.Topic == "db.transaction" {
				got = append(got, capturetest.Field(r.Value, "status"), capturetest.Field(r.Value, "event_count"))
			} else {
				got = append(got, capturetest.Field(r.Value, "transaction", "total_order"))
			}
		}
	}
	if want := "[BEGIN <nil> 1 2 END 2]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestSchemaChangesHaveTheColumnsOfTheirTimeOrNone(t *testing.T) {
	f := newFixture(t, "include.schema.changes=true", "schema.history.internal.store.only.captured.tables.ddl=true")
	expect := func(want string) {
		t.Helper()
		var got []string
		for _, r := range f.Drain() {
			changes, _ := capturetest.Field(r.Value, "tableChanges").([]any)
			for _, change := range changes {
				columns, _ := capturetest.Field(change, "table", "columns").([]any)
				got = append(got, fmt.Sprint(capturetest.Field(change, "type"), len(columns)))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}

	f.exec(items)
	expect("DROP0 CREATE2")
	f.exec("ALTER TABLE items ADD a int", "ALTER TABLE items ADD b int", "CREATE TABLE copy LIKE items", "DROP TABLE copy")
	expect("ALTER3 ALTER4 CREATE4 DROP0")

	f.Crash()
	f.exec("ALTER TABLE items DROP a", "ALTER TABLE items DROP b", "CREATE TABLE t (a int)", "RENAME TABLE t TO u")
	expect("ALTER0 ALTER2 CREATE1 ALTER1")
	f.warned("connect_schema_unknown")
}

func TestOtherSnapshotModes(t *testing.T) {
	f := newFixture(t, "snapshot.mode=always", "snapshot.locking.mode=none")
	f.exec(items, "INSERT INTO items VALUES (1, 'a'), (2, 'b')")
	f.Expect(f.Drain(), "r[1 a] r[2 b]")
	f.Crash()
	f.exec("DELETE FROM items WHERE id = 1")
	f.Expect(append(f.Drain(), f.Poll()...), "d[1 a] -[1] r[2 b]")

	f.Crash()
	f.Offset = nil
	f.Set("snapshot.mode=initial_only")
	f.Expect(f.Poll(), "r[2 b]")
	stopped, stop := context.WithCancel(f.Ctx)
	stop()
	if _, err := f.Task.Poll(stopped); err != context.Canceled { // reading the log would wrap the error
		t.Errorf("after the snapshot, a poll gives %v", err)
	}
}

func TestASnapshotWithAConditionLosesNoChangeInACrash(t *testing.T) {
	f := newFixture(t, "max.batch.size=1")
	key, table := "snapshot.select.statement.overrides", f.name+".items"
	f.Set(key+"="+table, key+"."+table+"=SELECT * FROM items WHERE id < 3")
	f.exec("CREATE TABLE items (id int PRIMARY KEY)", "INSERT INTO items VALUES (1), (2), (3)")
	records := f.Poll()
	f.Crash()

	f.exec("INSERT INTO items VALUES (4)")
	f.Expect(append(records, f.Drain()...), "r[1] c[4] r[2]")
}

func TestWithoutSnapshotsTheStatusWarnsOfConvertedValues(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.Set("database.include.list=", "table.include.list="+f.name+`\.prices`)
	f.exec("CREATE TABLE prices (id int PRIMARY KEY, n decimal(4,1))", "INSERT INTO prices VALUES (1, 1.5)")
	f.Drain()
	f.exec("CREATE DATABASE $DB_other", "DROP DATABASE $DB_other", "ALTER TABLE prices MODIFY n int")
	f.Drain()
	f.Shows("values that the log lacks")

	f.Crash()
	f.Poll()
	f.Shows("values that the log lacks")

	f.Crash()
	f.Signal(`{"type": "execute-snapshot", "data": {"data-collections": [".*prices"]}}`)
	f.Expect(f.DrainSnapshots(), "r[1 2]")
	f.Shows()
}

package jdbc_test

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

// watchedSink is a task that tolerates bad records, and what it has said.
type watchedSink struct {
	*fixture
	connect.SinkTask
	said []string
	log  strings.Builder
}

func (f *fixture) watch(pairs ...string) *watchedSink {
	f.Helper()
	s := &watchedSink{fixture: f}
	env := connect.SinkEnv{Env: f.env(jdbc.Sink{}, slices.Concat(upserts, pairs)...)}
	env.Logger = slog.New(slog.NewTextHandler(&s.log, nil))
	env.ShowWarning = func(text string) { s.said = append(s.said, "warned: "+text) }
	env.Reject = func(_ connect.Record, why error) error {
		s.said = append(s.said, "rejected: "+why.Error())
		return nil
	}

	var err error
	if s.SinkTask, err = (jdbc.Sink{}).OpenSink(f.Context(), env); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = s.Close() })
	return s
}

// expect writes records, and checks the table and what the task says. An empty complaint demands silence.
func (s *watchedSink) expect(rows, complaint string, records ...connect.Record) {
	s.Helper()
	s.said = nil
	if err := s.Put(s.Context(), records); connect.IsRetriable(err) {
		s.Fatal(err)
	} else if err != nil {
		s.said = append(s.said, "failed: "+err.Error())
	}

	said := strings.Join(s.said, "; ")
	if !strings.Contains(said, complaint) || complaint == "" && said != "" {
		s.Errorf("the task says %q, want %q", said, complaint)
	}
	s.equal(s.rows("SELECT * FROM $T"), rows)
}

var coded = structOf("name", texts)

// code returns a record with a text as its key, or a tombstone if name is empty.
func (f *fixture) code(id, name string) connect.Record {
	r := connect.Record{Topic: f.table, KeySchema: texts, Key: id}
	if name != "" {
		r.Value = &connect.Struct{Schema: coded, Values: []any{name}}
	}
	return r
}

func TestAnUpsertNeverChangesTheRowOfAnotherKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		for _, columns := range []string{
			"id INT PRIMARY KEY, name VARCHAR(9) UNIQUE",
			"id INT UNIQUE, name VARCHAR(9) PRIMARY KEY",
			"id INT PRIMARY KEY, name VARCHAR(9), UNIQUE " +
				f.pick("(name) ON CONFLICT REPLACE", "(name) INCLUDE (id)", "(name(1))"),
		} {
			f.exec("DROP TABLE IF EXISTS $T", "CREATE TABLE $T ("+columns+")")
			s := f.watch()
			s.expect("1,a 3,c", "rejected", f.record(person, 1, "a"), f.record(person, 2, "a"), f.record(person, 3, "c"))
			s.expect("1,a 3,c", "rejected", f.record(person, 3, "a"))
			s.expect("1,b 3,a", "", f.record(person, 3, "a"), f.record(person, 1, "b"))
		}
	})
}

// caseless returns a type of text that ignores letter case.
func (f *fixture) caseless() string {
	f.exec(f.pick("SELECT 1", "CREATE COLLATION $T (provider=icu, locale='und-u-ks-level2', deterministic=false)", ""))
	return "VARCHAR(9) COLLATE " + f.pick("NOCASE", "$T", "latin1_swedish_ci")
}

const byCollation = "warned: a record has changed a row whose key is equal only by its collation"

const collation = "klamm.key.matching=collation"

func TestAMatchByTheKeysCollationWarnsAndContinues(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		id := "id " + f.caseless() + " PRIMARY KEY"
		for _, columns := range []string{
			id + ", name TEXT",
			f.pick("id TEXT, name TEXT, PRIMARY KEY (id COLLATE NOCASE)", id+", name TEXT", id+", name TEXT"),
			f.pick("id TEXT, name TEXT, UNIQUE (id COLLATE NOCASE)", id+", name TEXT", id+", name TEXT"),
			id + ", name DOUBLE PRECISION", // MySQL's guard has to assign the key
			id + f.pick("", " DEFERRABLE", "") + ", name VARCHAR(9) UNIQUE",
		} {
			f.exec("DROP TABLE IF EXISTS $T", "CREATE TABLE $T ("+columns+")")
			f.watch(collation).expect("a,2", "", f.code("a", "1"), f.code("a", "2"), f.code("c", ""))
			f.watch(collation).expect("a,3", byCollation, f.code("A", "3"))
			f.watch(collation).expect("a,3 b,2", byCollation, f.code("b", "1"), f.code("B", "2"))
			f.watch(collation, "insert.mode=update").expect("a,4 b,2", byCollation, f.code("A", "4"))
			f.watch(collation).expect("a,4 b,2", byCollation, f.code("A", "__debezium_unavailable_value"))
			f.watch(collation).expect("b,2", byCollation, f.code("A", ""), f.code("c", ""))
		}

		f.watch(collation).expect("b,2", "rejected", f.code("c", "2"))

		s := f.watch(collation)
		s.expect("b,3", byCollation, f.code("B", "1"), f.code("b", "2"), f.code("B", "3"))
		f.shows(&s.log, "count=2")

		// The first record waits until b gives up its name, and the second must not overtake it.
		f.watch(collation).expect("b,5 c,4", byCollation, f.code("c", "3"), f.code("C", "4"), f.code("b", "5"))
	})
}

func TestARespelledKeyKeepsItsRowAcrossPartitions(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id "+f.caseless()+" PRIMARY KEY, name TEXT)", "INSERT INTO $T VALUES ('a', '1')")

		elsewhere := f.code("a", "")
		elsewhere.Origin.Partition = 1
		f.watch(collation).expect("A,3 b,1", "", f.code("A", "2"), f.code("A", "3"), elsewhere, elsewhere, f.code("b", "1"))

		// Within a partition, the order is the source's.
		f.watch(collation).expect("b,1", byCollation, f.code("a", "4"), f.code("A", ""))
	})
}

func TestATableWithoutAUniqueKeyKeepsBothSpellings(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (name TEXT, id "+f.caseless()+")", "INSERT INTO $T VALUES ('1', 'a'), ('2', 'A')")

		s := f.watch(collation, "insert.mode=update")
		s.expect("1,a 3,A", "", f.code("A", "3"))
		s.expect("1,a", "a delete has kept a row", f.code("A", ""), f.code("A", ""))
		s.expect("4,a", byCollation, f.code("A", "4"))
	})
}

func TestACollationMergesNoKeysByDefault(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id " + f.caseless() + " PRIMARY KEY, name TEXT)")

		s := f.watch()
		s.expect("aé,2", "", f.code("aé", "1"), f.code("aé", "2"))
		s.expect("aé,2 b,1", "collation", f.code("Aé", "3"), f.code("b", "1"), f.code("B", "2"))
		s.expect("aé,2", "a delete has kept a row", f.code("Aé", ""), f.code("b", ""))
		f.watch("insert.mode=update").expect("aé,2", "found no row", f.code("Aé", "4"))
		s.expect("Aé,5", "", f.code("Aé", "5"), f.code("aé", ""))

		s = f.watch("klamm.key.matching=table")
		s.expect("Aé,6", "", f.code("aé", "6"))
		s.expect("b,1", "", f.code("aé", ""), f.code("b", "1"))
	})
}

func TestTrailingSpacesMakeAnotherKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.watch("auto.create=true").expect("a,1 a ,2", "", f.code("a", "1"), f.code("a ", "2"), f.code("a  ", ""))

		// Spaces that fill a CHAR are not part of its value.
		f.exec("DROP TABLE $T", "CREATE TABLE $T (id CHAR(3) PRIMARY KEY, name TEXT)")
		s := f.watch()
		s.expect("abc,1", "", f.code("a  ", "1"), f.code("a  ", "2"), f.code("a  ", ""), f.code("abc", "1"))
		s.expect("abc,1", f.pick("", "trailing spaces", "trailing spaces"), f.code("a ", "1"), f.code("a ", ""))
	})
}

func TestATableWithAnotherKeyFailsBeforeItDiffers(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		keys := map[string]string{"": "id", ", UNIQUE (id, name)": "id", ", PRIMARY KEY (id)": "id,name"}
		for key, fields := range keys {
			f.exec("DROP TABLE IF EXISTS $T", "CREATE TABLE $T (id INT, name VARCHAR(9)"+key+")")
			f.exec("INSERT INTO $T VALUES (1, 'a')")

			s := f.watch("pk.mode=record_value", "pk.fields="+fields, "delete.enabled=false")
			s.expect("1,a", "give the table the records' primary key", f.record(person, 1, "b"))
			s.expect("1,a", "failed", f.record(person, 1, "b"))
			if f.db.UpsertsByAnyKey() {
				s.expect("1,a 2,b", "", f.record(person, 2, "b"))
			}
		}
	})
}

func TestUpdatesAndDeletesWarnUnlessTheyFindOneRow(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT, name TEXT)", "INSERT INTO $T VALUES (1, 'a'), (2, 'b'), (2, 'b')")

		s := f.watch("insert.mode=update")
		s.expect("1,a 2,b 2,b", "", f.record(person, 1, "a"), f.record(nil, 3))
		s.expect("1,a 2,b 2,b", "warned: an update has found no row", f.record(person, 3, "c"))
		s.expect("1,a 2,c 2,c", "several rows", f.record(person, 2, "c"))
		s.expect("1,a", "several rows", f.record(nil, 2))
	})
}

func TestIdentityAndGeneratedColumnsAreCopied(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const always = "INT GENERATED ALWAYS AS IDENTITY"
		f.exec("CREATE TABLE $T (id " + f.pick("INTEGER", always, "INT AUTO_INCREMENT") + " PRIMARY KEY, name TEXT, " +
			"size INT GENERATED ALWAYS AS (length(name)) STORED, n " + f.pick("INT", always, "") + ")")
		schema := structOf("id", int32s, "name", texts, "size", int32s, "n", int32s)
		row := func(id int, name string, size, n int32) connect.Record { return f.record(schema, id, name, size, n) }

		f.watch("insert.mode=insert").expect("0,a,1,7", "", row(0, "a", 1, 7))
		f.watch("insert.mode=update").expect("0,ab,2,7", "", row(0, "ab", 2, 7))

		s := f.watch()
		s.expect("0,abc,3,7 1,b,1,8", "", row(0, "abc", 3, 7), row(1, "b", 1, 8))
		s.expect("1,b,1,8", "generated column", f.record(nil, 0), row(1, "b", 5, 8))
		s.expect(f.pick("1,b,1,9", "1,b,1,8", ""), f.pick("", "identity column n", ""), row(1, "b", 1, 9))
	})
}

func TestDeferrableAndGeneratedKeysTakeUpserts(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT GENERATED ALWAYS AS (length(name)) STORED, name VARCHAR(9) UNIQUE, UNIQUE (id)" +
			f.pick("", " DEFERRABLE", "") + ")")
		f.watch().expect("1,b 2,cc", "", f.record(person, 1, "a"), f.record(person, 2, "cc"), f.record(person, 1, "b"))
	})
}

func TestARunningSinkNoticesAnAlteredTable(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT PRIMARY KEY, name VARCHAR(9))")
		s := f.watch()
		s.expect("1,a", "", f.record(person, 1, "a"))
		if s.SinkTask.(connect.EagerCommitter).NeedsCommit() {
			f.Error("a table with one key makes the task commit each batch")
		}

		f.exec("CREATE UNIQUE INDEX $T_name ON $T (name)")
		s.expect("1,a", "rejected", f.record(person, 2, "a"))
		if !s.SinkTask.(connect.EagerCommitter).NeedsCommit() {
			f.Error("a crash could repeat several batches in a table with two keys")
		}

		f.exec("DROP TABLE $T", "CREATE TABLE $T (id INT, name TEXT)", "INSERT INTO $T VALUES (1, 'a')")
		s.expect("1,a", "failed", f.record(person, 1, "b"))
	})
}

func TestRepeatedChangesOfUniqueValuesGiveTheSameTable(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT PRIMARY KEY, name VARCHAR(9))")
		f.exec("CREATE UNIQUE INDEX $T_name ON $T " + f.pick("(lower(name)) WHERE id >= 0", "", "(name)"))

		s := f.watch()
		rng := rand.New(rand.NewPCG(1, 1))
		names := map[int]string{9: "kept"}
		s.expect("9,kept", "", f.record(person, 9, "kept"))

		for range 30 {
			var records []connect.Record
			for len(records) < 30 {
				id, name := rng.IntN(4), fmt.Sprint("n", rng.IntN(5))
				if rng.IntN(30) == 0 {
					delete(names, id)
					records = append(records, f.record(nil, id))
				} else if !slices.Contains(slices.Collect(maps.Values(names)), name) {
					names[id] = name
					records = append(records, f.record(person, id, name))
				}
			}

			var rows []string
			for _, id := range slices.Sorted(maps.Keys(names)) {
				rows = append(rows, fmt.Sprint(id, ",", names[id]))
			}

			if err := s.Put(f.Context(), records[:rng.IntN(len(records)+1)]); err != nil {
				f.Fatal(err)
			}
			s.expect(strings.Join(rows, " "), "", records...)
		}
	})
}

func TestATriggerMaySkipOnlyUpdatesThatChangeNothing(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		if f.db.UpsertsByAnyKey() {
			f.Skip("MySQL's triggers cannot skip a row")
		}

		f.exec("CREATE TABLE $T (id INT PRIMARY KEY"+f.pick("", " DEFERRABLE", "")+", name TEXT)",
			"INSERT INTO $T VALUES (1, 'a')",
			f.pick("SELECT 1", "CREATE FUNCTION $T() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'", ""),
			"CREATE TRIGGER skips BEFORE UPDATE ON $T FOR EACH ROW "+
				f.pick("BEGIN SELECT RAISE(IGNORE); END", "EXECUTE FUNCTION $T()", ""))

		f.watch().expect("1,a", "", f.record(person, 1, "a"))
		f.watch("insert.mode=update").expect("1,a", "", f.record(person, 1, "a"))
		f.watch("insert.mode=update").expect("1,a", "not stored", f.record(person, 1, "b"))
	})
}

func TestViewsAndPartitionedTablesTakeUpserts(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const columns = " (id VARCHAR(9) PRIMARY KEY, name TEXT)"
		f.exec("CREATE TABLE $T"+columns+f.pick("", " PARTITION BY LIST (id)", " PARTITION BY KEY (id) PARTITIONS 2"),
			f.pick("SELECT 1", "CREATE TABLE $T_all PARTITION OF $T DEFAULT", ""),
			"CREATE VIEW $T_view AS SELECT * FROM $T")

		f.watch().expect("a,2", "", f.code("a", "1"), f.code("a", "2"))
		f.watch("table.name.format=$T"+f.pick("", "_view", "_view")).
			expect("a,3", "", f.code("a", "3"), f.code("b", "1"), f.code("b", ""))
	})
}

func TestMySQLsGuardKeepsEveryTypeAndNeedsNoRightToUpdateTheKey(t *testing.T) {
	eachServer(t, func(f *fixture) {
		if !f.db.UpsertsByAnyKey() {
			f.Skip("only MySQL and MariaDB need the guard")
		}

		for columnType, id := range map[string]string{
			"BIGINT UNSIGNED AUTO_INCREMENT": "18446744073709551610",
			"DECIMAL(30,9)":                  "123456789012345678901.123456789",
			"DATETIME(6)":                    "2020-01-02 03:04:05.678901",
			"ENUM('2','1')":                  "1",
			"BINARY(2)":                      "é",
			"BIT(8)":                         "a",
			"CHAR(2) CHARACTER SET latin1":   "é",
			"TIMESTAMP(3)":                   "2020-01-02 03:04:05.678",
			"FLOAT":                          "0.1",
			"CHAR(2) CHARACTER SET utf16":    "é",
		} {
			plainType := strings.TrimSuffix(columnType, "AUTO_INCREMENT")
			f.exec("CREATE TABLE $T (id " + columnType + " PRIMARY KEY, name " + plainType + " UNIQUE)")
			f.mustPut(upserts, f.code(id, id))
			before := f.rows("SELECT CONCAT(id, name) AS both_columns FROM $T")

			f.mustPut(upserts, f.code(id, id))
			f.equal(f.rows("SELECT CONCAT(id, name) AS both_columns FROM $T"), before)
			f.exec("DROP TABLE $T")
		}

		if strings.HasPrefix(f.url, "jdbc:mysql:") { // MariaDB demands that right for any upsert
			f.exec("CREATE TABLE $T (id VARCHAR(9) PRIMARY KEY, name TEXT)", "CREATE USER $T IDENTIFIED BY 'secret'",
				"GRANT SELECT, INSERT, UPDATE (name) ON $T TO $T")
			f.watch("connection.user=$T", "connection.password=secret").
				expect("a,2", "", f.code("a", "1"), f.code("a", "2"))
		}
	})
}

func TestRepeatedChangesGetPastAForeignKeyAndAnUnavailableValue(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T_parent (n INT PRIMARY KEY)", "INSERT INTO $T_parent VALUES (1), (2)",
			"CREATE TABLE $T (id INT PRIMARY KEY, n INT, name TEXT, FOREIGN KEY (n) REFERENCES $T_parent (n))")
		schema := structOf("id", int32s, "n", int32s, "name", texts)
		first := f.record(schema, 1, int32(1), "large")
		second := f.record(schema, 1, int32(2), "__debezium_unavailable_value")

		s := f.watch()
		s.expect("1,1,large", "", first)
		f.equal(fmt.Sprint(s.SinkTask.(connect.EagerCommitter).NeedsCommit()), f.pick("false", "true", "true"))
		s.expect("1,2,large", "", second)

		f.exec("DELETE FROM $T_parent WHERE n = 1")
		s.expect("1,2,large", "", first, second)
	})
}

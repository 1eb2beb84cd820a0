package jdbc_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

func (f *fixture) createEvents() {
	f.exec("CREATE TABLE $T (id INTEGER NOT NULL PRIMARY KEY, at " + f.pick("TIMESTAMP", "", "DATETIME(6)") + " NOT NULL)")
}

func TestIncrementingCopiesEachRowOnce(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.createEvents()
		f.exec("INSERT INTO $T VALUES (3, '2024-01-01'), (-1, '2024-01-01'), (2, '2024-01-01')")
		s := f.source("mode=incrementing", "table.whitelist=$T", "batch.max.rows=2", "topic.prefix=db-")
		f.equal(s.ids(), "-1 2")
		s.crash()
		last := s.poll()[0]
		f.equal(fmt.Sprint(last.Topic, last.SourceOffset, last.SourcePartition),
			fmt.Sprintf("db-%s"+"map[incrementing:3] map[protocol:1 table:%s%[1]s]", f.table, f.pick("", "public.", "klamm.")))
		f.equal(s.ids(), "")
		f.exec("ALTER TABLE $T ADD note TEXT", "INSERT INTO $T VALUES (4, '2024-01-01', 'new')")
		f.equal(f.plain(s.poll()), `{"id":4,"at":1704067200000,"note":"new"}`)
	})
}

func TestATimestampIsStoredOnlyAfterItsLastRow(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.createEvents()
		f.exec(`INSERT INTO $T VALUES (1, '2024-01-01 10:00:00.250'), (2, '2024-01-01 10:00:00.250'), (3, '2024-01-01 10:00:00.250'),
			(4, '2024-01-01 10:00:01'), (5, '2999-01-01 00:00:00')`)
		s := f.source("mode=timestamp", "timestamp.column.name=at", "table.whitelist=$T", "batch.max.rows=2")
		batch := s.poll()
		f.equal(fmt.Sprint(len(batch), batch[2].SourceOffset), "3 map[timestamp:1704103200250 timestamp_nanos:250000000]")
		s.crash()
		f.equal(s.ids(), "4")
		f.exec("UPDATE $T SET at = '2024-02-01 00:00:00' WHERE id = 1")
		f.equal(s.ids(), "1")
		f.equal(f.source(append(s.pairs, "timestamp.initial=1704103201000")...).ids(), "1")
		f.equal(f.source(append(s.pairs, "timestamp.initial=-1")...).ids(), "")
		f.equal(f.source(append(s.pairs, "timestamp.delay.interval.ms=3000000000000")...).ids(), "")
	})
}

func TestCrashesNeitherLoseNorRepeatRows(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.createEvents()
		r := rand.New(rand.NewPCG(1, 1))
		var rows []string
		for id := range 200 {
			// The times differ by microseconds, which an offset must keep.
			rows = append(rows, fmt.Sprintf("(%d, '2024-01-01 10:00:0%d.00000%d')", id, r.IntN(4), r.IntN(3)))
		}
		f.exec("INSERT INTO $T VALUES " + strings.Join(rows, ", "))
		for _, pairs := range [][]string{
			{"mode=timestamp+incrementing", "table.whitelist=$T"},
			{"mode=timestamp", "table.whitelist=$T", "db.timezone=Asia/Kolkata"},
			{"mode=timestamp+incrementing", "query=SELECT e.* FROM $T e WHERE id >= 0;", "topic.prefix=q", "incrementing.column.name=e.id"},
		} {
			s, seen := f.source(append(pairs, "timestamp.column.name=at", "batch.max.rows=7", "timestamp.granularity=micros_long")...), map[string]int{}
			var count int
			for ids := s.ids(); ids != "" && count <= 200; ids = s.ids() {
				for id := range strings.FieldsSeq(ids) {
					seen[id]++
					count++
				}
				if r.IntN(2) == 0 {
					s.crash()
				}
			}
			f.equal(fmt.Sprint(pairs, len(seen), count), fmt.Sprint(pairs, 200, 200))
		}
	})
}

func TestColumnTypes(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		columns := [][3]string{ // type, literal, JSON
			{"BIGINT", "9007199254740993", "9007199254740993"}, {"SMALLINT", "-2", "-2"}, {"DOUBLE PRECISION", "0.1", "0.1"},
			{"VARCHAR(9)", "'Zoë'", `"Zoë"`}, {"DECIMAL(6, 2)", "-12.5", "-12.50"}, {"DATE", "'1969-12-29'", "-3"},
			{"TIME", "'01:02:03'", "3723000"}, {"BOOLEAN", "TRUE", f.pick("true", "", "1")}, {"TEXT", "NULL", "null"},
			{f.pick("BLOB", "BYTEA", ""), f.pick("x'00ff'", `'\x00ff'`, ""), `"AP8="`},
		}
		switch f.db.Name {
		case "PostgreSQL":
			columns = append(columns, [][3]string{
				{"TIMESTAMP", "'2024-01-01 01:00:00'", "1704067200000"}, {"TIMESTAMPTZ", "'2024-01-01 02:00:00+02'", "1704067200000"},
				{"NUMERIC", "1.230", `"1.230"`}, {"JSONB", `'{"a":1}'`, `"{\"a\": 1}"`}, {"INT[]", "'{1,2}'", `"{1,2}"`}, {"REAL", "0.1", "0.1"},
				{"UUID", "'00000000-0000-0000-0000-000000000001'", `"00000000-0000-0000-0000-000000000001"`},
			}...)
		case "MySQL":
			f.exec("SET sql_mode = ''")
			f.url += "&zeroDateTimeBehavior=CONVERT_TO_NULL"
			columns = append(columns, [][3]string{
				{"DATETIME", "'2024-01-01 01:00:00'", "1704067200000"}, {"TIMESTAMP NULL", "'2024-01-01 00:00:00'", "1704067200000"},
				{"BIGINT UNSIGNED", "18446744073709551615", "18446744073709551615"}, {"INT UNSIGNED", "4294967295", "4294967295"},
				{"ENUM('a', 'b')", "'b'", `"b"`}, {"YEAR", "2024", "2024"}, {"FLOAT", "0.1", "0.1"}, {"DATE", "'0000-00-00'", "null"},
			}...)
		default:
			columns = append(columns, [][3]string{
				{"TIMESTAMP", "'2024-01-01T02:00:00+02:00'", "1704067200000"}, {"DATETIME", "1704067200", "1704067200000"},
				{"DATETIME", "1704067200001", "1704067200001"},
			}...)
		}
		definitions, literals, want := "id INTEGER NOT NULL PRIMARY KEY", "1", `{"id":1`
		for i, c := range columns {
			definitions, literals = definitions+fmt.Sprintf(", c%d %s", i, c[0]), literals+", "+c[1]
			want += fmt.Sprintf(`,"c%d":%s`, i, c[2])
		}
		f.exec("CREATE TABLE $T ("+definitions+")", "INSERT INTO $T VALUES ("+literals+")")
		s := f.source("mode=bulk", "table.whitelist=$T", "db.timezone=Europe/Vienna")
		f.equal(f.plain(s.poll()), want+"}")
		f.equal(f.plain(s.poll()), want+"}")

		// With a parameter, MySQL sends values in another protocol.
		s = f.source("mode=incrementing", "table.whitelist=$T", "db.timezone=Europe/Vienna")
		s.offsets[fmt.Sprint(map[string]any{"table": f.table})] = map[string]any{"incrementing": int64(0)}
		f.equal(f.plain(s.poll()), want+"}")

		fitted := f.source("mode=bulk", "table.whitelist=$T", "numeric.mapping=best_fit").poll()[0]
		f.equal(fmt.Sprintf("%#v", fitted.Value.(*connect.Struct).Get("c4")), "-12.5")
	})
}

func TestTablesAreSpreadOverTasks(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		odd := f.table + "_c `\"; --"
		f.exec("CREATE TABLE $T_a (id INT)", "CREATE TABLE $T_b (id INT)", "CREATE TABLE "+f.db.Quote(odd)+" (id INT)",
			"CREATE TABLE $T_skip (id INT)", "CREATE VIEW $T_view AS SELECT 1 AS id", "INSERT INTO "+f.db.Quote(odd)+" VALUES (7)")
		pairs := []string{"mode=bulk", `table.include.list=(\w+\.)?$T_.*`, "table.blacklist=$T_skip"}
		tasks, err := jdbc.Source{}.Split(f.Context(), f.env(jdbc.Source{}, pairs...), 2)
		if err != nil || len(tasks) != 2 || strings.Count(fmt.Sprint(tasks), f.table) != 3 {
			f.Fatal(tasks, err)
		}
		s := f.source(append(pairs, "klamm.tables="+tasks[0]["klamm.tables"])...)
		f.equal(s.ids()+"|"+s.ids(), "|7")
	})
}

func TestASourceNamesWhatIsWrong(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT, name VARCHAR(9) NOT NULL)", "INSERT INTO $T VALUES (1, 'x')")
		f.fails(f.source("mode=bulk", "table.whitelist=nothing").open(), `no table "nothing"`)
		f.fails(f.source("mode=incrementing", "table.whitelist=$T").open(), f.table, "incrementing.column.name")
		f.fails(f.source("mode=incrementing", "table.whitelist=$T", "incrementing.column.name=id").open(), "validate.non.null=false")
		f.fails(f.source("mode=bulk", "query=SELECT nothing FROM $T", "topic.prefix=q").open(), "the query", "nothing")
		s := f.source("mode=incrementing", "table.whitelist=$T", "incrementing.column.name=name")
		err := s.open()
		if err == nil {
			_, err = s.Poll(f.Context())
		}
		f.fails(err, "incrementing.column.name: a value is no int64")
	})
}

func TestConfigurationsAreCheckedWithoutShowingSecrets(t *testing.T) {
	f := &fixture{T: t, url: "jdbc:sqlite:x.db"}
	for want, pairs := range map[string][]string{
		"connection.url: ":        {"mode=bulk", "connection.url=jdbc:oracle:thin:me/secret@host"},
		"connection.password":     {"mode=bulk", "connection.url=jdbc:postgresql://me:secret@host/db"},
		"timestamp.column.name: ": {"mode=timestamp"},
		"only one statement":      {"mode=bulk", "topic.prefix=t", "query=SELECT 1) t; ATTACH 'other.db' AS o; SELECT * FROM (SELECT 1"},
		"timestamp.granularity: ": {"mode=bulk", "timestamp.granularity=picos_long"},
		"db.timezone: ":           {"mode=bulk", "db.timezone=Mars"},
	} {
		_, err := jdbc.Source{}.Definition().Parse(f.properties(pairs...))
		if f.fails(err, want); strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%v shows the password", err)
		}
	}
	env := f.env(jdbc.Source{}, "mode=bulk")
	env.CheckPath = func(path string) error { return errors.New("not allowed: " + path) }
	f.fails(jdbc.Source{}.Check(t.Context(), env), "not allowed", "x.db")
	f.url = "jdbc:postgresql://127.0.0.1:1/db?sslfactory=com.example.Mine"
	_, err := jdbc.Source{}.Definition().Parse(f.properties("mode=bulk"))
	f.fails(err, "sslfactory is not supported")
}

func TestAServerThatHangsUpIsAnOutage(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_ = conn.Close()
		}
	}()
	for _, scheme := range []string{"postgresql", "mysql"} {
		f := &fixture{T: t, url: fmt.Sprintf("jdbc:%s://%s/db?password=secret", scheme, listener.Addr())}
		err := f.source("mode=bulk").open()
		if !connect.IsRetriable(err) || !strings.Contains(err.Error(), listener.Addr().String()) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", scheme, err)
		}
	}
}

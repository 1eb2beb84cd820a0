package jdbc_test

import "testing"

func TestAValueThatItsFieldWouldChangeStopsTheSourceUntilASettingDecides(t *testing.T) {
	const warn = "klamm.rounded.values=warn"

	eachDatabase(t, func(f *fixture) {
		for _, c := range []struct{ database, column, value, problem, setting string }{
			{"", f.pick("TIMESTAMP", "", "DATETIME(6)"), "'2024-01-01 00:00:00.000001'", "more digits", "timestamp.granularity=micros_long"},
			{"", f.pick("TIMESTAMP", "", "DATETIME(6)"), "'2024-01-01 00:00:00.000001'", "more digits", "timestamp.granularity=connect_logical"},
			{"", "TIME(6)", "'01:02:03.000004'", "more digits", warn},
			{"SQLite", "DATE", "'2024-01-01 12:00:00'", "more digits", warn},
			{"SQLite", "DECIMAL(6, 2)", "1.239", "are rounded", warn},
			{"SQLite", "TEXT", "CAST(x'4dfc' AS TEXT)", "not UTF-8", warn},
		} {
			if c.database != "" && c.database != f.db.Name {
				continue
			}

			f.exec("DROP TABLE IF EXISTS $T", "CREATE TABLE $T (id INT, v "+c.column+")", "INSERT INTO $T VALUES (1, "+c.value+")")
			s := f.source("mode=bulk", "table.whitelist=$T")
			err := s.open()
			if err == nil {
				_, err = s.Poll(f.Context())
			}
			s.crash()
			f.fails(err, "column v", c.problem)

			s = f.source("mode=bulk", "table.whitelist=$T", c.setting)
			f.equal(s.ids(), "1")
			s.crash()
		}
	})
}

func TestAZeroDateStopsTheSource(t *testing.T) {
	eachServer(t, func(f *fixture) {
		if f.db.Name != "MySQL" {
			return
		}

		f.exec("SET sql_mode = ''", "CREATE TABLE $T (day DATE)", "INSERT INTO $T VALUES ('0000-00-00')")
		s := f.source("mode=bulk", "table.whitelist=$T")
		s.watch()
		_, err := s.Poll(f.Context())
		f.fails(err, "the date is zero")
	})
}

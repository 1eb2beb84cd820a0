package jdbc_test

import (
	"testing"

	"github.com/klamm/klamm/connect"
)

func TestATableWithoutTheRecordsKeyIsOnlyAppendedTo(t *testing.T) {
	for name, columns := range map[string]string{
		"no key":         "id INT, name VARCHAR(9)",
		"its own key":    "n SERIAL PRIMARY KEY, id INT, name VARCHAR(9)",
		"a wider key":    "id INT, name VARCHAR(9), PRIMARY KEY (id, name)",
		"a unique field": "id INT, name VARCHAR(9) UNIQUE",
	} {
		t.Run(name, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				f.exec("CREATE TABLE $T ("+columns+")", "INSERT INTO $T (id, name) VALUES (1, 'a')")
				f.eventSink().stopsAt(f.event("t", person, 0), "history", "truncate.enabled")

				s := f.eventSink()
				f.equal(s.put(f.event("r", person, 2, "b"), f.event("c", person, 3, "c")), "")
				s.stopsAt(f.event("u", person, 1, "d"), "an update", "insert.mode=insert", "primary key")
				s.stopsAt(f.event("d", person, 1), "a delete", "delete.enabled=false")
				s.stopsAt(tombstone(f.event("d", person, 1)), "a delete")
				s.stopsAt(f.event("t", person, 0), "truncate.enabled")
				f.eventSink("insert.mode=update").stopsAt(f.event("d", person, 1), "a delete")

				s = f.eventSink("insert.mode=insert", "delete.enabled=false", "truncate.enabled=false")
				f.equal(s.put(f.event("u", person, 4, "d"), f.event("d", person, 1), f.event("t", person, 0)), "")
				f.equal(f.rows("SELECT id, name FROM $T"), "1,a 2,b 3,c 4,d")
			})
		})
	}
}

func TestAColumnWithTheNameOfAnExcludedKeyIsNotTheRecordsKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT PRIMARY KEY, name VARCHAR(9))", "INSERT INTO $T VALUES (1, 'a')")
		s := f.eventSink("field.exclude.list=id")
		s.stopsAt(f.event("t", person, 0), "history")
		s.stopsAt(f.event("d", person, 1), "field.exclude.list")
		f.equal(f.rows("SELECT * FROM $T"), "1,a")
	})
}

func TestExtractedRowsNeverChangeATableWithoutTheirKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT, name VARCHAR(9))", "INSERT INTO $T VALUES (1, 'a')")
		r := f.keyed(1, "b")
		r.ValueSchema = &connect.Schema{Type: connect.TypeStruct, Name: "shop.t.Value", Fields: person.Fields}

		for _, r := range []connect.Record{r, tombstone(r)} {
			_, err := f.put(nil, r)
			f.fails(err, "history", "insert.mode=insert")
		}
		rejected, _ := f.put([]string{"insert.mode=insert"}, tombstone(r))
		f.contains(rejected[1], "tombstone")
		f.equal(f.rows("SELECT * FROM $T"), "1,a")
	})
}

func TestATableIsFollowedOnceItHasTheRecordsKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id INT, name VARCHAR(9))")
		s := f.eventSink()
		f.equal(s.put(f.event("c", person, 1, "a")), "")

		f.exec("CREATE UNIQUE INDEX $T_id ON $T (id)")
		f.equal(s.put(f.event("u", person, 1, "b")), "")
		f.equal(f.rows("SELECT * FROM $T"), "1,b")

		f.equal(f.eventSink().put(f.event("t", person, 0), f.event("c", person, 2, "c")), "")
		f.equal(f.rows("SELECT * FROM $T"), "2,c")
	})
}

func TestANewTaskTruncatesACopy(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.equal(f.eventSink().put(f.event("c", person, 1, "a")), "")
		f.equal(f.eventSink().put(f.event("t", person, 0)), "")
		f.equal(f.rows("SELECT COUNT(*) FROM $T"), "0")
	})
}

package jdbc_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

// putRejecting checks that exactly the records with these offsets are bad.
func (f *fixture) putRejecting(offsets string, pairs []string, records ...connect.Record) {
	f.Helper()
	rejected, err := f.put(pairs, records...)
	if got := fmt.Sprint(slices.Sorted(maps.Keys(rejected))); err != nil || got != offsets {
		f.Errorf("rejected %.500v, and failed with %.500v; want %s", rejected, err, offsets)
	}
}

func TestOnlyTheRowsThatViolateADeferredConstraintAreBad(t *testing.T) {
	node := structOf("id", int32s, "parent", &connect.Schema{Type: connect.TypeInt32, Optional: true})

	for _, pairs := range [][]string{{"insert.mode=insert", "pk.mode=none"}, upserts} {
		eachDatabase(t, func(f *fixture) {
			if f.db.Name == "MySQL" { // it defers nothing
				return
			}
			f.url += f.pick("?foreign_keys=true", "&", "")
			f.exec("CREATE TABLE $T (id int PRIMARY KEY, parent int REFERENCES $T DEFERRABLE INITIALLY DEFERRED)")

			// 1 comes before its parent, 4 and 6 refer to each other, and 7 is the child of a bad row.
			var records []connect.Record
			for i, parent := range []any{int32(3), int32(99), nil, int32(6), int32(98), int32(4), int32(2)} {
				records = append(records, f.record(node, i+1, parent))
			}

			f.putRejecting("[2 5 7]", pairs, records...)
			f.equal(f.rows("SELECT id FROM "+f.table), "1 3 4 6")
		})
	}
}

func TestARowThatATriggerRefusesIsBad(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec("CREATE TABLE $T (id int PRIMARY KEY, name text)", f.pick(
			"CREATE TRIGGER $T_two BEFORE INSERT ON $T WHEN NEW.id = 2 BEGIN SELECT RAISE(ABORT, 'no'); END",
			"CREATE FUNCTION $T_two() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END'",
			"CREATE TRIGGER $T_two BEFORE INSERT ON $T FOR EACH ROW IF NEW.id = 2 THEN SIGNAL SQLSTATE '45000'; END IF"))
		if f.db.Name == "PostgreSQL" {
			f.exec("CREATE TRIGGER two BEFORE INSERT ON $T FOR EACH ROW WHEN (NEW.id = 2) EXECUTE FUNCTION $T_two()")
		}

		f.putRejecting("[2]", upserts, f.record(person, 1, "a"), f.record(person, 2, "b"), f.record(person, 3, "c"))
		f.equal(f.rows("SELECT id FROM "+f.table), "1 3")
	})
}

func TestNamesFollowTheRulesOfTheirDatabase(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		var records []connect.Record
		for i, name := range []string{"a", strings.Repeat("é", 31), strings.Repeat("ü", 64), strings.Repeat("b", 65), "c ", "d😀"} {
			records = append(records, f.record(structOf("id", int32s, name, texts), i, "a"))
		}

		f.putRejecting(f.pick("[]", "[2 3]", "[3 4 5]"), upserts, records...)
	})
}

func TestARecordWithMoreFieldsThanATableHoldsIsBad(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		fields, values := []any{"id", int32s}, []any{}
		for i := range 2100 {
			fields = append(fields, fmt.Sprint("c", i), int32s)
			values = append(values, int32(i))
		}

		f.putRejecting("[1]", upserts, f.record(structOf(fields...), 1, values...), f.record(person, 2, "a"))
	})
}

func TestAKeyOfManyTextsFitsAnIndex(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		wide := structOf("id", int32s, "a", texts, "b", texts, "c", texts, "d", texts)
		f.mustPut([]string{"insert.mode=upsert", "pk.mode=record_value", "pk.fields=id,a,b,c,d"}, f.record(wide, 1, "a", "b", "c", "d"))
	})
}

func TestARowLargerThanAPacketIsBad(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		if f.db.Name != "MySQL" {
			return
		}

		var limit int
		if err := f.db.QueryRow("SELECT @@max_allowed_packet").Scan(&limit); err != nil {
			f.Fatal(err)
		}

		large := f.record(person, 2, strings.Repeat("x", limit+1))
		f.putRejecting("[2]", upserts, f.record(person, 1, "a"), large, f.record(person, 3, "c"))
		f.equal(f.rows("SELECT id FROM "+f.table), "1 3")
	})
}

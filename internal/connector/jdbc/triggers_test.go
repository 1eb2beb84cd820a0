package jdbc_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func TestATriggerRejectsARecordWithAnyCodeThatIsNotAboutRights(t *testing.T) {
	for statement, fails := range map[string]string{
		"RAISE EXCEPTION 'no' USING ERRCODE = 'AB123'":    "",
		"RAISE feature_not_supported":                     "",
		"ASSERT false":                                    "",
		"SELECT 1 INTO STRICT NEW.id WHERE false":         "",
		"RAISE insufficient_privilege":                    "42501",
		"PERFORM * FROM a_table_that_the_trigger_expects": "42P01",
	} {
		eachServer(t, func(f *fixture) {
			if f.db.Name != "PostgreSQL" {
				f.Skip("it needs PostgreSQL")
			}

			f.exec("CREATE TABLE $T (id int PRIMARY KEY, name text)",
				"CREATE FUNCTION $T() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN "+statement+"; RETURN NEW; END$$",
				"CREATE TRIGGER refuse BEFORE INSERT ON $T FOR EACH ROW WHEN (NEW.name = 'bad') EXECUTE FUNCTION $T()")

			pairs := []string{"insert.mode=insert"}
			rejected, err := f.put(pairs, f.record(person, 1, "a"), f.record(person, 2, "bad"), f.record(person, 3, "c"))
			offsets := slices.Sorted(maps.Keys(rejected))

			if fails != "" {
				f.fails(err, fails)
				f.equal(fmt.Sprint(offsets), "[]")
				return
			}

			if err != nil {
				f.Errorf("%s: %v", statement, err)
			}
			f.equal(fmt.Sprint(offsets, " ", f.rows("SELECT * FROM $T")), "[2] 1,a 3,c")
		})
	}
}

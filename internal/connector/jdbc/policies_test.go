package jdbc_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestRowLevelSecurityRejectsARecordOnlyIfItIsToBlame(t *testing.T) {
	const (
		byName  = "CREATE POLICY named ON $T USING (name <> 'bad')"
		inserts = "CREATE POLICY inserts ON $T FOR INSERT WITH CHECK (name <> 'bad')"
		reads   = "CREATE POLICY reads ON $T FOR SELECT USING (true)"
		odd     = "CREATE POLICY odd ON $T AS RESTRICTIVE USING (id <> 2)"
		shut    = "CREATE POLICY shut ON $T AS RESTRICTIVE USING (false)"
		tenant  = "CREATE POLICY tenant ON $T USING (id % 2 = current_setting('app.tenant', true)::int)"
		audit   = `CREATE TABLE $T_log (id int); ALTER TABLE $T_log ENABLE ROW LEVEL SECURITY; GRANT ALL ON $T_log TO $T;
			CREATE FUNCTION $T() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO $T_log VALUES (1); RETURN NEW; END';
			CREATE TRIGGER audit BEFORE INSERT ON $T FOR EACH ROW EXECUTE FUNCTION $T()`
	)

	cases := []struct {
		mode  string
		setup []string
		want  string // the rejected offsets and the rows
		fails string
	}{
		{mode: "insert", setup: []string{inserts}, want: "[2] 1,a 3,c"},
		{mode: "upsert", setup: []string{byName}, want: "[2] 1,a 3,c"},
		{mode: "update", setup: []string{byName, "INSERT INTO $T VALUES (1, 'old'), (2, 'old')"}, want: "[2] 1,a 2,old"},
		{mode: "upsert", setup: []string{byName, "INSERT INTO $T VALUES (3, 'bad')"}, want: "[2 3] 1,a 3,bad"},
		{mode: "insert", setup: []string{"CREATE POLICY open ON $T TO $T USING (true)", odd}, want: "[2] 1,a 3,c"},
		{mode: "insert", setup: []string{tenant, "ALTER USER $T SET app.tenant = 1"}, want: "[2] 1,a 3,c"},

		{mode: "insert", setup: []string{byName, "REVOKE INSERT ON $T FROM $T"}, fails: "42501"},
		{mode: "insert", fails: "a policy for INSERT"},
		{mode: "insert", setup: []string{tenant}, fails: "a policy for INSERT"},
		{mode: "insert", setup: []string{"CREATE POLICY other ON $T TO pg_monitor USING (id > 0)"}, fails: "a policy for INSERT"},
		{mode: "insert", setup: []string{"CREATE POLICY boss ON $T USING (current_user = 'boss')"}, fails: "a policy for INSERT"},
		{mode: "insert", setup: []string{byName + " WITH CHECK (false)"}, fails: "a policy for INSERT"},
		{mode: "insert", setup: []string{byName, shut}, fails: "a policy for INSERT"},
		{mode: "upsert", setup: []string{inserts}, fails: "a policy for SELECT"},
		{mode: "upsert", setup: []string{inserts, reads, "INSERT INTO $T VALUES (1, 'old')"}, fails: "a policy for UPDATE"},
		{mode: "insert", setup: []string{byName, audit}, fails: "42501"},
	}

	for _, c := range cases {
		eachServer(t, func(f *fixture) {
			if f.db.Name != "PostgreSQL" {
				f.Skip("it needs PostgreSQL")
			}

			// Each task runs as a user who does not own the table.
			f.exec("CREATE TABLE $T (id int PRIMARY KEY, name text)", "ALTER TABLE $T ENABLE ROW LEVEL SECURITY",
				"CREATE USER $T PASSWORD 'pw'", "GRANT ALL ON $T TO $T")
			f.exec(c.setup...)

			pairs := []string{
				"connection.user=$T", "connection.password=pw", "insert.mode=" + c.mode, "pk.mode=record_key", "pk.fields=id",
			}
			rejected, err := f.put(pairs, f.record(person, 1, "a"), f.record(person, 2, "bad"), f.record(person, 3, "c"))
			offsets := slices.Sorted(maps.Keys(rejected))

			if c.fails != "" {
				f.fails(err, c.fails)
				f.equal(fmt.Sprint(offsets), "[]")
				return
			}

			if err != nil || !strings.Contains(rejected[2], "42501") {
				f.Errorf("%v: rejected %v, and failed with %v", c.setup, rejected, err)
			}
			f.equal(fmt.Sprint(offsets, " ", f.rows("SELECT * FROM $T")), c.want)
		})
	}
}

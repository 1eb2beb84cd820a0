package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/postgres"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

const (
	filtered  = "publication.autocreate.mode=filtered"
	allTables = "publication.autocreate.mode=all_tables"
	viaRoot   = "publish.via.partition.root=true"
	parts     = `CREATE TABLE parts (id int PRIMARY KEY, name text) PARTITION BY RANGE (id);
		CREATE TABLE parts_1 PARTITION OF parts FOR VALUES FROM (0) TO (10)`
	alter = "ALTER PUBLICATION dbz_publication "

	schemaAway = "ALTER SCHEMA public RENAME TO away"
	schemaBack = "ALTER SCHEMA away RENAME TO public"
)

func TestWhatTheLogLeavesOutStopsTheTaskForGood(t *testing.T) {
	const swap = `CREATE TABLE other (id int PRIMARY KEY, name text); INSERT INTO other VALUES (5, 'x');
		ALTER TABLE items RENAME TO old; ALTER TABLE other RENAME TO items`

	for name, c := range map[string]struct{ keys, change, want string }{
		"dropped": {"", "DROP PUBLICATION dbz_publication; INSERT INTO items VALUES (2, 'b')", "publication"},
		"recreated": {
			"", "DROP PUBLICATION dbz_publication; INSERT INTO items VALUES (2, 'b'); CREATE PUBLICATION dbz_publication FOR ALL TABLES",
			"publication",
		},
		"removed":    {filtered, alter + "DROP TABLE items", "public.items has left the publication"},
		"readded":    {filtered, alter + "DROP TABLE items; DELETE FROM items;" + alter + "ADD TABLE items", "has left the publication"},
		"row filter": {filtered, alter + "SET TABLE items WHERE (id > 5), parts, parts_1", "row filter"},
		"columns":    {filtered, alter + "SET TABLE items (id), parts, parts_1", "column list"},
		"operations": {
			"", alter + "SET (publish = 'insert'); DELETE FROM items;" + alter + "SET (publish = 'insert, update, delete')", "options",
		},
		"swapped filtered": {filtered, swap, "public.items was replaced"},
		"swapped":          {allTables, swap, "public.items was replaced"},
		"wider key":        {"", "ALTER TABLE items ALTER id TYPE bigint USING id + 1", "key of public.items"},
		"other key": {
			"", "ALTER TABLE items DROP CONSTRAINT items_pkey, ADD PRIMARY KEY (name)", "key of public.items",
		},
		"truncated partition": {viaRoot, "TRUNCATE parts_1", "public.parts or a partition was truncated"},
		"renamed back":        {"", "ALTER TABLE items RENAME TO away; DELETE FROM away; ALTER TABLE away RENAME TO items", "renamed back"},
		"schema renamed back": {filtered, schemaAway + "; DELETE FROM away.items;" + schemaBack, "public.items was changed while"},
		"renamed back by a new owner": {
			"", `ALTER TABLE items RENAME TO away; DELETE FROM away; ALTER TABLE away RENAME TO items;
				ALTER TABLE items OWNER TO pg_monitor`, "another name",
		},
		"rewritten key": {"", "ALTER TABLE items ALTER id TYPE int USING id + 1", "key of public.items"},
		"unlogged":      {allTables, "ALTER TABLE items SET UNLOGGED", "unlogged"},
		"detached":      {viaRoot, "ALTER TABLE parts DETACH PARTITION parts_1", "partition of public.parts"},
		"reattached": {
			viaRoot, "ALTER TABLE parts DETACH PARTITION parts_1; ALTER TABLE parts ATTACH PARTITION parts_1 DEFAULT", "detached",
		},
		"keyless rows": {
			filtered, "CREATE TABLE parts_x (n int); ALTER TABLE parts_x REPLICA IDENTITY FULL; INSERT INTO parts_x VALUES (1)", "no key",
		},
		"other identity": {
			"", `ALTER TABLE items ALTER name SET NOT NULL; CREATE UNIQUE INDEX by_name ON items (name);
				ALTER TABLE items REPLICA IDENTITY USING INDEX by_name; UPDATE items SET id = 2`, "replica identity",
		},
		"other identity of a partition": {
			viaRoot, `ALTER TABLE parts_1 ALTER name SET NOT NULL; CREATE UNIQUE INDEX by_name ON parts_1 (name);
				ALTER TABLE parts_1 REPLICA IDENTITY USING INDEX by_name; DELETE FROM parts`, "replica identity",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, append(strings.Fields(c.keys), "table.include.list=public.items,public.parts.*")...)
			f.needVersion(15)
			f.exec(items, parts, "INSERT INTO items VALUES (1, 'a'); INSERT INTO parts VALUES (1, 'a')")
			f.Drain()
			f.exec(c.change)
			f.Stops(c.want)
		})
	}
}

func TestASwapByRenameIsCopiedOnceItIsAccepted(t *testing.T) {
	f := newFixture(t, "table.include.list=public.items")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()
	f.exec(`CREATE TABLE other (id int PRIMARY KEY, name text); INSERT INTO other VALUES (1, 'A');
		ALTER TABLE items RENAME TO old; ALTER TABLE other RENAME TO items`)
	f.Stops("public.items was replaced")
	f.Accept()
	f.Expect(f.Until(1), "r[1 A]")

	f.Crash()
	f.exec("DROP TABLE old", "INSERT INTO items VALUES (2, 'b')")
	f.Expect(f.DrainSnapshots(), "c[2 b]")
	f.Shows("public.items was replaced")
}

func TestATruncateThatTheLogLacksStopsTheTaskUnlessTheUserSkipsThem(t *testing.T) {
	for _, options := range []string{"publish_via_partition_root", "publish = 'insert, update, delete'"} {
		f := newFixture(t)
		f.exec(parts, "INSERT INTO parts VALUES (1, 'a')", "CREATE PUBLICATION dbz_publication FOR ALL TABLES WITH ("+options+")")
		f.Drain()
		f.Crash()

		f.exec("TRUNCATE parts_1")
		f.Stops("was truncated")

		f.Set("skipped.operations=t")
		f.Drain()
		f.Shows("was truncated")
		f.Crash()
	}
}

func TestATruncateOfARootIsAnEvent(t *testing.T) {
	f := newFixture(t, viaRoot)
	f.exec(parts, "INSERT INTO parts VALUES (1, 'a')")
	f.Drain()

	for range 2 {
		f.Crash()
		f.exec("TRUNCATE parts")
		f.Expect(f.Drain(), "t")
		f.Expect(f.Drain(), "")
	}
	f.Shows()
}

func TestEachLossOfATableHasToBeAccepted(t *testing.T) {
	f := newFixture(t)
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()

	for _, want := range []string{"r[2 a]", "r[3 a]"} {
		f.exec("ALTER TABLE items ALTER id TYPE int USING id + 1")
		f.Stops("key of public.items")
		f.Accept()
		f.Expect(f.DrainSnapshots(), want)
	}
}

func TestACopyThatFailsStopsTheTask(t *testing.T) {
	f := newFixture(t, "snapshot.select.statement.overrides=public.items",
		"snapshot.select.statement.overrides.public.items=SELECT * FROM items WHERE name <> ''")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()

	f.exec("ALTER TABLE items RENAME name TO title")
	f.Stops("cannot be copied")
	f.Accept()
	f.Expect(f.DrainSnapshots(), "")
}

func TestAfterALossTheUserCanContinueWithACopy(t *testing.T) {
	f := newFixture(t, filtered)
	f.exec(items)
	f.Drain()
	f.exec(alter+"DROP TABLE items", "INSERT INTO items VALUES (1, 'a')")
	f.Stops("klamm.unlogged.changes=warn")

	f.Set("klamm.unlogged.changes=warn")
	f.Expect(f.Until(1), "r[1 a]")
	if !strings.Contains(f.Messages.String(), "connect_changes_missed") {
		t.Errorf("the log is %q", &f.Messages)
	}
}

func TestNewAttachedAndRenamedTablesArriveWhole(t *testing.T) {
	for _, keys := range capturetest.Repetitions(allTables, allTables+" "+viaRoot, viaRoot, "") {
		t.Run(keys, func(t *testing.T) {
			f := newFixture(t, append(strings.Fields(keys), "table.include.list=public.parts.*")...)
			f.exec(parts)
			f.Drain()

			f.exec("CREATE TABLE parts_2 PARTITION OF parts FOR VALUES FROM (10) TO (20); INSERT INTO parts VALUES (11, 'new')")
			f.Expect(f.Drain(), "c[11 new]")
			f.Crash()
			f.Expect(f.DrainSnapshots(), "")

			f.exec(`CREATE TABLE staged (LIKE parts INCLUDING ALL); INSERT INTO staged VALUES (21, 'attached');
				ALTER TABLE parts ATTACH PARTITION staged FOR VALUES FROM (20) TO (30); ALTER TABLE staged RENAME TO parts_3`)
			f.Expect(f.Until(1), "r[21 attached]")

			f.exec(`CREATE TABLE later (id int PRIMARY KEY); INSERT INTO later VALUES (7); ALTER TABLE later RENAME TO parts_like`)
			f.Expect(f.Until(1), "r[7]")

			// Routine work is no reason to stop.
			if !strings.Contains(keys, viaRoot) {
				f.exec("VACUUM FULL parts")
			}
			f.Crash()
			f.Expect(f.DrainSnapshots(), "")
			f.exec("ALTER TABLE parts ADD n int", "GRANT SELECT ON parts TO PUBLIC", "DROP TABLE parts_like",
				"ALTER TABLE parts_1 OWNER TO pg_monitor", "REINDEX TABLE parts_2")
			f.Crash()
			f.Expect(f.DrainSnapshots(), "")

			if !strings.Contains(keys, viaRoot) {
				f.exec("ALTER TABLE parts DETACH PARTITION parts_2; INSERT INTO parts_2 VALUES (12, 'detached')")
				f.Crash()
				f.Expect(f.DrainSnapshots(), "c[12 detached <nil>]")
			}
		})
	}
}

func TestManyTablesAreWatchedWithASmallOffset(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec(items, `DO $$ BEGIN FOR n IN 1..40 LOOP EXECUTE format('CREATE TABLE t%s (); ALTER TABLE t%1$s REPLICA IDENTITY FULL', n);
		END LOOP; END $$`)
	f.Drain()
	f.Crash()
	if text := fmt.Sprint(f.Offset); len(text) > 500 {
		t.Errorf("each batch stores %s", text)
	}

	f.exec("DROP TABLE items", items)
	f.Stops("public.items was replaced")
}

func TestRowsThatAlterTableRewritesAreCopiedAgain(t *testing.T) {
	for _, keys := range capturetest.Repetitions("", viaRoot) {
		f := newFixture(t, strings.Fields(keys)...)
		f.exec(parts, "ALTER TABLE parts ADD n int", "INSERT INTO parts VALUES (1, 'a', 5)")
		f.Drain()

		f.Crash()
		f.exec("ALTER TABLE parts ALTER n TYPE bigint USING n * 10")
		f.Expect(f.DrainSnapshots(), "r[1 a 50]")

		f.exec("ALTER TABLE parts ALTER n TYPE bigint USING n * 10")
		f.Expect(f.Until(1), "r[1 a 500]")
		f.Shows()
		f.Crash()

		f.exec("ALTER TABLE parts ADD state text DEFAULT 'new'")
		f.Expect(f.DrainSnapshots(), "r[1 a 500 new]")
		f.Shows()
		f.Crash()
	}
}

func TestOtherDDLThatChangesRowsGivesACopy(t *testing.T) {
	const moods = "CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE t (id int PRIMARY KEY, m mood[]); INSERT INTO t VALUES (1, '{sad}')"
	for name, c := range map[string]struct{ change, events string }{
		"renamed label":  {"ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'", "r[1 [blue]]"},
		"truncated":      {"TRUNCATE t", "t"},
		"new label":      {"ALTER TYPE mood ADD VALUE 'glad' BEFORE 'sad'", ""},
		"renamed column": {"ALTER TABLE t RENAME m TO n", "r[1 [sad]]"},
		"same name":      {"ALTER TABLE t DROP m, ADD m int", "r[1 <nil>]"},
		"other columns":  {"ALTER TABLE t DROP m, ADD n int; GRANT USAGE ON SCHEMA public TO pg_monitor", ""},
		"added and renamed": {
			"ALTER TABLE t ADD a int; UPDATE t SET a = 2; ALTER TABLE t RENAME a TO b", "u[1 [sad] 2] r[1 [sad] 2]",
		},
		"created and renamed": {
			"CREATE TABLE u (id int PRIMARY KEY, a int); INSERT INTO u VALUES (1, 2); ALTER TABLE u RENAME a TO b", "c[1 2] r[1 2]",
		},
		"new table": {
			"CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 1); ALTER TABLE u ALTER n TYPE int USING 2",
			"c[1 1] r[1 2]",
		},
		"empty table": {"CREATE TABLE u (id int PRIMARY KEY); ALTER TABLE u ADD n int DEFAULT 1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, allTables)
			f.exec(moods)
			f.Drain()
			f.Crash()
			f.exec(c.change)
			f.Expect(f.DrainSnapshots(), c.events)
			f.Shows()
		})
	}
}

func TestAWarningOutlastsTheTaskUntilItsTableIsCopied(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec(items, parts, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()
	f.Crash()
	f.exec("ALTER TABLE items ADD n int DEFAULT 5")
	f.Drain()

	f.Crash()
	f.Signal(`{"type": "execute-snapshot", "data": {"data-collections": ["public.parts_1"]}}`)
	f.DrainSnapshots()
	f.Shows("public.items")

	f.Crash()
	f.Signal(`{"type": "execute-snapshot", "data": {"data-collections": ["public.items"]}}`)
	f.Expect(f.DrainSnapshots(), "r[1 a 5]")
	f.Shows()
}

func TestASchemaThatReturnsStopsTheTaskOnlyAfterChanges(t *testing.T) {
	f := newFixture(t, "schema.include.list=public,shop")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Drain()
	restartAfter := func(statements ...string) []connect.Record {
		f.Crash()
		f.exec(statements...)
		return f.DrainSnapshots()
	}

	f.Expect(restartAfter("CREATE SCHEMA staged; CREATE TABLE staged.t (id int PRIMARY KEY); INSERT INTO staged.t VALUES (7)",
		"ALTER SCHEMA staged RENAME TO shop"), "r[7]")

	restartAfter(schemaAway)
	f.Shows("renamed to away.items")
	f.Expect(restartAfter(schemaBack, "INSERT INTO items VALUES (2, 'b')"), "c[2 b]")

	restartAfter(schemaAway, "UPDATE away.items SET name = 'c' WHERE id = 1")
	f.exec(schemaBack)
	f.Stops("public.items was changed while")

	f.Set("klamm.unlogged.changes=warn")
	f.Expect(f.DrainSnapshots(), "r[1 c] r[2 b]")
	f.Expect(restartAfter(), "")
}

func TestCheckAndTheStartRefuseAnIncompleteLog(t *testing.T) {
	const create = "CREATE PUBLICATION dbz_publication FOR "
	for name, c := range map[string]struct{ keys, setup, want string }{
		"root only":      {"table.include.list=public.items,public.parts", "", "publish.via.partition.root=true"},
		"partition only": {"table.include.list=public.items,public.parts_1 " + viaRoot, "", "publish.via.partition.root=false"},
		"missing":        {"table.include.list=public.items", create + "TABLE parts", "lacks public.items"},
		"row filter":     {"", create + "TABLE parts, items WHERE (id > 1)", "row filter for public.items"},
		"columns":        {"", create + "TABLE parts, items (id)", "public.items.name"},
		"operations":     {"", create + "ALL TABLES WITH (publish = 'insert')", "update (u), delete (d)"},
		"unlogged":       {"table.include.list=public.(items|u)", "CREATE UNLOGGED TABLE u ()", "unlogged table public.u"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, strings.Fields(c.keys)...)
			f.needVersion(15)
			f.exec(items, parts, c.setup)
			f.Fails(postgres.Source{}.Check(f.Ctx, f.Env()), c.want)
			f.Fails(f.Open(f.Env()), c.want)
		})
	}
}

// The log calls such an old row whole, although it has only the key.
func TestTheRootsReplicaIdentityDoesNotTurnALargeValueIntoNull(t *testing.T) {
	f := newFixture(t, viaRoot, "snapshot.mode=no_data")
	f.exec(parts, "ALTER TABLE parts REPLICA IDENTITY FULL, ALTER name SET STORAGE EXTERNAL",
		"INSERT INTO parts VALUES (1, repeat('x', 3000))")
	f.Drain()
	f.exec("UPDATE parts SET id = 2")
	f.Expect(f.Drain(), "d[1 <nil>] -[1] c[2 "+strings.Repeat("x", 3000)+"]")
}

func TestANullKeepsClearOfALaterDefault(t *testing.T) {
	f := newFixture(t)
	f.exec(items)
	f.Drain()
	f.Crash()
	f.exec("INSERT INTO items VALUES (1, NULL)", "ALTER TABLE items ALTER name SET DEFAULT 'later'")

	schema := f.Drain()[0].ValueSchema.Fields[1].Schema.Fields[1].Schema
	if schema.Default != nil {
		t.Errorf("a converter would turn the null into %v", schema.Default)
	}
}

func TestGeneratedColumnsDoNotBreakTheApplicationsUpdates(t *testing.T) {
	const table = "CREATE TABLE %s (id int PRIMARY KEY, n int, twice int GENERATED ALWAYS AS (n * 2) %s); " +
		"ALTER TABLE %[1]s REPLICA IDENTITY FULL"
	f := newFixture(t, filtered, "table.include.list=public.stored")
	f.needVersion(18)
	f.exec(fmt.Sprintf(table, "stored", "STORED"), fmt.Sprintf(table, "virtual", "VIRTUAL"), "INSERT INTO stored VALUES (1, 1)")
	f.Drain()
	f.exec("UPDATE stored SET n = 2")
	f.Expect(f.Drain(), "u[1 1 2][1 2 4]")

	f.Crash()
	f.Set("table.include.list=public.virtual")
	f.Fails(postgres.Source{}.Check(f.Ctx, f.Env()), "public.virtual", "generated column")
	f.Fails(f.Open(f.Env()), "public.virtual", "generated column")

	f.Offset = nil
	f.exec("CREATE PUBLICATION older")
	f.Set("table.include.list=public.stored", "publication.name=older")
	f.Fails(f.Open(f.Env()), "public.stored", "publish_generated_columns")
}

func TestTheStopAtATableWithoutAKeyPromisesNoCopy(t *testing.T) {
	stop := func(t *testing.T) *fixture {
		f := newFixture(t, "table.include.list=public.items")
		f.exec(items, "CREATE TABLE loose (n int)", "ALTER TABLE loose REPLICA IDENTITY FULL", "INSERT INTO loose VALUES (1)")
		f.Drain()
		f.Crash()

		f.Set("table.include.list=public.items,public.loose")
		f.Stops("cannot copy public.loose", "stay missing", "add a primary key", "--surrogate-key")
		return f
	}

	t.Run("accepted", func(t *testing.T) {
		f := stop(t)
		f.Accept()
		f.Expect(f.DrainSnapshots(), "")
		f.Shows("its rows were not copied")
	})
	t.Run("given a key", func(t *testing.T) {
		f := stop(t)
		f.exec("ALTER TABLE loose ADD PRIMARY KEY (n)")
		f.Expect(f.Until(1), "r[1]")
	})
}

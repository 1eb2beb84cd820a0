package pgwire

import "testing"

func TestViewsAreInTheCatalog(t *testing.T) {
	f, c := start(t)
	f.want(ask(c, `CREATE VIEW "public"."a" AS SELECT 1 AS n`), "CREATE VIEW")
	f.want(ask(c, `CREATE VIEW b AS SELECT a.n FROM a`), "CREATE VIEW")
	f.want(ask(c, `ALTER TABLE "public"."a" RENAME TO "first"`), "ALTER TABLE")

	for query, want := range map[string]string{
		`SELECT relname FROM pg_class WHERE relkind = 'v'`:                          "relname [b] [first] SELECT",
		`SELECT count(*) FROM pg_tables WHERE tablename = 'b'`:                      "count [0]",
		`SELECT definition FROM pg_views WHERE viewname = 'b'`:                      "definition [ SELECT a.n FROM first a;]",
		`SELECT pg_get_viewdef('first') = pg_get_viewdef('first'::regclass, true)`:  "?column? [true]",
		`SELECT table_name FROM information_schema.views`:                           "table_name [b] [first] SELECT",
		`SELECT column_name FROM information_schema.columns WHERE table_name = 'b'`: "column_name [n] SELECT",

		`SELECT has_table_privilege('b', 'select') AS r, has_table_privilege('b', 'insert') AS w`: "r,w [true false]",
		`SELECT ev_class::regclass AS v, refobjid::regclass AS input
			FROM pg_depend JOIN pg_rewrite r ON r.oid = objid WHERE deptype = 'n'`: "v,input [b first] SELECT",
	} {
		f.want(ask(c, query), want)
	}

	f.want(ask(c, `CREATE VIEW b AS SELECT 1`), "42P07")
	f.want(ask(c, `DROP MATERIALIZED VIEW b`), "42809")
	f.want(ask(c, `DROP VIEW first`), "2BP01")
	f.want(ask(c, `DROP VIEW first CASCADE`), "DROP VIEW")
	f.want(ask(c, `DROP VIEW b`), "42P01")
}

func TestANameWithItsSchemaIsNeverAQueryOfWith(t *testing.T) {
	f, ksql := start(t)
	standard := connectStandard(t, ksql)
	f.want(ask(standard, `CREATE VIEW a AS SELECT 1 AS n`), "CREATE VIEW")

	for _, name := range []string{`public.a`, `"public"."a"`} {
		f.want(ask(standard, `WITH a AS (SELECT 2 AS n) SELECT a.n FROM `+name), "n [1]")
		f.want(ask(ksql, `WITH b AS (SELECT 3), a AS (SELECT 2 AS n) SELECT n FROM `+name), "n [1]")
	}
}

func TestRollbackFailsIfItCannotUndoAChange(t *testing.T) {
	f, c := start(t)

	for _, change := range []string{"CREATE VIEW a AS SELECT 1", "ALTER VIEW a RENAME TO b", "DROP VIEW b", "CREATE TYPE t AS INT"} {
		f.want(ask(c, "BEGIN"), "BEGIN")
		f.want(ask(c, change), change[:9])
		f.want(ask(c, "SAVEPOINT s"), "SAVEPOINT")
		f.want(ask(c, "ROLLBACK TO s"), "ROLLBACK")
		f.want(ask(c, "ROLLBACK"), "0A000")

		if status := c.PgConn().TxStatus(); status != 'I' {
			t.Errorf("the status after ROLLBACK is %c", status)
		}
	}

	f.want(ask(c, "BEGIN"), "BEGIN")
	f.want(ask(c, "DROP VIEW IF EXISTS b"), "DROP VIEW")
	f.want(ask(c, "ROLLBACK"), "ROLLBACK")
}

package pgwire

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/plan"
)

func (f *fixture) addTopic(name string) {
	_ = f.cluster.CreateTopic(f.t.Context(), name, plan.TopicSpec{Partitions: 1})
	_ = f.cluster.Produce(f.t.Context(), &kgo.Record{Topic: name, Value: []byte(`{"x":7}`)})
}

func TestCatalogIsQueriedLikeAnyRelation(t *testing.T) {
	f, c := start(t)
	f.addTopic("Other-1")

	for _, test := range [][2]string{
		{"SELECT a.attname FROM pg_catalog.pg_attribute a WHERE 1 = 0", "attname SELECT 0"},
		{"SELECT count(*) FROM information_schema.tables", "count [2] SELECT"},
		{"SELECT tablename FROM pg_tables ORDER BY 1 DESC", "tablename [orders] [Other-1] SELECT"},
		{"SELECT attname FROM pg_attribute WHERE attname ILIKE 'n%' OR attname = 'x'", "attname [x] [Note] SELECT"},
		{"SELECT proname FROM pg_catalog.pg_proc", "proname SELECT 0"},
		{"SELECT 1 FROM pg_catalog.pg_nothing", "42P01"},
		{"SELECT 'orders'::regclass || '!' AS a, concat(20::regtype) AS b", "a,b [orders! bigint]"},
		{"SELECT format('%s %I %L %L%%', 20::regtype, 'A', 'b', NULL) AS a", `a [bigint "A" 'b' NULL%]`},
		{"SELECT (SELECT relname FROM pg_class)", "21000"},
		{`SELECT count(*) AS n FROM "ksql".information_schema.tables`, "n [2] SELECT"},
		{`SELECT count(*) AS n FROM "ksql"."public"."orders"`, "n [3] SELECT"},
		{
			`SELECT r, r::text || '!' AS s FROM (SELECT oid::regclass AS r FROM pg_class) c
				WHERE r <> 'orders'::regclass`,
			`r,s ["Other-1" "Other-1"!] SELECT`,
		},
		{
			`SELECT atttypid::regtype, atttypid::regtype::oid AS n FROM pg_attribute
				WHERE attrelid = 'public.orders'::regclass`,
			"atttypid,n [bigint 20] [text 25] SELECT",
		},
		{"SELECT to_regclass('nothing') IS NULL AS a, to_regtype('int[]') AS b", "a,b [true integer[]] SELECT"},
		{"SELECT has_table_privilege('orders', 'select') AS a", "a [true]"},
		{"SELECT has_table_privilege('orders', 'update') AS a", "a [false]"},
		{"SELECT count(*) FROM orders, pg_catalog.pg_attribute WHERE attnum = id", "count [3] SELECT"},
		{"SELECT (NULL::int = 1) IS NULL AS standard FROM pg_database", "standard [true] SELECT"},
		{
			`SELECT relname, attname FROM pg_attribute LEFT JOIN pg_class ON oid = attrelid AND relname = 'orders'
				ORDER BY 2`,
			"relname,attname [orders Note] [orders id] [<nil> x] SELECT",
		},
	} {
		f.want(ask(c, test[0]), test[1])
	}

	const byPosition = "SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum = $2"
	f.want(ask(c, byPosition, "orders", 2), "attname [Note]")
	f.wantPart(ask(c, "SELECT 'nothing'::regclass"), `nothing has the name "nothing"`)
	f.wantPart(ask(c, `SELECT relname COLLATE "de_DE" FROM pg_catalog.pg_class`), "the collation de_DE is not supported")
}

func TestTopicsMayHaveTheNamesOfCatalogTables(t *testing.T) {
	f, c := start(t)
	f.addTopic("pg_class")
	f.addTopic("pg_index")

	for _, name := range []string{"pg_index", "public.pg_class", `"pg_class"`, "`pg_class`"} {
		f.want(ask(c, "SELECT x FROM "+name), "x [7] SELECT")
	}
	f.want(ask(c, "SELECT count(*) FROM pg_class"), "count [3] SELECT")
	f.want(ask(c, "SELECT count(*) FROM pg_catalog.pg_index"), "count [0] SELECT")
}

// watched is a cluster that counts the reads of the topic "other".
type watched struct {
	followed
	reads *atomic.Int64
}

func (w watched) Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	return w.followed.Read(ctx, spans, func(r *kgo.Record) error {
		if r.Topic == "other" {
			w.reads.Add(1)
		}
		return each(r)
	})
}

func TestCatalogSamplesOnlyTheTopicsThatAQueryAsksAbout(t *testing.T) {
	var reads atomic.Int64
	f, c := startWith(t, func(f *fixture) {
		e := engine.New(engine.Options{Store: catalog.InMemory()})
		f.server.Open = func(context.Context, string, string) (*engine.Session, func(), error) {
			return e.NewSession(watched{f.cluster, &reads}), func() {}, nil
		}
	})
	f.addTopic("other")

	for _, from := range []string{
		"information_schema.columns WHERE table_name = 'orders'",
		"pg_attribute WHERE attrelid = 'orders'::regclass AND attnum > 0",
		"pg_class c LEFT JOIN pg_attribute a ON a.attrelid = c.oid WHERE c.relname IN ('orders')",
		`pg_namespace n JOIN pg_class c ON c.relnamespace = n.oid JOIN pg_attribute a ON a.attrelid = c.oid
			JOIN pg_type t ON t.oid = a.atttypid WHERE c.relname LIKE 'ord%'`,
	} {
		f.want(ask(c, "SELECT count(*) FROM "+from), "count [2] SELECT")
		if reads.Swap(0) > 0 {
			t.Errorf("the other topic was read for %s", from)
		}
	}

	// This is how psql asks for the columns of publications, whenever it describes a table.
	f.want(ask(c, `SELECT CASE WHEN pr.prattrs IS NOT NULL THEN (
		SELECT string_agg(attname, ', ') FROM generate_series(0, array_upper(pr.prattrs, 1)) s, pg_attribute
		WHERE attrelid = pr.prrelid AND attnum = prattrs[s]) END AS names FROM pg_publication_rel pr`), "names SELECT 0")
	if reads.Swap(0) > 0 {
		t.Error("the other topic was read for the publications")
	}

	f.want(ask(c, "SELECT count(*) FROM pg_attribute"), "count [3] SELECT")
	if reads.Load() == 0 {
		t.Error("the other topic was never read")
	}
}

func TestCopyInBinary(t *testing.T) {
	f, c := start(t)

	var out bytes.Buffer
	const sql = `COPY (SELECT id, Note FROM orders WHERE id = 3) TO STDOUT (FORMAT "binary")`
	if _, err := c.PgConn().CopyTo(t.Context(), &out, sql); err != nil {
		t.Fatal(err)
	}

	zeros := func(n int) string { return strings.Repeat("\x00", n) }
	row := "\x00\x02" + zeros(3) + "\x08" + zeros(7) + "\x03" + "\xff\xff\xff\xff"
	f.want(out.String(), "PGCOPY\n\xff\r\n\x00"+zeros(8)+row+"\xff\xff")
}

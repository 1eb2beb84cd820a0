package sql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// wrapped puts a query into a template, and that again, 60 times.
func wrapped(query, template string) string {
	for range 60 {
		query = strings.Replace(template, "?", query, 1)
	}

	return query
}

func TestShortQueriesThatDoubleWithEachLevelEndQuickly(t *testing.T) {
	doubling := "WITH q0 AS (SELECT 1 AS x)"
	for i := range 60 {
		doubling += fmt.Sprintf(", q%d AS (SELECT a.x FROM q%d a, q%[2]d b)", i+1, i)
	}

	cluster := &sqltest.Cluster{}
	produceLines(t, cluster, "numbers", `1 - {"x": 0}`)
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)

	sums := wrapped("SELECT x FROM numbers", "SELECT x + x AS x FROM (?)")
	for sql, want := range map[string]string{
		doubling + " SELECT * FROM q60":                                                       "more than 1000 sources",
		wrapped("SELECT 1", "SELECT COUNT(*) OVER (ORDER BY (?) RANGE 1 PRECEDING)"):          "more than 1000 sources",
		wrapped("SELECT 1", "SELECT 1 WHERE ((?), 1) < (2, 2)"):                               "more than 1000 sources",
		sums + " WHERE x = 0":                                                                 "\n0\n",
		"SELECT (" + wrapped("SELECT n.x", "SELECT x + x AS x FROM (?)") + ") FROM numbers n": "\n0\n",
		sums + " EMIT CHANGES":                                                                "more than 2000 parts",
	} {
		if got := show(t.Context(), s, syntax.Text{SQL: sql}); !strings.Contains(got, want) {
			t.Errorf("%.80s: want %q in %.300s", sql, want, got)
		}
	}
}

func TestATopicWithADotComesBeforeTheSchemaPublic(t *testing.T) {
	cluster := &sqltest.Cluster{}
	produceLines(t, cluster, "public.users", `1 - {"x": "dotted"}`)
	produceLines(t, cluster, "users", `1 - {"x": "plain"}`)
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)

	for from, want := range map[string]string{"public.users": "dotted", `public."users"`: "plain"} {
		if got := show(t.Context(), s, syntax.Text{SQL: "SELECT x FROM " + from}); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in %s", from, want, got)
		}
	}
}

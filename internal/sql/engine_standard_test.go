package sql_test

import (
	"testing"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func TestOnlyWhatComesFromPostgresRaisesTheVersionOfAPlan(t *testing.T) {
	for _, c := range []struct {
		dialect, expression string
		want                int
	}{
		{"ksql", "amount * 2 > 1 IS TRUE AND customer ILIKE 'a%'", 1},
		{"ksql", "now()", 1},
		{"ksql", "date_trunc('day', ROWTIME)", 3},
		{"ksql", "now() - INTERVAL '1 day'", 3},
		{"ksql", "INTERVAL '1 day' > INTERVAL '1 hour'", 3},
		{"ksql", "id = ANY (ARRAY[1])", 3},
		{"standard", "customer", 3},
	} {
		s := shopSession(t)
		show(t.Context(), s, syntax.Text{SQL: "SET 'klamm.dialect' = '" + c.dialect + "'"})

		sql := "CREATE STREAM copy AS SELECT id, " + c.expression + " AS x FROM orders"
		result, err := s.Run(t.Context(), syntax.Text{SQL: sql})
		if err != nil {
			t.Fatal(err)
		}

		stored, _ := s.Store.Current()
		if got := stored.Queries[result.(*engine.Status).QueryID].Plan.Version; got != c.want {
			t.Errorf("%s has version %d instead of %d", c.expression, got, c.want)
		}
	}
}

func TestAStatementKeepsTheDialectInWhichItWasParsed(t *testing.T) {
	s := shopSession(t)
	statement, err := s.Parse(t.Context(), syntax.Text{SQL: "SELECT SUM(id) FROM orders"})
	if err != nil {
		t.Fatal(err)
	}

	show(t.Context(), s, syntax.Text{SQL: "SET 'klamm.dialect' = 'standard'"})
	result, err := s.Execute(t.Context(), statement, nil)
	if err != nil {
		t.Fatal(err)
	}

	if got := result.(*engine.Query).Plan.Fields()[0].String(); got != "`KSQL_COL_0` INTEGER" {
		t.Errorf("the column is %s", got)
	}
}

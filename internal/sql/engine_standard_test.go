package sql_test

import (
	"testing"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/syntax"
)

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

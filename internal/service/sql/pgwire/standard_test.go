package pgwire

import (
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// connectStandard returns a second connection to the server of a first one, with the default dialect.
func connectStandard(t *testing.T, first *pgx.Conn) *pgx.Conn {
	config := first.Config()
	config.Database = "postgres"

	c, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTheDatabaseChoosesTheDialectThatResetRestores(t *testing.T) {
	_, ksql := start(t)
	standard := connectStandard(t, ksql)

	isStandard := func(c *pgx.Conn) (is bool) {
		row := c.QueryRow(t.Context(), "SELECT 'a' || NULL IS NULL", pgx.QueryExecModeSimpleProtocol)
		if err := row.Scan(&is); err != nil {
			t.Fatal(err)
		}
		return is
	}
	if isStandard(ksql) || !isStandard(standard) {
		t.Fatal("the database has not chosen the dialect")
	}

	for _, reset := range []string{"RESET klamm.dialect", "RESET ALL", "DISCARD ALL"} {
		if _, err := standard.Exec(t.Context(), "SET klamm.dialect = 'ksql'"); err != nil || isStandard(standard) {
			t.Fatalf("SET has not changed the dialect: %v", err)
		}
		if _, err := standard.Exec(t.Context(), reset); err != nil || !isStandard(standard) {
			t.Errorf("%s has not restored the dialect: %v", reset, err)
		}
	}
}

func TestIntervalsJSONAndArraysAreParameters(t *testing.T) {
	_, first := start(t)
	c := connectStandard(t, first)

	const sql = "SELECT timestamp '2026-01-31' + $1, $1::interval * 2, $2::jsonb -> 'a', 2 = ANY ($3)"
	span := pgtype.Interval{Months: 1, Microseconds: 1000, Valid: true}

	var later time.Time
	var twice pgtype.Interval
	var member []int
	var found bool
	row := c.QueryRow(t.Context(), sql, span, map[string]any{"a": []int{7}}, []int32{1, 2})
	if err := row.Scan(&later, &twice, &member, &found); err != nil {
		t.Fatal(err)
	}

	want := time.Date(2026, 2, 28, 0, 0, 0, 1e6, time.UTC)
	if !later.Equal(want) || twice.Months != 2 || twice.Microseconds != 2000 ||
		len(member) != 1 || member[0] != 7 || !found {
		t.Errorf("got %v, %v, %v and %v", later, twice, member, found)
	}
}

func TestAFailedExpressionHasTheCodeOfPostgres(t *testing.T) {
	_, first := start(t)
	c := connectStandard(t, first)

	for expression, want := range map[string]string{
		"1 / (id - 2)":             "22012",
		"id * 9223372036854775807": "22003",
		`"Note"::int`:              "22P02",
		"sqrt(-id)":                "2201F",
	} {
		_, err := c.Exec(t.Context(), "SELECT "+expression+" FROM orders")
		if got, ok := errors.AsType[*pgconn.PgError](err); !ok || got.Code != want {
			t.Errorf("%s gave %v instead of %s", expression, err, want)
		}
	}
}

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/testing/sqlserver"
)

// runViews keeps all queries as materialized views, and compares them before and after the changes.
func runViews(b benchmark, dir string) {
	session, stop, err := sqlserver.Start(context.Background(), *brokers, filepath.Join(dir, "state"))
	check(err)
	defer stop()

	for table, columns := range b.Tables {
		const declaration = "CREATE TABLE %s (%s) WITH (KAFKA_TOPIC='tpc-table-%[1]s', FORMAT='JSON', PARTITIONS=2)"
		execute(session, fmt.Sprintf(declaration, table, columns))
		load(session.Cluster, "tpc-table-"+table, filepath.Join(dir, table+".json"))
	}

	for _, q := range b.Queries {
		if err := createView(session, q); err != nil {
			verify(fmt.Sprint("create-", q.Number), nil, func() error { return err })
		}
	}
	for _, q := range b.Queries {
		verify(fmt.Sprint("view-", q.Number), q.Rows, func() error { return compareView(session, q.Number, q.Rows) })
	}

	for table := range b.Tables {
		load(session.Cluster, "tpc-table-"+table, filepath.Join(dir, table+".changes"))
	}
	for _, q := range b.Queries {
		want := q.ChangedRows
		verify(fmt.Sprint("changed-view-", q.Number), want, func() error { return compareView(session, q.Number, want) })
	}
}

// createView names the columns, because some queries of TPC-DS have a name twice.
func createView(s *engine.Session, q query) error {
	result, err := s.Run(context.Background(), syntax.Split(q.Text)[0])
	if err != nil {
		return err
	}

	var names []string
	for i := range result.(*engine.Query).Plan.Columns {
		names = append(names, fmt.Sprint("c", i))
	}

	statement := fmt.Sprintf("CREATE MATERIALIZED VIEW q%d (%s) AS %s", q.Number, strings.Join(names, ", "), q.Text)
	if result, err = s.Run(context.Background(), syntax.Split(statement)[0]); err == nil && *explain {
		current, _ := s.Store.Current()
		fmt.Print(current.Queries[result.(*engine.Status).QueryID].Plan.Explain())
	}

	return err
}

// compareView ignores the order, because a view has none.
func compareView(s *engine.Session, number int, want [][]any) error {
	if _, err := s.Run(context.Background(), syntax.Split(fmt.Sprint("REFRESH MATERIALIZED VIEW q", number))[0]); err != nil {
		return err
	}

	rows, err := rowsOf(s, fmt.Sprint("SELECT * FROM q", number), len(want))
	if err != nil {
		return err
	}

	for _, wanted := range want {
		i := slices.IndexFunc(rows, func(row []any) bool { return slices.EqualFunc(row, wanted, isClose) })
		if i < 0 {
			return fmt.Errorf("the view lacks DuckDB's row %v; it has %v", wanted, rows)
		}
		rows = slices.Delete(rows, i, i+1)
	}

	return nil
}

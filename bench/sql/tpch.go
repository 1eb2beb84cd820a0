package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// tpch is what interop/sql/tpc exports beside the rows of the tables.
type tpch struct {
	// Tables has the columns of each table, as CREATE STREAM takes them.
	Tables  map[string]string
	Queries []struct {
		Number int
		Text   string
	}
}

// columnDefinition matches a name and a type such as DECIMAL(15,2).
var columnDefinition = regexp.MustCompile(`(\w+) (\w+(?:\(.*?\))?)`)

// measureTPCH prints what TPC-H's queries cost together, compared with DuckDB. Both engines know the types of the
// columns, and read the same JSON again for each query.
func (b *bench) measureTPCH(ctx context.Context) error {
	const baseScale = 0.1

	dir := filepath.Join(b.Dir, "tpch")
	exported, err := exportTPCH(ctx, dir, baseScale**scale, 0)
	if err != nil {
		return err
	}

	s, records := setup{sql: "SET 'klamm.dialect' = 'standard';"}, 0
	for table, columns := range exported.Tables {
		topic, path := "tpch-"+table, filepath.Join(dir, table+".json")
		count, err := b.produceFile(ctx, topic, path)
		if err != nil {
			return err
		}
		records += count

		s.sql += fmt.Sprintf("CREATE STREAM %s (%s) WITH (KAFKA_TOPIC = '%s');", table, columns, topic)
		s.duckDB += fmt.Sprintf("CREATE VIEW %s AS FROM read_ndjson('%s', columns = {%s});",
			table, path, columnDefinition.ReplaceAllString(columns, "$1: '$2'"))
	}

	var queries []pullQuery
	for _, q := range exported.Queries {
		queries = append(queries, pullQuery{fmt.Sprint("tpch", q.Number), strings.TrimSpace(q.Text)})
	}

	costs, err := b.duel(ctx, s, queries, *passes)
	if err == nil {
		costs.print(fmt.Sprintf("TPC-H, %d queries", len(queries)), records)
	}
	return err
}

// exportTPCH writes streams if share is 0, and otherwise tables with changes to that share of their rows.
func exportTPCH(ctx context.Context, dir string, scale, share float64) (exported tpch, err error) {
	export := exec.CommandContext(ctx, "interop/sql/tpc/suite", "export", dir, fmt.Sprint(share))
	export.Env = append(os.Environ(), fmt.Sprint("SCALE=", scale))
	export.Stderr = os.Stderr
	if err := export.Run(); err != nil {
		return exported, fmt.Errorf("export TPC-H: %w", err)
	}

	text, err := os.ReadFile(filepath.Join(dir, "benchmark.json"))
	if err == nil {
		err = json.Unmarshal(text, &exported)
	}
	return exported, err
}

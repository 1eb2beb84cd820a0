package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const windowHeader = "| view | rows in the partition | one more row, CPU-ms " +
	"| with ten times the rows | ratio |\n|---|--:|--:|--:|--:|"

// windowCalls are the window functions that are measured as views, each over one partition.
var windowCalls = []string{
	"lag(price) OVER (ORDER BY id)",
	"lead(price, 3) OVER (ORDER BY id)",
	"avg(price) OVER (ORDER BY id ROWS 9 PRECEDING)",
	"avg(price) OVER (ORDER BY id RANGE 100 PRECEDING)",
}

// measureWindows prints what it costs to append a row to the partition of a window function, and to publish the result.
func (b *bench) measureWindows(ctx context.Context) error {
	rows := int(10_000 * *scale)

	for i, call := range windowCalls {
		small, err := b.appendCost(ctx, fmt.Sprint("window", i, "-small"), call, rows)
		if err != nil {
			return err
		}
		large, err := b.appendCost(ctx, fmt.Sprint("window", i, "-large"), call, 10*rows)
		if err != nil {
			return err
		}

		fmt.Printf("| `%s` | %d | %.1f | %.1f | %.2f |\n", call, rows, small.Seconds()*1e3, large.Seconds()*1e3,
			large.Seconds()/small.Seconds())
	}

	return nil
}

// appendCost returns the CPU time for one row after some others. Each row gets a cut of its own.
func (b *bench) appendCost(ctx context.Context, name, call string, rows int) (time.Duration, error) {
	const appended = 50

	var lines []byte
	for id := range rows {
		lines = fmt.Appendf(lines, "%d\t{\"price\":%d.25}\n", id, id%97)
	}
	if err := os.WriteFile(filepath.Join(b.Dir, "prices.json"), lines, 0o600); err != nil {
		return 0, err
	}

	s := &viewServer{bench: b, ctx: ctx, dir: b.Dir, name: name, tables: map[string]string{"prices": ""}}
	if s.worker, s.err = s.StartWorker(ctx, s.command("sql", name)...); s.err != nil {
		return 0, s.err
	}
	defer s.worker.Close()

	s.load(".json")
	s.run("CREATE TABLE prices (id INT PRIMARY KEY, price DOUBLE) WITH (KAFKA_TOPIC='"+name+"-prices', FORMAT='JSON');", nil)
	s.run("CREATE MATERIALIZED VIEW v AS SELECT id, "+call+" AS result FROM prices;"+refresh, nil)
	s.settle()

	var script strings.Builder
	for id := rows; id < rows+appended; id++ {
		fmt.Fprintf(&script, "INSERT INTO prices VALUES (%d, 1.5); %s\n", id, refresh)
	}

	cost := s.run(script.String(), nil).CPU
	s.run("DROP MATERIALIZED VIEW v;", nil)
	return cost / appended, s.err
}

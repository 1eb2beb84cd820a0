package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/bench/internal/contest"
)

const duelHeader = "| pull query | records | SQL, CPU-s | DuckDB | SQL/DuckDB | SQL, cores | DuckDB " +
	`| SQL, MiB | DuckDB |
|---|--:|--:|--:|--:|--:|--:|--:|--:|`

// pullQuery is a query that both engines run as it is.
type pullQuery struct{ name, text string }

// setup has the statements that each engine runs before a query.
type setup struct{ sql, duckDB string }

// duelCosts has what some queries have cost each engine together.
type duelCosts struct{ sql, duckDB contest.Cost }

func (c duelCosts) print(title string, records int) {
	cores := func(c contest.Cost) float64 { return float64(c.CPU) / float64(c.Wall) }

	fmt.Printf("| %s | %s | %.2f | %.2f | %.2f | %.1f | %.1f | %d | %d |\n", title, contest.Grouped(records),
		c.sql.CPU.Seconds(), c.duckDB.CPU.Seconds(), float64(c.sql.CPU)/float64(c.duckDB.CPU),
		cores(c.sql), cores(c.duckDB), c.sql.Memory>>20, c.duckDB.Memory>>20)
}

// duel runs queries in both engines, and compares their rows. The engines take turns, so that noise slows both alike,
// and the mean of a query's passes counts.
func (b *bench) duel(ctx context.Context, s setup, queries []pullQuery, passes int) (total duelCosts, err error) {
	sql, err := b.StartWorker(ctx, b.command("sql", queries[0].name)...)
	if err != nil {
		return total, err
	}
	defer sql.Close()

	duckDB, err := b.StartWorker(ctx, *python, "bench/sql/duckdb_worker.py", b.Dir)
	if err != nil {
		return total, err
	}
	defer duckDB.Close()

	for _, q := range queries {
		var ours, theirs []contest.Cost
		for pass := range passes {
			cost, got, err := b.pull(ctx, sql, fmt.Sprint("sql-", q.name, "-", pass), s.sql+q.text)
			if err != nil {
				return total, err
			}
			ours = append(ours, cost)

			cost, want, err := b.pull(ctx, duckDB, fmt.Sprint("duckdb-", q.name, "-", pass), s.duckDB+q.text)
			if err != nil {
				return total, fmt.Errorf("%w; -python must name an interpreter that has the package duckdb", err)
			}
			theirs = append(theirs, cost)

			if !slices.EqualFunc(slices.Concat(got...), slices.Concat(want...), isClose) {
				return total, fmt.Errorf("the results of %s differ: SQL has %v, and DuckDB %v", q.name, got, want)
			}
		}

		addMean(&total.sql, ours)
		addMean(&total.duckDB, theirs)
	}
	return total, nil
}

// addMean adds the mean times of some passes to a total. The best pass of each engine could be from a moment at which a
// shared machine was faster than for any pass of the other.
func addMean(total *contest.Cost, passes []contest.Cost) {
	for _, pass := range passes {
		total.CPU += pass.CPU / time.Duration(len(passes))
		total.Wall += pass.Wall / time.Duration(len(passes))
		total.Memory = max(total.Memory, pass.Memory)
	}
}

// pull makes a worker run a script that ends with a pull query, and returns its cost and its rows.
func (b *bench) pull(ctx context.Context, w *contest.Worker, id, script string) (contest.Cost, [][]any, error) {
	path := filepath.Join(b.Dir, id)
	if err := os.WriteFile(path+".sql", []byte(script), 0o600); err != nil {
		return contest.Cost{}, nil, err
	}

	cost, err := rowOf(ctx, "file", []string{path + ".sql"}).Pass(w, id)
	if err != nil {
		return cost, nil, err
	}
	log.Printf("%s: %.2f CPU-s, %.2f s, %d MiB", id, cost.CPU.Seconds(), cost.Wall.Seconds(), cost.Memory>>20)

	text, err := os.ReadFile(path + ".json")
	if err != nil {
		return cost, nil, err
	}

	var rows [][]any
	if err = json.Unmarshal(text, &rows); err == nil && len(rows) == 0 {
		err = fmt.Errorf("%s has no rows", id)
	}
	return cost, rows, err
}

// isClose allows for sums that were added in another order.
func isClose(a, b any) bool {
	x, isNumber := a.(float64)
	y, _ := b.(float64)
	return a == b || isNumber && math.Abs(x-y) <= 1e-9*math.Abs(x)
}

// produceFile writes the lines of a file to a topic, and returns their number.
func (b *bench) produceFile(ctx context.Context, topic, path string) (int, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}

	data = bytes.TrimSuffix(data, []byte("\n"))
	return b.produce(ctx, topic, bytes.SplitSeq(data, []byte("\n")))
}

// produce writes values to a topic, with their numbers as keys and with the client's default compression. It returns
// how many there were.
func (b *bench) produce(ctx context.Context, topic string, values iter.Seq[[]byte]) (count int, err error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Broker), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return 0, err
	}
	defer cl.Close()

	failure := kgo.AbortingFirstErrPromise(cl)
	for value := range values {
		key := strconv.AppendInt(nil, int64(count), 10)
		cl.Produce(ctx, &kgo.Record{Topic: topic, Key: key, Value: value}, failure.Promise())
		count++
	}

	return count, errors.Join(cl.Flush(ctx), failure.Err())
}

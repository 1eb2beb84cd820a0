package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/bench/internal/contest"
)

const queryHeader = "| workload | input records | SQL, records/CPU-s | Flink | SQL/Flink | Go | SQL/Go " +
	`| SQL, MiB | Flink, MiB | SQL/Flink | Go, MiB | equal results |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|`

const memoryHeader = `| aggregate | input records | MiB | ten times the records, MiB | ratio |
|---|--:|--:|--:|--:|`

// events has the number of events of all kinds for each row, chosen so that a pass takes Flink a few seconds.
var events = map[string]int{
	"q1": 1_000_000, "q2": 2_000_000, "q3": 4_000_000, "q5": 1_000_000, "q7": 2_000_000, "q8": 2_000_000, "q11": 500_000,
	"memory": 500_000, "orders": 2_000_000, "changing": 1_000_000,
}

// fewEvents is the input of the passes that show what it costs to plan, start and end a query.
const fewEvents = 1000

// minRounds is how often SQL and Flink at least take turns at a query.
const minRounds = 3

func scaled(row string) int { return int(float64(events[row]) * *scale) }

// measure prints a row.
func (b *bench) measure(ctx context.Context, name string) error {
	if q, ok := contest.Queries[name]; ok {
		return b.measureQuery(ctx, name, q)
	}

	switch name {
	case "orders":
		b.startTable(duelHeader)
		return b.measureOrders(ctx)
	case "tpch":
		b.startTable(duelHeader)
		return b.measureTPCH(ctx)
	case "views":
		b.startTable(viewHeader)
		return b.measureViews(ctx)
	case "windows":
		b.startTable(windowHeader)
		return b.measureWindows(ctx)
	case "changing":
		b.startTable(changingHeader)
		return b.measureChanging(ctx)
	case "budget":
		b.startTable(budgetHeader)
		return b.measureBudget(ctx)
	case "memory":
		b.startTable(memoryHeader)
		return b.measureMemory(ctx)
	}
	return errors.New("no such row; -help lists them")
}

// startTable prints the header of a table, unless the last row was in that table.
func (b *bench) startTable(header string) {
	if b.header != header {
		fmt.Printf("\n%s\n", header)
	}
	b.header = header
}

// rowOf returns the row in which a worker runs a query to the end of its input.
func rowOf(ctx context.Context, query string, input []string) contest.Row {
	return contest.Row{
		Name: query,
		Took: func(c contest.Cost) time.Duration { return c.CPU },
		Pass: func(w *contest.Worker, id string) (contest.Cost, error) {
			return w.Run(ctx, query, id, input, func() error {
				_, err := w.Out.ReadString('\n')
				return err
			})
		},
	}
}

func (b *bench) measureQuery(ctx context.Context, name string, q contest.Query) error {
	input, records, err := b.Input(ctx, q, scaled(name))
	if err != nil {
		return err
	}
	if *against != "" {
		b.startTable(contest.AgainstHeader)
		return b.Against(ctx, *against, rowOf(ctx, name, input), max(*passes, 1))
	}

	b.startTable(queryHeader)
	few, _, err := b.Input(ctx, q, fewEvents)
	if err != nil {
		return err
	}
	row := rowOf(ctx, name, input)
	row.Overhead = new(rowOf(ctx, name, few))

	rounds := max(*passes, minRounds)
	sides := []contest.Side{
		{Name: "sql", Command: b.command("sql", name), Rounds: rounds},
		{Name: "go", Command: b.command("go", name), Rounds: *passes}, // it takes up to ten times as long
	}
	if *withFlink {
		sides = append(sides, contest.Side{Name: "flink", Command: b.flink, WarmUp: *warm, Rounds: rounds})
	}

	outcomes, err := b.Compare(ctx, row, sides...)
	if err != nil {
		return err
	}

	sql, byHand := outcomes[0], outcomes[1]
	if sql.Results != byHand.Results || sql.Results.Count == 0 {
		return fmt.Errorf("the results differ or are empty: SQL has %v, and Go %v", sql.Results, byHand.Results)
	}
	flinkSpeed, flinkMemory := "|", "|"
	if *withFlink {
		flink := outcomes[2]
		if sql.Results != flink.Results {
			return fmt.Errorf("the results differ: SQL has %v, and Flink %v", sql.Results, flink.Results)
		}
		flinkSpeed = fmt.Sprintf("%s | %.1f", contest.Rate(records, flink.CPU), float64(flink.CPU)/float64(sql.CPU))
		// A JVM grows with each job that it has run, which a server with one job would not.
		flinkMemory = fmt.Sprintf("%d | %.2f", flink.LeastMemory>>20, float64(sql.LeastMemory)/float64(flink.LeastMemory))
	}
	fmt.Printf("| %s: %s | %s | %s | %s | %s | %.1f | %d | %s | %d | %s |\n", name, q.Title, contest.Grouped(records),
		contest.Rate(records, sql.CPU), flinkSpeed, contest.Rate(records, byHand.CPU), float64(byHand.CPU)/float64(sql.CPU),
		sql.LeastMemory>>20, flinkMemory, byHand.LeastMemory>>20, contest.Grouped(sql.Results.Count))
	return nil
}

// measureMemory prints the memory of an aggregate with the same groups over some records, and over ten times as many.
func (b *bench) measureMemory(ctx context.Context) error {
	peak := func(query string, events int) (records int, memory int64, err error) {
		input, records, err := b.Input(ctx, contest.Query{}, events)
		if err != nil {
			return 0, 0, err
		}

		side := contest.Side{Name: fmt.Sprint("sql-", events), Command: b.command("sql", query)}
		outcomes, err := b.Compare(ctx, rowOf(ctx, query, input), side)
		if err != nil {
			return 0, 0, err
		}
		return records, outcomes[0].Memory, nil
	}
	for _, query := range []string{"persistent", "pull"} {
		records, small, err := peak(query, scaled("memory"))
		if err != nil {
			return err
		}
		_, large, err := peak(query, 10*scaled("memory"))
		if err != nil {
			return err
		}
		fmt.Printf("| %s query | %s | %d | %d | %.2f |\n", query, contest.Grouped(records), small>>20, large>>20, float64(large)/float64(small))
	}
	return nil
}

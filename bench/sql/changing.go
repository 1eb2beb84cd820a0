package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/bench/internal/contest"
)

const changingHeader = "| workload | input records | view, records/CPU-s | Flink | ratio | Flink with mini-batches | ratio " +
	"| view, MiB | Flink, MiB |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|"

// measureChanging compares a join with an aggregate over two changing tables with Flink SQL.
func (b *bench) measureChanging(ctx context.Context) error {
	records := scaled("changing")
	input, err := b.writeChanging(ctx, records)
	if err != nil {
		return err
	}
	few, err := b.writeChanging(ctx, fewEvents)
	if err != nil {
		return err
	}

	row := rowOf(ctx, "changing", input)
	row.Table = true
	row.Overhead = new(rowOf(ctx, "changing", few))

	rounds := max(*passes, minRounds)
	sides := []contest.Side{{Name: "sql", Command: b.command("sql", "changing"), Rounds: rounds}}
	if *withFlink {
		const option = "-Dflink.table.exec.mini-batch."
		batched := slices.Insert(slices.Clone(b.flink), 1, option+"enabled=true", option+"allow-latency=1s", option+"size=5000")
		sides = append(sides,
			contest.Side{Name: "flink", Command: b.flink, WarmUp: *warm, Rounds: rounds},
			contest.Side{Name: "batched", Command: batched, WarmUp: *warm, Rounds: rounds})
	}

	outcomes, err := b.Compare(ctx, row, sides...)
	if err != nil {
		return err
	}

	view := outcomes[0]
	flinkSpeeds, flinkMemory := "", ""
	for _, flink := range outcomes[1:] {
		if flink.Results != view.Results || view.Results.Count == 0 {
			return fmt.Errorf("the results differ or are empty: the view has %v, and Flink %v", view.Results, flink.Results)
		}
		flinkSpeeds += fmt.Sprintf(" %s | %.1f |", contest.Rate(records, flink.CPU), float64(flink.CPU)/float64(view.CPU))
		flinkMemory = cmp.Or(flinkMemory, fmt.Sprint(flink.LeastMemory>>20))
	}

	fmt.Printf("| join and sum two changing tables | %s | %s |%s %d | %s |\n", contest.Grouped(records),
		contest.Rate(records, view.CPU), cmp.Or(flinkSpeeds, " | | | |"), view.LeastMemory>>20, flinkMemory)
	return nil
}

// writeChanging writes the topics of orders and customers. A key gets five records on average, at random times, and one in ten
// deletes it.
func (b *bench) writeChanging(ctx context.Context, records int) (topics []string, err error) {
	const recordsPerKey, regions = 5, 1000

	random := rand.New(rand.NewPCG(1, 1))
	customers := records / 20 / recordsPerKey
	orders := records/recordsPerKey - customers

	for i, keys := range []int{orders, customers} {
		var lines []byte
		for range keys * recordsPerKey {
			lines = fmt.Appendf(lines, "%d\t", random.IntN(keys))
			switch {
			case random.IntN(10) == 0:
			case i == 0:
				lines = fmt.Appendf(lines, `{"customer":"%d","amount":%d,"status":"paid"}`,
					random.IntN(customers), random.IntN(1e5))
			default:
				lines = fmt.Appendf(lines, `{"region":%d,"name":"Customer %d"}`, random.IntN(regions), random.Int())
			}
			lines = append(lines, '\n')
		}

		topic := fmt.Sprintf("changing-%d-%d", i, records)
		path := filepath.Join(b.Dir, topic)
		if err := os.WriteFile(path, lines, 0o600); err != nil {
			return nil, err
		}
		if _, err := b.loadTable(ctx, topic, path); err != nil {
			return nil, err
		}
		topics = append(topics, topic)
	}

	return topics, nil
}

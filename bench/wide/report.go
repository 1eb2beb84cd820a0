package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// result is the outcome of one row on one input.
type result struct {
	row          row
	input        *input
	ours, theirs cost
	err          error
}

const header = `| row | input | Klamm, ms | peer, ms | ratio | target | Klamm, CPU-ms | peer, CPU-ms | peer |
|---|---|--:|--:|--:|--:|--:|--:|---|`

func (r result) ratio() float64 {
	if r.err != nil {
		return 0
	}
	return float64(r.ours.wall) / float64(r.theirs.wall)
}

func (r result) hasFailed() bool { return r.err != nil && !errors.Is(r.err, errNotInstalled) }

// String returns a line of the table.
func (r result) String() string {
	start := fmt.Sprintf("| %-22s | %-14s |", r.row.name, fmt.Sprint(r.input.shape, " ", r.input.records))

	if r.hasFailed() {
		return fmt.Sprintf("%s FAIL: %q |", start, r.err)
	}
	if r.err != nil {
		return fmt.Sprintf("%s skipped: %v |", start, r.err)
	}

	// Targets are for large inputs.
	target := ""
	if r.row.target > 0 && r.input.records == *records {
		target = fmt.Sprint(r.row.target)
		if r.ratio() > r.row.target {
			target = "over " + target
		}
	}

	return fmt.Sprintf("%s %8.1f | %8.1f | %6.2f | %8s | %6.0f | %6.0f | %s |", start,
		milliseconds(r.ours.wall), milliseconds(r.theirs.wall), r.ratio(), target,
		milliseconds(r.ours.cpu), milliseconds(r.theirs.cpu), r.row.peer.name)
}

// printSummary prints the results again, the large inputs and the worst ratios first.
func printSummary(results []result) {
	size := func(r result) int { return min(r.input.records, smallRecords+1) }
	slices.SortStableFunc(results, func(a, b result) int {
		return cmp.Or(cmp.Compare(size(b), size(a)), cmp.Compare(b.ratio(), a.ratio()))
	})

	fmt.Printf("\nBy ratio:\n\n%s\n", header)
	for _, r := range results {
		fmt.Println(r)
	}
}

// median returns the cost of the trial with the median wall time.
func median(costs []cost) cost {
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(a.wall, b.wall) })
	return costs[len(costs)/2]
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

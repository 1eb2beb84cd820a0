package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/klamm/klamm/bench/internal/contest"
	"github.com/klamm/klamm/internal/protocol/taskmeta"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	// smallBudget is the memory budget for the row that has ten times as much state.
	smallBudget = 16 << 20
	// joinBudget is the default budget. Each input of each task holds a batch, so a join needs more than a table.
	joinBudget = 64 << 20
	// fewEvents leave a join with almost no state.
	fewEvents = 1000
)

const tableHeader = `| workload | input records | unit | Klamm | Kafka Streams | ratio | Klamm, MiB | Kafka Streams, MiB | ratio | equal results |
|---|--:|---|--:|--:|--:|--:|--:|--:|--:|`

// events has the number of events of all kinds for each query, chosen so that a pass takes Java a few seconds.
var events = map[string]int{
	"q1": 2_000_000, "q2": 6_000_000, "q3": 6_000_000, "q5": 600_000, "q7": 3_000_000, "q8": 3_000_000, "q11": 300_000,
}

// measure prints a row.
func (b *bench) measure(ctx context.Context, name string) error {
	switch q, ok := contest.Queries[name]; {
	case ok:
		return b.measureQuery(ctx, name, q)
	case name == "restore":
		return b.measureRestore(ctx)
	case name == "budget":
		return b.measureBudget(ctx)
	case name == "join-budget":
		return errors.Join(b.measureJoinBudget(ctx, "q3"), b.measureJoinBudget(ctx, "q8"))
	}
	return errors.New("no such row; -help lists them")
}

// bothSides returns the outcome of a row on each side.
func (b *bench) bothSides(ctx context.Context, row contest.Row) (ours, java contest.Outcome, err error) {
	sides := []contest.Side{{Name: "go", Command: b.goCommand(row.Name, 0), Rounds: *passes}}
	if *withJava {
		sides = append(sides, contest.Side{Name: "java", Command: b.java, WarmUp: *warm, Rounds: *passes})
	}

	outcomes, err := b.Compare(ctx, row, sides...)
	if err != nil {
		return ours, java, err
	}

	if *withJava {
		java = outcomes[1]
	}
	return outcomes[0], java, nil
}

func (b *bench) measureQuery(ctx context.Context, name string, q contest.Query) error {
	input, records, err := b.Input(ctx, q, int(float64(events[name])**scale))
	if err != nil {
		return err
	}
	cpu := func(c contest.Cost) time.Duration { return c.CPU }
	pass := func(w *contest.Worker, id string) (contest.Cost, error) { return b.run(ctx, w, name, id, input...) }
	row := contest.Row{Name: name, Took: cpu, Pass: pass}
	if *against != "" {
		return b.Against(ctx, *against, row, max(*passes, 1))
	}

	ours, java, err := b.bothSides(ctx, row)
	if err != nil {
		return err
	}
	printRow(name+": "+q.Title, records, "records/CPU-s", cpu, ours, java)
	if *withJava && ours.Results != java.Results {
		return fmt.Errorf("the results differ: Go has %v, and Java %v", ours.Results, java.Results)
	}
	return nil
}

// measureRestore starts an application without local state, which restores its changelog before it processes a few records.
func (b *bench) measureRestore(ctx context.Context) error {
	if err := b.WriteKeys(ctx, "few", 100); err != nil {
		return err
	}
	restoring := func(c contest.Cost) time.Duration { return cmp.Or(c.Restoring, c.Wall) }
	pass := func(w *contest.Worker, id string) (contest.Cost, error) {
		changelog := id + "-table-changelog"
		if _, err := b.Admin.CreateTopic(ctx, contest.Partitions, 1, map[string]*string{"cleanup.policy": new("compact")}, changelog); err != nil {
			return contest.Cost{}, err
		}
		if err := b.WriteKeys(ctx, changelog, *keys); err != nil {
			return contest.Cost{}, err
		}

		// An application stops at state without offsets, so the made-up changelog needs some.
		var offsets kadm.Offsets
		metadata := new(taskmeta.Metadata).Encode()
		for partition := range int32(contest.Partitions) {
			offsets.Add(kadm.Offset{Topic: "few", Partition: partition, LeaderEpoch: -1, Metadata: metadata})
		}
		if err := b.Admin.CommitAllOffsets(ctx, id, offsets); err != nil {
			return contest.Cost{}, err
		}
		return b.run(ctx, w, "table", id, "few")
	}
	ours, java, err := b.bothSides(ctx, contest.Row{Name: "restore", Took: restoring, Pass: pass})
	if err == nil {
		printRow("restore a table", *keys, "records/s", restoring, ours, java)
	}
	return err
}

// measureBudget prints how much more memory a table takes that is far larger than the budget than one that is nearly empty.
func (b *bench) measureBudget(ctx context.Context) error {
	w, err := b.StartWorker(ctx, b.goCommand("budget", smallBudget)...)
	if err != nil {
		return err
	}
	defer w.Close()
	if err := errors.Join(b.WriteKeys(ctx, "small", 100), b.WriteKeys(ctx, "large", *keys)); err != nil {
		return err
	}
	small, err := b.run(ctx, w, "table", "budget-small", "small")
	if err != nil {
		return err
	}
	large, err := b.run(ctx, w, "table", "budget-large", "large")
	if err != nil {
		return err
	}
	log.Printf("budget: %.2f CPU-s, %.2f s, %d MiB after %d MiB",
		large.CPU.Seconds(), large.Wall.Seconds(), large.Memory>>20, small.Memory>>20)
	fmt.Printf("| %d MiB of state with a budget of %d MiB | %s | MiB more than without | %.1f | | | %d | | | |\n",
		*keys*(8+100)>>20, smallBudget>>20, contest.Grouped(*keys), float64(large.Memory-small.Memory)/(1<<20), large.Memory>>20)
	return nil
}

// measureJoinBudget prints how much more memory a join takes for all its input than for a few records.
func (b *bench) measureJoinBudget(ctx context.Context, name string) error {
	peak := func(size int) (records int, memory int64, err error) {
		input, records, err := b.Input(ctx, contest.Queries[name], size)
		if err != nil {
			return 0, 0, err
		}

		w, err := b.StartWorker(ctx, b.goCommand("budget-"+name, joinBudget)...)
		if err != nil {
			return 0, 0, err
		}
		defer w.Close()

		cost, err := b.run(ctx, w, name, fmt.Sprint("budget-", name, "-", size), input...)
		return records, cost.Memory, err
	}

	_, small, err := peak(fewEvents)
	if err != nil {
		return err
	}
	records, large, err := peak(int(float64(events[name]) * *scale))
	if err != nil {
		return err
	}

	fmt.Printf("| %s with a budget of %d MiB | %s | MiB more than without state | %.1f | | | %d | | | |\n",
		name, joinBudget>>20, contest.Grouped(records), float64(large-small)/(1<<20), large>>20)
	return nil
}

// printRow prints the rates at which the two sides have processed records, and their memory.
func printRow(title string, records int, unit string, took func(contest.Cost) time.Duration, ours, java contest.Outcome) {
	rate := func(o contest.Outcome) string { return contest.Rate(records, took(o.Cost)) }
	fmt.Printf("| %s | %s | %s | %s | ", title, contest.Grouped(records), unit, rate(ours))
	if !*withJava {
		fmt.Printf("| | %d | | | |\n", ours.Memory>>20)
		return
	}
	equal := ""
	if ours.Results != java.Results {
		equal = "no"
	} else if ours.Results.Count > 0 {
		equal = contest.Grouped(ours.Results.Count)
	}
	fmt.Printf("%s | %.1f | %d | %d | %.2f | %s |\n", rate(java), float64(took(java.Cost))/float64(took(ours.Cost)),
		ours.Memory>>20, java.Memory>>20, float64(ours.Memory)/float64(java.Memory), equal)
}

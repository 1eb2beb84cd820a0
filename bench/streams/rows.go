package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// smallBudget is the memory budget for the row that has ten times as much state.
const smallBudget = 16 << 20

const tableHeader = `| workload | input records | unit | Klamm | Kafka Streams | ratio | Klamm, MiB | Kafka Streams, MiB | ratio | equal results |
|---|--:|---|--:|--:|--:|--:|--:|--:|--:|`

// query is a row that runs a query of Nexmark.
type query struct {
	title   string
	events  int  // of all kinds, chosen so that a pass takes Java a few seconds
	sellers bool // it reads the persons and auctions among them, and otherwise the bids
	table   bool // its results are updates, so only the last one of each key counts
}

var queries = map[string]query{
	"q1":  {title: "convert each bid", events: 2_000_000},
	"q2":  {title: "filter bids", events: 6_000_000},
	"q3":  {title: "join a stream with a table", events: 6_000_000, sellers: true},
	"q5":  {title: "count in hopping windows", events: 600_000, table: true},
	"q7":  {title: "maximum in tumbling windows", events: 3_000_000, table: true},
	"q8":  {title: "join two streams", events: 3_000_000, sellers: true},
	"q11": {title: "count in sessions", events: 300_000, table: true},
}

// outcome is the best pass of one side.
type outcome struct {
	cost
	results digest
}

// measure prints a row.
func (b *bench) measure(ctx context.Context, name string) error {
	switch q, ok := queries[name]; {
	case ok:
		return b.measureQuery(ctx, name, q)
	case name == "restore":
		return b.measureRestore(ctx)
	case name == "budget":
		return b.measureBudget(ctx)
	}
	return errors.New("no such row; -help lists them")
}

// bothSides runs the passes of a row in a new process for each side, and returns the pass of each that took the least time.
func (b *bench) bothSides(
	ctx context.Context, row string, took func(cost) time.Duration, pass func(w *worker, id string) (cost, error),
) (ours, java outcome, err error) {
	best := func(side string, command []string, warm time.Duration) (o outcome, err error) {
		w, err := startWorker(ctx, b.admin, command...)
		if err != nil {
			return o, err
		}
		defer w.close()
		for i, last := 1, false; !last; i++ {
			id := fmt.Sprintf("%s-%s-%d", side, row, i)
			c, err := pass(w, id)
			if err != nil {
				return o, err
			}
			log.Printf("%s: %.2f CPU-s and %.2f for compiling, %.2f s, %d MiB",
				id, c.cpu.Seconds(), c.compiling.Seconds(), c.wall.Seconds(), c.memory>>20)
			if i == 1 || took(c) < took(o.cost) {
				o.cost = c
			}
			warm -= c.cpu + c.compiling
			if last = i >= *passes && warm <= 0; last {
				if o.results, err = b.digestOf(ctx, id, queries[row].table); err != nil {
					return o, err
				}
			}
			if err := b.deleteTopicsOf(ctx, id); err != nil {
				return o, err
			}
		}
		return o, nil
	}
	if ours, err = best("go", b.goCommand(row, 0), 0); err == nil && *withJava {
		java, err = best("java", b.javaCommand(), *warm)
	}
	return ours, java, err
}

// deleteTopicsOf frees the disk from what an application has written.
func (b *bench) deleteTopicsOf(ctx context.Context, id string) error {
	all, err := b.admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	own := []string{id}
	for name := range all {
		if strings.HasPrefix(name, id+"-") {
			own = append(own, name)
		}
	}
	_, err = b.admin.DeleteTopics(ctx, own...)
	return err
}

func (b *bench) measureQuery(ctx context.Context, name string, q query) error {
	input, err := b.prepareInput(ctx, q)
	if err != nil {
		return err
	}
	ends, err := b.admin.ListEndOffsets(ctx, input...)
	if err != nil {
		return err
	}
	records := 0
	ends.Each(func(end kadm.ListedOffset) { records += int(end.Offset) })
	cpu := func(c cost) time.Duration { return c.cpu }
	ours, java, err := b.bothSides(ctx, name, cpu, func(w *worker, id string) (cost, error) { return w.run(ctx, name, id, input...) })
	if err != nil {
		return err
	}
	printRow(name+": "+q.title, records, "records/CPU-s", cpu, ours, java)
	if *withJava && ours.results != java.results {
		return fmt.Errorf("the results differ: Go has %v, and Java %v", ours.results, java.results)
	}
	return nil
}

// prepareInput writes the topics of a query unless they exist, and returns their names.
func (b *bench) prepareInput(ctx context.Context, q query) (input []string, err error) {
	events, kinds := int(float64(q.events)**scale), []string{"bids"}
	if q.sellers {
		kinds = []string{"auctions", "persons"}
	}
	topicOf := map[string]string{}
	for _, kind := range kinds {
		topicOf[kind] = fmt.Sprint(kind, "-", events)
		input = append(input, topicOf[kind])
	}
	if b.written[input[0]] {
		return input, nil
	}
	b.written[input[0]] = true
	return input, writeEvents(ctx, b.cl, events, topicOf)
}

// measureRestore starts an application without local state, which restores its changelog before it processes a few records.
func (b *bench) measureRestore(ctx context.Context) error {
	if err := writeKeys(ctx, b.cl, "few", 100); err != nil {
		return err
	}
	restoring := func(c cost) time.Duration { return cmp.Or(c.restoring, c.wall) }
	ours, java, err := b.bothSides(ctx, "restore", restoring, func(w *worker, id string) (cost, error) {
		changelog := id + "-table-changelog"
		if _, err := b.admin.CreateTopic(ctx, partitions, 1, map[string]*string{"cleanup.policy": new("compact")}, changelog); err != nil {
			return cost{}, err
		}
		if err := writeKeys(ctx, b.cl, changelog, *keys); err != nil {
			return cost{}, err
		}
		return w.run(ctx, "table", id, "few")
	})
	if err == nil {
		printRow("restore a table", *keys, "records/s", restoring, ours, java)
	}
	return err
}

// measureBudget prints how much more memory a table takes that is far larger than the budget than one that is nearly empty.
func (b *bench) measureBudget(ctx context.Context) error {
	w, err := startWorker(ctx, b.admin, b.goCommand("budget", smallBudget)...)
	if err != nil {
		return err
	}
	defer w.close()
	if err := errors.Join(writeKeys(ctx, b.cl, "small", 100), writeKeys(ctx, b.cl, "large", *keys)); err != nil {
		return err
	}
	small, err := w.run(ctx, "table", "budget-small", "small")
	if err != nil {
		return err
	}
	large, err := w.run(ctx, "table", "budget-large", "large")
	if err != nil {
		return err
	}
	log.Printf("budget: %.2f CPU-s, %.2f s, %d MiB after %d MiB",
		large.cpu.Seconds(), large.wall.Seconds(), large.memory>>20, small.memory>>20)
	fmt.Printf("| %d MiB of state with a budget of %d MiB | %s | MiB more than without | %.1f | | | %d | | | |\n",
		*keys*(8+100)>>20, smallBudget>>20, grouped(*keys), float64(large.memory-small.memory)/(1<<20), large.memory>>20)
	return nil
}

// printRow prints the rates at which the two sides have processed records, and their memory.
func printRow(title string, records int, unit string, took func(cost) time.Duration, ours, java outcome) {
	rate := func(o outcome) string { return grouped(int(float64(records)/took(o.cost).Seconds()/1000) * 1000) }
	fmt.Printf("| %s | %s | %s | %s | ", title, grouped(records), unit, rate(ours))
	if !*withJava {
		fmt.Printf("| | %d | | | |\n", ours.memory>>20)
		return
	}
	equal := ""
	if ours.results != java.results {
		equal = "no"
	} else if ours.results.count > 0 {
		equal = grouped(ours.results.count)
	}
	fmt.Printf("%s | %.1f | %d | %d | %.2f | %s |\n", rate(java), float64(took(java.cost))/float64(took(ours.cost)),
		ours.memory>>20, java.memory>>20, float64(ours.memory)/float64(java.memory), equal)
}

// grouped writes a number with commas.
func grouped(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}

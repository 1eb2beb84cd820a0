// Command wide times the commands, routes and connectors that move records, each beside the tool that a user would
// take instead, and checks their results. It needs Linux, runs in the repository's root, and uses only 127.0.0.1.
// Arguments choose rows by the beginning of their names.
//
//	go run ./bench/wide -klamm ./klamm
//	go run ./bench/wide -klamm ./klamm -sizes large -shapes all -seed 7 sql/ consume/csv
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// smallRecords is the size of the small input, which shows what a job costs before its first record.
const smallRecords = 100

var (
	klamm  = flag.String("klamm", "./klamm", "the klamm binary")
	python = flag.String("python", cached("klamm-interop/duckdb-venv/bin/python"), "an interpreter with the package duckdb")
	port   = flag.Int("port", 28000, fmt.Sprintf("the first of %d free ports", portCount))

	tablesPython = flag.String("tables-python", cached("klamm-interop/tables-venv/bin/python"),
		"an interpreter with duckdb and its extensions avro and iceberg, which checks Iceberg tables")

	shapes     = flag.String("shapes", "orders", "the inputs, with commas: "+strings.Join(shapeNames, ", ")+"; or all")
	sizes      = flag.String("sizes", "small,large", "small, large, or both with a comma")
	records    = flag.Int("records", 1_000_000, "records in the large input")
	seed       = flag.Uint64("seed", 1, "the seed of the inputs")
	partitions = flag.Int("partitions", 4, "partitions of each topic")

	rounds  = flag.Int("rounds", 3, "how often each side runs; the table has the median")
	timeout = flag.Duration("timeout", 5*time.Minute, "the limit for one run of one side, with its preparation and its check")
	list    = flag.Bool("list", false, "list the rows and their peers")
)

// row is a job that Klamm and a peer both do. Each side prepares the job, times it, and checks the result.
type row struct {
	name string
	// target is the highest ratio of Klamm's time to the peer's that the project aims at, or 0.
	target float64
	// maxRecords, if not 0, shortens the input of a job that takes a process, a request or a round trip for few records.
	maxRecords int
	ours       func(*trial)
	peer       peer
}

// peer is the side that Klamm is compared with.
type peer struct {
	name string
	run  func(*trial)
}

func allRows() []row {
	return slices.Concat(commandRows, topicRows, queueRows, clusterRows, sqlRows, httpRows,
		databaseRows, captureRows, logRows, storageRows, endpointRows, messagingRows)
}

func main() {
	flag.Parse()

	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "wide:", err)
		os.Exit(1)
	}
}

func run() error {
	rows, rowsErr := chooseRows(flag.Args())
	inputs, inputsErr := chooseInputs()
	if err := errors.Join(rowsErr, inputsErr); err != nil {
		return err
	}

	if *list {
		for _, r := range rows {
			fmt.Printf("%-24s%s\n", r.name, r.peer.name)
		}
		return nil
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	dir, err := os.MkdirTemp("", "klamm-bench-wide")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	s := newServers(dir)
	defer s.stop()
	if err := s.start(ctx); err != nil {
		return err
	}

	return measureAll(ctx, s, rows, inputs)
}

func measureAll(ctx context.Context, s *servers, rows []row, inputs []*input) error {
	fmt.Println(header)

	var results []result
	for _, in := range inputs {
		for _, r := range rows {
			outcome := measureRow(ctx, s, r, in.atMost(r.maxRecords))
			if ctx.Err() != nil {
				return ctx.Err()
			}

			fmt.Println(outcome)
			results = append(results, outcome)
		}
	}

	if len(results) > 1 {
		printSummary(results)
	}
	if slices.ContainsFunc(results, result.hasFailed) {
		return errors.New("some rows have failed")
	}
	return nil
}

// measureRow lets the peer and Klamm take turns.
func measureRow(ctx context.Context, s *servers, r row, in *input) result {
	var agreed digest
	var ours, theirs []cost

	for range *rounds {
		c, err := runTrial(ctx, s, in, &agreed, r.peer.run)
		if err != nil {
			return result{row: r, input: in, err: fmt.Errorf("the peer: %w", err)}
		}
		theirs = append(theirs, c)

		c, err = runTrial(ctx, s, in, &agreed, r.ours)
		if err != nil {
			return result{row: r, input: in, err: err}
		}
		ours = append(ours, c)
	}

	return result{row: r, input: in, ours: median(ours), theirs: median(theirs)}
}

// chooseRows returns the rows whose names begin with one of the prefixes, or all. A whole name chooses only its own row.
func chooseRows(prefixes []string) (chosen []row, _ error) {
	all := allRows()
	if len(prefixes) == 0 {
		return all, nil
	}

	for _, prefix := range prefixes {
		if i := slices.IndexFunc(all, func(r row) bool { return r.name == prefix }); i >= 0 {
			chosen = append(chosen, all[i])
			continue
		}

		matches := slices.DeleteFunc(slices.Clone(all), func(r row) bool { return !strings.HasPrefix(r.name, prefix) })
		if len(matches) == 0 {
			return nil, fmt.Errorf("no row begins with %q; -list shows them, and flags must come first", prefix)
		}
		chosen = append(chosen, matches...)
	}

	return chosen, nil
}

func chooseInputs() (inputs []*input, _ error) {
	if min(*records, *rounds, *partitions) < 1 {
		return nil, errors.New("-records, -rounds and -partitions must be at least 1")
	}

	names := strings.Split(*shapes, ",")
	if *shapes == "all" {
		names = shapeNames
	}

	for _, shape := range names {
		if !slices.Contains(shapeNames, shape) {
			return nil, fmt.Errorf("-shapes: %q is not one of %s", shape, strings.Join(shapeNames, ", "))
		}

		for size := range strings.SplitSeq(*sizes, ",") {
			count, ok := map[string]int{"small": smallRecords, "large": *records}[size]
			if !ok {
				return nil, fmt.Errorf("-sizes: %q is neither small nor large", size)
			}

			in := newInput(shape, count)
			if !slices.ContainsFunc(inputs, func(other *input) bool { return other.name == in.name }) {
				inputs = append(inputs, in)
			}
		}
	}

	return inputs, nil
}

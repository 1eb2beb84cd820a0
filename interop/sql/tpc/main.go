// Sql-tpc runs the queries of a TPC benchmark as they are written, in the standard dialect, and compares their rows with
// DuckDB's. export.py writes the directory. Without -b, the topics are in memory.
//
//	go run ./interop/sql/tpc [-b HOST:PORT] [-only NUMBER] [-explain] DIRECTORY
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// benchmark is what export.py writes.
type benchmark struct {
	// Tables has the columns of each table, as CREATE STREAM takes them.
	Tables  map[string]string
	Queries []query
}

type query struct {
	Number int
	Text   string
	Rows   [][]any
}

func main() {
	brokers := flag.String("b", "", "brokers without topics that begin with tpc-")
	only := flag.Int("only", 0, "the number of the only query to run")
	explain := flag.Bool("explain", false, "print the plan of each query")
	flag.Parse()

	var b benchmark
	text, err := os.ReadFile(filepath.Join(flag.Arg(0), "benchmark.json"))
	check(err)
	check(json.Unmarshal(text, &b))

	cluster := connect(*brokers)
	session := engine.New(engine.Options{Store: catalog.InMemory()}).NewSession(cluster)
	execute(session, "SET 'klamm.dialect'='standard'")
	for table, columns := range b.Tables {
		const declaration = "CREATE STREAM %s (%s) WITH (KAFKA_TOPIC='tpc-%[1]s', VALUE_FORMAT='JSON', PARTITIONS=2)"
		execute(session, fmt.Sprintf(declaration, table, columns))
		load(cluster, "tpc-"+table, filepath.Join(flag.Arg(0), table+".json"))
	}

	failed := false
	for _, q := range b.Queries {
		if *only != 0 && q.Number != *only {
			continue
		}

		start := time.Now()
		if err := compare(session, q, *explain); err != nil {
			failed = true
			fmt.Printf("FAIL query-%d: %.1000v\n", q.Number, err)
		} else {
			fmt.Printf("ok query-%d: %d rows agree, in %v\n", q.Number, len(q.Rows), time.Since(start).Round(time.Millisecond))
		}
	}

	if failed {
		os.Exit(1)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(brokers string) engine.Cluster {
	if brokers == "" {
		return &sqltest.Cluster{}
	}

	config, err := client.NewConfig(map[string]string{"bootstrap.servers": brokers}, nil)
	check(err)
	c, err := config.Connect(context.Background())
	check(err)

	return engine.NewCluster(c, nil)
}

func execute(s *engine.Session, sql string) {
	_, err := s.Run(context.Background(), syntax.Split(sql)[0])
	check(err)
}

// load writes each line of a file as a record.
func load(cluster engine.Cluster, topic, path string) {
	const recordsPerCall = 5000

	data, err := os.ReadFile(path)
	check(err)

	var records []*kgo.Record
	for line := range bytes.Lines(data) {
		records = append(records, &kgo.Record{Topic: topic, Value: bytes.TrimSpace(line)})
	}

	for chunk := range slices.Chunk(records, recordsPerCall) {
		check(cluster.Produce(context.Background(), chunk...))
	}
}

func compare(s *engine.Session, want query, explain bool) error {
	result, err := s.Run(context.Background(), syntax.Split(want.Text)[0])
	if err != nil {
		return err
	}

	q := result.(*engine.Query)
	if explain {
		fmt.Print(q.Plan.Explain())
	}

	var rows [][]any
	_, err = q.Run(context.Background(), func(c exec.Change) error {
		rows = append(rows, nil)
		return json.Unmarshal(types.TimesAsText.AppendArray(nil, c.Row, q.Plan.Fields()), &rows[len(rows)-1])
	}, nil)

	switch {
	case err != nil:
		return err
	case q.Faults() != "":
		return errors.New(q.Faults())
	case len(rows) != len(want.Rows):
		return fmt.Errorf("the result has %d rows, and DuckDB's has %d", len(rows), len(want.Rows))
	}

	for i, row := range rows {
		if !slices.EqualFunc(row, want.Rows[i], isClose) {
			return fmt.Errorf("row %d is %v, and in DuckDB %v", i+1, row, want.Rows[i])
		}
	}

	return nil
}

// isClose allows for DuckDB computing quotients and means of decimals in floating point.
func isClose(a, b any) bool {
	x, isNumber := a.(float64)
	y, bothAre := b.(float64)

	return a == b || isNumber && bothAre && math.Abs(x-y) <= 1e-12*max(1, math.Abs(y))
}

// Sql-tpc runs the queries of a TPC benchmark as they are written, in the standard dialect, and compares their rows with
// DuckDB's. export.py writes the directory. Without -b, the topics are in memory.
//
//	go run ./interop/sql/tpc [-b HOST:PORT] [-only NUMBER] [-explain] [-views] DIRECTORY
package main

import (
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

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/internal/testing/sqlserver"
)

// benchmark is what export.py writes.
type benchmark struct {
	// Tables has the columns of each table, as CREATE takes them.
	Tables  map[string]string
	Queries []query
}

type query struct {
	Number int
	Text   string
	// ChangedRows is the answer after the changes, if the tables have any.
	Rows, ChangedRows [][]any
}

var (
	brokers = flag.String("b", "", "brokers without topics that begin with tpc-")
	only    = flag.Int("only", 0, "the number of the only query to run")
	explain = flag.Bool("explain", false, "print the plan of each query")
	views   = flag.Bool("views", false, "run materialized views, which needs brokers and a directory with changes")
)

// failed says that a result has differed.
var failed bool

func main() {
	flag.Parse()

	var b benchmark
	text, err := os.ReadFile(filepath.Join(flag.Arg(0), "benchmark.json"))
	check(err)
	check(json.Unmarshal(text, &b))
	b.Queries = slices.DeleteFunc(b.Queries, func(q query) bool { return *only != 0 && q.Number != *only })

	if *views {
		runViews(b, flag.Arg(0))
	} else {
		runQueries(b, flag.Arg(0))
	}

	if failed {
		os.Exit(1)
	}
}

func runQueries(b benchmark, dir string) {
	cluster := connect(*brokers)
	session := engine.New(engine.Options{Store: catalog.InMemory()}).NewSession(cluster)
	for table, columns := range b.Tables {
		const declaration = "CREATE STREAM %s (%s) WITH (KAFKA_TOPIC='tpc-%[1]s', VALUE_FORMAT='JSON', PARTITIONS=2)"
		execute(session, fmt.Sprintf(declaration, table, columns))
		load(cluster, "tpc-"+table, filepath.Join(dir, table+".json"))
	}

	for _, q := range b.Queries {
		verify(fmt.Sprint("query-", q.Number), q.Rows, func() error { return compare(session, q) })
	}
}

// verify prints the outcome of a comparison.
func verify(name string, want [][]any, compare func() error) {
	start := time.Now()
	if err := compare(); err != nil {
		failed = true
		fmt.Printf("FAIL %s: %.1000v\n", name, err)
		return
	}

	fmt.Printf("ok %s: %d rows agree, in %v\n", name, len(want), time.Since(start).Round(time.Millisecond))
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

func load(cluster engine.Cluster, topic, path string) {
	_, err := sqlserver.Load(context.Background(), cluster, topic, path)
	check(err)
}

// rowsOf returns the rows of a query, if it has as many as DuckDB.
func rowsOf(s *engine.Session, text string, count int) (rows [][]any, err error) {
	result, err := s.Run(context.Background(), syntax.Split(text)[0])
	if err != nil {
		return nil, err
	}

	q := result.(*engine.Query)
	if *explain && !*views {
		fmt.Print(q.Plan.Explain())
	}

	_, err = q.Run(context.Background(), func(c exec.Change) error {
		rows = append(rows, nil)
		return json.Unmarshal(types.TimesAsText.AppendArray(nil, c.Row, q.Plan.Fields()), &rows[len(rows)-1])
	}, nil)

	switch {
	case err != nil:
		return nil, err
	case q.Faults() != "":
		return nil, errors.New(q.Faults())
	case len(rows) != count:
		return nil, fmt.Errorf("the result has %d rows, and DuckDB's has %d", len(rows), count)
	}

	return rows, nil
}

func compare(s *engine.Session, want query) error {
	rows, err := rowsOf(s, want.Text, len(want.Rows))
	if err != nil {
		return err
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

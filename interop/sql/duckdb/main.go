// Sql-duckdb runs seeded pull queries on Klamm's SQL and on DuckDB, and compares their rows. Without -b, the topics are in memory.
//
//	go run ./interop/sql/duckdb -python PATH [-queries 10000] [-seed 1] [-b HOST:PORT]
package main

import (
	"bufio"
	"context"
	_ "embed"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"math/rand/v2"
	"os"
	osexec "os/exec"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

//go:embed oracle.py
var oracleScript string

func main() {
	python := flag.String("python", "python3", "a Python that has the package duckdb")
	queries, seed := flag.Int("queries", 10_000, "how many queries to run"), flag.Uint64("seed", 1, "the seed of the data and the queries")
	brokers := flag.String("b", "", "brokers without the topics e, l and plain")
	flag.Parse()
	session := engine.New(engine.Options{Store: catalog.InMemory()}).NewSession(connect(*brokers))
	session.DefaultDialect = settings.KsqlDB // the suite sql-standard covers the other one
	duckdb := startOracle(*python)
	g := &generator{Rand: rand.New(rand.NewPCG(*seed, 0))}
	for _, s := range g.setup() {
		_, err := run(session, s.klamm)
		check(err)
		_, err = duckdb.run(s.duckdb)
		check(err)
	}
	different, rows := 0, 0
	for range *queries {
		q, ordered := g.query()
		got, ours := run(session, q.klamm)
		want, theirs := duckdb.run(q.duckdb)
		if rows += len(want); ours != nil || theirs != nil || !equal(got, want, ordered) {
			if different++; different <= 10 {
				fmt.Printf("%s\n  Klamm:  %.300s %v\n  DuckDB: %.300s %v\n", q.klamm, fmt.Sprint(got), ours, fmt.Sprint(want), theirs)
			}
		}
	}
	if different > 0 {
		fmt.Printf("FAIL seed-%d: %d of %d queries differ\n", *seed, different, *queries)
		os.Exit(1)
	}
	fmt.Printf("ok seed-%d: %d queries with %d rows agree\n", *seed, *queries, rows)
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

// run returns the rows of a statement as JSON would: with every number as a float64.
func run(s *engine.Session, sql string) (rows [][]any, err error) {
	result, err := s.Run(context.Background(), syntax.Split(sql)[0])
	if q, ok := result.(*engine.Query); ok {
		_, err = q.Run(context.Background(), func(c exec.Change) error {
			rows = append(rows, nil)
			return json.Unmarshal(types.TimesAsText.AppendArray(nil, c.Row, q.Plan.Fields()), &rows[len(rows)-1])
		}, nil)
	}
	return rows, err
}

// oracle is a DuckDB that takes a statement in each line, and answers with a line.
type oracle struct {
	in  io.Writer
	out *json.Decoder
}

func startOracle(python string) oracle {
	command := osexec.Command(python, "-c", oracleScript)
	command.Stderr = os.Stderr
	in, err := command.StdinPipe()
	check(err)
	out, err := command.StdoutPipe()
	check(err)
	check(command.Start()) // it ends with its input
	return oracle{in, json.NewDecoder(bufio.NewReader(out))}
}

func (o oracle) run(sql string) ([][]any, error) {
	var answer struct {
		Rows  [][]any
		Error string
	}
	_, err := fmt.Fprintln(o.in, sql)
	check(err)
	if check(o.out.Decode(&answer)); answer.Error != "" {
		return nil, fmt.Errorf("%s in %s", answer.Error, sql)
	}
	return answer.Rows, nil
}

// equal allows the rounding errors of a mean or a deviation.
func equal(a, b [][]any, ordered bool) bool {
	if !ordered {
		for _, rows := range [][][]any{a, b} {
			slices.SortFunc(rows, func(x, y []any) int { return types.Compare(x, y) })
		}
	}
	return slices.EqualFunc(a, b, func(x, y []any) bool {
		return slices.EqualFunc(x, y, func(v, w any) bool {
			f, isNumber := v.(float64)
			g, bothAre := w.(float64)
			return v == w || isNumber && bothAre && math.Abs(f-g) <= 1e-9*max(1, math.Abs(g))
		})
	})
}

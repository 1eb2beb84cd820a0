package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/bench/internal/contest"
)

const ordersHeader = `
| pull query | records | SQL, CPU-s | DuckDB | SQL/DuckDB | SQL, cores | SQL, MiB | DuckDB, MiB |
|---|--:|--:|--:|--:|--:|--:|--:|`

// orderPasses is how often each side runs a pull query at least.
const orderPasses = 5

// order is a record with the types that analysts meet most.
type order struct {
	ID       int     `json:"id"`
	Customer string  `json:"customer"`
	Region   string  `json:"region"`
	Status   string  `json:"status"`
	Quantity int     `json:"quantity"`
	Price    float64 `json:"price"`
	Express  bool    `json:"express"`
	Placed   int64   `json:"placed"`
}

func newOrder(id int, rng *rand.Rand) order {
	return order{
		ID:       id,
		Customer: fmt.Sprint("customer-", rng.IntN(100_000)),
		Region:   fmt.Sprint("region-", rng.IntN(50)),
		Status:   []string{"open", "paid", "shipped", "returned"}[rng.IntN(4)],
		Quantity: 1 + rng.IntN(20),
		Price:    float64(rng.IntN(1_000_000)) / 100,
		Express:  rng.IntN(10) == 0,
		Placed:   1_700_000_000_000 + int64(id)*100,
	}
}

// writeOrders writes the same JSON to a topic, with the client's default compression, and to a file with its name.
func (b *bench) writeOrders(ctx context.Context, topic string, n int) (err error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Broker), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()

	file, err := os.Create(filepath.Join(b.Dir, topic))
	if err != nil {
		return err
	}
	lines := bufio.NewWriter(file)

	rng := rand.New(rand.NewPCG(1, 1))
	failure := kgo.AbortingFirstErrPromise(cl)
	for id := range n {
		value, _ := json.Marshal(newOrder(id, rng)) // it has nothing that JSON cannot hold
		fmt.Fprintf(lines, "%s\n", value)
		cl.Produce(ctx, &kgo.Record{Topic: topic, Key: strconv.AppendInt(nil, int64(id), 10), Value: value},
			failure.Promise())
	}
	return errors.Join(failure.Err(), lines.Flush(), file.Close())
}

// measureOrders prints what a GROUP BY and a top-N cost, compared with DuckDB.
func (b *bench) measureOrders(ctx context.Context) error {
	const topic = "orders"
	if err := b.writeOrders(ctx, topic, scaled("orders")); err != nil {
		return err
	}

	fmt.Println(ordersHeader)
	for _, query := range []string{"group", "top"} {
		sql, got, err := b.pull(ctx, "sql", b.command("sql", query), query, topic)
		if err != nil {
			return err
		}
		duck, want, err := b.pull(ctx, "duckdb", []string{*python, "bench/sql/duckdb_worker.py", b.Dir}, query, topic)
		if err != nil {
			return fmt.Errorf("%w; -python must name an interpreter that has the package duckdb", err)
		}

		if len(got) == 0 || !slices.EqualFunc(slices.Concat(got...), slices.Concat(want...), isClose) {
			return fmt.Errorf("the results of %s differ or are empty: SQL has %v, and DuckDB %v", query, got, want)
		}

		fmt.Printf("| %s | %s | %.2f | %.2f | %.2f | %.1f | %d | %d |\n", query, contest.Grouped(scaled("orders")),
			sql.CPU.Seconds(), duck.CPU.Seconds(), float64(sql.CPU)/float64(duck.CPU),
			float64(sql.CPU)/float64(sql.Wall),
			sql.LeastMemory>>20, duck.LeastMemory>>20)
	}
	return nil
}

// pull returns the best pass of a pull query, and its rows.
func (b *bench) pull(
	ctx context.Context, side string, command []string, query, topic string,
) (contest.Outcome, [][]any, error) {
	w, err := b.StartWorker(ctx, command...)
	if err != nil {
		return contest.Outcome{}, nil, err
	}
	defer w.Close()

	o, err := w.Best(ctx, side, rowOf(ctx, query, []string{topic}), max(*passes, orderPasses), 0)
	if err != nil {
		return o, nil, err
	}

	text, err := os.ReadFile(filepath.Join(b.Dir, side+"-"+query+"-1.json"))
	if err != nil {
		return o, nil, err
	}

	var rows [][]any
	err = json.Unmarshal(text, &rows)
	return o, rows, err
}

// isClose allows for sums that were added in another order.
func isClose(a, b any) bool {
	x, isNumber := a.(float64)
	y, _ := b.(float64)
	return a == b || isNumber && math.Abs(x-y) <= 1e-9*math.Abs(x)
}

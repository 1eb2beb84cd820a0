package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// orderPasses is how often each side runs a query of the orders at least.
const orderPasses = 9

// The queries read the topic or the view orders. In both engines, its columns come from a sample.
var (
	groupQuery = pullQuery{"group", `SELECT region, status, COUNT(*), SUM(quantity), AVG(price)
		FROM orders GROUP BY region, status ORDER BY 1, 2`}
	topQuery = pullQuery{"top", `SELECT id, customer, price FROM orders ORDER BY price DESC, id LIMIT 10`}
)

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

// orderLines returns the JSON of n orders.
func orderLines(n int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		rng := rand.New(rand.NewPCG(1, 1))
		for id := range n {
			line, _ := json.Marshal(newOrder(id, rng)) // it has nothing that JSON cannot hold
			if !yield(line) {
				return
			}
		}
	}
}

func writeLines(path string, lines iter.Seq[[]byte]) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}

	w := bufio.NewWriter(file)
	for line := range lines {
		fmt.Fprintf(w, "%s\n", line)
	}
	return errors.Join(w.Flush(), file.Close())
}

// measureOrders prints what a GROUP BY and a top-N cost, compared with DuckDB.
func (b *bench) measureOrders(ctx context.Context) error {
	records, path := scaled("orders"), filepath.Join(b.Dir, "orders.json")
	if err := writeLines(path, orderLines(records)); err != nil {
		return err
	}
	if _, err := b.produceFile(ctx, "orders", path); err != nil {
		return err
	}

	setup := setup{duckDB: fmt.Sprintf("CREATE VIEW orders AS FROM read_ndjson('%s');", path)}
	for _, q := range []pullQuery{groupQuery, topQuery} {
		costs, err := b.duel(ctx, setup, []pullQuery{q}, max(*passes, orderPasses))
		if err != nil {
			return err
		}
		costs.print(q.name, records)
	}
	return nil
}

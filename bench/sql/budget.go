package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/bench/internal/contest"
	"github.com/klamm/klamm/internal/service/sql/engine"
)

const budgetHeader = `| pull query | records | MiB | ten times the records, MiB | share of the budget |
|---|--:|--:|--:|--:|`

// These keep all their rows, and so have to spill. The outer queries make their results small.
var spillingQueries = []pullQuery{
	{"sort", `SELECT id, customer, region, status, price FROM orders ORDER BY price, id OFFSET ${last}`},
	{"groups", `SELECT COUNT(*), MAX(total) FROM (SELECT SUM(price) AS total FROM orders GROUP BY id, customer)`},
	{"join", `SELECT COUNT(*), MAX(a.customer), MAX(b.customer) FROM orders a JOIN orders b ON a.id = b.id`},
}

// measureBudget prints the memory of pull queries over some orders, and over ten times as many. It fails if that takes
// more than the default budget of a query.
func (b *bench) measureBudget(ctx context.Context) error {
	middle := scaled("orders")
	for _, records := range []int{middle / 10, middle, 10 * middle} {
		if _, err := b.produce(ctx, fmt.Sprint("orders_", records), orderLines(records)); err != nil {
			return err
		}
	}

	for _, q := range []pullQuery{groupQuery, topQuery} {
		if err := b.measureGrowth(ctx, q, middle); err != nil {
			return err
		}
	}
	for _, q := range spillingQueries {
		if err := b.measureGrowth(ctx, q, middle/10); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) measureGrowth(ctx context.Context, q pullQuery, records int) error {
	small, err := b.growth(ctx, q, records)
	if err != nil {
		return err
	}
	large, err := b.growth(ctx, q, 10*records)
	if err != nil {
		return err
	}

	share := float64(large) / engine.DefaultQueryMemoryBytes
	fmt.Printf("| %s | %s | %d | %d | %.2f |\n", q.name, contest.Grouped(records), small>>20, large>>20, share)
	if share > 1 {
		return fmt.Errorf("%s takes more memory than its budget", q.name)
	}
	return nil
}

// growth returns how far a query raises the resident memory of a new process, beyond a query that reads nothing.
func (b *bench) growth(ctx context.Context, q pullQuery, records int) (int64, error) {
	w, err := b.StartWorker(ctx, b.command("sql", q.name)...)
	if err != nil {
		return 0, err
	}
	defer w.Close()

	id := fmt.Sprint("budget-", q.name, "-", records)
	idle, _, err := b.pull(ctx, w, id+"-idle", "SELECT 1")
	if err != nil {
		return 0, err
	}

	text := strings.NewReplacer("orders", fmt.Sprint("orders_", records), "${last}", fmt.Sprint(records-1))
	cost, _, err := b.pull(ctx, w, id, text.Replace(q.text))
	return cost.Memory - idle.Memory, err
}

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/bench/internal/contest"
	"github.com/klamm/klamm/internal/sql/engine"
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
	if _, err := b.produce(ctx, topicOf(middle/10), orderLines(middle/10)); err != nil {
		return err
	}
	if err := b.measureStep(ctx, spillingQueries, middle/10); err != nil {
		return err
	}

	return b.measureStep(ctx, []pullQuery{groupQuery, topQuery}, middle)
}

func topicOf(orders int) string { return fmt.Sprint("orders_", orders) }

// measureStep needs the topic with some orders, and writes the one with ten times as many.
func (b *bench) measureStep(ctx context.Context, queries []pullQuery, records int) error {
	if _, err := b.produce(ctx, topicOf(10*records), orderLines(10*records)); err != nil {
		return err
	}

	for _, q := range queries {
		if err := b.measureGrowth(ctx, q, records); err != nil {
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

	text := strings.NewReplacer("orders", topicOf(records), "${last}", fmt.Sprint(records-1))
	cost, _, err := b.pull(ctx, w, id, text.Replace(q.text))
	return cost.Memory - idle.Memory, err
}

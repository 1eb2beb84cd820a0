//go:build linux

package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const poolHeader = "| release | build, CPU-s | pgbench without views, CPU-s | with them | peak, MiB |\n|---|--:|--:|--:|--:|"

// bankViews are the kinds of views. Each takes a number, so that no two views are the same. All balances add up to the same sum.
var bankViews = []string{
	"SELECT sum(tbalance) AS total, max(tbalance) + %d AS highest FROM tellers",
	"SELECT tid, sum(delta) AS total, count(*) + %d AS n FROM history GROUP BY tid",
	"SELECT b.bid, max(bbalance) AS total, count(*) + %d AS tellers FROM branches b JOIN tellers t ON t.bid = b.bid GROUP BY 1",
	"SELECT sum(delta) AS total, avg(abs(delta)) + %d AS mean FROM history",
	"SELECT bid, bbalance AS total, %d AS number FROM branches",
	"SELECT tid, tbalance AS total, %d AS number FROM tellers",
	"SELECT date_trunc('minute', mtime) AS minute, sum(delta) AS total, count(*) + %d AS n FROM history GROUP BY 1",
	"SELECT aid %% 100 AS bucket, sum(delta) AS total, count(*) + %d AS n FROM history GROUP BY 1",
	"SELECT tbalance > %d AS is_rich, sum(tbalance) AS total FROM tellers GROUP BY 1",
	"SELECT sum(abalance) AS total, count(*) + %d AS n FROM accounts",
}

// measurePool prints what many views over pgbench's tables cost a process that also has the broker and the connector.
func measurePool(ctx context.Context, s side, dir string) error {
	db, err := startDatabase(ctx)
	if err != nil {
		return err
	}
	defer db.close()

	broker, err := freeAddress()
	if err != nil {
		return err
	}
	node, err := startNode(ctx, dir, s.binary, broker, strings.Fields(*settings)...)
	if err != nil {
		return err
	}
	defer node.Kill()

	if err := db.capture(ctx, node); err != nil {
		return err
	}

	b := bank{ctx: ctx, db: db, node: node}
	if err := b.awaitRows(); err != nil {
		return err
	}

	var costs [3]time.Duration
	for i, phase := range []func() error{b.trade, b.createViews, b.trade} {
		if costs[i], err = cpuOf([]*server{node}, phase); err != nil {
			return err
		}
	}

	peak, err := usage.PeakMemory(node.Pid())
	if err != nil {
		return err
	}
	if err := b.checkBalances(); err != nil {
		return err
	}

	fmt.Printf("| %s | %.1f | %.1f | %.1f | %d |\n", s.name, costs[1].Seconds(), costs[0].Seconds(), costs[2].Seconds(), peak>>20)
	return nil
}

// bank is a captured database with its views.
type bank struct {
	ctx   context.Context
	db    *database
	node  *server
	views int
	// transactions counts pgbench's transactions, after the one that gives its history a row.
	transactions int
}

func (b *bank) createViews() error {
	for ; b.views < *views; b.views++ {
		query := fmt.Sprintf(bankViews[b.views%len(bankViews)], b.views)
		if err := b.node.run("CREATE MATERIALIZED VIEW v%d AS %s", b.views, query); err != nil {
			return err
		}
	}

	return b.refresh()
}

// trade runs pgbench, and returns when the views have its last transaction.
func (b *bank) trade() error {
	count := *rate * int(duration.Seconds())
	b.transactions += count
	if err := b.db.trade(b.ctx, count); err != nil {
		return err
	}

	if err := b.awaitRows(); err != nil {
		return err
	}
	return b.refresh()
}

// awaitRows waits for the connector, which writes the history last.
func (b *bank) awaitRows() error {
	return launcher.Retry(b.ctx, func() error {
		count, err := b.node.query("SELECT count(*) FROM history")
		if err == nil && count != strconv.Itoa(1+b.transactions) {
			err = fmt.Errorf("the history has %s rows", count)
		}
		return err
	})
}

func (b *bank) refresh() error {
	for number := range b.views {
		if err := b.node.run("REFRESH MATERIALIZED VIEW v%d", number); err != nil {
			return err
		}
	}

	return nil
}

func (b *bank) checkBalances() error {
	want, err := b.node.query("SELECT sum(delta) FROM history")
	for number := 0; err == nil && number < b.views; number++ {
		var got string
		if got, err = b.node.query("SELECT sum(total) FROM v%d", number); err == nil && got != want {
			err = fmt.Errorf("view v%d has the total %s instead of %s", number, got, want)
		}
	}

	return err
}

//go:build linux

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

const readsHeader = "| release | server | first reads, CPU-ms | after the cuts | ratio |\n|---|---|--:|--:|--:|"

// Each cut changes a hundredth of the view's rows.
const (
	readsSetup = `CREATE TABLE items (id int PRIMARY KEY, price int) WITH (kafka_topic='items', format='JSON', partitions=1);
		CREATE TABLE rates (id int PRIMARY KEY, rate int) WITH (kafka_topic='rates', format='JSON', partitions=1);
		INSERT INTO items VALUES %s;
		SET 'commit.interval.ms' = '1';
		CREATE MATERIALIZED VIEW prices AS
			SELECT i.id, price * coalesce(rate, 1) AS euros FROM items i LEFT JOIN rates r ON r.id = i.id %% 100;
		REFRESH MATERIALIZED VIEW prices`
	readsQuery = "SELECT * FROM prices ORDER BY euros DESC LIMIT 10"
	readsItems = 1000
	// readsTime is how long reads are repeated. CPU time comes in steps of 10 ms.
	readsTime = 3 * time.Second
)

// measureReads prints what a read of a view costs before and after many cuts, on the server that runs it and on another.
func measureReads(ctx context.Context, s side, dir string) error {
	broker, err := freeAddress()
	if err != nil {
		return err
	}

	owner, err := startNode(ctx, filepath.Join(dir, "owner"), s.binary, broker)
	if err != nil {
		return err
	}
	defer owner.Stop()

	var items []string
	for id := range readsItems {
		items = append(items, fmt.Sprintf("(%d, %d)", id, id+1))
	}
	if err := owner.run(readsSetup, strings.Join(items, ", ")); err != nil {
		return err
	}

	// A server that joins takes no view from one that has only one.
	serve := []string{s.binary, "sql", "serve", "-b", broker, "--listen", "http://127.0.0.1:0"}
	other, err := startServer(ctx, filepath.Join(dir, "other"), serve...)
	if err != nil {
		return err
	}
	defer other.Stop()

	servers := []*server{owner, other}
	before, err := readCosts(servers)
	if err != nil {
		return err
	}

	for cut := range *cuts {
		if err := owner.run("INSERT INTO rates VALUES (%d, %d); REFRESH MATERIALIZED VIEW prices", cut%100, cut+2); err != nil {
			return err
		}
	}

	after, err := readCosts(servers)
	if err != nil {
		return err
	}

	for i, name := range []string{"the view's", "another"} {
		fmt.Printf("| %s | %s | %.1f | %.1f | %.2f |\n", s.name, name, before[i], after[i], after[i]/before[i])
	}
	return nil
}

// readCosts returns the milliseconds of CPU time that all servers spend on a read, for each one that is asked.
func readCosts(servers []*server) (costs []float64, err error) {
	for _, asked := range servers {
		if err := asked.run(readsQuery); err != nil { // it opens the connections
			return nil, err
		}

		reads := 0
		cpu, err := cpuOf(servers, func() (err error) {
			for began := time.Now(); err == nil && time.Since(began) < readsTime; reads++ {
				err = asked.run(readsQuery)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		costs = append(costs, cpu.Seconds()*1000/float64(reads))
	}

	return costs, nil
}

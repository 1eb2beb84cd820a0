package main

import (
	"cmp"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg"
)

var (
	agedWarehouse = flag.String("warehouse", "", "the directory in which to keep the aged tables, for scan.py")
	agedCommits   = flag.Int("commits", 10, "commits of each aged table, one for each minute")
	agedRecords   = flag.Int("records", 500, "records in each commit")
)

// The tables age in a test, because only a test has the virtual clock that makes a week pass in minutes.
func TestAgeTables(t *testing.T) {
	warehouse := cmp.Or(*agedWarehouse, t.TempDir())

	for _, topic := range []string{"appends", "upserts"} {
		t.Run(topic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { age(t, warehouse, topic) })
		})
	}
}

func age(t *testing.T, warehouse, topic string) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	var sink iceberg.Sink
	config, err := sink.Definition().Parse(map[string]string{
		"iceberg.catalog.warehouse":          warehouse,
		"iceberg.tables.upsert-mode-enabled": fmt.Sprint(topic == "upserts"),
	})
	check(err)

	env := connect.Env{
		Config:      config,
		Logger:      slog.New(slog.DiscardHandler),
		CheckPath:   func(string) error { return nil },
		ShowWarning: func(text string) { t.Error(text) },
	}
	task, err := sink.OpenSink(t.Context(), connect.SinkEnv{Env: env})
	check(err)
	defer task.Close()

	partition := connect.TopicPartition{Topic: topic}
	_, err = task.(connect.PartitionOwner).Assign(t.Context(), []connect.TopicPartition{partition})
	check(err)

	random := rand.New(rand.NewPCG(1, 1))
	total := int64(*agedCommits) * int64(*agedRecords)
	for offset := int64(0); offset < total; {
		var batch []connect.Record
		for range *agedRecords {
			r := agedOrder(random, random.Int64N(total))
			r.Origin = connect.Position{TopicPartition: partition, Offset: offset}
			batch = append(batch, r)
			offset++
		}
		check(task.Put(t.Context(), batch))

		// A worker flushes once a second, which is when the maintenance commits.
		const flushes = 4
		for range flushes {
			<-time.After(time.Minute / flushes)
			_, err = task.(connect.Flusher).Flush(t.Context(), nil)
			check(err)
			synctest.Wait()
		}
	}

	table, err := sink.LoadTable(t.Context(), env, sink.TableOf(config, topic))
	check(err)
	if table.Next[partition] != total {
		t.Errorf("the table has %d of %d records", table.Next[partition], total)
	}
	t.Logf("%d rows in %d data files and %d delete files, %d snapshots, %d KB of metadata",
		table.Rows, table.DataFiles, table.DeleteFiles, table.Snapshots, len(table.Metadata)>>10)
}

func agedOrder(random *rand.Rand, id int64) connect.Record {
	return connect.Record{
		Key:       fmt.Sprint("order-", id),
		Timestamp: time.Now(),
		Value: map[string]any{
			"id":       id,
			"customer": fmt.Sprint("customer-", random.IntN(200_000)),
			"item":     fmt.Sprint("item-", random.IntN(5000)),
			"quantity": 1 + random.Int64N(9),
			"price":    float64(random.IntN(50_000)) / 100,
		},
	}
}

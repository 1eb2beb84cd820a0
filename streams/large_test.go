package streams_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/race"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
)

// A batch of either input fills the memory for fetches while the join waits for the other. The second run restores in bulk.
func TestAJoinFindsEveryKeyOfATableThatExceedsTheMemory(t *testing.T) {
	if testing.Short() && race.Enabled {
		t.Skip("too slow under the race detector: it processes 200,000 records")
	}
	const keys, lookups = 110_000, 10_000
	c := startCluster(t)
	cl := testclient.Connect(t, c.broker.Addr(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(keys))
	if _, err := cl.Admin.CreateTopic(t.Context(), 4, 1, nil, "table"); err != nil {
		t.Fatal(err)
	}
	write := func(topic string, n int, time int64) {
		failure := kgo.AbortingFirstErrPromise(cl.Client)
		for i := range n {
			key := fmt.Appendf(nil, "%020d", i*7919%keys)
			cl.Produce(t.Context(), &kgo.Record{Topic: topic, Key: key, Value: key, Timestamp: at(time)}, failure.Promise())
		}
		if err := cl.Flush(t.Context()); err != nil || failure.Err() != nil {
			t.Fatal(err, failure.Err())
		}
	}
	write("table", keys, 1e12)
	for run := range 2 {
		write("lines", lookups, 1e12+1)
		b, found := streams.NewBuilder(), map[string]bool{}
		table := streams.FromTable[string, string](b, "table")
		streams.JoinTable(streams.From[string, string](b, "lines"), table, func(key, _, value string) string {
			if key == value {
				found[key] = true
			}
			return value
		})
		if err := c.run(b, c.config()); err != nil || len(found) != lookups {
			t.Fatalf("run %d has found %d of %d keys: %v", run, len(found), lookups, err)
		}
	}
}

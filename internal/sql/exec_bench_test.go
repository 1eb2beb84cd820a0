package sql_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
)

const windowQuery = "CREATE TABLE results AS SELECT k, MAX(price) FROM bids WINDOW TUMBLING (SIZE 10 SECONDS) GROUP BY " +
	"k EMIT FINAL"

func BenchmarkCopy(b *testing.B) { benchmarkQuery(b, "CREATE STREAM results AS SELECT * FROM bids") }

func BenchmarkFilter(b *testing.B) {
	benchmarkQuery(b, "CREATE STREAM results AS SELECT k, price FROM bids WHERE id % 123 = 0")
}

// With several partitions, a query that groups by the key checks the partition of each key.
func BenchmarkWindowInPartitions(b *testing.B) {
	benchmarkPartitions(b, windowQuery, 4)
}

func BenchmarkWindow(b *testing.B) {
	benchmarkQuery(b, windowQuery)
}

// persistentQuery returns the topology of the last statement, which may read the stream bids.
func persistentQuery(t testing.TB, statement string) *streams.Builder {
	const bids = `CREATE STREAM bids (k BIGINT KEY, id BIGINT, person BIGINT, price BIGINT, kind BIGINT, text STRING)
		WITH (KAFKA_TOPIC = 'bids', VALUE_FORMAT = 'JSON', PARTITIONS = 1);`
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})
	var id string
	for _, text := range syntax.Split(bids + statement) {
		result, err := s.Run(t.Context(), text)
		if err != nil {
			t.Fatal(err)
		}
		id = result.(*engine.Status).QueryID
	}
	current, _ := s.Store.Current()
	topology, err := exec.Persistent(current.Queries[id].Plan, exec.Env{
		Functions: s.Functions,
		OnFault: func(f exec.Fault) {
			if !strings.Contains(f.Error(), "GROUP BY is NULL") { // some bids have no key or no text
				t.Fatal(f)
			}
		},
		Limits: exec.TopicLimits{ResultBytes: 1 << 20, StateBytes: 1 << 20, Ahead: time.Hour},
	})
	if err != nil {
		t.Fatal(err)
	}
	return topology
}

func benchmarkQuery(b *testing.B, statement string) { benchmarkPartitions(b, statement, 1) }

// benchmarkPartitions measures what a persistent query costs for each record, without the network.
func benchmarkPartitions(b *testing.B, statement string, partitions int32) {
	o := local.Options{InMemory: true, HoldBack: true, Partitions: map[string]int32{"bids": partitions}}
	runner, err := local.New(b.Context(), persistentQuery(b, statement), o)
	if err != nil {
		b.Fatal(err)
	}
	defer runner.Close()
	records := make([]*kgo.Record, 100)
	for i := range records {
		value := fmt.Appendf(nil, `{"id":%d,"person":%[1]d,"price":%d,"kind":0,"text":%q}`, 1000+i, 7919*i, strings.Repeat("x", 68))
		records[i] = &kgo.Record{Topic: "bids", Key: binary.BigEndian.AppendUint64(nil, uint64(1000+i)), Value: value, Timestamp: time.Unix(1, 0)}
		records[i].Partition = streams.Murmur2(records[i].Key, partitions)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if err := runner.Process(records[i%len(records)]); err != nil {
			b.Fatal(err)
		}
	}
}

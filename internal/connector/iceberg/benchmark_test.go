package iceberg

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// Half of the records have a new key, and the others update one. Run it with -benchtime 2000000x.
func BenchmarkSink(b *testing.B) {
	for _, upserts := range []string{"false", "true"} {
		b.Run("upserts="+upserts, func(b *testing.B) {
			b.Setenv("TMPDIR", b.TempDir())
			check := func(err error) {
				if err != nil {
					b.Fatal(err)
				}
			}

			config, err := Sink{}.Definition().Parse(map[string]string{
				prefixCatalog + "warehouse": "s3://lake",
				keyUpserts:                  upserts,
			})
			check(err)

			tables := catalog.InWarehouse(warehouse.Over(objectstore.NewMemory()), "s3://lake")
			task := newTask(context.Background(),
				connect.SinkEnv{Env: connect.Env{Config: config, Logger: slog.New(slog.DiscardHandler)}},
				tables, defaultLimits())
			defer task.Close()

			partitions := []connect.TopicPartition{partitionOf(0)}
			_, err = task.Assign(b.Context(), partitions)
			check(err)

			random := rand.New(rand.NewPCG(1, 1))
			batch := make([]connect.Record, 0, 2000)
			for n := range int64(b.N) {
				batch = append(batch, order(random, n, int64(b.N/2+1)))
				if len(batch) == cap(batch) {
					check(task.Put(b.Context(), batch))
					batch = batch[:0]
				}
			}

			task.Revoke(partitions)
			check(task.failure)
		})
	}
}

var orderSchema = &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{
	{Name: "id", Schema: &connect.Schema{Type: connect.TypeInt64}},
	{Name: "customer", Schema: &connect.Schema{Type: connect.TypeString}},
	{Name: "item", Schema: &connect.Schema{Type: connect.TypeString}},
	{Name: "price", Schema: &connect.Schema{Type: connect.TypeFloat64}},
	{Name: "placed", Schema: &connect.Schema{Type: connect.TypeInt64}},
}}

func order(random *rand.Rand, n, keys int64) connect.Record {
	id := n * 7_368_787 % keys
	if n >= keys {
		id = random.Int64N(keys)
	}

	return connect.Record{
		Key:         fmt.Sprint("order-", id),
		ValueSchema: orderSchema,
		Value: &connect.Struct{Schema: orderSchema, Values: []any{
			id, fmt.Sprint("customer-", random.IntN(200_000)), fmt.Sprint("item-", random.IntN(5000)),
			float64(random.IntN(50_000)) / 100, 1_770_000_000_000 + n*7,
		}},
		Timestamp: time.UnixMilli(1_770_000_000_000 + n/50),
		Origin:    connect.Position{TopicPartition: partitionOf(0), Offset: n},
	}
}

package kafka_test

import (
	"context"
	"fmt"
	"log"
	"strings"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
)

func Example() {
	ctx := context.Background()
	broker, err := klamm.Start(ctx, klamm.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer broker.Close()
	cluster := kafka.Cluster{Brokers: []string{broker.Addr()}}

	type order = kafka.Record[string, string]
	placed := flow.Of(order{Key: "ann", Value: "tea"}, order{Key: "bob", Value: "milk"})
	if err := placed.To(ctx, kafka.To(cluster, "orders", kafka.SinkOptions[string, string]{})); err != nil {
		log.Fatal(err)
	}

	// Each run takes one order. The second continues where the first has committed.
	orders := kafka.From(cluster, "orders", kafka.SourceOptions[string, string]{Group: "kitchen"})
	items := flow.Map(orders, func(o order) string { return strings.ToUpper(o.Value) })
	fmt.Println(items.Take(1).Collect(ctx))
	fmt.Println(items.Take(1).Collect(ctx))
	// Output:
	// [TEA] <nil>
	// [MILK] <nil>
}

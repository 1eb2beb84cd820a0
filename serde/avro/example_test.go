package avro_test

import (
	"context"
	"fmt"
	"log"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
	"github.com/klamm/klamm/serde/registrytest"
)

func Example() {
	ctx := context.Background()
	broker, err := klamm.Start(ctx, klamm.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer broker.Close()
	server, err := registrytest.Start(ctx, registrytest.Options{Brokers: []string{broker.Addr()}})
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()

	registry, err := serde.NewRegistry(serde.RegistryOptions{URLs: []string{server.URL()}})
	if err != nil {
		log.Fatal(err)
	}

	type Order struct {
		ID       int64  `avro:"id"`
		Customer string `avro:"customer"`
	}
	orders, err := avro.New[Order](registry, avro.Options{Namespace: "shop"})
	if err != nil {
		log.Fatal(err)
	}
	data, err := serde.Encode(ctx, orders, serde.Value("orders"), Order{ID: 7, Customer: "Ada"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("% x\n", data)

	// A newer program reads the record with a schema that has another field.
	newer, err := avro.New[map[string]any](registry, avro.Options{Schema: `{
		"type": "record", "name": "shop.Order", "fields": [
			{"name": "id", "type": "long"},
			{"name": "currency", "type": "string", "default": "EUR"}
		]}`})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(newer.Decode(ctx, serde.Value("orders"), data))
	// Output:
	// 00 00 00 00 01 0e 06 41 64 61
	// map[currency:EUR id:7] <nil>
}

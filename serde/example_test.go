package serde_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/shoppb"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/jsonschema"
	"github.com/klamm/klamm/serde/protobuf"
	"github.com/klamm/klamm/serde/registrytest"
)

// startRegistry runs a broker and an empty registry in this process.
func startRegistry() (registry *serde.Registry, url string, stop func()) {
	broker, err := klamm.Start(context.Background(), klamm.Options{})
	if err != nil {
		log.Fatal(err)
	}
	server, err := registrytest.Start(context.Background(), registrytest.Options{Brokers: []string{broker.Addr()}})
	if err != nil {
		log.Fatal(err)
	}
	registry, err = serde.NewRegistry(serde.RegistryOptions{URLs: []string{server.URL()}})
	if err != nil {
		log.Fatal(err)
	}
	return registry, server.URL(), func() {
		server.Close()
		_ = broker.Close()
	}
}

func Example_protobuf() {
	ctx := context.Background()
	registry, _, stop := startRegistry()
	defer stop()

	orders, err := protobuf.New[*shoppb.Order](registry, protobuf.Options{})
	if err != nil {
		log.Fatal(err)
	}
	data, err := serde.Encode(ctx, orders, serde.Value("orders"), &shoppb.Order{Id: 7, Customer: "Ada"})
	if err != nil {
		log.Fatal(err)
	}
	order, err := orders.Decode(ctx, serde.Value("orders"), data)
	fmt.Println(order.GetCustomer(), err)
	// Output: Ada <nil>
}

func Example_jsonSchema() {
	ctx := context.Background()
	registry, _, stop := startRegistry()
	defer stop()

	type Order struct {
		Price float64 `json:"price"`
	}
	orders, err := jsonschema.New[Order](registry, jsonschema.Options{
		Schema:     `{"type": "object", "properties": {"price": {"$ref": "price.json"}}}`,
		References: []serde.Reference{{Name: "price.json", Schema: `{"type": "number", "minimum": 0}`}},
	})
	if err != nil {
		log.Fatal(err)
	}
	_, err = serde.Encode(ctx, orders, serde.Value("orders"), Order{Price: -1})
	fmt.Println(err)
	// Output: encode a value of topic "orders": subject "orders-value": schema id 2: field price: the value violates minimum 0
}

func ExampleRegistration() {
	ctx := context.Background()
	registry, _, stop := startRegistry()
	defer stop()

	prices, err := protobuf.New[*shoppb.Money](registry, protobuf.Options{
		Registration: serde.Registration{Strategy: serde.RecordName, LookupOnly: true},
	})
	if err != nil {
		log.Fatal(err)
	}
	_, err = serde.Encode(ctx, prices, serde.Value("prices"), &shoppb.Money{})
	fmt.Println(strings.Contains(err.Error(), `subject "common.Money": the schema is not registered`))
	// Output: true
}

func ExampleErrUnavailable() {
	ctx := context.Background()
	registry, _, stop := startRegistry()
	defer stop()
	orders, err := protobuf.New[*shoppb.Order](registry, protobuf.Options{})
	if err != nil {
		log.Fatal(err)
	}
	data := []byte("plain text")

	order, err := orders.Decode(ctx, serde.Value("orders"), data)
	switch {
	case errors.Is(err, serde.ErrUnavailable):
		fmt.Println("try again later")
	case err != nil:
		fmt.Println("skip the record")
	default:
		fmt.Println(order.GetId())
	}
	// Output: skip the record
}

// Package business has the programs of the shop that the suite platform runs, and the records that they exchange.
package business

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/serde"
)

// Team owns the shop's topics and groups.
const Team = "shop"

// The topics and groups of the shop.
const (
	// WebOrders come over HTTP, and DatabaseOrders from PostgreSQL. Both have an Order.
	WebOrders      = "shop.web"
	DatabaseOrders = "shop.public.orders"
	// Orders has each Order of both once, by customer.
	Orders = "shop.orders"
	// Balances has each customer's Balance from the application, and Totals has it from SQL.
	Balances = "shop.balances"
	Totals   = "shop.totals"
	// Jobs has the id of each order once its delay in LaterJobs is over.
	Jobs      = "shop.jobs"
	LaterJobs = "shop.jobs.later"
	// Receipts has the id of each job that a worker has done. It is outside the team, so workers go on while that is full.
	Receipts = "receipts"
	// Workers is the workers' share group, which has the name of its queue.
	Workers = Jobs
)

// restartDelay is the pause before a program that has failed starts again.
const restartDelay = 500 * time.Millisecond

// Order is a purchase. Its numbers have one type, so a reader with the wrong schema gets wrong values and no error.
type Order struct {
	ID    int64 `avro:"id" json:"id"`
	Cents int64 `avro:"cents" json:"cents"`
	// DelayMillis is how long its job waits.
	DelayMillis int64  `avro:"delay_ms" json:"delay_ms"`
	Customer    string `avro:"customer" json:"customer"`
}

// OrderSchema is the schema of WebOrders.
const OrderSchema = `{"type": "record", "name": "Order", "fields": [
	{"name": "cents", "type": "long"},
	{"name": "id", "type": "long"},
	{"name": "delay_ms", "type": "long"},
	{"name": "customer", "type": "string"}
]}`

// Balance sums up the orders of a customer.
type Balance struct {
	Orders int64 `avro:"orders"`
	Cents  int64 `avro:"cents"`
}

// Add returns the balance with one more order.
func (b Balance) Add(o Order) Balance { return Balance{Orders: b.Orders + 1, Cents: b.Cents + o.Cents} }

// Access is how a program reaches a cluster.
type Access struct {
	// Brokers are addresses, and Registries are URLs.
	Brokers, Registries []string
	// Authority is the file with the certificate that has signed theirs.
	Authority string
	// User and Password are for both.
	User, Password string
}

// TLS returns a configuration that trusts the authority.
func (a Access) TLS() (*tls.Config, error) {
	certificates, err := os.ReadFile(a.Authority)
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(certificates) {
		return nil, fmt.Errorf("%s has no certificate", a.Authority)
	}

	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}

// Registry returns a new client of the registry, which has cached nothing.
func (a Access) Registry() (*serde.Registry, error) {
	trust, err := a.TLS()
	if err != nil {
		return nil, err
	}

	return serde.NewRegistry(serde.RegistryOptions{URLs: a.Registries, User: a.User, Password: a.Password, TLS: trust})
}

func (a Access) login() sasl.Mechanism {
	return scram.Auth{User: a.User, Pass: a.Password}.AsSha512Mechanism()
}

// Supervise runs a program again whenever it fails, as systemd would, until ctx ends.
func Supervise(ctx context.Context, program func(context.Context) error) {
	for {
		err := program(ctx)
		if !backoff.Sleep(ctx, restartDelay) {
			return
		}

		slog.Error("the program has failed, and starts again", "error", err)
	}
}

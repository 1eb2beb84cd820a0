//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
)

// auditTimeout limits one audit, so that one that began during an outage does not hold up the next.
const auditTimeout = 30 * time.Second

// audit asks a site all questions once, while no orders are placed.
type audit struct {
	site     *site
	model    *model
	database *database // nil for a site that must not write to it

	cl       *client.Client
	registry *serde.Registry
	// orders are those that the platform must have. The questions about the sources add them, and all later answers follow
	// from them.
	orders []business.Order
}

// findings has the difference from the model for each question that has one.
type findings map[string]error

// err returns the findings in the order of the questions.
func (f findings) err() error {
	err := f["connection"]
	for _, q := range questions {
		if f[q.name] != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", q.name, f[q.name]))
		}
	}

	return err
}

// run asks some questions, or all.
func (a audit) run(ctx context.Context, only ...string) findings {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()

	if err := a.open(ctx); err != nil {
		return findings{"connection": err}
	}
	defer a.cl.Close()

	found := findings{}
	for _, q := range questions {
		if len(only) > 0 && !slices.Contains(only, q.name) {
			continue
		}
		if err := q.ask(&a, ctx); err != nil {
			found[q.name] = err
		}
	}

	return found
}

// open connects anew, so that no cache hides a loss. The caller must close a.cl.
func (a *audit) open(ctx context.Context) (err error) {
	if a.registry, err = a.site.shopAccess().Registry(); err != nil {
		return err
	}

	a.cl, err = a.site.Connect(ctx)
	return err
}

// scan passes the committed records of a topic to each.
func (a *audit) scan(ctx context.Context, topic string, each func(*kgo.Record) error) error {
	query := records.Query{Topics: []string{topic}, Range: records.Whole(), ReadOptions: records.ReadOptions{Committed: true}}
	return records.Scan(ctx, a.cl, query, each)
}

// scanAvro passes the committed records of a topic to each, with their decoded values.
func scanAvro[T any](ctx context.Context, a *audit, topic string, each func(key string, value T)) error {
	values, err := avro.New[T](a.registry, avro.Options{})
	if err != nil {
		return err
	}

	return a.scan(ctx, topic, func(r *kgo.Record) error {
		value, err := values.Decode(ctx, serde.Value(topic), r.Value)
		if err != nil {
			return fmt.Errorf("offset %d of %s/%d: %w", r.Offset, topic, r.Partition, err)
		}

		each(string(r.Key), value)
		return nil
	})
}

func (a *audit) readOrders(ctx context.Context, topic string) (orders []business.Order, err error) {
	err = scanAvro(ctx, a, topic, func(_ string, o business.Order) { orders = append(orders, o) })
	return orders, err
}

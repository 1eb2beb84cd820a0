package business

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
	"github.com/klamm/klamm/streams"
)

// transactionTimeout is how long readers wait for the transaction of an application that was killed.
const transactionTimeout = 5 * time.Second

// RunApplication merges the orders, keeps the balances and schedules a job for each order, exactly once.
func RunApplication(ctx context.Context, a Access, stateDir string) error {
	trust, err := a.TLS()
	if err != nil {
		return err
	}
	registry, err := a.Registry()
	if err != nil {
		return err
	}
	b, err := topology(registry)
	if err != nil {
		return err
	}

	app, err := streams.New(b, streams.Config{
		ApplicationID:      Team + ".app",
		Brokers:            a.Brokers,
		TLS:                trust,
		SASL:               a.login(),
		StateDir:           stateDir,
		RequireOutputs:     true,
		TransactionTimeout: transactionTimeout,
	})
	if err != nil {
		return err
	}

	return app.Run(ctx)
}

func topology(registry *serde.Registry) (*streams.Builder, error) {
	orderSerde, orderErr := avro.New[Order](registry, avro.Options{})
	balanceSerde, balanceErr := avro.New[Balance](registry, avro.Options{})
	if err := errors.Join(orderErr, balanceErr); err != nil {
		return nil, err
	}

	b := streams.NewBuilder()
	streams.UseSerde(b, orderSerde)
	streams.UseSerde(b, balanceSerde)

	seen := streams.NewStore[int64, bool](b, "seen")
	rows := streams.From[string, Order](b, DatabaseOrders)
	newRows := streams.ProcessValues(rows, dropSeen(seen), streams.Stores(seen))

	merged := streams.From[string, Order](b, WebOrders).Merge(newRows)
	orders := streams.SelectKey(merged, func(_ string, o Order) string { return o.Customer })
	orders.To(Orders)
	streams.Process(orders, scheduleJob).To(LaterJobs)

	add := func(_ string, o Order, sum Balance) Balance { return sum.Add(o) }
	streams.Aggregate(orders.GroupByKey(), add, streams.As("balances")).ToStream().To(Balances)

	return b, nil
}

// dropSeen passes each row once, although a new snapshot of its table repeats it.
func dropSeen(seen streams.Store[int64, bool]) func(*streams.Context[string, Order]) streams.Processor[string, Order] {
	return func(c *streams.Context[string, Order]) streams.Processor[string, Order] {
		ids := seen.In(c)
		return func(r streams.Record[string, Order]) error {
			if _, found := ids.Get(r.Value.ID); !found {
				ids.Put(r.Value.ID, true)
				c.Forward(r)
			}
			return nil
		}
	}
}

func scheduleJob(c *streams.Context[string, string]) streams.Processor[string, Order] {
	return func(r streams.Record[string, Order]) error {
		c.Forward(streams.Record[string, string]{
			Key:     r.Key,
			Value:   strconv.FormatInt(r.Value.ID, 10),
			Time:    r.Time,
			Headers: []streams.Header{{Key: delay.HeaderDelay, Value: strconv.AppendInt(nil, r.Value.DelayMillis, 10)}},
		})
		return nil
	}
}

//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// application is a client of the shop, which runs in one cluster at a time.
type application struct {
	name string
	// launch starts it, and returns what stops it in an orderly way.
	launch func(*cluster) (stop func() error, err error)
	// journal is what it has written or read, over all its runs. It is nil for totals.
	journal *journal

	stop func() error // nil while it is stopped
}

// shop is the applications that move.
type shop struct {
	*site
	// The producers are named after their topics.
	orders, payments, prices, shipments *application
	// billing and shipping are groups, archive stores its own offsets, and totals is Kafka Streams.
	billing, shipping, archive, totals *application

	// fields is the number of optional fields in the schema that shipments starts with.
	fields int
}

func newShop(s *site) *shop {
	h := &shop{site: s}
	h.orders = h.producer("orders", func(n int) *kgo.Record { return kgo.KeyStringRecord(strconv.Itoa(n%101), strconv.Itoa(n)) })
	h.payments = h.producer("payments", func(n int) *kgo.Record { return kgo.KeyStringRecord(strconv.Itoa(n), strconv.Itoa(n)) })
	h.prices = h.producer("prices", price)
	h.archive = h.newArchive()

	h.billing = h.program("billing", func(c *cluster, output string) []string { return h.java("billing", c, output) })
	h.totals = h.program("totals", func(c *cluster, _ string) []string { return h.java("totals", c, s.path("state")) })
	h.totals.journal = nil

	h.shipping = h.program("shipping", func(c *cluster, output string) []string { return h.avro("consume", c, output) })
	h.shipments = h.program("shipments", func(c *cluster, output string) []string {
		return append(h.avro("produce", c, output), strconv.Itoa(h.fields))
	})
	return h
}

// price returns a record of the compacted topic. Keys change often at first and then never again, and some end as tombstones.
func price(n int) *kgo.Record {
	r := kgo.KeyStringRecord(fmt.Sprint(n/500, "-", n%23), strconv.Itoa(n))
	if n%7 == 0 {
		r.Value = nil
	}
	return r
}

func (h *shop) java(name string, c *cluster, path string) []string {
	return slices.Concat([]string{"java"}, launcher.QuickJava("128m"), []string{
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", h.classes, "Shop", name, h.path(c.name + "-shop.properties"),
		path,
	})
}

func (h *shop) avro(verb string, c *cluster, output string) []string {
	return []string{h.python, "interop/broker/migrate/shipments.py", verb, h.path(c.name + "-shop.json"), output}
}

// program returns an application that is a process.
func (h *shop) program(name string, args func(c *cluster, output string) []string) *application {
	a := &application{name: name, journal: h.journal(name)}
	a.launch = func(c *cluster) (func() error, error) {
		p, err := h.start(name, args(c, h.journal(name).path)...)
		return func() error { p.Stop(); return nil }, err
	}
	return a
}

// roundFunc does a little of an application's work, and adds it to the journal.
type roundFunc func(context.Context, *kgo.Client, *journal) error

// loop returns an application that repeats some work with a client. Each round ends even if the application is being stopped.
func (h *shop) loop(name string, options func() []kgo.Opt, round roundFunc) *application {
	a := &application{name: name, journal: h.journal(name)}
	a.launch = func(c *cluster) (func() error, error) {
		cl, err := c.connect(options()...)
		if err != nil {
			return nil, err
		}

		stopping, result := make(chan struct{}), make(chan error, 1)
		go func() {
			defer cl.Close()
			result <- repeat(stopping, func(ctx context.Context) error { return round(ctx, cl, a.journal) })
		}()
		return func() error { close(stopping); return <-result }, nil
	}
	return a
}

func repeat(stopping <-chan struct{}, round func(context.Context) error) error {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		err := round(ctx)
		cancel()
		if err != nil {
			return err
		}

		select {
		case <-stopping:
			return nil
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// producer returns an application that writes numbered records. That of payments uses transactions, and aborts every fifth.
func (h *shop) producer(topic string, record func(n int) *kgo.Record) *application {
	const perRound = 25
	transactional := topic == "payments"

	options := func() []kgo.Opt {
		all := []kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.Lz4Compression())}
		if transactional {
			all = append(all, kgo.TransactionalID(topic))
		}
		return all
	}

	rounds := 0
	return h.loop(topic, options, func(ctx context.Context, cl *kgo.Client, j *journal) error {
		var records []*kgo.Record
		for i := range perRound {
			records = append(records, record(rounds*perRound+i))
		}
		rounds++

		if transactional {
			if err := cl.BeginTransaction(); err != nil {
				return err
			}
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if transactional {
			commit := rounds%5 != 0
			if err := cl.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil || !commit {
				return err
			}
		}
		return j.add(records)
	})
}

// newArchive returns a consumer of orders that stores its own offsets, and knows of no group.
func (h *shop) newArchive() *application {
	next := map[int32]int64{0: 0, 1: 0, 2: 0}
	options := func() []kgo.Opt {
		offsets := map[int32]kgo.Offset{}
		for partition, offset := range next {
			offsets[partition] = kgo.NoResetOffset().At(offset)
		}
		return []kgo.Opt{
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": offsets}),
			kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		}
	}

	return h.loop("archive", options, func(ctx context.Context, cl *kgo.Client, j *journal) error {
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()

		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}

		fetches.EachRecord(func(r *kgo.Record) { next[r.Partition] = r.Offset + 1 })
		return j.add(fetches.Records())
	})
}

// starts returns a function that starts applications in a cluster, and waits until each has done some work there.
func (h *shop) starts(c *cluster, applications ...*application) func(context.Context) error {
	return func(ctx context.Context) error {
		sizes := map[*application]int64{}
		for _, a := range applications {
			if a.journal != nil {
				sizes[a] = a.journal.size()
			}

			var err error
			h.note("start %s in the %s cluster", a.name, c.name)
			if a.stop, err = a.launch(c); err != nil {
				return fmt.Errorf("start %s: %w", a.name, err)
			}
		}

		for a, size := range sizes {
			err := eventually(ctx, func() error {
				if a.journal.size() == size {
					return fmt.Errorf("%s does nothing in the %s cluster", a.name, c.name)
				}
				return nil
			})
			if err != nil {
				return errors.Join(err, a.stop())
			}
		}
		return nil
	}
}

// stops returns a function that stops applications.
func (h *shop) stops(applications ...*application) func(context.Context) error {
	return func(context.Context) error {
		for _, a := range applications {
			h.note("stop %s", a.name)
			if err := a.stop(); err != nil {
				return fmt.Errorf("%s has failed: %w", a.name, err)
			}
			a.stop = nil
		}
		return nil
	}
}

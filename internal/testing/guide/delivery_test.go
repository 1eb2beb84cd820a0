package guide_test

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/guide"
)

// The functions from here to the test are the programs of docs/concepts/transactions.md.

// atMostOnce commits the offsets before it handles the records.
func atMostOnce(ctx context.Context, client *kgo.Client, handle func(*kgo.Record)) error {
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		return err
	}
	if err := client.CommitUncommittedOffsets(ctx); err != nil {
		return err
	}
	fetches.EachRecord(handle)
	return nil
}

// atLeastOnce handles the records before it commits the offsets.
func atLeastOnce(ctx context.Context, client *kgo.Client, handle func(*kgo.Record)) error {
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		return err
	}
	fetches.EachRecord(handle)
	return client.CommitUncommittedOffsets(ctx)
}

// exactlyOnce writes what it makes of the records in a transaction that also commits their offsets.
func exactlyOnce(ctx context.Context, session *kgo.GroupTransactSession, handle func(*kgo.Record) *kgo.Record) error {
	fetches := session.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		return err
	}
	if err := session.Begin(); err != nil {
		return err
	}
	results := kgo.AbortingFirstErrPromise(session.Client())
	fetches.EachRecord(func(r *kgo.Record) { session.Produce(ctx, handle(r), results.Promise()) })
	_, err := session.End(ctx, kgo.TransactionEndTry(results.Err() == nil)) // if it aborts, the records come again
	return err
}

// Each program crashes while it handles the sixth of ten records. Then another process goes on.
func TestThreeWaysToDeliverRecords(t *testing.T) {
	ctx := t.Context()
	broker, err := klamm.Start(ctx, klamm.Options{Config: map[string]string{"group.initial.rebalance.delay.ms": "0"}})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	connect := func(opts ...kgo.Opt) []kgo.Opt {
		return append([]kgo.Opt{kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer()), kgo.AllowAutoTopicCreation(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}, opts...)
	}
	client := func(opts ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(connect(opts...)...)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	producer := client()
	defer producer.Close()
	produce := func(topic string, values ...string) {
		for _, v := range values {
			if err := producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(v)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	// consume runs a process, which calls step until the record "last" was handled, or until it crashes.
	consume := func(handled map[string]int, crash bool, step func(handle func(*kgo.Record)) error) {
		defer func() {
			if r := recover(); r != nil && r != "crash" {
				panic(r)
			}
		}()
		for handled["last"] == 0 {
			err := step(func(r *kgo.Record) {
				if crash && string(r.Value) == "5" {
					panic("crash")
				}
				handled[string(r.Value)]++
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	orders := []string{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"}
	for name, step := range map[string]func(context.Context, *kgo.Client, func(*kgo.Record)) error{"at-most-once": atMostOnce, "at-least-once": atLeastOnce} {
		produce(name, orders...)
		handled := map[string]int{}
		for _, crash := range []bool{true, false} {
			c := client(kgo.ConsumeTopics(name), kgo.ConsumerGroup(name), kgo.DisableAutoCommit())
			consume(handled, crash, func(handle func(*kgo.Record)) error { return step(ctx, c, handle) })
			c.Close()
			produce(name, "last")
		}
		if name == "at-most-once" && (handled["0"] != 1 || handled["5"] != 0) || name == "at-least-once" && (handled["0"] != 2 || handled["5"] != 1 || handled["9"] != 1) {
			t.Errorf("%s: the records were handled so many times: %v", name, handled)
		}
	}

	produce("orders", orders...)
	handled := map[string]int{}
	for _, crash := range []bool{true, false} {
		s, err := kgo.NewGroupTransactSession(connect(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("invoices"), kgo.TransactionalID("invoices"), kgo.DefaultProduceTopic("invoices"))...)
		if err != nil {
			t.Fatal(err)
		}
		consume(handled, crash, func(handle func(*kgo.Record)) error {
			return exactlyOnce(ctx, s, func(r *kgo.Record) *kgo.Record {
				handle(r)
				return &kgo.Record{Value: r.Value}
			})
		})
		s.Close()
		produce("orders", "last")
	}
	reader := client(kgo.ConsumeTopics("invoices"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer reader.Close()
	var invoices []string
	for !slices.Contains(invoices, "last") {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { invoices = append(invoices, string(r.Value)) })
	}
	if want := append(orders, "last"); !slices.Equal(invoices, want) {
		t.Errorf("exactly once: the invoices are %v, want %v", invoices, want)
	}
}

func TestThePagesHaveTheProgramsThatRun(t *testing.T) {
	guide.Quotes(t, "../../../docs/concepts/transactions.md", "delivery_test.go")
	guide.Quotes(t, "../../../docs/build/share-groups.md", "sharegroup_test.go")
}

package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/txn"
	"github.com/klamm/klamm/internal/protocol/record"
)

// strand writes a record of a transaction that its coordinator does not have, as clients before Kafka 4.0 can if the broker does
// not check. It returns the producer's id.
func strand(t *testing.T, cl *kgo.Client, topic string) int64 {
	t.Helper()
	init := kmsg.NewPtrInitProducerIDRequest()
	init.TransactionalID, init.TransactionTimeoutMillis = kmsg.StringPtr("lost"), 60_000
	producer, err := init.RequestWith(t.Context(), cl)
	if err != nil || producer.ErrorCode != 0 {
		t.Fatal(err, producer)
	}
	b := record.NewBuilder(nil, record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: producer.ProducerID, Epoch: producer.ProducerEpoch}})
	b.Append(time.Now().UnixMilli(), nil, []byte("x"))
	batch, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrProduceRequest()
	q.TransactionID, q.Acks, q.TimeoutMillis = kmsg.StringPtr("lost"), -1, 10_000
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp, err := q.RequestWith(t.Context(), cl)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatal(err, resp)
	}
	return producer.ProducerID
}

// A transaction that no coordinator knows is found and ended, and readers of committed records pass it.
func TestHangingTransactionsAreFoundAndAborted(t *testing.T) {
	addr := apptest.Broker(t, "transaction.partition.verification.enable=false")
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MaxVersions(kversion.V3_7_0()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	strand(t, cl, "orders")
	run := func(want int, args ...string) apptest.Result {
		t.Helper()
		r := apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{txn.Noun(a)} }, addr, "", append([]string{"txn"}, args...)...)
		if r.Exit != want {
			t.Fatalf("%v: exit %d, want %d\n%s%s", args, r.Exit, want, r.Out, r.Err)
		}
		return r
	}
	if r := run(app.ExitUnhealthy, "hanging"); !strings.Contains(r.Out, "orders  0          0          hanging  lost") || !strings.Contains(r.Err, "klamm txn abort --hanging") {
		t.Errorf("%+v", r)
	}
	run(app.ExitOK, "hanging", "orders:1")
	if r := run(app.ExitOK, "abort", "--hanging", "--dry-run"); !strings.Contains(r.Err, "would abort the transaction of producer") {
		t.Errorf("%+v", r)
	}
	if r := run(app.ExitRefused, "abort", "--hanging"); !strings.Contains(r.Err, "--confirm orders/0") {
		t.Errorf("%+v", r)
	}
	run(app.ExitOK, "abort", "--hanging", "--confirm", "orders/0")
	if r := run(app.ExitOK, "hanging"); !strings.Contains(r.Err, "no transaction is hanging; 0 are open") {
		t.Errorf("%+v", r)
	}
}

package cli_test

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/txn"
	"github.com/klamm/klamm/internal/client/txns"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestATransactionThatMayBeCommittedIsNotAborted(t *testing.T) {
	addr := apptest.Broker(t, "transaction.partition.verification.enable=false")
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MaxVersions(kversion.V3_7_0()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	// The transaction is committed, and only partition 1 gets its marker.
	producer := strand(t, cl, "orders")
	add := &kmsg.AddPartitionsToTxnRequest{TransactionalID: "lost", ProducerID: producer,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "orders", Partitions: []int32{1}}}}
	if _, err := add.RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	end := &kmsg.EndTxnRequest{TransactionalID: "lost", ProducerID: producer, Commit: true}
	if a, err := end.RequestWith(t.Context(), cl); err != nil || a.ErrorCode != 0 {
		t.Fatal(err, a)
	}
	admin := testclient.Connect(t, addr)
	for txns.Describe(t.Context(), admin, []string{"lost"})["lost"].State == txns.PrepareCommit {
	}
	run := func(want int, args ...string) string {
		t.Helper()
		nouns := func(a *app.App) []*cobra.Command { return []*cobra.Command{txn.Noun(a)} }
		r := apptest.Run(t, nouns, addr, "", append([]string{"txn"}, args...)...)
		if r.Exit != want {
			t.Fatalf("%v: exit %d, want %d\n%s%s", args, r.Exit, want, r.Out, r.Err)
		}
		return r.Err
	}
	if said := run(app.ExitUnhealthy, "hanging"); strings.Contains(said, "abort") || !strings.Contains(said, "klamm txn commit orders:0") {
		t.Error(said)
	}
	run(app.ExitRefused, "abort", "--hanging", "-y")
	run(app.ExitRefused, "commit", "orders:0")
	run(app.ExitOK, "commit", "orders:0", "--confirm", "orders/0")
	run(app.ExitOK, "hanging")

	reader, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if got := reader.PollFetches(t.Context()).Records(); len(got) != 1 {
		t.Errorf("read %d records", len(got))
	}
}

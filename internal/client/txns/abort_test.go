package txns_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/txns"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAbortLeavesALaterTransactionAlone(t *testing.T) {
	broker := apptest.Broker(t)
	admin := testclient.Connect(t, broker)
	if _, err := admin.Admin.CreateTopic(t.Context(), 1, 1, nil, "payments"); err != nil {
		t.Fatal(err)
	}

	// An old producer keeps its epoch from one transaction to the next.
	for id, versions := range map[string]*kversion.Versions{"new": kversion.Stable(), "old": kversion.V3_5_0()} {
		producer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.TransactionalID(id), kgo.MaxVersions(versions))
		if err != nil {
			t.Fatal(err)
		}
		defer producer.Close()

		begin := func() txns.Description {
			if err := producer.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "payments"}).FirstErr(); err != nil {
				t.Fatal(err)
			}

			found, fails := txns.Inspect(t.Context(), admin, []string{id})
			if len(found) == 0 {
				t.Fatal(fails)
			}
			return found[0]
		}
		commit := func() error { return producer.EndTransaction(t.Context(), kgo.TryCommit) }

		// Two transactions of an old producer that begin in the same millisecond cannot be told apart.
		first := begin()
		for second := first; second.ProducerEpoch == first.ProducerEpoch && *second.Started == *first.Started; second = begin() {
			if err := commit(); err != nil {
				t.Fatal(err)
			}
		}

		if err := txns.Abort(t.Context(), admin, first); err == nil || !strings.Contains(err.Error(), "ended in the meantime") {
			t.Errorf("%s: aborting the first transaction: %v", id, err)
		}
		if err := commit(); err != nil {
			t.Errorf("%s: committing the second: %v", id, err)
		}

		if err := txns.Abort(t.Context(), admin, begin()); err != nil {
			t.Errorf("%s: aborting the third: %v", id, err)
		}
		if err := commit(); err == nil {
			t.Errorf("%s: the third was committed", id)
		}
	}
}

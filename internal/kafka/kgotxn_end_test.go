package kafka_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// Under the race detector, the library's own method loses about one in a hundred of these transactions.
func TestTheFirstTransactionOfAClientCommits(t *testing.T) {
	b, err := klamm.Start(t.Context(), klamm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if _, err := testclient.Connect(t, b.Addr()).Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	const clients = 200
	for i := range clients {
		cl := testclient.Connect(t, b.Addr(), kgo.TransactionalID(fmt.Sprint(i)), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0))
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := kgotxn.End(t.Context(), cl.Client, true); err != nil {
			t.Fatal(err)
		}
		cl.Close()
	}
	reader := testclient.Connect(t, b.Addr(), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	var records int
	for markers := 0; markers < clients; {
		fetches := reader.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Attrs.IsControl() {
				markers++
			} else {
				records++
			}
		})
	}
	if records != clients {
		t.Errorf("%d of %d transactions were committed", records, clients)
	}
}

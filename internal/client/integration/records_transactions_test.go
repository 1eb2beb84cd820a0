package integration_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// written is a record with the end of its transaction.
type written struct {
	*kgo.Record
	outcome records.Outcome
}

// transactionalTopic writes transactions to two partitions. It commits or aborts them at random, and leaves the last open.
func transactionalTopic(t *testing.T, random *rand.Rand) (cl *client.Client, all []written) {
	const transactions = 12

	broker := apptest.Broker(t)
	cl = testclient.Connect(t, broker)
	producer := testclient.Connect(t, broker, records.FixedPartitioner(), kgo.TransactionalID("p"), kgo.ProducerLinger(0))
	if _, err := cl.Admin.CreateTopic(t.Context(), 2, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}

	for i := range transactions {
		outcome := []records.Outcome{records.Committed, records.Aborted}[random.IntN(2)]
		batch := []*kgo.Record{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 1}}
		for range random.IntN(4) {
			batch = append(batch, &kgo.Record{Topic: "t", Partition: random.Int32N(2)})
		}

		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), batch...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if i == transactions-1 {
			outcome = records.Undecided
		} else if err := producer.EndTransaction(t.Context(), outcome == records.Committed); err != nil {
			t.Fatal(err)
		}

		for _, r := range batch {
			all = append(all, written{r, outcome})
		}
	}
	return cl, all
}

func TestRecordsOfTransactions(t *testing.T) {
	const seed = 1
	cl, all := transactionalTopic(t, rand.New(rand.NewPCG(seed, 0)))

	t.Run("have the outcome of their own", func(t *testing.T) {
		positions := client.Map(all, func(w written) records.Position {
			return records.Position{Partition: w.Partition, Offset: w.Offset}
		})
		outcomes := records.Outcomes(t.Context(), cl, "t", positions)
		for i, w := range all {
			if got := outcomes[positions[i]]; got != w.outcome {
				t.Errorf("seed %d: %s is %s, not %s", seed, place(w.Record), got, w.outcome)
			}
		}
	})

	t.Run("are counted from the end without their markers", func(t *testing.T) {
		for _, committed := range []bool{false, true} {
			for _, c := range []struct{ from, to int }{{1, 0}, {2, 0}, {9, 0}, {7, 3}, {40, 0}, {1000, 1}} {
				var want []string
				for partition := range int32(2) {
					visible := slices.DeleteFunc(slices.Clone(all), func(w written) bool {
						return w.Partition != partition || committed && w.outcome != records.Committed
					})
					for _, w := range visible[max(len(visible)-c.from, 0) : len(visible)-c.to] {
						want = append(want, place(w.Record))
					}
				}

				within, err := records.ParseRange(fmt.Sprintf("-%d:-%d", c.from, c.to), time.Now())
				if err != nil {
					t.Fatal(err)
				}
				query := records.Query{Topics: []string{"t"}, Range: within}
				query.Committed = committed

				var got []string
				err = records.Scan(t.Context(), cl, query, func(r *kgo.Record) error {
					got = append(got, place(r))
					return nil
				})
				slices.Sort(got)
				slices.Sort(want)
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("seed %d, committed %t, %v: %v\ngot  %v\nwant %v", seed, committed, c, err, got, want)
				}
			}
		}
	})
}

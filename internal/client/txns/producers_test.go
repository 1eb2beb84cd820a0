package txns

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const (
	partitions    = 3
	idleProducers = 30
)

// describedBytes sums up the responses to DescribeProducers.
type describedBytes struct{ atomic.Int64 }

func (d *describedBytes) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if key == kmsg.DescribeProducers.Int16() {
		d.Add(int64(e2e.BytesRead))
	}
}

// withOpenTransaction returns three nodes. Each partition of orders has many idle producers, and then an open transaction.
func withOpenTransaction(t *testing.T) (*testcluster.Cluster, kadm.TopicsSet) {
	cluster := testcluster.Start(t, 3)
	cluster.CreateTopic(t, "orders", partitions, 3)

	writeToAll := func(cl *kgo.Client) {
		for p := range int32(partitions) {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: p}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}

	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	for range idleProducers {
		writeToAll(cluster.Client(t, manual))
	}

	transactional := cluster.Client(t, manual, kgo.TransactionalID("pay"))
	if err := transactional.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	writeToAll(transactional)

	set := kadm.TopicsSet{}
	set.Add("orders", 0, 1, 2)
	return cluster, set
}

func connect(t *testing.T, cluster *testcluster.Cluster, opts ...kgo.Opt) *client.Client {
	cl := cluster.Client(t, opts...)
	return &client.Client{Client: cl, Admin: kadm.NewClient(cl), Now: time.Now}
}

func expectOneInEachPartition(t *testing.T, open []Open) {
	t.Helper()
	if len(open) != partitions {
		t.Fatalf("open: %+v", open)
	}

	for i, o := range open {
		if o.Partition != int32(i) || o.Start != idleProducers || o.LastSequence != 0 {
			t.Errorf("%d: %+v", i, o)
		}
	}
}

func TestTheSearchForOpenTransactionsLeavesOutIdleProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, set := withOpenTransaction(t)
		var described describedBytes
		cl := connect(t, cluster, kgo.WithHooks(&described))

		if all, refused := Producers(t.Context(), cl, set, Leaders); len(all) != partitions*(idleProducers+1) {
			t.Fatalf("%d producers, and refused %+v", len(all), refused)
		}
		ofAll := described.Swap(0)

		open, refused := Examine(t.Context(), cl, set)
		expectOneInEachPartition(t, open)
		if len(refused) > 0 || open[0].TransactionalID != "pay" || open[0].Finding != Fine {
			t.Errorf("%+v, and refused %+v", open[0], refused)
		}
		if described.Load() > ofAll/10 {
			t.Errorf("it has read %d bytes, and all producers take %d", described.Load(), ofAll)
		}
	})
}

func TestTheSearchForOpenTransactionsFollowsLeadersAndNamesWhatItMisses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, set := withOpenTransaction(t)
		cl := connect(t, cluster)
		set.Add("orders", partitions)

		// This leaves the leaders in the client's cache.
		Examine(t.Context(), cl, set)
		former := cluster.Leader(t, "orders", 0)
		cluster.Stop(former)
		cluster.Start(former)

		open, refused := Examine(t.Context(), cl, set)
		expectOneInEachPartition(t, open)
		if len(refused) != 1 || refused[0].Partition != partitions || !errors.Is(refused[0].Err, kerr.UnknownTopicOrPartition) {
			t.Errorf("refused: %+v", refused)
		}
	})
}

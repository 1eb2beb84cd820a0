//go:build synctests

package sim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/protocol/record"
)

// Without verification, a client of the older protocol can begin a transaction that its coordinator does not know. The watchdog
// aborts it after some minutes, and leaves alone the one that the coordinator knows, although it takes just as long.
func TestTransactionsThatNobodyKnowsAreAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRun(1, true)
		r.c.keys = append(r.c.keys, "transaction.partition.verification.enable=false", "klamm.transaction.hanging.abort.ms=60000", "transaction.state.log.num.partitions=3")
		defer r.c.Net.Wait()
		defer r.c.Close()
		for _, m := range r.c.Machines {
			m.revive()
		}
		if err := r.create(r.load.topic, r.load.partitions); err != nil {
			t.Fatal(err)
		}
		ctx := context.Background()
		cl := r.load.client("old", kgo.MaxVersions(kversion.V3_7_0()))
		defer cl.Close()
		adm := kadm.NewClient(cl)
		began := time.Now()
		for i, id := range []string{"lost", "known"} {
			init := kmsg.NewPtrInitProducerIDRequest()
			init.TransactionalID, init.TransactionTimeoutMillis = &id, 600_000
			producer, err := init.RequestWith(ctx, cl)
			if err != nil || producer.ErrorCode != 0 {
				t.Fatal(err, producer)
			}
			if id == "known" {
				add := kmsg.NewPtrAddPartitionsToTxnRequest()
				add.TransactionalID, add.ProducerID, add.ProducerEpoch = id, producer.ProducerID, producer.ProducerEpoch
				add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: r.load.topic, Partitions: []int32{int32(i)}}}
				if a, err := add.RequestWith(ctx, cl); err != nil || a.Topics[0].Partitions[0].ErrorCode != 0 {
					t.Fatal(err, a)
				}
			}
			b := record.NewBuilder(nil, record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: producer.ProducerID, Epoch: producer.ProducerEpoch}})
			b.Append(time.Now().UnixMilli(), nil, []byte("x"))
			batch, err := b.Finish()
			if err != nil {
				t.Fatal(err)
			}
			q := kmsg.NewPtrProduceRequest()
			q.TransactionID, q.Acks, q.TimeoutMillis = &id, -1, 10_000
			q.Topics = []kmsg.ProduceRequestTopic{{Topic: r.load.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: int32(i), Records: batch}}}}
			topics, err := adm.ListTopics(ctx, r.load.topic)
			if err != nil {
				t.Fatal(err)
			}
			if a, err := q.RequestWith(ctx, cl.Broker(int(topics[r.load.topic].Partitions[int32(i)].Leader))); err != nil || a.Topics[0].Partitions[0].ErrorCode != 0 {
				t.Fatal(err, a)
			}
		}
		stable := func(partition int32) int64 {
			ends, err := adm.ListCommittedOffsets(ctx, r.load.topic)
			if err != nil {
				t.Fatal(err)
			}
			o, _ := ends.Lookup(r.load.topic, partition)
			return o.Offset
		}
		for stable(0) == 0 {
			if time.Since(began) > 5*time.Minute {
				t.Fatalf("the transaction still hangs; nodes said:\n%s", r.c.Machines[0].Said())
			}
			time.Sleep(time.Second)
		}
		t.Logf("aborted after %s", time.Since(began))
		time.Sleep(3 * time.Minute)
		if at := stable(1); at != 0 {
			t.Errorf("the transaction that its coordinator knows has ended, and the last stable offset is %d", at)
		}
	})
}

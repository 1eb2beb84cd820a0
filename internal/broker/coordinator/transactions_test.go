package coordinator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// KAFKA-17507: WriteTxnMarkers was answered before the offsets of the transaction counted, so that the client's next request missed
// them.
func TestCase39MarkersAreAnsweredOnceTheirOffsetsCount(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		producer := machine.Producer{ID: 5}
		c.call("g", group.CommitInTransaction(producer, &wire.OffsetCommitRequest{
			GroupId: "g", GenerationIdOrMemberEpoch: -1, RetentionTimeMs: -1,
			Topics: []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: "t", Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{
				{CommittedOffset: 7, CommitTimestamp: -1, CommittedLeaderEpoch: -1}}}},
		}, 8, time.Now()))
		if got := c.committed("g", "t", 0); got != -1 {
			t.Errorf("offset %d counts before its transaction is committed", got)
		}
		c.parts[0].hold()
		w := NewPending()
		c.g.Do("g", group.EndTransaction(group.Marker{Producer: producer, Commit: true}), w)
		synctest.Wait()
		if w.Take() != nil {
			t.Error("the marker is answered before it is replicated")
		}
		c.parts[0].release()
		<-w.Ready()
		if got := c.committed("g", "t", 0); w.Take() != true || got != 7 {
			t.Errorf("after the marker, the offset is %d", got)
		}
	})
}

// Redpanda's issue 6018: a transaction had begun only in its coordinator's memory when its first records were acknowledged. After both
// had failed over, nobody knew of it. A producer and the brokers learn that a transaction has a partition once that is replicated.
func TestCase40ATransactionHasBegunBeforeItsRecordsAreAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.topic, c.reg = TransactionsTopic, prometheus.NewRegistry()
		x := NewTransactions(txn.Options{MaxTimeout: time.Minute, Expiration: time.Hour}, c.config())
		c.observe = x.Observe
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- x.Run(ctx) }()
		defer func() { cancel(); <-done }()
		c.elect(self, 1)
		synctest.Wait()
		id := "x"
		q := wire.NewInitProducerIdRequest()
		q.TransactionalId, q.TransactionTimeoutMs = &id, 60_000
		a, err := x.WithID(ctx, id, func() (int64, error) { return 9, nil }, func(spare int64) txn.Decision { return txn.Init(q, spare) })
		if err != nil || a.(*wire.InitProducerIdResponse).ErrorCode != 0 {
			t.Fatal(a, err)
		}
		p, parts := txn.Producer{TransactionalID: id, ID: 9}, []txn.Partition{{Topic: "t"}}
		c.parts[0].hold()
		add, verify := NewPending(), NewPending()
		x.Do(id, txn.Add(p, txn.EpochPerTransaction, parts), add)
		x.Do(id, txn.Verify(p, parts), verify)
		synctest.Wait()
		if add.Take() != nil || verify.Take() != nil {
			t.Error("a transaction has begun that a failover would forget")
		}
		c.parts[0].release()
		<-verify.Ready()
		if got := verify.Take().([]code.Error); got[0] != code.None {
			t.Errorf("the partition is refused with %v", got[0])
		}
		c.elect(self, 2) // as after a failover
		synctest.Wait()
		reply, err := x.Call(ctx, id, txn.Verify(p, parts))
		if err != nil || reply.([]code.Error)[0] != code.None {
			t.Errorf("the next coordinator answers %v, %v", reply, err)
		}
	})
}

package restorepoint_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// expectOffset waits until a group's coordinator answers, and compares its offset in the first partition of a topic.
func (w *world) expectOffset(group, topic string, want int64) {
	w.t.Helper()
	var fetched kadm.OffsetResponses
	w.until("the coordinator answers", func() bool {
		var err error
		fetched, err = w.admin.FetchOffsets(w.ctx, group)
		return err == nil
	})

	if got, exists := fetched.Lookup(topic, 0); !exists || got.At != want {
		w.t.Errorf("group %s has %+v, want %d in topic %s", group, fetched, want, topic)
	}
}

func TestATopicIsReplacedWithItsGroupsAndCanBeRestored(t *testing.T) {
	w := start(t, 3)
	w.create("orders", 2, tiered...)
	w.write("orders", 0, numbered("old", 40, 1000)...)
	w.upload("orders", 0)
	w.write("orders", 0, "tail")
	w.commit("billing", "orders", 7)
	w.commit("gone", "orders", 3)
	p, want := w.point(), w.read("orders", 0)

	w.write("orders", 0, "mistake")
	w.commit("billing", "orders", 42)
	_, err := w.admin.DeleteGroup(w.ctx, "gone")
	w.must(err)
	replaced := w.read("orders", 0)

	// The coordinators and the brokers change while the restore is held up.
	gate := w.store.holdUp(false)
	w.beginRestore(points.RestoreQuery{Choice: points.Choice{Point: p.ID}, Topic: "orders", Groups: true, Replace: true})
	<-gate.reached
	w.until("a consumer has to wait for its offsets", func() bool { return w.fetchWaits("billing", "orders") })
	w.Kill(3)
	close(gate.open)
	w.awaitRestore()
	w.Start(3)

	w.expect("orders", 0, want)
	w.expectOffset("billing", "orders", 7)
	w.expectOffset("gone", "orders", 3)

	w.InSync(t, "orders")
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "replaced"}}
	q.Topics[0].UnknownTags.Set(tagged.RestoreFrom, []byte("orders"))
	r, err := q.RequestWith(w.ctx, w.client)
	w.must(err)
	w.must(kerr.ErrorForCode(r.Topics[0].ErrorCode))

	w.expect("replaced", 0, replaced)
	w.until("the replaced topic has its offsets", func() bool {
		fetched, _ := w.admin.FetchOffsets(w.ctx, "billing")
		return fetched["replaced"][0].At == 42 && fetched["orders"][0].At == 7
	})
}

// fetchWaits reports whether a group's coordinator tells a consumer of a topic to ask again.
func (w *world) fetchWaits(group, topic string) bool {
	q := kmsg.NewPtrOffsetFetchRequest()
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = group
	asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: w.topicID(topic), Partitions: []int32{0}}}
	q.Groups = append(q.Groups, asked)

	for id := range w.Nodes {
		r, err := q.RequestWith(w.ctx, w.client.Broker(int(id)))
		if err == nil && r.Groups[0].ErrorCode == kerr.CoordinatorLoadInProgress.Code {
			return true
		}
	}
	return false
}

func TestATopicIsNotReplacedUnlessItCanBeRestored(t *testing.T) {
	w := start(t, 1, "klamm.delete.retention.ms=0")
	w.create("orders", 1)
	w.write("orders", 0, "kept")

	choice := points.Choice{Point: w.point().ID}
	q := points.RestoreQuery{Choice: choice, Topic: "orders", Groups: true, Replace: true, Begin: true}
	if _, err := w.try(points.Query{Restore: &q}); !strings.Contains(fmt.Sprint(err), "klamm.delete.retention.ms") {
		t.Errorf("the restore gives %v", err)
	}
	w.expect("orders", 0, []string{"0=kept"})
}

func TestOffsetsOfAnOpenTransactionDoNotComeBack(t *testing.T) {
	w := start(t, 1)
	w.create("orders", 1)
	w.write("orders", 0, "one", "two", "three")

	producer := w.Client(t, kgo.TransactionalID("mover"))
	w.commitInTransaction(producer, "mover", 1)
	w.must(producer.EndTransaction(w.ctx, kgo.TryCommit))
	w.commitInTransaction(producer, "mover", 3)
	p := w.point()

	w.delete("orders")
	w.beginRestore(points.RestoreQuery{Choice: points.Choice{Point: p.ID}, Topic: "orders", Groups: true})
	w.awaitRestore()
	w.expectOffset("mover", "orders", 1)
}

// commitInTransaction begins a transaction with an offset in the topic orders. name is its id and its group.
func (w *world) commitInTransaction(producer *kgo.Client, name string, offset int64) {
	w.t.Helper()
	w.must(producer.BeginTransaction())
	w.must(producer.ProduceSync(w.ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	id, epoch, err := producer.ProducerID(w.ctx)
	w.must(err)

	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID = name
	commit.Group = name
	commit.ProducerID = id
	commit.ProducerEpoch = epoch
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic:      "orders",
		TopicID:    w.topicID("orders"),
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
	}}
	w.until("the offset is in the transaction", func() bool {
		r, err := commit.RequestWith(w.ctx, producer)
		return err == nil && r.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func TestAPointIsMergedIntoAClusterInUse(t *testing.T) {
	w := start(t, 1)
	w.create("orders", 1)
	w.create("archive", 1, tiered...)
	w.create("early", 2)
	w.write("orders", 0, "old")
	w.write("early", 1, "old")
	w.write("archive", 0, numbered("old", 40, 1000)...)
	w.upload("archive", 0)
	w.commit("billing", "orders", 1)
	q := points.RestoreQuery{Choice: points.Choice{Cluster: w.id(), Point: w.point().ID}, Merge: true}

	used := w.second(3)
	used.create("own", 1, tiered...)
	used.create("early", 1)
	used.write("own", 0, "precious")
	used.upload("own", 0)
	used.commit("billing", "own", 1)
	if plan := used.beginRestore(q); !plan.Merge {
		t.Fatalf("the plan is %+v", plan)
	}
	used.awaitRestore()

	used.expect("own", 0, []string{"0=precious"})
	used.expect("archive", 0, w.read("archive", 0))
	used.expect("early", 1, []string{"0=old"})
	used.expectOffset("billing", "own", 1)
	used.expectOffset("billing", "orders", 1)
}

func TestARestoredLogTakesNoNewRecordForADuplicate(t *testing.T) {
	w := start(t, 1)
	w.create("orders", 1)
	w.write("orders", 0, "old")
	p := w.point()

	// The producer that wrote the restored record counts from zero in the copy.
	w.beginRestore(points.RestoreQuery{Choice: points.Choice{Point: p.ID}, Topic: "orders", As: "copy"})
	w.awaitRestore()
	w.write("copy", 0, "new")
	w.expect("copy", 0, []string{"0=old", "1=new"})
}

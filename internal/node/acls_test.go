package node_test

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Whoever may write to a topic must not write into the transaction of somebody else by leaving out the transactional id, or by
// hiding such records behind others (CVE-2018-17196).
func TestCase49RecordsOfATransactionNeedItsID(t *testing.T) {
	c := dialRaw(t, boot(t, plan{dir: t.TempDir()}).addr)
	c.createTopic("t", 1)
	var id int64
	var epoch int16
	until(t, "the coordinator knows the producer", func() bool {
		ask[*wire.FindCoordinatorResponse](c, &wire.FindCoordinatorRequest{KeyType: 1, CoordinatorKeys: []string{"victim"}}, 4)
		a := ask[*wire.InitProducerIdResponse](c, &wire.InitProducerIdRequest{TransactionalId: new("victim"), TransactionTimeoutMs: 60_000, ProducerId: -1, ProducerEpoch: -1}, 4)
		id, epoch = a.ProducerId, a.ProducerEpoch
		return a.ErrorCode == 0
	})
	inTransaction := func(sequence int32) []byte {
		return batch(t, record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: id, Epoch: epoch, Sequence: sequence}}, "x")
	}
	added := ask[*wire.AddPartitionsToTxnResponse](c, &wire.AddPartitionsToTxnRequest{V3AndBelowTransactionalId: "victim", V3AndBelowProducerId: id, V3AndBelowProducerEpoch: epoch,
		V3AndBelowTopics: []wire.AddPartitionsToTxnRequestAddPartitionsToTxnTopic{{Name: "t", Partitions: []int32{0}}}}, 3)
	first := produceRequest("t", 0, -1, inTransaction(0))
	first.TransactionalId = new("victim")
	if a := ask[*wire.ProduceResponse](c, first, 9); a.Responses[0].PartitionResponses[0].ErrorCode != 0 {
		t.Fatalf("%+v, %+v", added, a)
	}
	for version, records := range map[int16][]byte{9: inTransaction(1), 2: slices.Concat(plain(t, "a"), inTransaction(1))} {
		if a := c.produce("t", -1, version, records); code.Error(a.ErrorCode) != code.TransactionalIdAuthorizationFailed {
			t.Errorf("version %d without the transactional id is answered with %v", version, code.Error(a.ErrorCode))
		}
	}
}

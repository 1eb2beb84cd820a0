package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Enlist makes sure that a transaction has partitions, before they get its first records. Producers of the newer protocol rely
// on the brokers to add them, and others have done so themselves. It asks the coordinator, wherever that is.
func (r *Router) Enlist(ctx context.Context, p txn.Producer, newer bool, parts []txn.Partition) []code.Error {
	t := r.cfg.Image().Topic(TransactionsTopic)
	if t == nil {
		return allFail(len(parts), code.InvalidProducerIdMapping)
	}
	leader := t.Partitions[int(r.transactions.PartitionFor(p.TransactionalID))%len(t.Partitions)].Leader
	if leader == r.cfg.NodeID {
		return r.transactions.Enlist(ctx, p, newer, parts)
	}
	if leader < 0 {
		return allFail(len(parts), code.CoordinatorNotAvailable)
	}
	ask := wire.AddPartitionsToTxnRequestAddPartitionsToTxnTransaction{TransactionalId: p.TransactionalID, ProducerId: p.ID, ProducerEpoch: p.Epoch, VerifyOnly: !newer}
	for _, part := range parts {
		ask.Topics = append(ask.Topics, wire.AddPartitionsToTxnRequestAddPartitionsToTxnTopic{Name: part.Topic, Partitions: []int32{part.Index}})
	}
	response, err := r.cfg.Call(ctx, leader, &wire.AddPartitionsToTxnRequest{Transactions: []wire.AddPartitionsToTxnRequestAddPartitionsToTxnTransaction{ask}})
	a, _ := response.(*wire.AddPartitionsToTxnResponse)
	switch {
	case err != nil || a == nil:
		return allFail(len(parts), code.CoordinatorNotAvailable)
	case a.ErrorCode != 0:
		return allFail(len(parts), code.Error(a.ErrorCode))
	}
	errs := allFail(len(parts), code.CoordinatorNotAvailable)
	for i := range a.ResultsByTransaction {
		for _, t := range a.ResultsByTransaction[i].TopicResults {
			for _, done := range t.ResultsByPartition {
				if k := slices.Index(parts, txn.Partition{Topic: t.Name, Index: done.PartitionIndex}); k >= 0 {
					errs[k] = code.Error(done.PartitionErrorCode)
				}
			}
		}
	}
	return errs
}

// Enlist is Router.Enlist for a transaction that this broker coordinates.
func (t *Transactions) Enlist(ctx context.Context, p txn.Producer, newer bool, parts []txn.Partition) []code.Error {
	if newer {
		return t.Add(ctx, p, txn.EpochPerTransaction, parts)
	}
	reply, err := t.Call(ctx, p.TransactionalID, txn.Verify(p, parts))
	if err != nil {
		return allFail(len(parts), err)
	}
	return reply.([]code.Error)
}

// Add adds partitions to a transaction that this broker coordinates, and returns an error code for each.
func (t *Transactions) Add(ctx context.Context, p txn.Producer, version int16, parts []txn.Partition) []code.Error {
	var err error
	t.AfterMarkers(ctx, p.TransactionalID, func() code.Error {
		_, err = t.Call(ctx, p.TransactionalID, txn.Add(p, version, parts))
		return code.Of(err)
	})
	return allFail(len(parts), err)
}

// markerWait is how long a broker waits for the markers of the last transaction before its client has to ask again.
const markerWait = time.Second

// AfterMarkers calls ask. If that returns code.ConcurrentTransactions, it calls ask again as soon as the last transaction of the id has
// its markers. Waiting for them costs less than an error: the client would ask again later, send its records in flight anew, and
// perhaps log a warning.
func (t *Transactions) AfterMarkers(ctx context.Context, id string, ask func() code.Error) {
	if ask() != code.ConcurrentTransactions {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, markerWait)
	defer cancel()
	for {
		_, _ = t.Call(ctx, id, txn.AwaitMarkers(id)) // if the shard has failed, ask says so
		if ctx.Err() != nil || ask() != code.ConcurrentTransactions {
			return
		}
	}
}

func allFail(n int, err error) []code.Error { return slices.Repeat([]code.Error{code.Of(err)}, n) }

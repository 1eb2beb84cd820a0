package coordinator

import (
	"context"
	"errors"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// errNotEnded says that the coordinator of a transaction will still send its marker.
var errNotEnded = errors.New("its coordinator has not ended it yet")

// endDeleted ends the transactions in restored topics that were open when the topics were deleted, and so may have missed
// their markers. It returns false if it has to be called again.
func (w *Watchdog) endDeleted(ctx context.Context) (done bool) {
	done = true
	for _, t := range w.Open() {
		if w.endIfDeleted(ctx, t) != nil {
			done = false
		}
	}

	return done
}

// BeforeAppend ends a transaction that has missed its marker while the partition's topic was deleted. Otherwise the marker
// of the producer's next transaction would decide it. An error means that the producer has to try again.
func (r *Router) BeforeAppend(ctx context.Context, p *replica.Partition, producer int64, epoch int16) error {
	return r.endMissed(ctx, p, producer, func(open int16) bool { return open == epoch })
}

// endMissed is BeforeAppend for records and markers. continues reports whether they may belong to an open transaction of
// some epoch.
func (r *Router) endMissed(ctx context.Context, p *replica.Partition, producer int64, continues func(int16) bool) error {
	t, open := p.OpenTransaction(producer)
	if !open || r.watchdog == nil {
		return nil
	}

	err := r.watchdog.endIfDeleted(ctx, t)
	if err == nil || errors.Is(err, errNotEnded) && continues(t.Epoch) {
		return nil
	}
	return code.Errorf(code.NotEnoughReplicas, "a transaction from before the topic was deleted has not ended: %v", err)
}

// endIfDeleted does nothing unless a transaction is from before its topic was deleted.
func (w *Watchdog) endIfDeleted(ctx context.Context, t replica.OpenTransaction) error {
	topic := w.Image().Topic(t.Topic)
	if topic == nil || topic.Origin.ID.IsZero() || t.LeaderEpoch >= topic.Origin.Epoch {
		return nil
	}

	committed, err := w.endAsDecided(ctx, t, topic.Origin.ID)
	log := w.Logger.With("topic", t.Topic, "partition", t.Index, "producer", t.Producer, "offset", t.First)
	switch {
	case err != nil:
		log.Debug("a transaction from before the topic was deleted could not be ended yet",
			"event", "transaction_abort_failed", "error", err)
	case committed:
		log.Info("completed a transaction that was committed while the topic was deleted",
			"event", "transaction_of_deleted_committed")
	default:
		log.Info("aborted a transaction that was open when the topic was deleted", "event", "transaction_of_deleted_aborted")
	}
	return err
}

// endAsDecided gives a transaction the outcome that it has had in its other partitions. deleted is its topic's earlier id.
func (w *Watchdog) endAsDecided(ctx context.Context, t replica.OpenTransaction, deleted wire.UUID) (committed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()

	// This comes first, because a coordinator notes a missed marker before it forgets the transaction.
	found := w.Clock.Now()
	known, err := w.ask(ctx, []replica.OpenTransaction{t})
	if err != nil {
		return false, err
	}
	outcomes, err := w.outcomes(ctx, t.Producer)
	if err != nil {
		return false, err
	}

	// With a note, what the coordinator knows is the producer's next transaction.
	committed, noted := outcomes[txn.MissedMarker(deleted, t.Index, t.Producer)]
	switch {
	case committed:
		return true, w.Commit(ctx, t)
	case known[0] && !noted:
		return false, errNotEnded
	}
	return false, w.Abort(ctx, t, found)
}

// outcomes asks all coordinators for the transactional ids of a producer whose last transaction has ended. The values say
// whether it was committed.
func (w *Watchdog) outcomes(ctx context.Context, producer int64) (map[string]bool, error) {
	topic := w.Image().Topic(TransactionsTopic)
	if topic == nil {
		return nil, nil
	}

	request := wire.NewListTransactionsRequest()
	request.StateFilters = []string{txn.CompleteCommit.String(), txn.CompleteAbort.String()}
	request.ProducerIdFilters = []int64{producer}

	asked, committed := map[int32]bool{}, map[string]bool{}
	for i := range topic.Partitions {
		leader := topic.Partitions[i].Leader
		if asked[leader] {
			continue
		}
		asked[leader] = true

		response, err := w.Send(ctx, leader, request)
		if err != nil {
			return nil, err
		}
		listed, ok := response.(*wire.ListTransactionsResponse)
		if !ok {
			return nil, code.UnknownServerError
		}
		if listed.ErrorCode != 0 {
			return nil, code.Error(listed.ErrorCode)
		}

		for _, state := range listed.TransactionStates {
			committed[state.TransactionalId] = state.TransactionState != txn.CompleteAbort.String()
		}
	}

	return committed, nil
}

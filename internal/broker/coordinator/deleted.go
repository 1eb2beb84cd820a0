package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// errNotEnded says that the coordinator of a transaction will still send its marker.
var errNotEnded = errors.New("its coordinator has not ended it yet")

// endDeleted ends the transactions in restored topics that were open when the topics were deleted, and so have missed their
// markers. It returns false if it has to be called again.
func (w *Watchdog) endDeleted(ctx context.Context) (done bool) {
	done = true
	image, now := w.Image(), time.Now()
	for _, t := range w.Open() {
		topic := image.Topic(t.Topic)
		if topic == nil || topic.Origin.ID.IsZero() || t.LeaderEpoch >= topic.Origin.Epoch {
			continue
		}

		log := w.Logger.With("topic", t.Topic, "partition", t.Index, "producer", t.Producer, "offset", t.First)
		switch committed, err := w.endAsDecided(ctx, t, topic.Origin.ID, now); {
		case err != nil:
			log.Debug("a transaction from before the topic was deleted could not be ended yet",
				"event", "transaction_abort_failed", "error", err)
			done = false
		case committed:
			log.Info("completed a transaction that was committed while the topic was deleted",
				"event", "transaction_of_deleted_committed")
		default:
			log.Info("aborted a transaction that was open when the topic was deleted", "event", "transaction_of_deleted_aborted")
		}
	}

	return done
}

// endAsDecided gives a transaction the outcome that it has had in its other partitions. deleted is its topic's earlier id.
func (w *Watchdog) endAsDecided(
	ctx context.Context, t replica.OpenTransaction, deleted wire.UUID, found time.Time,
) (committed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()

	// This comes first, because a coordinator notes a missed commit before it forgets the transaction.
	known, err := w.ask(ctx, []replica.OpenTransaction{t})
	if err != nil {
		return false, err
	}
	if known[0] {
		return false, errNotEnded
	}

	ids, err := w.committedIDs(ctx, t.Producer)
	if err != nil {
		return false, err
	}
	if slices.Contains(ids, txn.MissedCommit(deleted, t.Index, t.Producer)) {
		return true, w.Commit(ctx, t)
	}

	return false, w.Abort(ctx, t, found)
}

// committedIDs asks all coordinators for the transactional ids of a producer whose last transaction was committed.
func (w *Watchdog) committedIDs(ctx context.Context, producer int64) (ids []string, err error) {
	topic := w.Image().Topic(TransactionsTopic)
	if topic == nil {
		return nil, nil
	}

	request := wire.NewListTransactionsRequest()
	request.StateFilters = []string{txn.CompleteCommit.String()}
	request.ProducerIdFilters = []int64{producer}

	asked := map[int32]bool{}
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
			ids = append(ids, state.TransactionalId)
		}
	}

	return ids, nil
}

package txns

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// Fence takes a transactional id away from whatever producer has it, once. It returns CONCURRENT_TRANSACTIONS while the last
// transaction ends. timeout applies to later transactions, in milliseconds.
func Fence(ctx context.Context, cl *client.Client, id string, timeout int32) error {
	return fence(ctx, cl, kadm.DescribedTransaction{TxnID: id, TimeoutMillis: timeout, ProducerID: -1, ProducerEpoch: -1})
}

// fence is Fence for one producer and epoch. Klamm answers PRODUCER_FENCED if another one has an open transaction.
func fence(ctx context.Context, cl *client.Client, d kadm.DescribedTransaction) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = &d.TxnID
	req.TransactionTimeoutMillis = d.TimeoutMillis
	req.ProducerID, req.ProducerEpoch = d.ProducerID, d.ProducerEpoch

	_, err := client.Checked(req.RequestWith(ctx, cl))
	return err
}

// Abort aborts the open transaction that was described, and shuts out its producer. It fails if that transaction has ended in
// another way, and leaves a later one alone.
//
// A transactional id is used for one transaction after another, and a producer that is fenced is often started again at once.
// So every request follows a new look at the id, and names the epoch that this has found.
func Abort(ctx context.Context, cl *client.Client, described Description) error {
	id := described.TransactionalID
	delays := backoff.New(20*time.Millisecond, 500*time.Millisecond)

	for begun := false; ; {
		now := Describe(ctx, cl, []string{id})[id]
		err := now.Err

		switch {
		case err != nil:
		case now.State == Ongoing && described.isSame(now):
			// The answer does not say whether this has aborted anything. Only the next state does.
			err = fence(ctx, cl, now)
			begun = true
		case !begun, slices.Contains([]string{Ongoing, PrepareCommit, CompleteCommit, Empty}, now.State):
			return errEnded(id, now.State, begun)
		case now.State == CompleteAbort:
			// After one abort, a producer may learn the next epoch and go on. Another epoch prevents that.
			if err = fence(ctx, cl, now); err == nil {
				return nil
			}
		}

		looksAgain := errors.Is(err, kerr.ConcurrentTransactions) || errors.Is(err, kerr.ProducerFenced) || kerr.IsRetriable(err)
		if err != nil && !looksAgain {
			return failure.Wrap(err, "could not abort transaction %s", id)
		}
		if !delays.Wait(ctx) {
			return failure.Wrap(ctx.Err(), "transaction %s has not ended", id)
		}
	}
}

// isSame reports whether an open transaction is the one that was described. Older producers keep their epoch from one
// transaction to the next, so the time of the start counts too.
func (d Description) isSame(now kadm.DescribedTransaction) bool {
	return now.ProducerID == d.ProducerID && now.ProducerEpoch == d.ProducerEpoch &&
		client.Deref(timeText(now.StartTimestamp)) == client.Deref(d.Started)
}

// errEnded returns the failure for a transaction that has ended without Abort, or perhaps so if it had begun to abort it.
func errEnded(id, state string, begun bool) error {
	f := &failure.Error{
		Code: failure.CodeRefused,
		What: "transaction " + id + " was not aborted",
		Why:  "it has ended in the meantime, and the state of its id is now " + state,
		Try:  "klamm txn describe " + humanize.Quote(id),
	}
	if begun {
		f.What = "it is unknown whether transaction " + id + " was aborted or committed"
	}

	return f
}

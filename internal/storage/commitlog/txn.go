package commitlog

import (
	"math"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// ProducerState is the state of an idempotent or transactional producer (KIP-360, KIP-664).
type ProducerState = producer.State

// Guard ties an entry to the state that its producer had when the coordinator was asked; see Entry.Guard.
type Guard = producer.Guard

// OpenTransaction is a transaction that has records in a log, and no marker yet.
type OpenTransaction = producer.OpenTransaction

// Transaction reports whether a producer has an open transaction in that epoch. If it has none, the coordinator has to
// confirm that the next one has this partition. g goes into Entry.Guard then.
func (lp *LogProducers) Transaction(producer int64, epoch int16) (open bool, g Guard) {
	lp.mu.Lock()
	defer lp.mu.Unlock()

	// If this fails, the producer counts as unknown. The append then reports the error, or finds that the guard does not hold.
	if lp.table.IdleFiles() > 0 {
		_ = lp.load(producer, lp.Now().UnixMilli())
	}
	return lp.table.Transaction(producer, epoch)
}

// OpenTransactions returns the transactions that have not ended, oldest first.
func (lp *LogProducers) OpenTransactions() (list []OpenTransaction) {
	lp.mu.Lock()
	defer lp.mu.Unlock()
	return lp.table.OpenTransactions()
}

// OpenTransaction returns a producer's transaction that has not ended, if it has one.
func (lp *LogProducers) OpenTransaction(producer int64) (OpenTransaction, bool) {
	lp.mu.Lock()
	defer lp.mu.Unlock()
	return lp.table.OpenTransaction(producer)
}

// ExpireProducers forgets producers that were silent for longer than
// Options.ProducerExpirationMs and have no open transaction.
func (l *Log) ExpireProducers(now time.Time) {
	if ms := l.opts.Load().ProducerExpirationMs; ms > 0 {
		l.forgetProducers(now.UnixMilli() - ms)
	}
}

// ForgetProducers forgets the producers that have appended until now, unless they have an open transaction.
func (l *Log) ForgetProducers(now time.Time) { l.forgetProducers(now.UnixMilli() + 1) }

func (l *Log) forgetProducers(before int64) {
	l.mu.Lock()
	expired := !l.deleted() && l.producers.expire(before)
	l.mu.Unlock()
	if !expired {
		return
	}

	// A crash must not bring them back. That is not worth an fsync of the segments, so klamm.recent has to do for those.
	if b := l.Bounds(); b.Flushed == b.End {
		l.d.checkpoints.request(l)
	} else {
		l.journal.noteRecent(math.MaxInt64)
	}
}

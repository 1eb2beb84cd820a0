package commitlog

import "github.com/klamm/klamm/internal/storage/commitlog/producer"

// ProducerState is the state of an idempotent or transactional producer (KIP-360, KIP-664).
type ProducerState = producer.State

// Guard ties an entry to the state that its producer had when the coordinator was asked; see Entry.Guard.
type Guard = producer.Guard

// OpenTransaction is a transaction that has records in a log, and no marker yet.
type OpenTransaction = producer.OpenTransaction

// Transaction reports whether a producer has an open transaction in that epoch. If it has none, the coordinator has to
// confirm that the next one has this partition. g goes into Entry.Guard then.
func (l *Log) Transaction(producer int64, epoch int16) (open bool, g Guard) {
	l.mu.Lock()
	defer l.mu.Unlock()

	// If this fails, the producer counts as unknown. The append then reports the error, or finds that the guard does not hold.
	if l.prod.IdleFiles() > 0 {
		_ = l.loadProducer(producer, l.Now().UnixMilli())
	}
	return l.prod.Transaction(producer, epoch)
}

// OpenTransactions returns the transactions that have not ended, oldest first.
func (l *Log) OpenTransactions() (list []OpenTransaction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.prod.OpenTransactions()
}

// OpenTransaction returns a producer's transaction that has not ended, if it has one.
func (l *Log) OpenTransaction(producer int64) (OpenTransaction, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.prod.OpenTransaction(producer)
}

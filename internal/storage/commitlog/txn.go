package commitlog

// Guard remembers a producer's last marker, so that records cannot begin a transaction that has ended while its
// coordinator was asked about it. Nobody would end it again (KIP-890).
type Guard int64

// noMarker is the place of the last marker of a producer that has none.
const noMarker = -1

func guard(marker int64) Guard { return Guard(marker + 2) }

// holds reports whether the producer's last marker is still the same.
func (g Guard) holds(marker int64) bool { return g == 0 || g == guard(marker) }

// Transaction reports whether a producer has an open transaction in that epoch. If it has none, the coordinator has to
// confirm that the next one has this partition. g goes into Entry.Guard then.
func (l *Log) Transaction(producer int64, epoch int16) (open bool, g Guard) {
	l.mu.Lock()
	defer l.mu.Unlock()

	// If this fails, the producer counts as unknown. The append then reports the error, or finds that the guard does not hold.
	if len(l.prod.idle.files) > 0 {
		_ = l.loadProducer(producer, l.Now().UnixMilli())
	}
	return l.prod.transaction(producer, epoch)
}

func (s *producers) transaction(producer int64, epoch int16) (open bool, g Guard) {
	p := s.m[producer]
	if p == nil {
		return false, guard(noMarker)
	}
	return p.txnStart >= 0 && p.epoch == epoch, guard(p.lastMarker)
}

// OpenTransaction is a transaction that has records in a log, and no marker yet.
type OpenTransaction struct {
	Producer int64
	Epoch    int16
	// Coordinator is the epoch of the coordinator that ended the producer's last transaction in this log, or -1.
	Coordinator int32
	// First is the offset of its first record, and LastTime the time of its latest batch in milliseconds.
	First, LastTime int64
	// Idle is the guard of a marker that must not end the transaction if it has got more records in the meantime.
	Idle Guard
}

// OpenTransactions returns the transactions that have not ended, oldest first.
func (l *Log) OpenTransactions() (list []OpenTransaction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.prod.openTransactions()
}

// OpenTransaction returns a producer's transaction that has not ended, if it has one.
func (l *Log) OpenTransaction(producer int64) (OpenTransaction, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	p := l.prod.m[producer]
	if p == nil || p.txnStart < 0 {
		return OpenTransaction{}, false
	}
	return p.openTransaction(), true
}

func (p *producer) openTransaction() OpenTransaction {
	return OpenTransaction{p.id, p.epoch, p.coordinator, p.txnStart, p.lastTime, p.idle()}
}

func (s *producers) openTransactions() (list []OpenTransaction) {
	for _, t := range s.open {
		list = append(list, t.p.openTransaction())
	}
	return list
}

// idle is the guard for as long as the producer writes nothing.
func (p *producer) idle() Guard {
	last := p.txnStart
	if p.n > 0 {
		last = max(last, p.batches[p.n-1].offset)
	}
	return guard(last)
}

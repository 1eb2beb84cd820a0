package producer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
)

// Table is the state of all producers of one log. The zero value is empty. It takes no lock: its owner orders all calls with the
// log's appends.
type Table struct {
	// m has the producers in the heap, among them all with an open transaction. A state here is at least as recent as any of the
	// same producer in idle. Whoever checks or applies a batch calls Load first.
	m map[int64]*Producer
	// idle has the other producers.
	idle idleProducers
	// spare is how many more producers the heap may have than Files.HeapLimit.
	spare int

	// open has exactly the producers in m whose TxnStart is not -1, sorted by it.
	open []openTxn
	// ended are the transactions that have ended since TakeEnded, in the order of their markers, and aborted the aborted ones
	// among them.
	ended   []Ended
	aborted []Aborted
}

// openTxn is a transaction that has no marker yet.
type openTxn struct {
	start int64
	p     *Producer
}

// Undo is the state of a producer before an append.
type Undo struct {
	p       *Producer
	was     Producer
	created bool
	ended   int
	aborted int
}

// Check checks whether a producer's batch continues its sequence, by the rules of Kafka 4.4's
// ProducerAppendInfo. dup is the earlier batch that it repeats, or nil. With fromZero, an unknown producer has to begin with
// sequence number 0.
func (s *Table) Check(b record.Batch, g Guard, fromZero bool) (dup *Batch, err error) {
	p := s.m[b.ProducerID()]
	if p == nil {
		if b.IsTransactional() && !g.holds(noMarker) {
			return nil, errNotInTransaction
		}
		if first := b.BaseSequence(); fromZero && first != 0 {
			return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d begins with sequence number %d, "+
				"and records before that have not arrived; send those first", b.ProducerID(), first)
		}
		return nil, nil
	}
	epoch, first, last := b.ProducerEpoch(), b.BaseSequence(), b.LastSequence()
	if epoch == p.Epoch {
		if s := p.repeated(first, last); s != nil {
			return s, nil
		}
	}
	switch {
	case epoch < p.Epoch:
		return nil, code.Errorf(code.InvalidProducerEpoch, "producer %d sent epoch %d, but the log has seen %d; "+
			"a newer instance has taken over", p.ID, epoch, p.Epoch)
	case epoch > p.Epoch:
		if first != 0 {
			return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d starts its new epoch %d with sequence number "+
				"%d; it has to start with 0", p.ID, epoch, first)
		}
	case p.N > 0:
		if want := record.AddSequence(p.Batches[p.N-1].Seq, 1); first != want {
			return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d with epoch %d sent sequence number %d, "+
				"but %d is next", p.ID, epoch, first, want)
		}
	case p.LastMarker >= 0 && first != 0: // the marker brought the epoch
		return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d starts its new epoch %d with sequence number "+
			"%d; it has to start with 0", p.ID, epoch, first)
	}
	switch open := p.TxnStart >= 0 && p.Epoch == epoch; {
	case open && !b.IsTransactional():
		return nil, code.Errorf(code.InvalidTxnState, "producer %d sent records outside its transaction, which has not ended", p.ID)
	case !open && b.IsTransactional() && !g.holds(p.LastMarker):
		return nil, errNotInTransaction
	}
	return nil, nil
}

// errNotInTransaction refuses the first records of a transaction if its coordinator does not know the partition, or has
// ended the transaction since it was asked. Nobody would end it again.
var errNotInTransaction = code.Errorf(code.InvalidTxnState, "the records belong to no transaction that is open; "+
	"abort it, and begin another one")

// CheckMarker checks whether a marker may end a producer's transaction. repeated is the offset of the marker if the log
// already has it, or -1. newEpoch says that the marker brings the producer another epoch (KIP-890).
func (s *Table) CheckMarker(b record.Batch, g Guard, newEpoch bool) (repeated int64, err error) {
	p := s.m[b.ProducerID()]
	if p == nil {
		return noMarker, nil
	}
	_, coordinator, ok := ParseMarker(b)
	switch epoch := b.ProducerEpoch(); {
	case !ok:
		return noMarker, code.Errorf(code.InvalidRecord, "the marker of producer %d cannot be read", p.ID)
	case epoch < p.Epoch, newEpoch && epoch == p.Epoch && p.TxnStart >= 0:
		// In the second case, it is late, and the next transaction has begun.
		return noMarker, code.Errorf(code.InvalidProducerEpoch, "a marker of producer %d has epoch %d, "+
			"but the log has seen %d", p.ID, epoch, p.Epoch)
	case coordinator < p.Coordinator:
		return noMarker, code.Errorf(code.TransactionCoordinatorFenced, "a marker of producer %d comes from coordinator "+
			"epoch %d, but the log has seen %d", p.ID, coordinator, p.Coordinator)
	case newEpoch && epoch == p.Epoch:
		return p.LastMarker, nil
	case g != 0 && (p.TxnStart < 0 || p.idle() != g):
		return noMarker, code.Errorf(code.ConcurrentTransactions, "the transaction of producer %d has ended or got more "+
			"records in the meantime", p.ID)
	}
	return noMarker, nil
}

// Apply updates the state with a batch that is in the log or about to be. If u is not nil, it gets
// the previous state. now is the broker's time in ms.
func (s *Table) Apply(b record.Batch, now int64, u *[]Undo) {
	id := b.ProducerID()
	mirrored := mirroring.IsMirrored(id)
	if id < 0 || mirrored && !b.IsTransactional() { // nobody checks a mirror's sequence numbers
		return
	}
	p := s.m[id]
	created := p == nil
	if created {
		if b.IsControl() && !b.IsTransactional() {
			return
		}
		p = &Producer{ID: id, First: b.BaseOffset(), TxnStart: -1, LastMarker: -1, Coordinator: -1, Epoch: b.ProducerEpoch()}
		s.add(p)
	}
	if u != nil {
		*u = append(*u, Undo{p, *p, created, len(s.ended), len(s.aborted)})
	}
	if e := b.ProducerEpoch(); e > p.Epoch || mirrored && e < p.Epoch { // in a chain of mirrors, the id may be another cluster's
		p.Epoch, p.N, p.former = e, 0, nil
	}
	// appended never goes back with the clock, or an earlier state in a file could outlive this one.
	p.LastTime, p.Appended = max(b.MaxTimestamp(), p.LastTime), max(now, p.Appended)
	if b.IsControl() {
		s.end(p, b)
		return
	}
	if b.BaseSequence() >= 0 {
		p.remember(b)
	}
	if b.IsTransactional() && p.TxnStart < 0 {
		s.setTxnStart(p, b.BaseOffset())
	}
}

// end applies the marker that ends a transaction.
func (s *Table) end(p *Producer, b record.Batch) {
	p.LastMarker = b.BaseOffset()
	t, e, ok := ParseMarker(b)
	if ok {
		p.Coordinator = e
	}
	if p.TxnStart < 0 {
		return
	}
	start := p.TxnStart
	s.ended = append(s.ended, Ended{start, b.BaseOffset()})
	s.setTxnStart(p, -1)
	if ok && t == record.ControlAbort {
		stable := s.FirstOpen()
		if stable < 0 {
			stable = b.NextOffset()
		}
		s.aborted = append(s.aborted, Aborted{p.ID, start, b.BaseOffset(), stable})
	}
}

// Revert undoes what apply did, latest first.
func (s *Table) Revert(undos []Undo) {
	for i := len(undos) - 1; i >= 0; i-- {
		u := &undos[i]
		s.ended, s.aborted = s.ended[:u.ended], s.aborted[:u.aborted]
		s.setTxnStart(u.p, u.was.TxnStart)
		*u.p = u.was
		if u.created {
			delete(s.m, u.p.ID)
		}
	}
}

// add puts a producer into the heap, in the place of any earlier state.
func (s *Table) add(p *Producer) {
	if s.m == nil {
		s.m = map[int64]*Producer{}
	}
	s.remove(p.ID)
	s.m[p.ID] = p

	start := p.TxnStart
	p.TxnStart = -1
	s.setTxnStart(p, start)
}

// remove takes a producer out of the heap.
func (s *Table) remove(id int64) {
	if p := s.m[id]; p != nil {
		s.setTxnStart(p, -1)
		delete(s.m, id)
	}
}

// setTxnStart changes the first offset of a producer's open transaction; -1 means that it has none.
func (s *Table) setTxnStart(p *Producer, start int64) {
	if start == p.TxnStart {
		return
	}

	search := func(start int64) int {
		i, _ := slices.BinarySearchFunc(s.open, start, func(t openTxn, start int64) int { return cmp.Compare(t.start, start) })
		return i
	}
	if p.TxnStart >= 0 {
		i := search(p.TxnStart)
		i += slices.IndexFunc(s.open[i:], func(t openTxn) bool { return t.p == p })
		s.open = slices.Delete(s.open, i, i+1)
	}
	if start >= 0 {
		s.open = slices.Insert(s.open, search(start), openTxn{start, p})
	}
	p.TxnStart = start
}

// FirstOpen returns the first offset of all transactions that have not ended, or -1.
func (s *Table) FirstOpen() int64 {
	if len(s.open) == 0 {
		return -1
	}
	return s.open[0].start
}

// InexactAt returns the ids of the producers whose state at offset to does not follow from their present one, because a
// truncation there removes their last marker or all batches that they remember.
func (s *Table) InexactAt(to int64) map[int64]bool {
	ids := map[int64]bool{}
	for id, p := range s.m {
		if p.First < to && (p.N > 0 && p.Batches[0].Offset >= to || p.LastMarker >= to) {
			ids[id] = true
		}
	}
	return ids
}

// Cut truncates the state to offset to, which no idle producer reaches. earlier has the state of the inexact producers at that
// offset, unless the log no longer tells.
func (s *Table) Cut(to int64, earlier *Table) {
	s.ended, s.aborted = nil, nil
	for id := range s.InexactAt(to) {
		if replayed := earlier.m[id]; replayed != nil {
			replayed.recall(s.m[id], to)
		}
		s.remove(id)
	}

	for id, p := range s.m {
		if p.First >= to {
			s.remove(id)
			continue
		}

		p.N = uint8(len(before(p.Batches[:p.N], to)))
		p.former = before(p.former, to)
		if p.TxnStart >= to {
			s.setTxnStart(p, -1)
		}
	}

	for _, p := range earlier.m {
		s.add(p)
	}
}

// Snapshot returns a copy of the producers in the heap.
func (s *Table) Snapshot() []Producer { return s.Since(0) }

// Since returns a copy of the producers in the heap that have a batch from offset on.
func (s *Table) Since(offset int64) (list []Producer) {
	for _, p := range s.m {
		if p.lastOffset() >= offset {
			list = append(list, *p)
		}
	}
	return list
}

// Restore fills an empty table. Of two states of a producer in the list, the later counts.
func (s *Table) Restore(list []Producer, idle []IdleRef) {
	for i := range list {
		s.add(new(list[i]))
	}
	s.idle = newIdleProducers(idle)
}

// Len returns the number of producers in the heap.
func (s *Table) Len() int { return len(s.m) }

// Keep removes all producers from the heap except those with these ids. Only Cut may use the table afterwards.
func (s *Table) Keep(ids map[int64]bool) {
	maps.DeleteFunc(s.m, func(id int64, _ *Producer) bool { return !ids[id] })
}

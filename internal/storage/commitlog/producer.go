package commitlog

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
)

// rememberedBatches is how many batches of a producer are remembered to detect duplicates (KIP-98).
// A producer may have as many in flight.
const rememberedBatches = 5

// rememberedLeaders is the number of former leaders whose last batches are also remembered for each producer.
const rememberedLeaders = 4

// rememberedRecords is how many more records a producer writes before one of its batches is forgotten. That is half of
// all sequence numbers, which wrap: the other half belongs to future batches.
const rememberedRecords = 1 << 30

// ProducerState is the state of an idempotent or transactional producer (KIP-360, KIP-664).
type ProducerState struct {
	// ID is the producer's id, and Epoch its greatest epoch so far.
	ID    int64
	Epoch int16
	// LastSequence is the last sequence number of this epoch, or -1.
	LastSequence int32
	// LastOffset is the offset of the record with LastSequence, or -1.
	LastOffset int64
	// LastTimestamp is the time of the last batch or marker in milliseconds.
	LastTimestamp int64
	// CoordinatorEpoch is the epoch of the transaction coordinator that wrote the last marker,
	// or -1.
	CoordinatorEpoch int32
	// TxnStart is the first offset of the open transaction, or -1.
	TxnStart int64
}

// sent is one batch of a producer.
type sent struct {
	offset int64 // of the last record
	delta  int32 // last minus first
	seq    int32 // of the last record
}

func (s sent) firstSeq() int32 { return int32((int64(s.seq) - int64(s.delta)) & math.MaxInt32) }

// distance returns how many records follow the batch, up to and including the one with sequence number seq.
func (s sent) distance(seq int32) int64 { return (int64(seq) - int64(s.seq)) & math.MaxInt32 }

// producer is the state of one producer. It is copied to undo changes, so the elements of former are never modified.
type producer struct {
	id          int64
	first       int64 // offset of its first batch, for truncation
	lastTime    int64
	appended    int64 // broker's time of the last append in ms, for expiry
	txnStart    int64
	lastMarker  int64 // offset of the last marker, or -1
	coordinator int32
	leaderEpoch int32 // of its last batch
	epoch       int16
	n           uint8
	batches     [rememberedBatches]sent // oldest first
	// former has the last batches that former leaders appended, oldest first. The journal does not store them.
	former []sent
}

// lastOffset returns the offset of the producer's last record or marker, as far as its state tells.
func (p *producer) lastOffset() int64 {
	last := max(p.first, p.txnStart, p.lastMarker)
	if p.n > 0 {
		last = max(last, p.batches[p.n-1].offset)
	}
	return last
}

// state returns what users may know about the producer.
func (p *producer) state() ProducerState {
	s := ProducerState{
		ID:               p.id,
		Epoch:            p.epoch,
		LastSequence:     -1,
		LastOffset:       -1,
		LastTimestamp:    p.lastTime,
		CoordinatorEpoch: p.coordinator,
		TxnStart:         p.txnStart,
	}
	if p.n > 0 {
		s.LastSequence, s.LastOffset = p.batches[p.n-1].seq, p.batches[p.n-1].offset
	}
	return s
}

// repeated returns the remembered batch with these first and last sequence numbers, or nil.
func (p *producer) repeated(first, last int32) *sent {
	if p.n > 0 && p.batches[p.n-1].distance(first) == 1 { // it continues the sequence, so it is new
		return nil
	}
	for _, list := range [...][]sent{p.batches[:p.n], p.former} {
		for i := range list {
			if s := &list[i]; s.seq == last && s.firstSeq() == first {
				return s
			}
		}
	}
	return nil
}

// remember adds a batch of records to the remembered ones.
func (p *producer) remember(b record.Batch) {
	// The limit on batches in flight is per connection. While its requests to a former leader hang, Java's producer sends any number
	// of batches to the new one. If those displaced the old ones, it would retry them in vain until delivery.timeout.ms (KAFKA-9199).
	if e := b.LeaderEpoch(); e != p.leaderEpoch {
		p.leaderEpoch = e
		if p.n > 0 {
			all := slices.Concat(before(p.former, p.batches[0].offset), p.batches[:p.n])
			p.former = all[max(0, len(all)-rememberedLeaders*rememberedBatches):]
		}
	}
	p.forgetDistant(b.LastSequence())
	if p.n == rememberedBatches {
		copy(p.batches[:], p.batches[1:])
		p.n--
	}
	p.batches[p.n] = sent{b.LastOffset(), b.LastOffsetDelta(), b.LastSequence()}
	p.n++
}

// forgetDistant forgets the batches that will be too far behind once the producer has reached sequence number seq.
func (p *producer) forgetDistant(seq int32) {
	if p.n == 0 {
		return
	}

	// The distance has two parts, because their sum may exceed what sequence numbers can express.
	newest := p.batches[p.n-1]
	distant := func(s sent) bool { return s.distance(newest.seq)+newest.distance(seq) >= rememberedRecords }
	for len(p.former) > 0 && distant(p.former[0]) {
		p.former = p.former[1:]
	}
	for p.n > 0 && distant(p.batches[0]) {
		copy(p.batches[:], p.batches[1:])
		p.n--
	}
}

// recall gives a replayed state the batches before offset to that the present one remembers, if the log has lost the last of
// them to retention or compaction. Without it, the producer's next sequence number would be refused.
func (p *producer) recall(present *producer, to int64) {
	kept := before(present.batches[:present.n], to)
	if p.epoch != present.epoch || len(kept) == 0 || p.n > 0 && p.batches[p.n-1].offset >= kept[len(kept)-1].offset {
		return
	}

	p.n = uint8(copy(p.batches[:], kept))
	p.first = min(p.first, present.first)
	p.former = before(p.former, kept[0].offset)
}

// before returns the batches of a sorted list that end before offset.
func before(list []sent, offset int64) []sent {
	return list[:sort.Search(len(list), func(i int) bool { return list[i].offset >= offset })]
}

// producers is the producers' state of one log. The zero value is empty. The log's mu guards it.
type producers struct {
	// m has the producers in the heap, among them all with an open transaction. The rest is idle; see producereviction.go. Whoever
	// checks or applies a batch loads its producer first.
	m     map[int64]*producer
	idle  idleProducers
	spare int // how many more the heap may have than DirOptions.HeapProducers

	// open are the transactions that have not ended, oldest first.
	open []openTxn
	// ended are those that ended in this append. They are moved to the log when it is published, and hold back the last
	// stable offset until the high watermark has passed their markers.
	ended []endedTxn
	// aborted lists the aborted ones among them. They move to the log, too.
	aborted []abortedTxn
}

// openTxn is a transaction that has no marker yet.
type openTxn struct {
	start int64
	p     *producer
}

// undo is the state of a producer before an append.
type undo struct {
	p       *producer
	was     producer
	created bool
	ended   int
	aborted int
}

// check checks whether a producer's batch continues its sequence, by the rules of Kafka 4.4's
// ProducerAppendInfo. dup is the earlier batch that it repeats, or nil.
func (s *producers) check(e *Entry, b record.Batch) (dup *sent, err error) {
	p := s.m[b.ProducerID()]
	if p == nil {
		if b.IsTransactional() && !e.Guard.holds(noMarker) {
			return nil, errNotInTransaction
		}
		if first := b.BaseSequence(); e.FromZero && first != 0 {
			return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d begins with sequence number %d, and records before that have not arrived; send those first", b.ProducerID(), first)
		}
		return nil, nil
	}
	epoch, first, last := b.ProducerEpoch(), b.BaseSequence(), b.LastSequence()
	if epoch == p.epoch {
		if s := p.repeated(first, last); s != nil {
			return s, nil
		}
	}
	switch {
	case epoch < p.epoch:
		return nil, code.Errorf(code.InvalidProducerEpoch, "producer %d sent epoch %d, but the log has seen %d; a newer instance has taken over", p.id, epoch, p.epoch)
	case epoch > p.epoch:
		if first != 0 {
			return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d starts its new epoch %d with sequence number %d; it has to start with 0", p.id, epoch, first)
		}
	case p.n > 0:
		if want := record.AddSequence(p.batches[p.n-1].seq, 1); first != want {
			return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d with epoch %d sent sequence number %d, but %d is next", p.id, epoch, first, want)
		}
	case p.lastMarker >= 0 && first != 0: // the marker brought the epoch
		return nil, code.Errorf(code.OutOfOrderSequenceNumber, "producer %d starts its new epoch %d with sequence number %d; it has to start with 0", p.id, epoch, first)
	}
	switch open := p.txnStart >= 0 && p.epoch == epoch; {
	case open && !b.IsTransactional():
		return nil, code.Errorf(code.InvalidTxnState, "producer %d sent records outside its transaction, which has not ended", p.id)
	case !open && b.IsTransactional() && !e.Guard.holds(p.lastMarker):
		return nil, errNotInTransaction
	}
	return nil, nil
}

// errNotInTransaction refuses the first records of a transaction if its coordinator does not know the partition, or has
// ended the transaction since it was asked. Nobody would end it again.
var errNotInTransaction = code.Errorf(code.InvalidTxnState, "the records belong to no transaction that is open; abort it, and begin another one")

// checkMarker checks whether a marker may end a producer's transaction. repeated is the offset of the marker if the log
// already has it, or -1.
func (s *producers) checkMarker(e *Entry, b record.Batch) (repeated int64, err error) {
	p := s.m[b.ProducerID()]
	if p == nil {
		return noMarker, nil
	}
	_, coordinator, ok := marker(b)
	switch epoch := b.ProducerEpoch(); {
	case !ok:
		return noMarker, code.Errorf(code.InvalidRecord, "the marker of producer %d cannot be read", p.id)
	case epoch < p.epoch, e.NewEpoch && epoch == p.epoch && p.txnStart >= 0: // in the second case, it is late, and the next transaction has begun
		return noMarker, code.Errorf(code.InvalidProducerEpoch, "a marker of producer %d has epoch %d, but the log has seen %d", p.id, epoch, p.epoch)
	case coordinator < p.coordinator:
		return noMarker, code.Errorf(code.TransactionCoordinatorFenced, "a marker of producer %d comes from coordinator epoch %d, but the log has seen %d", p.id, coordinator, p.coordinator)
	case e.NewEpoch && epoch == p.epoch:
		return p.lastMarker, nil
	case e.Guard != 0 && (p.txnStart < 0 || p.idle() != e.Guard):
		return noMarker, code.Errorf(code.ConcurrentTransactions, "the transaction of producer %d has ended or got more records in the meantime", p.id)
	}
	return noMarker, nil
}

// apply updates the state with a batch that is in the log or about to be. If u is not nil, it gets
// the previous state. now is the broker's time in ms.
func (s *producers) apply(b record.Batch, now int64, u *[]undo) {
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
		p = &producer{id: id, first: b.BaseOffset(), txnStart: -1, lastMarker: -1, coordinator: -1, epoch: b.ProducerEpoch()}
		s.add(p)
	}
	if u != nil {
		*u = append(*u, undo{p, *p, created, len(s.ended), len(s.aborted)})
	}
	if e := b.ProducerEpoch(); e > p.epoch || mirrored && e < p.epoch { // in a chain of mirrors, the id may be another cluster's
		p.epoch, p.n, p.former = e, 0, nil
	}
	// appended never goes back with the clock, or an earlier state in a file could outlive this one.
	p.lastTime, p.appended = max(b.MaxTimestamp(), p.lastTime), max(now, p.appended)
	if b.IsControl() {
		s.end(p, b)
		return
	}
	if b.BaseSequence() >= 0 {
		p.remember(b)
	}
	if b.IsTransactional() && p.txnStart < 0 {
		s.setTxnStart(p, b.BaseOffset())
	}
}

// end applies the marker that ends a transaction.
func (s *producers) end(p *producer, b record.Batch) {
	p.lastMarker = b.BaseOffset()
	t, e, ok := marker(b)
	if ok {
		p.coordinator = e
	}
	if p.txnStart < 0 {
		return
	}
	start := p.txnStart
	s.ended = append(s.ended, endedTxn{start, b.BaseOffset()})
	s.setTxnStart(p, -1)
	if ok && t == record.ControlAbort {
		stable := s.firstOpen()
		if stable < 0 {
			stable = b.NextOffset()
		}
		s.aborted = append(s.aborted, abortedTxn{p.id, start, b.BaseOffset(), stable})
	}
}

// marker returns the type and the coordinator's epoch of a marker.
func marker(b record.Batch) (t record.ControlType, epoch int32, ok bool) {
	it := b.Iter(nil, 0)
	defer it.Close()
	var r record.Record
	if !it.Next(&r) {
		return 0, 0, false
	}
	t, err := record.ParseControl(r.Key)
	if err != nil || t > record.ControlCommit {
		return 0, 0, false
	}
	epoch, err = record.ParseEndTxn(r.Value)
	return t, epoch, err == nil
}

// revert undoes what apply did, latest first.
func (s *producers) revert(undos []undo) {
	for i := len(undos) - 1; i >= 0; i-- {
		u := &undos[i]
		s.ended, s.aborted = s.ended[:u.ended], s.aborted[:u.aborted]
		s.setTxnStart(u.p, u.was.txnStart)
		*u.p = u.was
		if u.created {
			delete(s.m, u.p.id)
		}
	}
}

// add puts a producer into the heap, in the place of any earlier state.
func (s *producers) add(p *producer) {
	if s.m == nil {
		s.m = map[int64]*producer{}
	}
	s.remove(p.id)
	s.m[p.id] = p

	start := p.txnStart
	p.txnStart = -1
	s.setTxnStart(p, start)
}

// remove takes a producer out of the heap.
func (s *producers) remove(id int64) {
	if p := s.m[id]; p != nil {
		s.setTxnStart(p, -1)
		delete(s.m, id)
	}
}

// setTxnStart changes the first offset of a producer's open transaction; -1 means that it has none.
func (s *producers) setTxnStart(p *producer, start int64) {
	if start == p.txnStart {
		return
	}

	search := func(start int64) int {
		i, _ := slices.BinarySearchFunc(s.open, start, func(t openTxn, start int64) int { return cmp.Compare(t.start, start) })
		return i
	}
	if p.txnStart >= 0 {
		i := search(p.txnStart)
		i += slices.IndexFunc(s.open[i:], func(t openTxn) bool { return t.p == p })
		s.open = slices.Delete(s.open, i, i+1)
	}
	if start >= 0 {
		s.open = slices.Insert(s.open, search(start), openTxn{start, p})
	}
	p.txnStart = start
}

// firstOpen returns the first offset of all transactions that have not ended, or -1.
func (s *producers) firstOpen() int64 {
	if len(s.open) == 0 {
		return -1
	}
	return s.open[0].start
}

// inexactAt returns the ids of the producers whose state at offset to does not follow from their present one, because a
// truncation there removes their last marker or all batches that they remember.
func (s *producers) inexactAt(to int64) map[int64]bool {
	ids := map[int64]bool{}
	for id, p := range s.m {
		if p.first < to && (p.n > 0 && p.batches[0].offset >= to || p.lastMarker >= to) {
			ids[id] = true
		}
	}
	return ids
}

// cut truncates the state to offset to, which no idle producer reaches. earlier has the state of the inexact producers at that
// offset, unless the log no longer tells.
func (s *producers) cut(to int64, earlier map[int64]*producer) {
	s.ended, s.aborted = nil, nil
	for id := range s.inexactAt(to) {
		if replayed := earlier[id]; replayed != nil {
			replayed.recall(s.m[id], to)
		}
		s.remove(id)
	}

	for id, p := range s.m {
		if p.first >= to {
			s.remove(id)
			continue
		}

		p.n = uint8(len(before(p.batches[:p.n], to)))
		p.former = before(p.former, to)
		if p.txnStart >= to {
			s.setTxnStart(p, -1)
		}
	}

	for _, p := range earlier {
		s.add(p)
	}
}

// expire forgets the producers without an open transaction whose last append was before a time. It returns how many have left
// the heap, and the files that are no longer needed.
func (s *producers) expire(before int64) (expired int, gone []*idleFile) {
	for id, p := range s.m {
		if p.txnStart < 0 && p.appended < before {
			delete(s.m, id)
			expired++
		}
	}
	if len(s.m) == 0 {
		s.m = nil
	}
	return expired, s.idle.expire(before)
}

// snapshot returns a copy of the producers in the heap.
func (s *producers) snapshot() []producer { return s.since(0) }

// since returns a copy of the producers in the heap that have a batch from offset on.
func (s *producers) since(offset int64) (list []producer) {
	for _, p := range s.m {
		if p.lastOffset() >= offset {
			list = append(list, *p)
		}
	}
	return list
}

// restore fills an empty state. Of two states of a producer in the list, the later counts.
func (s *producers) restore(list []producer, idle []idleRef) {
	for i := range list {
		s.add(new(list[i]))
	}
	s.idle = newIdleProducers(idle)
}

// lastBatches returns the last batch of each of these producers.
func lastBatches(list []producer) map[int64]lastBatch {
	all := make(map[int64]lastBatch, len(list))
	for i := range list {
		all[list[i].id] = lastBatch{list[i].state().LastOffset, list[i].epoch}
	}
	return all
}

package commitlog

import (
	"errors"
	"io"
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

// before returns the batches of a sorted list that end before offset.
func before(list []sent, offset int64) []sent {
	return list[:sort.Search(len(list), func(i int) bool { return list[i].offset >= offset })]
}

// producers is the producers' state of one log. The zero value is empty. The log's mu guards it.
type producers struct {
	m map[int64]*producer
	// open is the number of transactions that have not ended. ended are those that ended in
	// this append. They are moved to the log when it is published, and hold back the last
	// stable offset until the high watermark has passed their markers.
	open  int
	ended []endedTxn
	// aborted lists the aborted ones among them. They move to the log, too.
	aborted []abortedTxn
}

// undo is the state of a producer before an append.
type undo struct {
	p       *producer
	was     producer
	created bool
	open    int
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
		if s.m == nil {
			s.m = map[int64]*producer{}
		}
		s.m[id] = p
	}
	if u != nil {
		*u = append(*u, undo{p, *p, created, s.open, len(s.ended), len(s.aborted)})
	}
	if e := b.ProducerEpoch(); e > p.epoch || mirrored && e < p.epoch { // in a chain of mirrors, the id may be another cluster's
		p.epoch, p.n, p.former = e, 0, nil
	}
	p.lastTime, p.appended = max(b.MaxTimestamp(), p.lastTime), now
	if b.IsControl() {
		s.end(p, b)
		return
	}
	if b.BaseSequence() >= 0 {
		p.remember(b)
	}
	if b.IsTransactional() && p.txnStart < 0 {
		p.txnStart = b.BaseOffset()
		s.open++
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
	p.txnStart = -1
	s.open--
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
func (s *producers) revert(u []undo) {
	for i := len(u) - 1; i >= 0; i-- {
		s.open, s.ended, s.aborted = u[i].open, s.ended[:u[i].ended], s.aborted[:u[i].aborted]
		if u[i].created {
			delete(s.m, u[i].p.id)
		} else {
			*u[i].p = u[i].was
		}
	}
}

// firstOpen returns the first offset of all transactions that have not ended, or -1.
func (s *producers) firstOpen() int64 {
	least := int64(-1)
	if s.open > 0 {
		for _, p := range s.m {
			if p.txnStart >= 0 && (least < 0 || p.txnStart < least) {
				least = p.txnStart
			}
		}
	}
	return least
}

// cut truncates the state to offset to. It returns false if the earlier state is no longer known, and
// has to be built from the log.
func (s *producers) cut(to int64) bool {
	exact := true
	s.ended, s.aborted = nil, nil
	s.open = 0
	for id, p := range s.m {
		if p.first >= to {
			delete(s.m, id)
			continue
		}
		changed := false
		for p.n > 0 && p.batches[p.n-1].offset >= to {
			p.n--
			changed = true
		}
		p.former = before(p.former, to)
		if changed && p.n == 0 || p.lastMarker >= to {
			exact = false
		}
		if p.txnStart >= to {
			p.txnStart = -1
		}
		if p.txnStart >= 0 {
			s.open++
		}
	}
	return exact
}

// expire forgets producers without an open transaction whose last append was more than ms ago.
func (s *producers) expire(now, ms int64) {
	if ms <= 0 {
		return
	}
	for id, p := range s.m {
		if p.txnStart < 0 && now-p.appended > ms {
			delete(s.m, id)
		}
	}
	if len(s.m) == 0 {
		s.m = nil
	}
}

// list returns the states, sorted by id.
func (s *producers) list() []ProducerState {
	out := make([]ProducerState, 0, len(s.m))
	for _, p := range s.m {
		ps := ProducerState{ID: p.id, Epoch: p.epoch, LastSequence: -1, LastOffset: -1,
			LastTimestamp: p.lastTime, CoordinatorEpoch: p.coordinator, TxnStart: p.txnStart}
		if p.n > 0 {
			ps.LastSequence, ps.LastOffset = p.batches[p.n-1].seq, p.batches[p.n-1].offset
		}
		out = append(out, ps)
	}
	sort.Slice(out, func(i, j int) bool { return out[i].ID < out[j].ID })
	return out
}

// restore adds the producers of a unit of the journal.
func (s *producers) restore(list []producer) {
	for i := range list {
		p := list[i]
		if s.m == nil {
			s.m = make(map[int64]*producer, len(list))
		}
		s.m[p.id] = &p
		if p.txnStart >= 0 {
			s.open++
		}
	}
}

// rebuild builds the state from the seed and the batches below offset to. The log has a segment.
func (s *producers) rebuild(store *segmentStore, to int64) error {
	seed, err := store.dir().loadSeed(store.segs[0].base)
	if err != nil {
		return store.readError(err)
	}

	*s = producers{}
	s.restore(seed)
	now := store.Now().UnixMilli()
	for _, seg := range store.segs {
		if seg.base >= to {
			break
		}
		if err := s.replay(store, seg, to, now); err != nil {
			return store.readError(err)
		}
	}
	s.ended, s.aborted = nil, nil // the log has them
	return nil
}

// replay applies the batches of a segment below offset to.
func (s *producers) replay(store *segmentStore, seg *segment, to, now int64) error {
	h, err := store.acquire(seg)
	if errors.Is(err, code.CorruptMessage) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.release()
	w := store.walk(seg, h, 0, seg.base, seg.size, 64<<10)
	defer w.close()
	for {
		b, err := w.header()
		if err == io.EOF || err == nil && b.BaseOffset() >= to {
			return nil
		}
		if err == nil && b.IsControl() {
			b, err = w.batch()
		}
		if err != nil {
			if err = store.over(seg, w, err); err != nil {
				return err
			}
			continue
		}
		s.apply(b, now, nil)
		w.next(b)
	}
}

// lastBatches returns the last batch of each producer.
func (s *producers) lastBatches() map[int64]lastBatch {
	all := make(map[int64]lastBatch, len(s.m))
	for id, p := range s.m {
		b := lastBatch{-1, p.epoch}
		if p.n > 0 {
			b.offset = p.batches[p.n-1].offset
		}
		all[id] = b
	}
	return all
}
